import assert from 'node:assert/strict';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test, vi } from 'vitest';
import type { TextFlags } from '../settings/flag-reader.js';
import { dashboardOptions } from './dashboard-flags.js';

function problemsOf(flags: TextFlags): string {
  const options = dashboardOptions(flags, {});
  return 'problems' in options ? options.problems.join('\n') : '';
}

test('by default, the dashboard watches the local node and listens on loopback without a login', () => {
  const options = dashboardOptions({}, {});
  assert.ok(!('problems' in options));
  const { host, port, nodes, password } = options;
  assert.deepEqual(
    [host, port, nodes, password],
    ['127.0.0.1', 8379, [{ host: '127.0.0.1', port: 6379 }], undefined],
  );
});

test('variables configure the dashboard, and its names may be written as URLs', () => {
  const options = dashboardOptions(
    {},
    {
      NUTHATCH_DASHBOARD_HOST: '0.0.0.0',
      NUTHATCH_DASHBOARD_PASSWORD: 'long enough',
      NUTHATCH_DASHBOARD_NAMES: 'https://cache.example:8443/, ops',
    },
  );
  assert.ok(!('problems' in options));
  assert.deepEqual(
    [options.host, options.password?.(), options.names],
    ['0.0.0.0', 'long enough', ['cache.example', 'ops']],
  );
});

test('unsafe or invalid settings are refused with a remedy', () => {
  assert.match(problemsOf({ dashboardHost: '0.0.0.0' }), /needs a login.*--dashboard-password-file/);
  assert.match(problemsOf({ dashboardNames: 'ops' }), /With --dashboard-names.*needs a login/);
  assert.match(problemsOf({ dashboardPassword: 'abc' }), /^--dashboard-password is too short(?!.*abc)/);
  assert.match(problemsOf({ dashboardPasswordFile: 'no-such-file' }), /no-such-file cannot be read/);
  assert.match(problemsOf({ dashboardNames: '*.example' }), /list of host names/);
  assert.match(problemsOf({ dashboardPort: '70000' }), /--dashboard-port 70000/);
});

test('a password file that becomes invalid is reported once, and the previous password stays in use', (t) => {
  const directory = mkdtempSync(join(tmpdir(), 'nuthatch-login-'));
  t.onTestFinished(() => rmSync(directory, { recursive: true }));
  const path = join(directory, 'login');
  writeFileSync(path, 'first password');
  let nowMs = 0;
  vi.spyOn(performance, 'now').mockImplementation(() => nowMs);
  const warnings: string[] = [];
  const options = dashboardOptions({ dashboardPasswordFile: path }, {}, (message) => warnings.push(message));
  assert.ok('password' in options);
  writeFileSync(path, 'abc');
  for (nowMs of [2000, 4000]) assert.equal(options.password?.(), 'first password');
  assert.equal(warnings.length, 1);
  assert.match(warnings[0], /too short.*previous setting stays in use/);
});
