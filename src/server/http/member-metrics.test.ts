import assert from 'node:assert/strict';
import { test } from 'vitest';
import type { ClusterStatus } from '../cluster/serving/cluster-status.js';
import { resolve } from '../config/options.js';
import { NodeRuntime } from '../node-runtime.js';
import { memberMetrics } from './member-metrics.js';

test('the fingerprint of the users follows a reload, and cannot be computed from the passwords alone', () => {
  const { read } = memberMetrics.find(({ name }) => name === 'nuthatch_node_users_fingerprint')!;
  const node = new NodeRuntime(resolve({ password: 'first' }), 2 * 2 ** 20);
  const fingerprint = (clusterId = 'c-1') => read({ node, status: { clusterId } as ClusterStatus });
  assert.equal(fingerprint(), undefined, 'without a secret, a user who may run INFO could test guesses');
  node.currentOptions = resolve({ cluster: { dataFolder: 'unused', secret: 'r'.repeat(32) } });
  const first = fingerprint();
  assert.notEqual(fingerprint('c-2'), first);
  assert.equal(fingerprint(), first);
  node.users.configure({ password: 'second' });
  assert.notEqual(fingerprint(), first);
  node.users.configure({ password: 'first' });
  assert.equal(fingerprint(), first);
  node.currentOptions = resolve({ cluster: { dataFolder: 'unused', secret: 's'.repeat(32) } });
  assert.notEqual(fingerprint(), first);
});
