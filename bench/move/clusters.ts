/** The clusters of the benchmark. Each starts with one shard that owns all slots, and has nodes for a second one. */
import { execFile } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { eventually } from '../../test/harness/eventually.js';
import { freePort } from '../../test/harness/ports.js';
import { AdminClient, type AdminReply, waitForInfo } from '../load/admin-client.js';
import { type Contender, startRedisCluster } from '../node/servers.js';
import { removeDirectory, spawnPinned, stopChild, temporaryDirectory } from '../processes.js';

export type SlotRange = readonly [first: number, last: number];

export interface ClusterShape {
  readonly replicas: number;
  readonly maxMemoryBytes: number;
}

export interface GrowingCluster {
  readonly ports: readonly number[];
  /** The port of the first shard's primary. */
  readonly sourcePort: number;
  /** Creates the second shard, and resolves with the port of its primary before any key is copied. */
  addShard(): Promise<number>;
  /** Starts the move, unless the cluster does so by itself. */
  startMove(): Promise<void>;
  stop(): Promise<void>;
}

const START_MS = 60_000;
const POLL = { timeoutMs: START_MS, intervalMs: 50 } as const;
const program = fileURLToPath(new URL('../../../bin/nuthatch.mjs', import.meta.url));

export async function startNuthatch({
  replicas,
  maxMemoryBytes,
}: ClusterShape): Promise<GrowingCluster & { killSource(): void }> {
  const directory = temporaryDirectory();
  const nodes: { port: number; busPort: number }[] = [];
  while (nodes.length < 2 * (1 + replicas)) nodes.push({ port: await freePort(), busPort: await freePort() });
  const ports = nodes.map(({ port }) => port);
  const addresses = nodes.map(({ port, busPort }) => `127.0.0.1:${port}@${busPort}`);
  const children = nodes.map(({ port, busPort }, i) => {
    const args = [
      ...[program, 'start', '--cluster', '--port', `${port}`, '--bus-port', `${busPort}`],
      ...['--join', addresses.filter((_, other) => other !== i).join(), '--data', `${directory}/${i}`],
      ...['--max-memory', `${Math.ceil(maxMemoryBytes / 2 ** 20)}mb`, '--log-level', 'warn'],
    ];
    return spawnPinned(undefined, process.execPath, args, { stdio: ['ignore', 'ignore', 'inherit'] });
  });
  for (const port of ports) await waitForInfo(port, () => true, START_MS);
  const shape = ['--shards', '1', '--replicas', `${replicas}`];
  await promisify(execFile)(process.execPath, [program, 'cluster', 'init', ...shape, ...addresses]);
  const sourcePort = await findPrimary(ports);
  return {
    ports,
    sourcePort,
    addShard: async () => {
      await call(sourcePort, 'CLUSTER', 'ADDSHARDS', '1');
      // A new shard gets no slots during its first 5 s.
      return findPrimary(ports.filter((port) => port !== sourcePort));
    },
    startMove: async () => {},
    killSource: () => children[ports.indexOf(sourcePort)].kill('SIGKILL'),
    stop: async () => {
      await Promise.all(children.map((child) => stopChild(child, 0)));
      removeDirectory(directory);
    },
  };
}

/** Starts Redis or Valkey. `ranges` are the slots that the second shard will get. */
export async function startRival(
  rival: Contender,
  { replicas, maxMemoryBytes }: ClusterShape,
  ranges: readonly SlotRange[],
): Promise<GrowingCluster> {
  const cluster = await startRedisCluster(
    rival,
    { core: undefined, maxMemoryBytes },
    { shards: 2, replicas },
  );
  const { ports } = cluster;
  const [sourcePort, targetPort] = ports;
  for (const port of ports) {
    // Otherwise a primary without slots would become a replica, and a replica that lags would need a full sync.
    await call(port, 'CONFIG', 'SET', 'cluster-allow-replica-migration', 'no');
    await call(port, 'CONFIG', 'SET', 'client-output-buffer-limit', 'replica 0 0 0');
  }
  const migrate = rival.name.startsWith('valkey') ? migrateInValkey : migrateInRedis;
  await migrate(targetPort, sourcePort, await slotsOf(targetPort));
  await eventually(async () => (await slotsOf(targetPort)).length === 0, 'one shard has all slots', POLL);
  await cluster.ready();
  return {
    ports,
    sourcePort,
    addShard: async () => targetPort,
    startMove: () => migrate(sourcePort, targetPort, ranges),
    stop: () => cluster.stop(),
  };
}

/** Returns the slots of which this node is the primary, according to the node itself. */
export async function slotsOf(port: number): Promise<SlotRange[]> {
  const reply = await call(port, 'CLUSTER', 'SLOTS');
  const ranges = reply as [first: number, last: number, primary: [host: string, port: number]][];
  return ranges.filter(([, , primary]) => primary[1] === port).map(([first, last]) => [first, last]);
}

async function migrateInRedis(
  _fromPort: number,
  toPort: number,
  ranges: readonly SlotRange[],
): Promise<void> {
  await call(toPort, 'CLUSTER', 'MIGRATION', 'IMPORT', ...ranges.flat().map(String));
}

async function migrateInValkey(
  fromPort: number,
  toPort: number,
  ranges: readonly SlotRange[],
): Promise<void> {
  const target = String(await call(toPort, 'CLUSTER', 'MYID'));
  await call(fromPort, 'CLUSTER', 'MIGRATESLOTS', 'SLOTSRANGE', ...ranges.flat().map(String), 'NODE', target);
}

/** Waits until one of these nodes of Nuthatch holds a write lease. */
async function findPrimary(ports: readonly number[]): Promise<number> {
  let found = 0;
  const isFound = async (): Promise<boolean> => {
    for (const port of ports)
      if (/^write_lease:1/m.test(String(await call(port, 'INFO', 'replication')))) found = port;
    return found !== 0;
  };
  await eventually(isFound, 'the shard has a primary', POLL);
  return found;
}

async function call(port: number, ...words: string[]): Promise<AdminReply> {
  const client = await AdminClient.connect(port);
  try {
    return await client.call(...words);
  } finally {
    client.close();
  }
}
