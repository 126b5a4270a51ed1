/** Starts, signals and watches the three application processes (see worker.ts). */
import { type ChildProcess, fork } from 'node:child_process';
import { once } from 'node:events';
import type { Outcome, PostgresStats } from '#layers/client';
import { UNKNOWN_WAIT } from '#src/postgres/pools/reasons.pure.js';
import { type History, isWarm } from './history.js';
import type { TrackedKind } from './readers.js';
import type { WorkerReport, WorkerSettings } from './worker.js';

export interface ApplicationOptions
  extends Pick<WorkerSettings, 'cacheUrls' | 'databaseUrl' | 'seed' | 'mutant'> {
  readonly hasExactNearCaches: boolean;
  readonly history: History;
  readonly onProblem: (problem: string) => void;
}

/** One process keeps all values in its near cache, one only the hot ones, as by default, and one none. */
const VARIANTS = [
  { near: { maxBytes: '4mb' }, callsCaughtUp: true, isTracked: true },
  { near: undefined, callsCaughtUp: false, isTracked: false },
  { near: false, callsCaughtUp: true, isTracked: true },
] as const;

export interface Worker {
  readonly name: string;
  readonly variant: number;
  readonly child: ChildProcess;
  last: WorkerReport | undefined;
  /** When the latest read began that has returned a warm value. */
  warmNs: number;
}

export class Application {
  /** The processes that are running or frozen. */
  readonly workers = new Set<Worker>();
  readonly outcomes = new Map<Outcome, number>();
  readonly #options: ApplicationOptions;
  /** It includes the processes that have exited. */
  readonly #started: Worker[] = [];

  constructor(options: ApplicationOptions) {
    this.#options = options;
    this.startMissing();
  }

  /** Returns the sum of a counter over all processes that have ever run. */
  total(counter: 'changedRows' | 'resets' | 'untrustedReads'): number {
    return this.#started.reduce((sum, { last }) => sum + (last?.stats[counter] ?? 0), 0);
  }

  hasKept(kind: TrackedKind): boolean {
    return this.#started.some(({ last }) => last?.keptKinds.includes(kind));
  }

  withRole(role: PostgresStats['role']): Worker[] {
    return [...this.workers].filter(({ last }) => last?.stats.role === role);
  }

  startMissing(): void {
    for (const variant of VARIANTS.keys())
      if (![...this.workers].some((worker) => worker.variant === variant)) this.#start(variant);
  }

  /** Resolves when the processes have exited. */
  async end(workers: Iterable<Worker>, signal: 'SIGKILL' | 'SIGTERM'): Promise<void> {
    const exits = [...workers].map((worker) => {
      if (!this.workers.delete(worker)) return undefined;
      worker.child.kill(signal);
      return once(worker.child, 'exit');
    });
    await Promise.all(exits);
  }

  #start(variant: number): void {
    const { cacheUrls, databaseUrl, seed, mutant, hasExactNearCaches, onProblem } = this.#options;
    const number = this.#started.length + 1;
    const settings: WorkerSettings = {
      ...VARIANTS[variant],
      ...(!hasExactNearCaches && { near: false }),
      name: `process ${number}`,
      cacheUrls,
      databaseUrl,
      seed: seed * 1_000 + number,
      mutant,
    };
    const child = fork(new URL('./worker.js', import.meta.url), [JSON.stringify(settings)], { execArgv: [] });
    const worker: Worker = { name: settings.name, variant, child, last: undefined, warmNs: 0 };
    this.#started.push(worker);
    this.workers.add(worker);
    child.on('message', (report: WorkerReport) => this.#receive(worker, report));
    child.on('exit', (code, signal) => {
      if (this.workers.delete(worker))
        onProblem(`${worker.name} has exited by itself with ${signal ?? code}.`);
    });
  }

  #receive(worker: Worker, report: WorkerReport): void {
    const { history, onProblem } = this.#options;
    worker.last = report;
    worker.warmNs = report.reads.findLast(isWarm)?.startNs ?? worker.warmNs;
    history.reads.push(...report.reads);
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
