import assert from 'node:assert/strict';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'vitest';
import { USERS } from '../deployment/machines.js';
import { RawConnection } from '../harness/connection.js';
import { nuthatch, withNode } from '../harness/run-nuthatch.js';

test('the doctor examines a standalone node', { timeout: 120_000 }, async (t) => {
  const directory = mkdtempSync(join(tmpdir(), 'nuthatch-doctor-'));
  t.onTestFinished(() => rmSync(directory, { recursive: true }));
  const aclFile = join(directory, 'users.acl');
  writeFileSync(aclFile, `${USERS}\nuser blind on >blind-password +@all -info\n`, { mode: 0o600 });
  await withNode(['--acl-file', aclFile], async (_, port) => {
    const run = (user: string, ...args: string[]) => {
      const variables = { NUTHATCH_USER: user, NUTHATCH_PASSWORD: `${user}-password` };
      return nuthatch(args, { variables: { ...variables, NUTHATCH_PORT: String(port) } });
    };
    const healthy = await run('monitor', 'cluster', 'doctor');
    assert.match(healthy.stdout, /No problems or risks were found on 1 node\./);
    assert.equal(healthy.code, 0);

    await run('admin', 'call', 'LPUSH', 'key', 'value');
    writeFileSync(aclFile, 'user admin on -flushal\n');
    await run('admin', 'call', 'ACL', 'LOAD');
    const { code, stdout } = await run('monitor', 'cluster', 'doctor', '--json');
    assert.deepEqual(
      JSON.parse(stdout).findings.map(({ alert }: { alert: string }) => alert),
      ['NuthatchReloadRefused', 'NuthatchUnsupportedCommand'],
    );
    assert.equal(code, 1);

    const denied = await run('blind', 'cluster', 'doctor');
    assert.match(denied.stderr, /NOPERM/);
    assert.equal(denied.code, 1);
  });
});

test('the doctor reports the first error if a server rejects everything', { timeout: 120_000 }, async () => {
  await withNode(['--max-clients', '1'], async (_, port) => {
    const only = await RawConnection.open(port);
    const { code, stderr } = await nuthatch(['cluster', 'doctor', '--port', String(port)]);
    only.close();
    assert.match(stderr, /rejected CLUSTER STATUS: ERR max number of clients/);
    assert.equal(code, 1);
  });
});
