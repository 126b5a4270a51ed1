import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { existsSync, mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, describe, it, vi } from 'vitest';
import { example } from '../deployment/loopback-network.js';
import { nuthatch, withNode } from '../harness/run-nuthatch.js';

vi.setConfig({ maxConcurrency: 2 });

const folder = mkdtempSync(join(tmpdir(), 'nuthatch-check-'));
afterAll(() => rmSync(folder, { recursive: true }));
const check = (...args: string[]) => nuthatch(['start', '--check', '--max-memory', '64mb', ...args]);

function write(name: string, text: string): string {
  writeFileSync(join(folder, name), text);
  return join(folder, name);
}

describe('nuthatch start --check', { concurrent: true, timeout: 120_000 }, () => {
  it('needs neither the ports nor the data directory', () =>
    withNode([], async (_, port) => {
      const data = join(folder, 'data');
      for (const flags of [[], ['--cluster'], ['--processes', '2']]) {
        const cluster = flags.length === 0 ? [] : [...flags, '--bus-port', '20001', '--data', data];
        const { code, stdout } = await check('-p', `${port}`, ...cluster);
        assert.deepEqual([code, stdout], [0, 'The configuration is valid.\n']);
      }
      assert.equal(existsSync(data), false);
    }));

  it('fails if a node could not write to its directory again, and warns if it could not create one', async () => {
    // Permissions do not stop root, but nobody can write below a regular file.
    for (const [name, node, flags] of [
      ['alone', '', ['--cluster']],
      ['supervised', '21001', ['--processes', '2']],
    ] as const) {
      mkdirSync(join(folder, name, node), { recursive: true });
      const meta = write(join(name, node, 'meta'), '');
      const used = await check('-p', '21000', ...flags, '--data', join(folder, name));
      assert.equal(used.code, 69);
      assert.ok(used.stderr.includes(`cannot write to ${meta} `), used.stderr);
      assert.deepEqual(readdirSync(join(folder, name)), [node || 'meta']);
      const unused = await check('-p', '21000', ...flags, '--data', join(meta, 'data'));
      assert.equal(unused.code, 0);
      assert.match(unused.stdout, /has 1 warning:\n.*cannot write to/);
    }
  });

  it('lists the problems of the options, the ACL file and the certificate together', async () => {
    const [users, pem] = [write('wrong.acl', 'user app on +gett\n'), write('wrong.pem', 'nothing')];
    const files = ['--acl-file', users, '--tls-cert', pem, '--tls-key', pem];
    const { code, stderr } = await check('--max-clients', 'many', ...files);
    assert.equal(code, 64);
    assert.match(stderr, /--max-clients.*gett.*--tls-cert/s);
  });

  it('finds ports of a supervisor that overlap', async () => {
    const { code, stderr } = await check('--processes', '2', '-p', '21000', '--liveness-port', '21001');
    assert.equal(code, 64);
    assert.match(stderr, /--liveness-port is 21001, but the nodes need the ports 21000 to 21001/);
  });

  it('shows the same warnings as a start and a reload', async () => {
    const emptyHash = 'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855';
    const users = write('users.acl', `user app on #${emptyHash} ~* +@all\n`);
    const [cert, key] = [join(folder, 'cert'), join(folder, 'key')];
    const request = 'req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 1 -subj /CN=test';
    execFileSync('openssl', [...request.split(' '), '-out', cert, '-keyout', key], { stdio: 'ignore' });
    const args = ['--password', 'secret', '--acl-file', users, '--tls-cert', cert, '--tls-key', key];
    const { code, stdout } = await check(...args);
    assert.equal(code, 0);
    assert.match(stdout, /^The configuration is valid, but has 2 warnings:\n.*empty.*\n.*certificate/);
    const warnings = stdout.trim().split('\n  ').slice(1);
    await withNode(args, async (node) => {
      node.signal('SIGHUP');
      await node.printed(/The settings were reloaded/);
      for (const warning of warnings)
        assert.equal(node.stdout.split(JSON.stringify(warning)).length - 1, 2, warning);
    });
  });
});

describe('nuthatch.service', () => {
  const unit = example('deployment/nuthatch.service');

  it('checks the command line of the node before it sends SIGHUP', () => {
    const [, start] = /^ExecStart=\S+ (.*)/m.exec(unit) ?? assert.fail();
    assert.match(unit, new RegExp(`^ExecReload=.*'${start} --check;.* kill -HUP`, 'm'));
  });

  it('keeps restarting a node that lacks its address, with a pause', () => {
    assert.match(unit, /^StartLimitIntervalSec=0$.*^\[Service\]$.*^RestartSec=[1-9]/ms);
  });
});
