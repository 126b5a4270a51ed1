/**
 * Measures how long a full sync takes, and how long it blocks the event loops of primary and replica.
 *
 *   create the cluster ── SIGKILL the replica ── fill the primary ── start the replica again ─── until it is online
 *                                                                     └─ both loops are probed ──────────┘
 *
 * The duration includes the start of the replica's process. The pauses during that start, in which it compiles its
 * code, are not counted.
 */
import { spawnSync } from 'node:child_process';
import { join } from 'node:path';
import { freePort } from '../../test/harness/ports.js';
import { AdminClient, waitForInfo } from '../load/admin-client.js';
import { fillKeys } from '../load/closed-loop.js';
import { judgeBlocks } from '../node/blocks.js';
import { Probe } from '../node/probe.js';
import { removeDirectory, spawnPinned, stopChild, temporaryDirectory } from '../processes.js';

const MIB = 2 ** 20;
const START_DEADLINE_MS = 30_000;
const SYNC_DEADLINE_MS = 600_000;
const FIRST_MOMENTS_MS = 1_000;

interface Member {
  readonly port: number;
  readonly address: string;
  readonly probe: Probe;
  readonly arguments: string[];
}

/** Returns one line of figures. */
export async function runFullSync(program: string, mib: number, valueBytes: number): Promise<string> {
  const directory = temporaryDirectory();
  const members = await newMembers(directory, program);
  const [primary, replica, witness] = members;
  const children = new Map(members.map((member) => [member, start(member)]));
  try {
    for (const { port } of members) await waitForInfo(port, () => true, START_DEADLINE_MS);
    const init = [program, 'cluster', 'init', ...members.map(({ address }) => address)];
    const { status, stderr } = spawnSync(process.execPath, init, { encoding: 'utf8' });
    if (status !== 0) throw new Error(`the cluster did not begin: ${stderr}`);
    await waitForInfo(primary.port, isOnline, START_DEADLINE_MS);
    children.get(replica)?.kill('SIGKILL');
    await waitForInfo(primary.port, (info) => !isOnline(info), START_DEADLINE_MS);
    await fillKeys(primary.port, Math.ceil((mib * MIB) / valueBytes), valueBytes);
    const pid = Number((await infoOf(primary.port)).get('process_id'));
    await primary.probe.report(pid);
    const startedMs = Date.now();
    children.set(replica, start(replica));
    await waitForInfo(primary.port, isOnline, SYNC_DEADLINE_MS);
    const seconds = (Date.now() - startedMs) / 1000;
    const replicaPid = Number((await infoOf(replica.port)).get('process_id'));
    const reports = [await primary.probe.report(pid), await replica.probe.report(replicaPid)] as const;
    const [atPrimary, atReplica] = reports.map(({ blocks, ...report }, i) =>
      judgeBlocks(
        {
          ...report,
          blocks: blocks.filter(({ fromMs }) => i === 0 || fromMs > startedMs + FIRST_MOMENTS_MS),
        },
        [],
      ),
    );
    const worst = (figures: typeof atPrimary): string =>
      `${figures?.longest[0]?.ownMs.toFixed(1) ?? 'less than 2'} ms`;
    return `full sync of ${mib} MiB in values of ${valueBytes} bytes took ${seconds.toFixed(1)} s: the longest pause was ${worst(atPrimary)} on the primary and ${worst(atReplica)} on the replica`;
  } finally {
    for (const member of [primary, replica, witness]) {
      const child = children.get(member);
      if (child !== undefined) await stopChild(child);
    }
    removeDirectory(directory);
  }
}

async function newMembers(directory: string, program: string): Promise<readonly [Member, Member, Member]> {
  const ports = await Promise.all(Array.from({ length: 6 }, freePort));
  const addressOf = (i: number): string => `127.0.0.1:${ports[i]}@${ports[i + 3]}`;
  const member = (i: number): Member => {
    const folder = join(directory, `${i}`);
    const others = [0, 1, 2].filter((other) => other !== i).map(addressOf);
    return {
      port: ports[i] as number,
      address: addressOf(i),
      probe: new Probe(folder),
      arguments: [
        ...[program, 'start', '--port', `${ports[i]}`, '--bus-port', `${ports[i + 3]}`],
        ...['--join', others.join(','), '--data', folder, '--max-memory', '4gb', '--log-level', 'warn'],
        ...(i === 2 ? ['--voter'] : ['--cluster']),
      ],
    };
  };
  return [member(0), member(1), member(2)];
}

function start({ probe, arguments: args }: Member) {
  const env = { ...process.env, ...probe.environment };
  return spawnPinned(undefined, process.execPath, [...probe.nodeArguments, ...args], {
    stdio: 'ignore',
    env,
  });
}

function isOnline(info: ReadonlyMap<string, string>): boolean {
  return info.get('role') === 'master' && /state=online/.test(info.get('slave0') ?? '');
}

async function infoOf(port: number): Promise<Map<string, string>> {
  const client = await AdminClient.connect(port);
  try {
    return await client.info();
  } finally {
    client.close();
  }
}
