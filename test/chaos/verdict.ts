/** Judges a chaos run and prints its table. */
import { type Fault, type FaultName, faultNames, mayLose } from './faults.js';
import type { History } from './history.js';
import { locksHeldTwice } from './locks.js';

export interface Counted {
  readonly fault: Fault;
  /** Without writes. */
  readonly gapMs: number;
  /** Of the reads after the fault. */
  readonly readMs: readonly number[];
}

export interface ChaosVerdict {
  readonly lines: readonly string[];
  readonly problems: readonly string[];
  /** Broken guarantees. */
  readonly violations: number;
  /** The median of the gaps after kills. */
  readonly killGapMs: number | undefined;
  readonly figures: ChaosFigures;
}

/** Measurements without a judgement. */
export interface ChaosFigures {
  /** Writes and deletes. */
  readonly acknowledged: number;
  readonly lostWrites: number;
  readonly undoneDeletes: number;
  readonly bothSidesMs: number;
  /** Without writes. */
  readonly gapMs: number;
  /** Soon after a fault. */
  readonly readMs: readonly number[];
}

export interface Facts {
  readonly name: string;
  readonly acksAll: boolean;
  readonly counted: readonly Counted[];
  readonly history: History;
  readonly problems: readonly string[];
  readonly errors: readonly string[];
}

const SHOWN = 5;

export function verdictOf({ name, acksAll, counted, history, problems, errors }: Facts): ChaosVerdict {
  const lostBy = new Map<Fault, number>();
  const unexplained: string[] = [];
  let unexplainedCount = 0;
  for (const { shard, one } of history.lost) {
    const by = counted.find(({ fault }) => fault.affected.includes(shard) && mayLose(fault, one, acksAll));
    if (by !== undefined) lostBy.set(by.fault, (lostBy.get(by.fault) ?? 0) + 1);
    else if (unexplainedCount++ < SHOWN)
      unexplained.push(`an acknowledged write was lost, which no fault explains: ${history.storyOf(one)}`);
  }
  const twoWriters = history.writers.found();
  const { counts, undone, impossible, locks } = history;
  const heldTwice = locksHeldTwice(
    locks,
    counted.map(({ fault }) => fault),
  );
  const table = faultNames.flatMap((fault) => {
    const those = counted.filter((one) => one.fault.name === fault);
    return those.length === 0 ? [] : [rowOf(fault, those, lostBy)];
  });
  const bothMs = Math.max(0, ...twoWriters.map((one) => one.bothMs));
  const lines = [
    `${name}: ${counts.writes} acknowledged writes; ${counts.reads} reads, ${counts.sureReads} of them answered by a primary with its lease`,
    ...aligned([HEAD, ...table]),
    `two nodes accepted writes for a shard at once: ${bothMs.toFixed(0)} ms`,
    `acknowledged writes lost without a reason: ${unexplainedCount}`,
    `acknowledged deletes undone: ${undone}`,
    ...(locks.length > 0
      ? [`locks of scripts with two holders: ${heldTwice.length} of ${locks.length}`]
      : []),
    `refused writes that were executed: ${impossible}`,
    `writes with an unknown epoch, which were not checked for two writers: ${history.writers.unplaced}`,
    ...errors.map((text) => `unexpected reply: ${text}`),
  ];
  const broken = [
    ...twoWriters.slice(0, SHOWN).map((one) => `shard ${one.shard}: ${one.words}`),
    ...unexplained,
    ...heldTwice.slice(0, SHOWN),
    ...history.described,
  ];
  return {
    lines,
    problems: [...problems, ...broken],
    violations: twoWriters.length + unexplainedCount + undone + impossible + heldTwice.length,
    killGapMs: percentile(
      counted.filter(({ fault }) => fault.name === 'kill' && fault.hadHeir).map((one) => one.gapMs),
      0.5,
    ),
    figures: {
      acknowledged: counts.writes,
      lostWrites: history.lost.length,
      undoneDeletes: undone,
      bothSidesMs: bothMs,
      gapMs: Math.max(0, ...counted.map((one) => one.gapMs)),
      readMs: counted.flatMap((one) => one.readMs),
    },
  };
}

const HEAD = [
  'fault',
  'count',
  'no writes p50',
  'p99',
  'max',
  'reads p99',
  'max',
  'lost writes',
  'no replica in sync',
  'started empty',
];

function rowOf(name: FaultName, those: readonly Counted[], lostBy: ReadonlyMap<Fault, number>): string[] {
  const inSync = those.filter(({ fault }) => fault.hadHeir);
  const begunAnew = those.filter(({ fault }) => fault.beganAnew);
  const gaps = inSync.map((one) => one.gapMs);
  const reads = inSync.flatMap((one) => one.readMs);
  const lost = those.reduce((sum, one) => sum + (lostBy.get(one.fault) ?? 0), 0);
  const figures = [
    percentile(gaps, 0.5),
    percentile(gaps, 0.99),
    percentile(gaps, 1),
    percentile(reads, 0.99),
    percentile(reads, 1),
  ];
  return [
    name,
    String(those.length),
    ...figures.map((ms) => `${(ms ?? 0).toFixed(0)} ms`),
    String(lost),
    String(those.length - inSync.length),
    String(begunAnew.length),
  ];
}

function aligned(rows: readonly (readonly string[])[]): string[] {
  const widths = HEAD.map((_, i) => Math.max(...rows.map((row) => row[i].length)));
  return rows.map((row) =>
    row
      .map((cell, i) => cell.padEnd(widths[i]))
      .join('  ')
      .trimEnd(),
  );
}

/** The smallest value that at least this share does not exceed. */
export function percentile(values: readonly number[], share: number): number | undefined {
  const sorted = [...values].sort((a, b) => a - b);
  return sorted[Math.max(0, Math.ceil(share * sorted.length) - 1)];
}
