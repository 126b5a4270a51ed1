import assert from 'node:assert/strict';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'vitest';
import { startNode } from '#layers/server';
import { NODE_SECTIONS } from '#src/admin/doctor/node-findings.js';
import { viewCluster } from '#src/admin/view/cluster-view.js';
import { USERS } from '../deployment/machines.js';

test('the doctor lists the users only if it may, so that the user monitor is denied nothing', async (t) => {
  const directory = mkdtempSync(join(tmpdir(), 'nuthatch-monitor-'));
  const aclFile = join(directory, 'users.acl');
  writeFileSync(aclFile, USERS, { mode: 0o600 });
  const cluster = { dataFolder: join(directory, 'data'), busPort: 0 };
  const node = await startNode({ port: 0, maxMemoryBytes: 8 * 2 ** 20, aclFile, cluster });
  t.onTestFinished(async () => {
    await node.stop();
    rmSync(directory, { recursive: true, force: true });
  });
  const reportFor = async (user: string) => {
    const asked = { host: '127.0.0.1', port: node.port, username: user, password: `${user}-password` };
    const details = { maxMemory: true, users: true, eviction: true, sections: NODE_SECTIONS };
    return (await viewCluster(asked, details)).nodes[0];
  };
  assert.equal((await reportFor('monitor')).users, undefined);
  const { users, infoFields } = await reportFor('admin');
  assert.match(users ?? '', /^user monitor /m);
  assert.equal(infoFields?.get('acl_access_denied_cmd'), '0');
});
