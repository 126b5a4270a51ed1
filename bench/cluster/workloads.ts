/** The rows of the benchmark that put load on a server. Each function measures one round. */
import { once } from 'node:events';
import { connect } from 'node:net';
import { encodeRequest } from '../../test/harness/frames.js';
import { AdminClient } from '../load/admin-client.js';
import { memberText } from '../load/collection-requests.js';
import { LoadConnections } from '../load/connections.js';
import { LatencyHistogram } from '../load/latency-histogram.js';
import { keyText } from '../load/requests.js';
import { fillCollections, longestWriteMs } from '../node/collection-costs.js';
import { cpuMs } from '../proc.js';
import type { Servers } from '../replication/servers.js';
import { sum } from '../statistics.js';

const ROUND_MS = 700;
const BATCHES = 256;
const PIPELINE = 16;
const RECEIVERS = 200;
const VALUE = 'v'.repeat(64);
const WAIT = ['WAIT', '1', '0'];
const RATE_LIMITER =
  "local n = redis.call('INCR', KEYS[1]) if n == 1 then redis.call('PEXPIRE', KEYS[1], ARGV[1]) end return n";

interface Workload {
  readonly title: string;
  /** @param needsWait True if the server needs WAIT to confirm that its replica has a write. */
  measure(servers: Servers, needsWait: boolean): Promise<number>;
}

interface Load {
  /** The load goes to the first server, and the CPU time of all is counted. */
  readonly ports: readonly number[];
  readonly connections: number;
  readonly pipeline: number;
  /** Returns the requests of one operation. */
  requestsOf(key: string): string[][];
  /** It is sent after each pipeline. */
  readonly last?: string[] | false;
}

export const workloads = {
  delete: { title: 'A replicated `DEL` on one connection, median µs', measure: deleteLatencyUs },
  'set-delete': {
    title: 'A replicated `SET` and `DEL`, µs of CPU time',
    measure: (servers, needsWait) =>
      cpuUs({
        ...onShard(servers),
        requestsOf: (key) => [
          ['SET', key, VALUE],
          ['DEL', key],
        ],
        last: needsWait && WAIT,
      }),
  },
  script: {
    title: 'The replicated script of a rate limiter, µs of CPU time',
    async measure(servers, needsWait) {
      const sha = await withClient(servers.port, (client) => client.call('SCRIPT', 'LOAD', RATE_LIMITER));
      const requestsOf = (key: string) => [['EVALSHA', String(sha), '1', `limit:${key}`, '60000']];
      return cpuUs({ ...onShard(servers), requestsOf, last: needsWait && WAIT });
    },
  },
  large: {
    title: 'A replicated `SET` of 64 KB, µs of CPU time',
    measure: (servers) =>
      cpuUs({ ...onShard(servers), pipeline: 1, requestsOf: (key) => [['SET', key, VALUE.repeat(1024)]] }),
  },
  publish: {
    title: `\`PUBLISH\` to ${RECEIVERS} clients, µs of CPU time`,
    measure: ({ standalonePort }) =>
      fanOutUs(standalonePort, 'SUBSCRIBE news', () => [['PUBLISH', 'news', VALUE]]),
  },
  invalidation: {
    title: `An invalidation to ${RECEIVERS} clients, µs of CPU time`,
    measure: ({ standalonePort }) =>
      fanOutUs(standalonePort, 'CLIENT TRACKING ON BCAST', (key) => [['SET', key, VALUE]]),
  },
  multi: {
    title: '`MULTI` with two commands, µs of CPU time',
    measure: ({ standalonePort }) =>
      cpuUs({
        ports: [standalonePort],
        connections: 20,
        pipeline: PIPELINE,
        requestsOf: (key) => [
          ['MULTI'],
          ['INCR', `count:${key}`],
          ['EXPIRE', `count:${key}`, '60'],
          ['EXEC'],
        ],
      }),
  },
  zrange: {
    title: '`ZRANGE` of 10,000 members with scores, µs of CPU time',
    async measure({ standalonePort }) {
      await withClient(standalonePort, (client) => fillCollections(client, 'ZADD', 1, 10_000));
      const requestsOf = () => [['ZRANGE', 'sorted:0', '0', '-1', 'WITHSCORES']];
      const us = await cpuUs({ ports: [standalonePort], connections: 2, pipeline: 1, requestsOf });
      await withClient(standalonePort, (client) => client.call('FLUSHALL', 'SYNC'));
      return us;
    },
  },
  growth: {
    title: 'The longest write while a set and a sorted set grow to 500,000 members, ms',
    measure: ({ standalonePort }) =>
      withClient(standalonePort, async (client) => {
        await client.call('FLUSHALL', 'SYNC');
        return longestWriteMs(client, ['SADD', 'ZADD'], 500_000);
      }),
  },
} satisfies Record<string, Workload>;

