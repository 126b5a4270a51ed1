/** Runs `nuthatch start --processes` with real nodes. The addresses 127.0.0.1 to 127.0.0.3 stand for three machines. */

import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { X509Certificate } from 'node:crypto';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { connect as connectTls } from 'node:tls';
import { afterAll, describe, it } from 'vitest';
import { freeRow } from '#src/cli/supervisor/ports.js';
import { eventually } from '../harness/eventually.js';
import { freeClusterPorts } from '../harness/ports.js';
import { Command, nuthatch } from '../harness/run-nuthatch.js';
import { skipFor } from '../harness/skip.js';

const skip = process.platform !== 'linux' && 'these tests need /proc and several loopback addresses';
const folder = mkdtempSync(join(tmpdir(), 'nuthatch-processes-'));
const commands: Command[] = [];
afterAll(async () => {
  for (const command of commands) command.signal('SIGTERM');
  await Promise.all(commands.map(({ ended }) => ended));
  rmSync(folder, { recursive: true });
});

interface Entry {
  readonly level: string;
  readonly message: string;
  readonly pid: number;
  readonly nodePort?: number;
  readonly maxMemoryBytes?: number;
}

interface Status {
  readonly state: string;
  readonly shards: readonly { readonly primary?: { readonly address: string } }[];
  readonly nodes: readonly { readonly node: string; readonly zone: string }[];
}

function start(name: string, args: readonly string[], variables: Record<string, string> = {}): Command {
  const command = new Command(['start', '--data', join(folder, name), ...args], {
    variables: { NUTHATCH_PROCESSES: '2', NUTHATCH_MAX_MEMORY: '32mb', ...variables },
  });
  commands.push(command);
  return command;
}

/** Every complete line must be JSON. */
const logOf = ({ stdout }: Command): Entry[] =>
  stdout
    .split('\n')
    .slice(0, -1)
    .map((line) => JSON.parse(line) as Entry);
const readyEntries = (command: Command): Entry[] =>
  logOf(command).filter(({ message }) => message.startsWith('ready on'));
const pidAt = (command: Command, port: number): number =>
  readyEntries(command).findLast(({ nodePort }) => nodePort === port)?.pid ?? assert.fail();

async function ready(command: Command): Promise<Command> {
  await command.printed(/ready on.*ready on.*\n/s);
  await command.printed(/supervising 2 nodes/);
  return command;
}

/** An orphan remains a zombie if the first process of a container does not reap it. */
function runs(pid: number): boolean {
  try {
    return !/\) Z /.test(readFileSync(`/proc/${pid}/stat`, 'utf8'));
  } catch {
    return false;
  }
}

