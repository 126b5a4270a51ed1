/** Runs `nuthatch up` as a process, and checks its startup, a failover, a handover, and that it cleans up on exit. */

import assert from 'node:assert/strict';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, describe, it } from 'vitest';
import { RawConnection } from '../harness/connection.js';
import { freeClusterPorts } from '../harness/ports.js';
import { Command, nuthatch } from '../harness/run-nuthatch.js';
import { skipFor } from '../harness/skip.js';
import { missingSignals } from '../harness/windows.js';

const MOST_NODES = 6;
const CHECK_EVERY_MS = 500;
const commands: Command[] = [];
/** The commands create their temporary directories in here, because a killed command cannot delete its own. */
const folder = mkdtempSync(join(tmpdir(), 'nuthatch-up-'));
afterAll(async () => {
  for (const command of commands) command.signal('SIGKILL');
  await Promise.all(commands.map((command) => command.ended));
  rmSync(folder, { recursive: true });
});

interface Status {
  readonly state: string;
  readonly reasons: readonly string[];
  readonly shards: readonly {
    readonly epoch: number;
    readonly primary?: { readonly address: string };
    readonly replicas: readonly { readonly address: string; readonly isInSync: boolean }[];
  }[];
}

async function started(args: readonly string[]): Promise<{ readonly up: Command; readonly ports: number[] }> {
  const small = [
    '--port',
    String(await freeClusterPorts(MOST_NODES)),
    '--free-ports',
    '--dashboard-port',
    '0',
    '--max-memory',
    '16mb',
  ];
  const up = new Command(['up', ...small, ...args], { variables: { TMPDIR: folder } });
  commands.push(up);
  const [, first, last = first] = await up.printed(/is a cluster of .* on ports? (\d+)(?: to (\d+))?\n/);
  await up.printed(/stop +Ctrl-C\n/);
  const count = Number(last) - Number(first) + 1;
  return { up, ports: Array.from({ length: count }, (_, i) => Number(first) + i) };
}

async function ask(port: number, ...words: readonly string[]): Promise<string> {
  const { stdout, stderr, code } = await nuthatch(['call', '-p', String(port), ...words]);
  assert.equal(code, 0, stderr);
  return stdout;
}

async function statusOf(port: number): Promise<Status> {
  const { stdout, stderr } = await nuthatch(['cluster', 'status', '--json', '-p', String(port)]);
  assert.notEqual(stdout, '', stderr);
  return JSON.parse(stdout) as Status;
}

/** Polls the status until `isSo` returns true. Each check starts a process, so call it only once a change is due. */
async function until(port: number, isSo: (status: Status) => boolean): Promise<Status> {
  for (; ; await sleep(CHECK_EVERY_MS)) {
    const status = await statusOf(port);
    if (isSo(status)) return status;
  }
}

const portOf = (address: string | undefined) => Number(address?.split(':').at(-1));

async function pidOf(port: number): Promise<number> {
  const connection = await RawConnection.open(port);
  const info = String(await connection.call('INFO', 'server'));
  connection.close();
  return Number(/process_id:(\d+)/.exec(info)?.[1]);
}

function runs(pid: number): boolean {
  try {
    process.kill(pid, 0);
    return true;
  } catch {
    return false;
  }
}

