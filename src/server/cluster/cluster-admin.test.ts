import assert from 'node:assert/strict';
import { test } from 'vitest';
import type { RegisterRole } from '../../cluster/index.js';
import type { TopologyNode } from '../../topology/index.js';
import { type AdministeredMember, ClusterAdmin, nodeAt } from './cluster-admin.js';
import { p } from './cluster-member.testkit.js';

test('CLUSTER STATUS names the roles as earlier versions do', async () => {
  const told: string[] = [];
  for (const role of ['follower', 'pre-candidate', 'candidate', 'leader'] satisfies RegisterRole[]) {
    const agent = { status: async () => ({ role, members: [], timeline: [] }) };
    const member = { self: p, role: 'none', agent } as unknown as AdministeredMember;
    told.push((await new ClusterAdmin(member).status()).role);
  }
  assert.deepEqual(told, ['follower', 'asking', 'standing', 'leader']);
});

test('localhost finds a node on a loopback address, but a listed node does not stand in for one that is still unknown', () => {
  const known = { host: '127.0.0.2', port: 6379, busPort: 16_379 } as TopologyNode;
  assert.equal(nodeAt('localhost:6379', [known], ['localhost:6379']), known);
  const listed = ['127.0.0.2:6379', '127.0.0.3:6379'];
  assert.deepEqual(
    listed.map((address) => nodeAt(address, [known], listed)),
    [known, undefined],
  );
});
