/** Nodes and supervisors keep serving when their log cannot be written. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { appendFileSync, mkdtempSync, readFileSync, rmSync, truncateSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, describe, it, vi } from 'vitest';
import { eventually } from '../harness/eventually.js';
import { ask, infoField } from '../harness/node-info.js';
import { freeClusterPorts } from '../harness/ports.js';
import { Command, nuthatch, withNode } from '../harness/run-nuthatch.js';
import { skipFor } from '../harness/skip.js';
import { missingTerminal, TerminalCommand } from '../harness/terminal.js';

vi.setConfig({ maxConcurrency: 2 });

const folder = mkdtempSync(join(tmpdir(), 'nuthatch-log-'));
afterAll(() => rmSync(folder, { recursive: true }));
const polling = { intervalMs: 50 };
const startSeconds = Math.floor(Date.now() / 1000);

/** Makes the node log one line. */
const logLine = (port: number) => ask(port, 'AUTH', `nobody-${Math.random()}`, 'wrong');
const hasDropped = (port: number) =>
  eventually(async () => (await infoField(port, 'dropped_log_lines')) > 0, 'a line is dropped', polling);

describe('a log that cannot be written', {
  ...skipFor(missingTerminal),
  concurrent: true,
  timeout: 120_000,
}, () => {
  for (const [name, flags] of [
    ['a node with a JSON log', []],
    ['a node with a human-readable log', ['--log-format', 'human']],
    ['a supervisor', ['--processes', '1', '--data', join(folder, 'data')]],
  ] as const) {
    it(`does not stop ${name} whose disk is full, and is followed by the number of dropped lines`, async (t) => {
      const [port, path] = [await freeClusterPorts(), join(folder, name)];
      writeFileSync(path, '');
      const logged = (pattern: RegExp) =>
        eventually(() => pattern.test(readFileSync(path, 'utf8')), String(pattern), polling);
      // A limit on the file size stands in for the disk.
      const prefix = ['sh', '-c', 'ulimit -f 64; exec "$@" >> "$0" 2>&1', path];
      const command = new Command(['start', '-p', `${port}`, '--max-memory', '16mb', ...flags], { prefix });
      t.onTestFinished(() => command.signal('SIGKILL'));
      await logged(/ready on/);
      const fill = () => appendFileSync(path, '.'.repeat(100_000));
      fill();
      await logLine(port);
      await hasDropped(port);
      assert.ok((await infoField(port, 'last_log_drop_time')) >= startSeconds);
      truncateSync(path);
      await logged(/\d+ (line was|lines were) dropped/);
      fill();
      command.signal('SIGTERM');
      assert.equal((await command.ended).code, 0);
    });
  }

  it('is counted if the reader has gone', () =>
    withNode([], async (node, port) => {
      node.child.stdout?.destroy();
      await logLine(port);
      await hasDropped(port);
    }));

  it('does not keep a node from serving or exiting if the reader hangs', () => {
    const fillPipe = "process.on('SIGUSR2',()=>process.stdout.write('.'.repeat(8e6)))";
    return withNode(
      [],
      async (node, port) => {
        const exited = once(node.child, 'exit');
        node.child.stdout?.pause();
        node.signal('SIGUSR2');
        await logLine(port);
        assert.equal(await ask(port, 'PING'), 'PONG');
        node.signal('SIGTERM');
        assert.deepEqual(await exited, [0, null]);
        node.child.stdout?.resume();
      },
      { nodeArgs: ['--import', `data:text/javascript,${fillPipe}`] },
    );
  });

  for (const action of ['stop', 'close'] as const) {
    for (const name of ['start', 'up']) {
      it(`does not affect nuthatch ${name} after its terminal has been told to ${action}`, async (t) => {
        const port = await freeClusterPorts();
        const flags = name === 'up' ? ['--shards', '1', '--replicas', '0', '--no-dashboard'] : ['--status'];
        const args = [name, '-p', `${port}`, '--max-memory', '16mb', ...flags];
        const command = new TerminalCommand(args, false, { TMPDIR: folder });
        t.onTestFinished(() => command.kill());
        await command.printed(/stop +Ctrl-C/);
        await command.terminal(action);
        await logLine(port);
        if (action === 'close') await hasDropped(port);
        assert.equal(await ask(port, 'PING'), 'PONG');
        process.kill(await command.pid(), 'SIGTERM');
        assert.equal(await command.status(), 0);
      });
    }
  }

  it('does not change the exit code if it is standard error', async () => {
    const prefix = ['sh', '-c', 'ulimit -f 0; exec "$@" 2> "$0"', join(folder, 'errors')];
    assert.equal((await nuthatch(['start', '--port', 'none'], { prefix })).code, 64);
  });
});
