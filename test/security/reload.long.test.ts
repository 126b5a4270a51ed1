/** What SIGHUP does to a standalone node. test/security/rotation.full.test.ts covers clusters and supervisors. */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { afterAll, describe, it } from 'vitest';
import { Connection } from '#src/engines/connection/connection.js';
import { eventually, succeeds } from '../harness/eventually.js';
import { isPortFree } from '../harness/ports.js';
import { withNode } from '../harness/run-nuthatch.js';
import { missing } from '../harness/servers.js';
import { skipFor } from '../harness/skip.js';

const program = fileURLToPath(new URL('../../../bin/nuthatch.mjs', import.meta.url));
const directory = mkdtempSync(join(tmpdir(), 'nuthatch-reload-'));
afterAll(() => rmSync(directory, { recursive: true }));

function write(name: string, text: string): string {
  writeFileSync(join(directory, name), text);
  return join(directory, name);
}

async function logsIn(port: number, password: string, username = 'default'): Promise<boolean> {
  const connection = new Connection({ port, username, password, connectDeadlineMs: 20_000 });
  return succeeds(connection.ready()).finally(() => connection.close());
}

describe('SIGHUP', skipFor(process.platform === 'win32' && 'Windows has no SIGHUP'), () => {
  it('applies the passwords and the users, all or nothing, and names what needs a restart', () => {
    const config = (text: string): string => write('nuthatch.toml', text);
    const users = (password: string): string => write('users.acl', `user app on >${password} ~* +@all\n`);
    return withNode(
      ['--config', config('password = "old"'), '--acl-file', users('one')],
      async (node, port) => {
        const valid = (): Promise<boolean[]> =>
          Promise.all([logsIn(port, 'old'), logsIn(port, 'new'), logsIn(port, 'two', 'app')]);
        users('two');
        config('password = "new"\nmax-clients = "many"');
        node.signal('SIGHUP');
        await node.printed(/not reloaded, so nothing has changed\. \S+:2: max-clients/);
        assert.deepEqual(await valid(), [true, false, false]);

        config('password = "new"\nsecondary-password = "old"\nmax-clients = 7');
        node.signal('SIGHUP');
        await node.printed(
          /reloaded: password was changed, secondary-password was set\. The ACL file was reloaded/,
        );
        await node.printed(/only after a restart: max-clients\./);
        assert.deepEqual(await valid(), [true, true, true]);
      },
    );
  });

  it(
    'keeps a password that came through a pipe, and still ends a node whose terminal was closed',
    skipFor(missing('script', 'bsdutils')),
    async (t) => {
      const command =
        'echo piped | "$NODE" "$PROGRAM" start -p 0 --max-memory 16mb --log-format json --password-file /dev/stdin';
      const terminal = spawn('script', ['-qec', command, '/dev/null'], {
        env: { PATH: process.env['PATH'], NODE: process.execPath, PROGRAM: program },
      });
      t.onTestFinished(() => {
        terminal.kill('SIGKILL');
      });
      let screen = '';
      terminal.stdout.setEncoding('utf8').on('data', (text: string) => {
        screen += text;
      });
      await eventually(() => /ready on.*\n/s.test(screen));
      const { pid, port } = JSON.parse(/^.*ready on.*$/m.exec(screen)?.[0] ?? '') as {
        pid: number;
        port: number;
      };
      process.kill(pid, 'SIGHUP');
      await eventually(() => screen.includes('The settings were reloaded: no password'));
      assert.deepEqual([await logsIn(port, 'piped'), await logsIn(port, 'other')], [true, false]);
      terminal.kill('SIGKILL');
      await eventually(() => isPortFree(port), undefined, { intervalMs: 50 });
    },
  );
});
