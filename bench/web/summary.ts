/** Sums up the rounds of each row. Every ratio is taken within a round, so the speed of the machine cancels out. */
import { median, ratioSpread, type Spread, sum } from '../statistics.js';
import type { Entrant } from './deployment.js';
import { REFERENCE, type RowName } from './rows.js';
import type { Sample } from './turns.js';
import { READS_PER_REQUEST } from './workload.js';

export interface Summary {
  readonly name: string;
  readonly row: RowName;
  /** The CPU time per request of the application and the servers, relative to node-redis. */
  readonly cpuRatio: Spread;
  readonly rateRatio: Spread;
  /** The median and the 99th percentile of latency, relative to node-redis. They are NaN unless the rate is fixed. */
  readonly latencyRatio: Spread;
  readonly p99Ratio: Spread;
  /** The CPU time per request relative to the same row of this checkout. It differs from 1 only for a baseline. */
  readonly cpuRatioToCurrent: Spread;
  readonly medians: Readonly<Record<keyof Sample, number>>;
  /** The median size of the largest application's heap after a forced collection. */
  readonly heapMb: number;
  /** The remaining fields cover all rounds. */
  readonly reads: number;
  readonly staleReads: number;
  readonly loadsPer1000: number;
  readonly nearHitShare: number;
  readonly longestPauseMs: number;
  readonly rounds: readonly Sample[];
}

/** Each element of `rounds` and of `heapBytes` has one value for each entrant. */
export function summarize(
  entrants: readonly Pick<Entrant, 'name' | 'row'>[],
  rounds: readonly (readonly Sample[])[],
  heapBytes: readonly (readonly number[])[],
): Summary[] {
  const samplesOf = (name: string): Sample[] =>
    rounds.map((samples) => samples[entrants.findIndex((one) => one.name === name)]);
  return entrants.map(({ name, row }, i) => {
    const samples = samplesOf(name);
    const column = (field: keyof Sample): number[] => samples.map((sample) => sample[field]);
    const ratio = (other: string, figure: (sample: Sample) => number): Spread =>
      ratioSpread(samples.map(figure), samplesOf(other).map(figure));
    const fields = Object.keys(samples[0]) as (keyof Sample)[];
    const requests = sum(column('requests'));
    const reads = READS_PER_REQUEST * requests;
    return {
      name,
      row,
      cpuRatio: ratio(REFERENCE, cpuUs),
      rateRatio: ratio(REFERENCE, ({ perSecond }) => perSecond),
      latencyRatio: ratio(REFERENCE, ({ latencyMs }) => latencyMs),
      p99Ratio: ratio(REFERENCE, ({ p99Ms }) => p99Ms),
      cpuRatioToCurrent: ratio(row, cpuUs),
      medians: Object.fromEntries(
        fields.map((field) => [field, median(column(field))]),
      ) as Summary['medians'],
      heapMb: median(heapBytes.map((bytes) => bytes[i])) / 1024 ** 2,
      reads,
      staleReads: sum(column('staleReads')),
      loadsPer1000: (1000 * sum(column('loads'))) / requests,
      nearHitShare: sum(column('nearHits')) / reads,
      longestPauseMs: Math.max(...column('longestPauseMs')),
      rounds: samples,
    };
  });
}

function cpuUs({ applicationUs, serverUs, postgresUs }: Sample): number {
  return applicationUs + serverUs + postgresUs;
}