describe('nuthatch up', { ...skipFor(missingSignals), timeout: 120_000 }, () => {
  it('starts a cluster that fails over, hands over, and leaves nothing behind', async () => {
    const { up, ports } = await started(['--shards', '1']);
    assert.equal(ports.length, 3, 'the cluster has two nodes and a witness');
    const witness = ports[2];
    const before = await statusOf(witness);
    assert.deepEqual([before.state, before.reasons], ['ok', []]);
    const primary = portOf(before.shards[0].primary?.address);
    // The witness redirects to the primary.
    assert.equal(await ask(witness, 'SET', 'k', 'v'), 'OK\n');

    const [, dashboard] = await up.printed(/^Starting .*\n\nOpen the dashboard at (\S+)\n\nNuthatch /);
    const killed = await pidOf(primary);
    // This signal has the same effect as pressing k on a terminal.
    up.signal('SIGUSR2');
    await up.printed(/ took over /);
    const healed = await until(
      witness,
      ({ state, shards }) => state === 'ok' && shards[0].epoch > before.shards[0].epoch,
    );
    const newPrimary = portOf(healed.shards[0].primary?.address);
    assert.notEqual(newPrimary, primary);
    assert.equal(await ask(newPrimary, 'GET', 'k'), 'v\n');
    await up.printed(/node \d \(\d+\) {2}has exited \(SIGKILL\) and will be restarted in/);
    await up.printed(new RegExp(`Killed ${primary} \\(pid ${killed}\\), the primary of shard 1\\.\n`));
    await up.printed(new RegExp(`shard 1: ${newPrimary} took over [\\d,]+ ms after ${primary} was killed\n`));
    assert.match(await (await fetch(dashboard)).text(), /<title>.*Nuthatch/);
    const ring = await nuthatch(['cluster', 'ring', '-p', String(witness)]);
    assert.match(
      ring.stdout,
      new RegExp(`shard 1: primary 127\\.0\\.0\\.1:${primary} -> 127\\.0\\.0\\.1:${newPrimary} \\(epoch`),
    );
    assert.match(ring.stdout, /Proposing to promote \S+: /);

    const handed = await nuthatch(['cluster', 'failover', '1', '--json', '-p', String(witness)]);
    assert.equal(handed.code, 0, handed.stderr);
    assert.equal((JSON.parse(handed.stdout) as { to: string }).to, `127.0.0.1:${primary}`);
    assert.equal(await ask(primary, 'GET', 'k'), 'v\n');
    const doctor = await nuthatch(['cluster', 'doctor', '-p', String(witness)]);
    assert.match(doctor.stdout, /^risky {2}All nodes are on one host/m);
    assert.equal(doctor.code, 0);

    const pids = await Promise.all(ports.map(pidOf));
    assert.ok(!pids.includes(killed));
    up.signal('SIGTERM');
    const { code, stderr } = await up.ended;
    assert.deepEqual([code, stderr], [0, '']);
    assert.deepEqual(pids.filter(runs), []);
  });

  it('stops its nodes even if it is killed', async () => {
    const { up, ports } = await started(['--shards', '1', '--replicas', '0']);
    const [pid] = await Promise.all(ports.map(pidOf));
    const client = await RawConnection.open(ports[0]);
    // The reply shows that the node has accepted the connection. Until then, closing the port would reset it.
    assert.equal(await client.call('PING'), 'PONG');
    up.signal('SIGKILL');
    await up.ended;
    await client.untilClosed();
    assert.equal(client.socket.errored, null, 'the node closes its connections in an orderly way');
    while (runs(pid)) await sleep(20);
  });

  it('manages the cluster as a user of the ACL file', async () => {
    const aclFile = join(folder, 'users.acl');
    writeFileSync(aclFile, 'user default off\nuser admin on >secret ~* &* +@all\n');
    const login = ['--user', 'admin', '--password', 'secret'];
    const shape = ['--shards', '1', '--replicas', '0', '--no-dashboard'];
    const { up, ports } = await started([...shape, ...login, '--', '--acl-file', aclFile]);
    assert.equal(await ask(ports[0], ...login, 'SET', 'k', 'v'), 'OK\n');
    up.signal('SIGTERM');
    assert.equal((await up.ended).code, 0);
  });

  it('reports why it cannot start', async () => {
    const { up, ports } = await started(['--shards', '1', '--replicas', '0']);
    const taken = await nuthatch(['up', '--shards', '1', '--port', String(ports[0])]);
    assert.equal(taken.code, 69);
    assert.match(taken.stderr, /^Port \d+ is already in use.*ss -tanp.*--port.*--free-ports/s);
    const wrong = await nuthatch(['up', '--free-ports', '--shards', '1', '--', '--bogus']);
    assert.equal(wrong.code, 64);
    assert.match(
      wrong.stderr,
      /could not start, because node \d \(\d+\) exited \(code 64\)\.\n.*\n +--bogus is not a known option/,
    );
    const nowhere = await nuthatch(['up', '--free-ports', '--shards', '1'], {
      variables: { TMPDIR: join(folder, 'none') },
    });
    assert.equal(nowhere.code, 69);
    assert.match(nowhere.stderr, /^Could not create a temporary directory .*--data/);
    up.signal('SIGINT');
    const { code, stdout } = await up.ended;
    assert.equal(code, 0);
    assert.match(stdout, /Now stopping the nodes\..*\nNuthatch has stopped\.\n$/);
  });
});
