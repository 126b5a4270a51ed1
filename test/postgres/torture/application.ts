/** Watches the three application processes (see worker.ts). */
import type { Outcome, PostgresStats } from '#layers/client';
import { UNKNOWN_WAIT } from '#src/postgres/pools/reasons.pure.js';
import { type Worker, WorkerHost } from '../../harness/worker-host.js';
import { type History, isWarm } from './history.js';
import type { TrackedKind } from './readers.js';
import type { WorkerReport, WorkerSettings } from './worker.js';

export interface ApplicationOptions
  extends Pick<WorkerSettings, 'cacheUrls' | 'databaseUrl' | 'seed' | 'mutant'> {
  readonly hasExactNearCaches: boolean;
  readonly history: History;
  readonly onProblem: (problem: string) => void;
}

/**
 * One process keeps all values in its near cache, one only the hot ones, as by default, and one none. The last one does not write,
 * because an unconfirmed write would send its queries to the database before `maxLag` does.
 */
const VARIANTS = [
  { near: { maxBytes: '4mb' }, callsCaughtUp: true, isTracked: true, isRegistered: false, writes: true },
  { near: undefined, callsCaughtUp: false, isTracked: false, isRegistered: true, writes: true },
  { near: false, callsCaughtUp: true, isTracked: true, isRegistered: false, writes: false },
] as const;

/** A process whose reports are this far apart counts as frozen. */
const FROZEN_MS = 500;

export interface AppWorker extends Worker {
  readonly variant: number;
  last?: WorkerReport;
  /** When the latest read began that has returned a warm value. */
  warmNs: number;
  /** When a cached query was last a hit from memory, and when a write was last confirmed. The latter is infinite if the process does not write. */
  hitNs: number;
  confirmedNs: number;
}

export class Application extends WorkerHost<AppWorker, WorkerSettings, WorkerReport> {
  readonly outcomes = new Map<Outcome, number>();
  readonly #options: ApplicationOptions;

  constructor(options: ApplicationOptions) {
    super(new URL('./worker.js', import.meta.url), options.seed);
    this.#options = options;
    this.startMissing();
  }

  /** Returns the sum of a counter over all processes that have ever run. */
  total(counter: 'changedRows' | 'resets' | 'untrustedReads'): number {
    return this.started.reduce((sum, { last }) => sum + (last?.stats[counter] ?? 0), 0);
  }

  totalOfQueries(counter: 'served' | 'servedFromMemory' | 'missed' | 'passed'): number {
    return this.started.reduce((sum, { last }) => sum + (last?.stats.cachedQueries?.[counter] ?? 0), 0);
  }

  hasKept(kind: TrackedKind): boolean {
    return this.started.some(({ last }) => last?.keptKinds.includes(kind));
  }

  withRole(role: PostgresStats['role']): AppWorker[] {
    return this.workers.filter(({ last }) => last?.stats.role === role);
  }

  startMissing(): void {
    for (const variant of VARIANTS.keys())
      if (!this.workers.some((worker) => worker.variant === variant)) this.startVariant(variant, true);
  }

  startVariant(variant: number, usesChannel: boolean): AppWorker {
    const { cacheUrls, databaseUrl, mutant, hasExactNearCaches } = this.#options;
    const common = { cacheUrls, databaseUrl, mutant, ...(!hasExactNearCaches && { near: false as const }) };
    const settings = VARIANTS[variant];
    return this.start(
      { ...settings, ...common, usesChannel },
      { variant, warmNs: 0, hitNs: 0, confirmedNs: settings.writes ? 0 : Number.POSITIVE_INFINITY },
    );
  }

  protected onExit(_: AppWorker, text: string, isUnexpected: boolean): void {
    if (isUnexpected) this.#options.onProblem(text);
  }

  protected onMessage(worker: AppWorker, report: WorkerReport): void {
    const { history, onProblem } = this.#options;
    const [before, after] = [worker.last, report].map(
      (one) => one?.stats.cachedQueries?.servedFromMemory ?? 0,
    );
    if (after > before) worker.hitNs = report.oldestQueryNs;
    worker.confirmedNs =
      report.commits.findLast((one) => one.isConfirmed)?.acknowledgedNs ?? worker.confirmedNs;
    const [startNs, endNs] = [worker.last?.atNs ?? 0, report.atNs];
    if (endNs - startNs > FROZEN_MS * 1e6) history.freezes.push({ process: worker.name, startNs, endNs });
    worker.last = report;
    worker.warmNs = report.reads.findLast(isWarm)?.startNs ?? worker.warmNs;
    history.reads.push(...report.reads);
    history.commits.push(...report.commits);
    history.sightings.push(...report.sightings);
    history.queryCalls.push(...report.queryCalls);
    history.catchUps.push(...report.catchUps);
    history.notes.push(...report.log);
    for (const outcome of report.outcomes) this.outcomes.set(outcome, (this.outcomes.get(outcome) ?? 0) + 1);
    // A fault can make a value brief for a while, but it changes neither what a loader waits for nor how it uses transactions.
    for (const query of report.stats.impreciseQueries)
      if (query.effect === 'not stored' || query.reason === UNKNOWN_WAIT)
        onProblem(`A loader was misjudged: ${JSON.stringify(query)}`);
    for (const error of report.errors) onProblem(`A call has failed unexpectedly: ${error}`);
  }
}
