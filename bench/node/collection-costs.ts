/** Scenario `collections`: the CPU time, the memory and the longest write of hashes, sets and sorted sets. */
import { AdminClient } from '../load/admin-client.js';
import { runAlternatingLoad, SHORT_WINDOW } from '../load/alternating-load.js';
import { type CollectionTraffic, collectionRequests, memberText } from '../load/collection-requests.js';
import { markdownTable } from '../results.js';
import { median, ratioSpread } from '../statistics.js';
import { expectNoFaults } from './cpu.js';
import type { NodeBenchOptions } from './options.js';
import type { Progress } from './progress.js';
import { type Contender, type RunningServer, startServer } from './servers.js';

export interface CollectionResults {
  readonly servers: readonly string[];
  readonly rows: readonly Row[];
}

interface Row {
  readonly name: string;
  /** The measurements by pipeline, then by server, and then by round. */
  readonly samples: readonly (readonly (readonly number[])[])[];
}

const MAX_MEMORY_BYTES = 2 ** 30;
const PIPELINES = [1, 16];
/** The collections of each type have this many members together while CPU time is measured. */
const ALL_MEMBERS = 10_000;
const LARGE = 100_000;
const MEASURED_S = 0.2;
const WARM_UP_ROUNDS = 15;
const WRITES = ['HSET', 'SADD', 'ZADD'] as const;
type Write = (typeof WRITES)[number];

export async function runCollections(
  contenders: readonly Contender[],
  options: NodeBenchOptions,
  progress: Progress,
): Promise<CollectionResults> {
  const servers: RunningServer[] = [];
  for (const contender of contenders.filter(({ dialect }) => dialect === 'resp'))
    servers.push(
      await startServer(contender, { core: options.serverCore, maxMemoryBytes: MAX_MEMORY_BYTES }),
    );
  const rows: Row[] = [];
  for (const members of [10, 1_000]) {
    await onEachEmpty(servers, async (client) => {
      for (const write of WRITES) await fillCollections(client, write, ALL_MEMBERS / members, members);
    });
    for (const command of Object.keys(collectionRequests) as CollectionTraffic['command'][]) {
      const name = `${command} (${members.toLocaleString('en')})`;
      progress.note(name);
      const samples = [];
      for (const pipeline of PIPELINES)
        samples.push(await cpuUs(servers, { command, members }, pipeline, options));
      rows.push({ name, samples });
    }
  }
  const measures: Record<string, (client: AdminClient) => Promise<number>> = {
    '100,000 hashes of 10 fields: MB': (client) => usedMb(client, 'HSET', LARGE, 10),
    'A set of 100,000 members: MB': (client) => usedMb(client, 'SADD', 1, LARGE),
    'A sorted set of 100,000 members: MB': (client) => usedMb(client, 'ZADD', 1, LARGE),
    'The longest write while each type grows to 100,000 members: ms': longestWriteMs,
  };
  for (const [name, measure] of Object.entries(measures))
    rows.push({ name, samples: [(await onEachEmpty(servers, measure)).map((result) => [result])] });
  for (const server of servers) await server.stop();
  const results = { servers: servers.map(({ contender }) => contender.name), rows };
  progress.line(collectionsTable(results));
  return results;
}

/** Shows the results of the first server, and their ratios to those of the best other server. */
export function collectionsTable({ servers, rows }: CollectionResults): string {
  const ratio = ([ours, ...others]: Row['samples'][number]): string =>
    others.length === 0
      ? ''
      : Math.max(...others.map((theirs) => ratioSpread(ours, theirs).median)).toFixed(2);
  return markdownTable(
    [`command (members): µs in pipelines of ${PIPELINES.join(', ')}`, servers[0], 'ratio to the best other'],
    rows.map(({ name, samples }) => [
      name,
      samples.map(([ours]) => median(ours).toFixed(2)).join(', '),
      samples.map(ratio).join(', '),
    ]),
  );
}

async function cpuUs(
  servers: readonly RunningServer[],
  traffic: CollectionTraffic,
  pipeline: number,
  options: NodeBenchOptions,
): Promise<(readonly number[])[]> {
  const rounds = Math.ceil((1000 * (options.seconds ?? MEASURED_S)) / SHORT_WINDOW.loadMs);
  const results = await runAlternatingLoad(options.loadCore, {
    servers: servers.map(({ port, pid }) => ({ dialect: 'resp', port, pid })),
    connections: options.connections,
    traffic,
    pipeline,
    keys: ALL_MEMBERS / traffic.members,
    valueBytes: 0,
    mortalKeys: 0,
    // V8 optimizes a command during its first, unpipelined requests.
    warmUpRounds: pipeline === 1 ? WARM_UP_ROUNDS : 1,
    rounds,
  });
  for (const [i, result] of results.entries()) expectNoFaults(servers[i], traffic.command, result);
  return results.map(({ cpuUsPerOperation }) => cpuUsPerOperation);
}

async function usedMb(client: AdminClient, write: Write, keys: number, members: number): Promise<number> {
  const used = async (): Promise<number> => Number((await client.info()).get('used_memory'));
  const before = await used();
  await fillCollections(client, write, keys, members);
  return ((await used()) - before) / 2 ** 20;
}

export async function longestWriteMs(
  client: AdminClient,
  writes: readonly Write[] = WRITES,
  members = LARGE,
): Promise<number> {
  await client.call('CONFIG', 'SET', 'slowlog-log-slower-than', '20', 'slowlog-max-len', '10000');
  let longestUs = 0;
  for (const write of writes) {
    await client.call('SLOWLOG', 'RESET');
    await fillCollections(client, write, 1, members);
    for (const [, , us, [name]] of (await client.call('SLOWLOG', 'GET', '-1')) as [
      number,
      number,
      number,
      string[],
    ][])
      if (name === write) longestUs = Math.max(longestUs, us);
  }
  return longestUs / 1000;
}

/** Each request adds ten members. Their scores are not in order. */
export async function fillCollections(
  client: AdminClient,
  write: Write,
  keys: number,
  members: number,
): Promise<void> {
  const calls: Promise<unknown>[] = [];
  for (let n = 0; n < keys; n++) {
    for (let first = 0; first < members; first += 10) {
      const [head, ...more] = Array.from({ length: 10 }, (_, i) => first + i).flatMap((i) =>
        collectionRequests[write](n, memberText(i), (i * 618_033_989) % 1e9),
      );
      if (calls.push(client.call(...head, ...more.flatMap((words) => words.slice(2)))) === 100)
        await Promise.all(calls.splice(0));
    }
  }
  await Promise.all(calls);
}

async function onEachEmpty<T>(
  servers: readonly RunningServer[],
  work: (client: AdminClient) => Promise<T>,
): Promise<T[]> {
  const results: T[] = [];
  for (const { port } of servers) {
    const client = await AdminClient.connect(port);
    await client.call('FLUSHALL', 'SYNC');
    results.push(await work(client));
    client.close();
  }
  return results;
}
