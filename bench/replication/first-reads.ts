/**
 * Reads a key at a replica right after it was written at the primary, and reports how many reads miss, and for how long.
 *
 *   SET at the primary ── OK ──> GET at the replica ── misses ──> GET again, until the value is there
 *                          └──────────── lag ─────────────────────────────┘
 */
import { AdminClient } from '../load/admin-client.js';
import { markdownTable } from '../results.js';
import type { Servers } from './servers.js';

export interface LagFigures {
  readonly contender: string;
  readonly reads: number;
  readonly misses: number;
  readonly medianMs: number;
  readonly p99Ms: number;
}

const READS_PER_ROUND = 200;
const ROUNDS = 5;

interface Setup extends Servers {
  /** The value of --ack-writes. It is missing for other servers. */
  readonly ackWrites?: 'primary' | 'replica';
}

interface FirstRead {
  /** The time from the acknowledged write to the first read that found it. */
  readonly lagMs: number;
  readonly isMiss: boolean;
}

/** The first of the servers must be Nuthatch. */
export async function runFirstReads([ours, ...rivals]: readonly Servers[]): Promise<LagFigures[]> {
  // The default comes second, so that it stays in effect afterwards.
  const setups: Setup[] = [
    { ...ours, name: `${ours.name}, with \`--ack-writes replica\``, ackWrites: 'replica' },
    { ...ours, ackWrites: 'primary' },
    ...rivals,
  ];
  const reads = setups.map((): FirstRead[] => []);
  // The first round is the warm-up.
  for (let round = 0; round <= ROUNDS; round++) {
    for (const [i, setup] of setups.entries()) {
      const measured = await readAfterWrites(setup, `first-read:${i}:${round}`);
      if (round > 0) reads[i].push(...measured);
    }
  }
  return setups.map(({ name }, i) => summarize(name, reads[i]));
}

export function lagTable(figures: readonly LagFigures[]): string {
  return markdownTable(
    ['server', 'first reads that miss', 'median lag ms', 'p99 ms'],
    figures.map(({ contender, reads, misses, medianMs, p99Ms }) => [
      contender,
      `${((100 * misses) / reads).toFixed(1)} %`,
      medianMs.toFixed(2),
      p99Ms.toFixed(2),
    ]),
  );
}

async function readAfterWrites(
  { port, replicaPort, ackWrites }: Setup,
  prefix: string,
): Promise<FirstRead[]> {
  const [primary, replica] = [await AdminClient.connect(port), await AdminClient.connect(replicaPort)];
  if (ackWrites !== undefined) {
    await primary.call('CONFIG', 'SET', 'ack-writes', ackWrites);
    await replica.call('READONLY');
  }
  const reads: FirstRead[] = [];
  for (let i = 0; i < READS_PER_ROUND; i++) {
    const key = `${prefix}:${i}`;
    await primary.call('SET', key, 'value');
    const startMs = performance.now();
    let isMiss = false;
    while ((await replica.call('GET', key)) === null) isMiss = true;
    reads.push({ lagMs: performance.now() - startMs, isMiss });
  }
  primary.close();
  replica.close();
  return reads;
}

function summarize(contender: string, reads: readonly FirstRead[]): LagFigures {
  const lagsMs = reads.map(({ lagMs }) => lagMs).sort((a, b) => a - b);
  const [medianMs, p99Ms] = [0.5, 0.99].map((share) => lagsMs[Math.floor(share * lagsMs.length)]);
  const misses = reads.filter(({ isMiss }) => isMiss).length;
  return { contender, reads: reads.length, misses, medianMs, p99Ms };
}
