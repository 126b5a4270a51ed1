/** Routine signals must not end a node, a supervisor, `nuthatch up` or the dashboard, or cut their shutdown short. */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { open } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, describe, it, vi } from 'vitest';
import { eventually } from '../harness/eventually.js';
import { ask, infoField } from '../harness/node-info.js';
import { freeClusterPorts, freePort, isPortFree } from '../harness/ports.js';
import { Command } from '../harness/run-nuthatch.js';
import { skipFor } from '../harness/skip.js';
import { missingTerminal, TerminalCommand } from '../harness/terminal.js';

vi.setConfig({ maxConcurrency: 2 });

const folder = mkdtempSync(join(tmpdir(), 'nuthatch-signals-'));
afterAll(() => rmSync(folder, { recursive: true }));
const polling = { intervalMs: 50 };
const variables = { TMPDIR: folder };
const READY = /stop +Ctrl-C/;

const commands = {
  'a node': (_data: string) => ['start', '--log-format', 'human'],
  'a supervisor': (data: string) => ['start', '--log-format', 'human', '--processes', '1', '--data', data],
  'nuthatch up': (_data: string) => ['up', '--shards', '1', '--replicas', '0', '--no-dashboard'],
};

for (const [name, wordsOf] of Object.entries(commands)) {
  describe(name, { ...skipFor(missingTerminal), concurrent: true, timeout: 120_000 }, () => {
    async function prepared() {
      const [port, own] = [await freeClusterPorts(), mkdtempSync(join(folder, 'run-'))];
      return { port, own, args: [...wordsOf(join(own, 'data')), '-p', `${port}`, '--max-memory', '16mb'] };
    }

    it('survives a SIGHUP while it starts, and takes one Ctrl-C that arrives twice for one', async (t) => {
      const { args, own } = await prepared();
      const pipe = join(own, 'password');
      execFileSync('mkfifo', [pipe]);
      const command = new Command([...args, '--password-file', pipe], { variables });
      t.onTestFinished(() => command.signal('SIGKILL'));
      // Opening the pipe succeeds when the command has begun to read its settings.
      const writer = await open(pipe, 'w');
      command.signal('SIGHUP');
      await writer.writeFile('secret');
      await writer.close();
      await command.printed(READY);
      if (name !== 'nuthatch up') await command.printed(/The settings were reloaded/);
      // The system would merge two pending signals of the same name.
      command.signal('SIGINT');
      command.signal('SIGTERM');
      assert.equal((await command.ended).code, 0);
    });

    it('opens no debugger on SIGUSR1', async (t) => {
      const { args } = await prepared();
      const command = new Command(args, { variables: { ...variables, NODE_OPTIONS: '--inspect-port=0' } });
      t.onTestFinished(() => command.signal('SIGKILL'));
      await command.printed(READY);
      command.signal('SIGUSR1');
      command.signal('SIGHUP');
      await command.printed(/reload/);
      command.signal('SIGTERM');
      assert.equal((await command.ended).code, 0);
      assert.doesNotMatch(command.stderr, /Debugger/);
    });

    it('reloads on SIGHUP when it has outlived its terminal', async (t) => {
      const { args, own, port } = await prepared();
      const users = join(own, 'users.acl');
      writeFileSync(users, 'user app on >secret');
      const command = new TerminalCommand(args, false, { ...variables, NUTHATCH_ACL_FILE: users });
      t.onTestFinished(() => command.kill());
      await command.printed(READY);
      await command.terminal('close');
      // Each step gives the timers of the command a turn, even on a busy machine.
      for (let step = 0; step < 6; step++) await Promise.all([ask(port, 'PING'), sleep(600)]);
      rmSync(users);
      process.kill(await command.pid(), 'SIGHUP');
      await eventually(async () => (await infoField(port, 'reload_refused')) === 1, undefined, polling);
      process.kill(await command.pid(), 'SIGTERM');
      assert.equal(await command.status(), 0);
    });

    it('stops when its terminal is closed', async (t) => {
      const { args, port } = await prepared();
      const command = new TerminalCommand(args, true, variables);
      t.onTestFinished(() => command.kill());
      await command.printed(READY);
      await command.terminal('close');
      assert.equal(await command.status(), name === 'nuthatch up' ? 0 : -1);
      await eventually(() => isPortFree(port), undefined, polling);
    });
  });
}

describe('nuthatch dashboard', { ...skipFor(missingTerminal), concurrent: true, timeout: 120_000 }, () => {
  const args = async () => ['dashboard', '--dashboard-port', '0', '--port', `${await freePort()}`];

  it('ignores SIGHUP and SIGUSR1', async (t) => {
    const command = new Command(await args(), { variables: { NODE_OPTIONS: '--inspect-port=0' } });
    t.onTestFinished(() => command.signal('SIGKILL'));
    const [url] = await command.printed(/http:\S+/);
    command.signal('SIGUSR1');
    command.signal('SIGHUP');
    assert.equal((await fetch(`${url}healthz`)).status, 200);
    command.signal('SIGTERM');
    assert.equal((await command.ended).code, 0);
    assert.doesNotMatch(command.stderr, /Debugger/);
  });

  it('stops on SIGTERM although the reader of its output hangs', { timeout: 60_000 }, async (t) => {
    const fillPipe = "process.on('SIGTERM',()=>process.stdout.write('.'.repeat(8e6)))";
    const command = new Command(await args(), { nodeArgs: ['--import', `data:text/javascript,${fillPipe}`] });
    t.onTestFinished(() => {
      command.signal('SIGKILL');
      command.child.stdout?.resume();
    });
    await command.printed(/Ctrl-C/);
    command.child.stdout?.pause();
    command.signal('SIGTERM');
    assert.deepEqual(await once(command.child, 'exit'), [0, null]);
  });

  it('stops when its terminal is closed', async (t) => {
    const command = new TerminalCommand(await args(), true, variables);
    t.onTestFinished(() => command.kill());
    await command.printed(/Ctrl-C/);
    await command.terminal('close');
    assert.equal(await command.status(), -1);
  });
});
