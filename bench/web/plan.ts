/** Decides which rows run in which situations. Tables that need the same situation share its measurement. */
import type { WebBenchOptions } from './options.js';
import { REFERENCE, type RowName, rowNames, rows } from './rows.js';
import { type SituationName, situations, type Workload } from './situations.js';

/** The measurement of some rows in one situation. */
export interface Step {
  readonly situation: SituationName;
  readonly workload: Workload;
  readonly rows: readonly RowName[];
  /** The other checkouts that also run each row of Nuthatch. */
  readonly baselines: readonly string[];
  readonly sets: number;
  readonly rounds: number;
  readonly warmUpRequests: number;
}

interface Contents {
  readonly situations: readonly SituationName[];
  readonly rows: readonly RowName[];
}

const defaults = ['default', 'default-valkey'] as const;

export const tableContents = {
  production: {
    situations: ['production'],
    rows: [
      'none',
      'bentocache',
      ...defaults,
      'composed',
      'composed-valkey',
      'followed',
      'followed-valkey',
      'queries',
    ],
  },
  reach: {
    situations: ['distant', 'paced', 'standard', 'processes', 'deletes', 'uniform'],
    rows: ['node-redis-cache', 'bentocache', ...defaults],
  },
  risks: { situations: ['lone', 'uniform', 'deletes', 'processes', 'killed', 'short-lived'], rows: defaults },
} satisfies Record<string, Contents>;

export type TableName = keyof typeof tableContents;
export const tableNames = Object.keys(tableContents) as TableName[];

/** A brief situation gets this share of the warm-up. */
const BRIEF_WARM_UP = 0.1;

export function planSteps(options: WebBenchOptions): Step[] {
  const { tables } = options;
  const isFree = tables.length === 0;
  const chosen: readonly Contents[] = isFree ? [options] : tables.map((name) => tableContents[name]);
  const risks: readonly SituationName[] = tables.includes('risks') ? tableContents.risks.situations : [];
  return [...new Set(chosen.flatMap((one) => one.situations))].map((situation) => {
    const { change, isBrief, isSlow } = situations[situation];
    const wanted = chosen.filter((one) => one.situations.includes(situation)).flatMap((one) => one.rows);
    const workload = { ...options.workload, ...change?.(options.workload) };
    return {
      situation,
      workload,
      rows: rowNames.filter(
        (row) =>
          row === REFERENCE || (wanted.includes(row) && (workload.hasPostgres || !rows[row].needsPostgres)),
      ),
      baselines: isFree || risks.includes(situation) ? options.baselines : [],
      sets: isBrief ? 1 : Math.ceil(isSlow ? (2 * options.sets) / 3 : options.sets),
      rounds: isBrief ? options.sets * options.rounds : options.rounds,
      warmUpRequests: options.warmUpRequests * (isBrief ? BRIEF_WARM_UP : workload.processes),
    };
  });
}

/** With more application processes, each is idle for seconds between its turns, and a request costs several times as much. */
const MAX_PROCESSES = 16;

/** Returns the groups of rows that run at the same time. Each begins with the reference. */
export function groupsOf({ rows: names, workload }: Step): RowName[][] {
  const others = names.filter((row) => row !== REFERENCE);
  const size = Math.max(1, Math.floor(MAX_PROCESSES / workload.processes) - 1);
  const count = Math.max(1, Math.ceil(others.length / size));
  return Array.from({ length: count }, (_, i) => [REFERENCE, ...others.slice(i * size, (i + 1) * size)]);
}

/** These durations are rough, and are those of an idle machine. */
const START_SECONDS = 0.3;
/** This includes the requests that fill the local caches. */
const WARM_UP_REQUEST_SECONDS = 350e-6;
const SLOWDOWN_WITH_POSTGRES = 2.5;
const FULL_SPEED_SECONDS = 1.2;
const LOADED_KB_SECONDS = 40e-6;
const LIFETIME_SECONDS: Partial<Record<SituationName, number>> = { killed: 6, 'short-lived': 3 };

/** Estimates how long the step takes for each of its rows. */
export function secondsPerRow(step: Step, { seconds }: WebBenchOptions): number {
  const { processes, keys, valueKb, hasPostgres } = step.workload;
  const warmingUp =
    step.warmUpRequests * WARM_UP_REQUEST_SECONDS * (hasPostgres ? SLOWDOWN_WITH_POSTGRES : 1);
  const preparing = (processes + 1) * START_SECONDS + keys * valueKb * LOADED_KB_SECONDS;
  const running = LIFETIME_SECONDS[step.situation] ?? warmingUp + FULL_SPEED_SECONDS + step.rounds * seconds;
  return step.sets * (preparing + running);
}
