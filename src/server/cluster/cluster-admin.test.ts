import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { RegisterRole } from '../../cluster/index.js';
import { type AdministeredMember, ClusterAdmin } from './cluster-admin.js';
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