export type WorkloadName = keyof typeof workloads;

function onShard({ port, replicaPort }: Servers): Pick<Load, 'ports' | 'connections' | 'pipeline'> {
  return { ports: [port, replicaPort], connections: 20, pipeline: PIPELINE };
}

/** Returns the CPU time per operation. */
async function cpuUs({ ports, connections, pipeline, requestsOf, last }: Load): Promise<number> {
  const batches = Array.from({ length: BATCHES }, (_, batch) => {
    const requests = Array.from({ length: pipeline }, (_, i) =>
      requestsOf(keyText(batch * pipeline + i)),
    ).flat();
    if (last) requests.push(last);
    return { bytes: Buffer.concat(requests.map(encodeRequest)), requests: requests.length };
  });
  const infos = await Promise.all(ports.map((port) => withClient(port, (client) => client.info())));
  const usedMs = (): number => sum(infos.map((info) => cpuMs(Number(info.get('process_id')))));
  let sent = 0;
  return withConnections(ports[0], connections, async (load) => {
    const [beforeMs, endMs] = [usedMs(), performance.now() + ROUND_MS];
    await load.run(() => (performance.now() < endMs ? batches[sent++ % BATCHES] : undefined));
    return (1000 * (usedMs() - beforeMs)) / (sent * pipeline);
  });
}

async function fanOutUs(port: number, subscription: string, requestsOf: Load['requestsOf']): Promise<number> {
  const receivers = Array.from({ length: RECEIVERS }, () => connect(port, '127.0.0.1'));
  try {
    for (const socket of receivers)
      for (const request of ['HELLO 3', subscription]) {
        socket.write(`${request}\r\n`);
        await once(socket, 'data');
      }
    return await cpuUs({ ports: [port], connections: 4, pipeline: 1, requestsOf });
  } finally {
    for (const socket of receivers) socket.destroy();
  }
}

/** Every DEL finds its key. The WAIT is sent together with it, so it adds no round trip. */
function deleteLatencyUs({ port }: Servers, needsWait: boolean): Promise<number> {
  const keys = Array.from({ length: 4_000 }, (_, i) => `{gone}${memberText(i)}`);
  const batchOf = (...requests: string[][]) => ({
    bytes: Buffer.concat(requests.map(encodeRequest)),
    requests: requests.length,
  });
  return withConnections(port, 1, async (load) => {
    const fills = [batchOf(['MSET', ...keys.flatMap((key) => [key, VALUE])], WAIT)];
    await load.run(() => fills.pop());
    const deletes = keys.map((key) => (needsWait ? batchOf(['DEL', key], WAIT) : batchOf(['DEL', key])));
    const latencies = new LatencyHistogram();
    load.latencies = latencies;
    await load.run(() => deletes.pop());
    return latencies.percentile(0.5);
  });
}

async function withConnections<T>(
  port: number,
  count: number,
  use: (load: LoadConnections) => Promise<T>,
): Promise<T> {
  const load = await LoadConnections.open('resp', port, count);
  const result = await use(load).finally(() => load.close());
  const { errors, firstError } = load.faults;
  if (errors > 0) throw new Error(`${errors} requests have failed, the first with: ${firstError}`);
  return result;
}

async function withClient<T>(port: number, use: (client: AdminClient) => Promise<T>): Promise<T> {
  const client = await AdminClient.connect(port);
  return use(client).finally(() => client.close());
}
