/**
 * Measures DEL on a primary with one replica. Nuthatch replies when its replica has deleted the key. Redis and Valkey
 * reply at once, so they are also measured with a WAIT 1 after each DEL, which gives a similar guarantee.
 *
 * Every DEL finds its key. The WAIT is sent together with the DEL, so it adds no round trip.
 */

import { AdminClient } from '../load/admin-client.js';
import { LoadConnections } from '../load/connections.js';
import { LatencyHistogram } from '../load/latency-histogram.js';
import { Fill, keyText } from '../load/requests.js';
import { answerAsChild, askChild } from '../processes.js';
import { markdownTable } from '../results.js';
import { median, ratioSpread } from '../statistics.js';
import { LOAD_CORE, type Servers } from './servers.js';

export interface DeleteFigures {
  readonly contender: string;
  readonly rounds: readonly DeleteRound[];
}

interface DeleteRound {
  readonly perSecond: number;
  /** The median latency with a single connection. */
  readonly aloneUs: number;
}

interface Target {
  readonly contender: string;
  readonly port: number;
  readonly waits: boolean;
}

interface DeleteJob {
  readonly targets: readonly Target[];
  readonly rounds: number;
}

const CONNECTIONS = 50;
/** The number of deletes in each round, with all connections and with a single one. */
const DELETES = 30_000;
const DELETES_ALONE = 2000;
const WARM_UP_ROUNDS = 2;
const VALUE_BYTES = 64;
const FILL_PIPELINE = 64;
const WAIT = '*3\r\n$4\r\nWAIT\r\n$1\r\n1\r\n$1\r\n0\r\n';

/** Nuthatch comes first, both in the servers and in the results. */
export function runDeletes([ours, ...rivals]: readonly Servers[], rounds: number): Promise<DeleteFigures[]> {
  const targets = [
    { contender: ours.name, port: ours.port, waits: false },
    ...rivals.map(({ name, port }) => ({ contender: `${name}, with \`WAIT 1\``, port, waits: true })),
    ...rivals.map(({ name, port }) => ({ contender: `${name}, without waiting`, port, waits: false })),
  ];
  return askChild(LOAD_CORE, new URL(import.meta.url), { targets, rounds }, ['--max-semi-space-size=64']);
}

export function deletesTable(figures: readonly DeleteFigures[]): string {
  const rates = ({ rounds }: DeleteFigures): number[] => rounds.map(({ perSecond }) => perSecond);
  return markdownTable(
    [
      'server',
      `deletes per second, ${CONNECTIONS} connections`,
      'nuthatch / this server',
      'median µs, one connection',
    ],
    figures.map((one) => [
      one.contender,
      Math.round(median(rates(one))).toLocaleString('en'),
      ratioSpread(rates(figures[0]), rates(one)).median.toFixed(2),
      median(one.rounds.map(({ aloneUs }) => aloneUs)).toFixed(0),
    ]),
  );
}

async function measure({ targets, rounds }: DeleteJob): Promise<DeleteFigures[]> {
  const figures = targets.map(({ contender }) => ({ contender, rounds: [] as DeleteRound[] }));
  for (let round = -WARM_UP_ROUNDS; round < rounds; round++) {
    for (const [i, target] of targets.entries()) {
      const { perSecond } = await timeDeletes(target, CONNECTIONS, DELETES);
      const { medianUs } = await timeDeletes(target, 1, DELETES_ALONE);
      if (round >= 0) figures[i].rounds.push({ perSecond, aloneUs: medianUs });
    }
  }
  return figures;
}

/** Writes `keys` keys, and then times their deletion. */
async function timeDeletes(
  { contender, port, waits }: Target,
  connectionCount: number,
  keys: number,
): Promise<{ perSecond: number; medianUs: number }> {
  const connections = await LoadConnections.open('resp', port, connectionCount);
  const fill = new Fill('resp', 0, keys, VALUE_BYTES, FILL_PIPELINE);
  await connections.run(() => fill.next());
  await waitForReplica(port);
  const deletes = Array.from({ length: keys }, (_, i) => {
    const key = keyText(i);
    const bytes = Buffer.from(`*2\r\n$3\r\nDEL\r\n$${key.length}\r\n${key}\r\n${waits ? WAIT : ''}`);
    return { bytes, requests: waits ? 2 : 1 };
  });
  const latencies = new LatencyHistogram();
  connections.latencies = latencies;
  const startMs = performance.now();
  await connections.run(() => deletes.pop());
  const perSecond = (1000 * keys) / (performance.now() - startMs);
  const { errors, firstError } = connections.faults;
  connections.close();
  if (errors > 0) throw new Error(`${contender}: ${errors} error replies, such as: ${firstError}`);
  return { perSecond, medianUs: latencies.percentile(0.5) };
}

/** WAIT covers only the writes of its own connection, so one more write precedes it. */
async function waitForReplica(port: number): Promise<void> {
  const client = await AdminClient.connect(port);
  await client.call('SET', 'last-write', '');
  await client.call('WAIT', '1', '0');
  client.close();
}

answerAsChild(import.meta.url, measure);
