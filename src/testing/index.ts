export { fakeFollowPostgres } from '../adapters/index.js';
export { startTestCluster, TestCluster, type TestClusterOptions, TestNode } from './test-cluster.js';
