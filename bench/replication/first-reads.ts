/**
 * Reads a key at a replica right after it was written at the primary: how many reads miss, and for how long.
 *
 *   SET at the primary ── OK ──> GET at the replica ── misses ──> GET again, until the value is there
 *                          └──────────── lag ─────────────────────────────┘
 *
 * Measures Nuthatch and, if it is installed, redis-server in turn.
 */
import { freePort } from '../../test/harness/ports.js';
import { installed } from '../../test/harness/servers.js';
import { AdminClient, waitForInfo } from '../load/admin-client.js';
import { removeDirectory, sleep, spawnPinned, stopChild, temporaryDirectory } from '../processes.js';

/** Per round. */
const READS = 200;
const ROUNDS = 5;
const START_DEADLINE_MS = 30_000;
/** Pauses between two writes, in ms. */
const PAUSES_MS = [0, 10];

interface Pair {
  readonly name: string;
  readonly primary: AdminClient;
  readonly replica: AdminClient;
  /** The value of --ack-writes; undefined for Redis. */
  readonly ackWrites?: 'primary' | 'replica';
}

/** Times from the confirmed write to the first read that found it, in ms, and the number of reads that missed. */
interface Result {
  readonly lagsMs: number[];
  misses: number;
}

/** Reports a line for each pause and server. `primaryPort` belongs to a cluster with one replica. */
export async function runFirstReads(primaryPort: number, tell: (line: string) => void): Promise<void> {
  const pairs = await clusterPairs(primaryPort);
  const stopRedis = await startRedis(pairs);
  try {
    for (const pauseMs of PAUSES_MS) {
      const results = pairs.map((): Result => ({ lagsMs: [], misses: 0 }));
      // The first round is the warm-up.
      for (let round = 0; round <= ROUNDS; round++) {
        for (const [i, pair] of pairs.entries()) {
          const result = round === 0 ? { lagsMs: [], misses: 0 } : (results[i] as Result);
          await readAfterWrites(pair, `${i}:${pauseMs}:${round}`, pauseMs, result);
        }
      }
      for (const [i, { name }] of pairs.entries())
        tell(
          `first reads at a replica, writes ${pauseMs} ms apart, ${name}: ${describe(results[i] as Result)}`,
        );
    }
  } finally {
    for (const { primary, replica } of pairs) {
      primary.close();
      replica.close();
    }
    await stopRedis();
  }
}

async function readAfterWrites(
  { primary, replica, ackWrites }: Pair,
  name: string,
  pauseMs: number,
  result: Result,
): Promise<void> {
  if (ackWrites !== undefined) await primary.call('CONFIG', 'SET', 'ack-writes', ackWrites);
  for (let i = 0; i < READS; i++) {
    const key = `first-read:${name}:${i}`;
    await primary.call('SET', key, 'value');
    const startMs = performance.now();
    let reads = 1;
    while ((await replica.call('GET', key)) === null) reads++;
    result.lagsMs.push(performance.now() - startMs);
    if (reads > 1) result.misses++;
    if (pauseMs > 0) await sleep(pauseMs);
  }
}

function describe({ lagsMs, misses }: Result): string {
  lagsMs.sort((a, b) => a - b);
  const [median, late] = [0.5, 0.99].map((part) => lagsMs[Math.floor(part * lagsMs.length)]?.toFixed(2));
  return `${misses} of ${lagsMs.length} reads miss; the value arrives after ${median} ms (median) and ${late} ms (p99)`;
}

async function clusterPairs(port: number): Promise<Pair[]> {
  const primary = await AdminClient.connect(port);
  const info = await primary.info();
  const replicaPort = Number(/port=(\d+)/.exec(info.get('slave0') ?? '')?.[1]);
  const replica = await AdminClient.connect(replicaPort);
  await replica.call('READONLY');
  return [
    { name: 'nuthatch with ack-writes replica', primary, replica, ackWrites: 'replica' },
    { name: 'nuthatch', primary, replica, ackWrites: 'primary' },
  ];
}

/** Adds a primary and a replica of Redis, if it is installed. Returns a function that ends them. */
async function startRedis(pairs: Pair[]): Promise<() => Promise<void>> {
  if (!installed('redis-server')) return async () => {};
  const directory = temporaryDirectory();
  const [port, replicaPort] = [await freePort(), await freePort()];
  const start = (own: number, ...more: string[]) =>
    spawnPinned(
      undefined,
      'redis-server',
      ['--port', `${own}`, '--save', '', '--dir', directory, '--repl-diskless-sync-delay', '0', ...more],
      { stdio: 'ignore' },
    );
  const children = [start(port), start(replicaPort, '--replicaof', `127.0.0.1 ${port}`)];
  await waitForInfo(replicaPort, (info) => info.get('master_link_status') === 'up', START_DEADLINE_MS);
  const replica = await AdminClient.connect(replicaPort);
  pairs.push({ name: 'redis', primary: await AdminClient.connect(port), replica });
  return async () => {
    for (const child of children) await stopChild(child);
    removeDirectory(directory);
  };
}
