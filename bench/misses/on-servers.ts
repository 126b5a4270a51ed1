/** Replays a trace against real servers, all at the same time. Each request is a GET, and a miss is followed by a SET. */
import { once } from 'node:events';
import { connect } from 'node:net';
import { ReplyScanner } from '../load/reply-scanner.js';
import { getRequest, keyText, setRequestAround } from '../load/requests.js';
import { type Contender, type RunningServer, startServer } from '../node/servers.js';
import { residentBytes } from '../proc.js';
import { sleep } from '../processes.js';
import { markdownTable } from '../results.js';
import { changeText, mean } from './on-store.js';
import { type Trace, totalBytes } from './traces.js';

const PIPELINE = 32;
const MB = 2 ** 20;
export const OUR_BEST = 'S3-FIFO';

interface Setup {
  readonly memoryMb: number;
  /** It replaces the sizes in the trace. */
  readonly valueBytes?: number;
  readonly requests?: number;
}

/** The traces that are replayed by default. Other traces get a cache for a tenth of their data. */
export const setups: Readonly<Record<string, Setup>> = {
  web07: { memoryMb: 16, valueBytes: 8000 },
  oltp: { memoryMb: 16, valueBytes: 1000, requests: 300_000 },
  'scarab-recs': { memoryMb: 16, valueBytes: 300, requests: 400_000 },
  'orm-busy': { memoryMb: 16, valueBytes: 4000, requests: 300_000 },
  'cdn-sized': { memoryMb: 32 },
};

export interface ServerCase {
  readonly trace: string;
  readonly memoryMb: number;
  readonly server: string;
  readonly family: 'nuthatch' | 'redis' | 'memcached';
  readonly missRatio: number;
  /** How far the server's resident memory has grown, which shows whether it keeps to its limit. */
  readonly grownMb: number;
}

/** @param rate Requests per second. Redis and Valkey evict badly at a high rate, because their clock counts seconds. */
export function replayOnServers(
  trace: Trace,
  contenders: readonly Contender[],
  rate: number,
): Promise<ServerCase[]> {
  const { memoryMb, valueBytes, requests } = setups[trace.name] ?? setupFor(trace);
  const sizes = trace.sizes.map((size) => valueBytes ?? size);
  const replayed = { ...trace, keys: trace.keys.subarray(0, requests), sizes };
  const runs = contenders.flatMap((contender) =>
    Object.entries(policiesOf(contender)).map(async ([policy, serverArguments]): Promise<ServerCase> => {
      const server = await startServer(contender, {
        core: undefined,
        maxMemoryBytes: memoryMb * MB,
        serverArguments,
      });
      const emptyBytes = residentBytes(server.pid);
      const missRatio = await replay(replayed, server, rate);
      const grownMb = Math.round((residentBytes(server.pid) - emptyBytes) / MB);
      await server.stop();
      const family = contender.ours ? 'nuthatch' : contender.dialect === 'resp' ? 'redis' : 'memcached';
      const name = policy === '' ? contender.name : `${contender.name}, ${policy}`;
      return { trace: trace.name, memoryMb, server: name, family, missRatio, grownMb };
    }),
  );
  return Promise.all(runs);
}

/** Returns the misses of a server relative to the fewest that Redis or Valkey had on the same trace. */
export function changeAgainstRedis({ trace, missRatio }: ServerCase, cases: readonly ServerCase[]): number {
  const rivals = cases.filter((one) => one.trace === trace && one.family === 'redis');
  return missRatio / Math.min(...rivals.map((one) => one.missRatio)) - 1;
}

export function serversTable(cases: readonly ServerCase[]): string {
  const servers = [...new Set(cases.map(({ server }) => server))];
  const casesOf = (server: string) => cases.filter((one) => one.server === server);
  const hasRedis = cases.some(({ family }) => family === 'redis');
  return markdownTable(
    [
      'miss ratio in %',
      ...casesOf(servers[0]).map(({ trace, memoryMb }) => `${trace}, ${memoryMb} MB`),
      'against the best of Redis and Valkey',
    ],
    servers.map((server) => [
      server,
      ...casesOf(server).map(({ missRatio }) => (100 * missRatio).toFixed(2)),
      hasRedis ? changeText(mean(casesOf(server).map((one) => changeAgainstRedis(one, cases)))) : '',
    ]),
  );
}

function setupFor({ sizes }: Trace): Setup {
  const memoryMb = Math.ceil(totalBytes(sizes) / 10 / MB);
  // In a smaller cache, the fixed overhead of each server would decide.
  return memoryMb >= 16 ? { memoryMb } : { memoryMb: 16, valueBytes: Math.ceil((160 * MB) / sizes.length) };
}

function policiesOf({ ours, dialect }: Contender): Record<string, string[]> {
  if (ours) return { LRU: [], [OUR_BEST]: ['--eviction', 's3fifo'] };
  return dialect === 'resp' ? { LRU: [], LFU: ['--maxmemory-policy', 'allkeys-lfu'] } : { '': ['-I', '8m'] };
}

/** Returns the miss ratio. A key that is missed twice in one pipeline counts once, as it would without pipelining. */
async function replay(
  { keys, sizes }: Trace,
  { port, contender }: RunningServer,
  rate: number,
): Promise<number> {
  const { dialect } = contender;
  const socket = connect({ host: '127.0.0.1', port, noDelay: true });
  const scanner = new ReplyScanner(dialect);
  const missed = new Set<number>();
  let [misses, sent] = [0, 0];
  socket.on('data', (chunk: Buffer) => {
    scanner.feed(chunk, 0, chunk.length);
    if (scanner.replies === sent) socket.emit('replied');
  });
  socket.on('end', () => socket.destroy(new Error(`${contender.name} closed the connection.`)));
  const startMs = performance.now();
  for (let first = 0; first < keys.length; first += PIPELINE) {
    const reads = keys.subarray(first, first + PIPELINE);
    const requests = [
      ...Array.from(missed, (key) =>
        setRequestAround(dialect, keyText(key), sizes[key], 0).join('v'.repeat(sizes[key])),
      ),
      ...Array.from(reads, (key) => getRequest(dialect, keyText(key))),
    ];
    missed.clear();
    sent += requests.length;
    scanner.onMiss = (reply) => missed.add(reads[reads.length - 1 - (sent - reply)]);
    socket.write(requests.join(''), 'latin1');
    await once(socket, 'replied');
    misses += missed.size;
    const earlyMs = (1000 * first) / rate - (performance.now() - startMs);
    if (earlyMs > 20) await sleep(earlyMs);
  }
  socket.destroy();
  if (scanner.errors > 0)
    console.log(`${contender.name} refused ${scanner.errors} values: ${scanner.firstError}`);
  return misses / keys.length;
}
