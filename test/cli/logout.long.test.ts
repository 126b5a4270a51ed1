/** A process whose log goes to a file keeps running when its terminal is closed, although it receives SIGHUP. */
import assert from 'node:assert/strict';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'vitest';
import { eventually } from '../harness/eventually.js';
import { ask } from '../harness/node-info.js';
import { freeClusterPorts } from '../harness/ports.js';
import { skipFor } from '../harness/skip.js';
import { missingTerminal, TerminalCommand } from '../harness/terminal.js';

/** Does what `>> log` does in a shell, since a new file gets the lowest free descriptor. */
const REDIRECT = `const fs = require('node:fs');
delete process.env.NODE_OPTIONS;
fs.closeSync(1);
fs.openSync(__dirname + '/log', 'a');`;

for (const name of ['a node', 'a supervisor']) {
  test(
    `${name} that logs to a file survives a logout, and still reloads on SIGHUP`,
    skipFor(missingTerminal),
    async (t) => {
      const directory = mkdtempSync(join(tmpdir(), 'nuthatch-logout-'));
      const [log, redirect] = [join(directory, 'log'), join(directory, 'redirect.cjs')];
      writeFileSync(log, '');
      writeFileSync(redirect, REDIRECT);
      const port = await freeClusterPorts();
      const flags = name === 'a node' ? [] : ['--processes', '1', '--data', join(directory, 'data')];
      const args = ['start', '-p', `${port}`, '--max-memory', '16mb', ...flags];
      const command = new TerminalCommand(args, true, { NODE_OPTIONS: `--require "${redirect}"` });
      t.onTestFinished(async () => {
        await command.kill();
        rmSync(directory, { recursive: true });
      });
      const logged = (pattern: RegExp) =>
        eventually(() => pattern.test(readFileSync(log, 'utf8')), String(pattern), { intervalMs: 50 });
      await logged(name === 'a node' ? /ready on/ : /supervising/);

      const pid = await command.pid();
      const reloads = (count: number) =>
        new RegExp(`("pid":${pid},[^\n]*settings were reloaded.*){${count}}`, 's');
      await command.terminal('close');
      await logged(reloads(1));
      process.kill(pid, 'SIGHUP');
      await logged(reloads(2));
      assert.equal(await ask(port, 'PING'), 'PONG');
      process.kill(pid, 'SIGTERM');
      assert.equal(await command.status(), 0);
    },
  );
}