describe('nuthatch start --processes', { ...skipFor(skip), timeout: 240_000 }, () => {
  it('runs a cluster on three machines, restarts a node, and hands over when a machine stops', async () => {
    const port = await freeClusterPorts(2);
    const hosts = ['127.0.0.1', '127.0.0.2', '127.0.0.3'];
    const addresses = hosts.map((host) => `${host}:${port}`);
    const config = join(folder, 'nuthatch.toml');
    writeFileSync(
      config,
      `port = ${port}\njoin = "${addresses}"\ncluster-secret = "the secret of the cluster"\n`,
    );
    const machines = hosts.map((host, i) =>
      start(host, ['--config', config, '--host', host, '--password', 'hunter2'], {
        NUTHATCH_ZONE: `zone-${i}`,
      }),
    );
    await Promise.all(machines.map(ready));
    // A node that is restarted must not read the file again.
    rmSync(config);
    const run = async (...args: string[]): Promise<string> => {
      const variables = {
        NUTHATCH_PASSWORD: 'hunter2',
        NUTHATCH_HOST: hosts[2],
        NUTHATCH_PORT: String(port),
      };
      const { stdout, stderr } = await nuthatch(args, { variables });
      assert.equal(stderr, '');
      return stdout;
    };
    const status = async () => JSON.parse(await run('cluster', 'status', '--json')) as Status;
    const primariesOn = async (host: string): Promise<number[]> =>
      (await status()).shards.flatMap(({ primary }) =>
        primary?.address.startsWith(`${host}:`) ? [Number(primary.address.split(':')[1])] : [],
      );
    assert.match(await run('cluster', 'init', ...addresses), /3 shards with 1 replica each on 6 nodes/);
    const before = await status();
    assert.deepEqual([...new Set(before.nodes.map(({ zone }) => zone))].sort(), [
      'zone-0',
      'zone-1',
      'zone-2',
    ]);
    for (const { pid, maxMemoryBytes } of readyEntries(machines[0])) {
      assert.equal(maxMemoryBytes, 16 * 2 ** 20);
      assert.match(readFileSync(`/proc/${pid}/cmdline`, 'utf8'), /--v8-pool-size=1\0/);
      for (const file of ['cmdline', 'environ'])
        assert.doesNotMatch(readFileSync(`/proc/${pid}/${file}`, 'utf8'), /hunter2|secret of the cluster/);
    }

    const [victim] = await primariesOn(hosts[1]);
    const killed = pidAt(machines[1], victim);
    process.kill(killed, 'SIGKILL');
    await machines[1].printed(
      new RegExp(`"nodePort":${victim},.*has exited \\(SIGKILL\\) and will be restarted`),
    );
    await eventually(() => pidAt(machines[1], victim) !== killed, undefined, { intervalMs: 50 });
    await eventually(async () => (await status()).state === 'ok');
    const ids = ({ nodes }: Status) => nodes.map(({ node }) => node).sort();
    assert.deepEqual(ids(await status()), ids(before));

    // By default, systemd sends SIGTERM to all processes of a service.
    const pids = [port, port + 1].map((one) => pidAt(machines[0], one));
    machines[0].signal('SIGTERM');
    await machines[0].printed(/stopping all nodes: SIGTERM/);
    for (const pid of pids.filter(runs)) process.kill(pid, 'SIGTERM');
    const { code, stdout, stderr } = await machines[0].ended;
    assert.deepEqual([code, stderr, pids.filter(runs)], [0, '', []]);
    assert.match(stdout, /Proposing to hand shard \d over to 127\.0\.0\.[23]/);
    assert.doesNotMatch(stdout, /not handed over|will be restarted/);
    assert.deepEqual(await primariesOn(hosts[0]), []);
  });

  it('passes TLS and SIGHUP on to its nodes, and they do not outlive it', async () => {
    const port = await freeClusterPorts(2);
    const [cert, key] = [join(folder, 'node.crt'), join(folder, 'node.key')];
    const newCertificate = (): string => {
      const words = 'req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=localhost'.split(
        ' ',
      );
      execFileSync('openssl', [...words, '-keyout', key, '-out', cert], { stdio: 'ignore' });
      return new X509Certificate(readFileSync(cert)).fingerprint;
    };
    const certificateAt = async (at: number): Promise<string> => {
      const socket = connectTls({
        host: '127.0.0.1',
        port: at,
        servername: 'localhost',
        ca: readFileSync(cert),
      });
      await once(socket, 'secureConnect');
      const { fingerprint } = socket.getPeerCertificate();
      socket.destroy();
      return fingerprint;
    };
    const first = newCertificate();
    const machine = await ready(start('tls', ['--port', String(port), '--tls-cert', cert, '--tls-key', key]));
    assert.equal(await certificateAt(port + 1), first);
    const second = newCertificate();
    machine.signal('SIGHUP');
    await machine.printed(/certificate was reloaded.*certificate was reloaded/s);
    assert.deepEqual(await Promise.all([port, port + 1].map(certificateAt)), [second, second]);

    const pids = readyEntries(machine).map(({ pid }) => pid);
    machine.signal('SIGKILL');
    await eventually(() => !pids.some(runs), undefined, { intervalMs: 50 });
  });

  it('prints one error and exits if a node cannot start', async () => {
    const port = await freeClusterPorts(2);
    const server = createServer().listen(port + 10_001, '127.0.0.1');
    await once(server, 'listening');
    const taken = await start('taken', ['--port', String(port)]).ended;
    await once(server.close(), 'close');
    assert.deepEqual([taken.code, taken.stdout], [69, '']);
    assert.match(
      taken.stderr,
      new RegExp(`^Port ${port + 10_001} on 127.0.0.1 is already in use.*\n.*--bus-port\\.\n$`),
    );

    const meta = join(folder, 'damaged', String(port + 1), 'meta');
    mkdirSync(meta, { recursive: true });
    writeFileSync(join(meta, 'identity'), 'damaged');
    const damaged = await start('damaged', ['--port', String(port)]).ended;
    assert.equal(damaged.code, 69);
    assert.match(
      damaged.stderr,
      new RegExp(
        `^The nodes could not start, because the node on port ${port + 1} exited \\(code 69\\)\\.\n.*${meta}.*\n$`,
      ),
    );
    assert.equal(await freeRow('127.0.0.1', port, 2), port);
  });
});
