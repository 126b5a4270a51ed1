export { fakeFollowPostgres } from '../postgres/reads/fake-follow-postgres.js';
export { startTestCluster, TestCluster, type TestClusterOptions, TestNode } from './test-cluster.js';
