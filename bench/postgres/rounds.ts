/** Runs the rounds of a measurement, and turns their results into a table. */
import { cpuMs } from '../proc.js';
import { median, sum } from '../statistics.js';
import type { Deployment } from './deployment.js';

/** The results of one part of the benchmark. Each row has a label, followed by its cells. */
export interface Table {
  readonly head: readonly string[];
  readonly rows: readonly (readonly string[])[];
}

/** Lets the deployments take turns, and returns the results of each one's rounds. */
export async function inTurns<D, T>(
  deployments: readonly D[],
  rounds: number,
  measure: (deployment: D) => Promise<T>,
): Promise<T[][]> {
  const results = deployments.map((): T[] => []);
  for (let round = 0; round < rounds; round++)
    for (const [at, deployment] of deployments.entries()) results[at].push(await measure(deployment));
  return results;
}

/** Returns a table with a column for each deployment. Each row computes its cell from the rounds of that deployment. */
export function tableOf<T>(
  deployments: readonly Deployment[],
  results: readonly (readonly T[])[],
  rows: Readonly<Record<string, (rounds: readonly T[]) => string>>,
): Table {
  return {
    head: ['', ...deployments.map(({ title }) => title)],
    rows: Object.entries(rows).map(([label, cell]) => [label, ...results.map(cell)]),
  };
}

/** Returns a row for `tableOf` that shows the median of the rounds. */
export function medianOf<T>(pick: (round: T) => number, digits = 0): (rounds: readonly T[]) => string {
  return (rounds) => numberText(median(rounds.map(pick)), digits);
}

export function numberText(value: number, digits = 0): string {
  return value.toLocaleString('en-US', { minimumFractionDigits: digits, maximumFractionDigits: digits });
}

/** Returns a function that reports the CPU time of the processes since this call, in milliseconds. */
export function watchCpu(...pids: readonly number[]): () => number {
  const totalMs = (): number => sum(pids.map((pid) => cpuMs(pid)));
  const startMs = totalMs();
  return () => totalMs() - startMs;
}
