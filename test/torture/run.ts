/**
 * The torture: processes read, load and invalidate the same few keys over one server, as fast as they can, while some
 * of them are killed or stopped. history.ts checks what they saw.
 *
 *   parent ── rows.ts, history.ts          fork ──> worker 1..4 ── operations.ts ──> server
 *      ├── SIGKILL and a new one, SIGSTOP and SIGCONT, at random moments
 *      └── spawn ──> nodes of a cluster, killed, stopped and cut off: tortured-cluster.ts
 *
 * The operations come from the seed, but their order does not, so a run cannot be repeated exactly.
 */
import { RawConnection } from '../harness/connection.js';
import { nowNs } from '../harness/rows.js';
import { Seeded } from '../harness/seeded.js';
import { type Worker, WorkerHost } from '../harness/worker-host.js';
import { History } from './history.js';
import { isNothing } from './operations.js';
import { RowServer } from './rows.js';
import {
  type EngineName,
  hasExactNearCaches,
  type NearMode,
  startServer,
  type TorturedServer,
} from './server.js';
import type { WorkerOrder, WorkerReport } from './worker.js';

export interface TortureOptions {
  readonly engine: EngineName;
  /** The run ends after this many interleavings, or after `seconds`. */
  readonly interleavings: number;
  readonly seconds: number;
  readonly seed: number;
  readonly processes: number;
  /** The number of callers per process grows with this. */
  readonly keys: number;
  readonly near: NearMode;
  /** The server has room for few values and readers, and is flushed now and then. */
  readonly isSmall: boolean;
  readonly hasFence: boolean;
  /** Kills primaries of a Redis or Valkey cluster from time to time. */
  readonly killsPrimaries?: boolean;
  /** Disables a rule of confirmed hits in the workers. */
  readonly mutant?: WorkerOrder['mutant'];
  /** Ends at the first violation. */
  readonly endsWithViolation: boolean;
  readonly print: (line: string) => void;
}

export interface TortureVerdict {
  readonly lines: readonly string[];
  readonly problems: readonly string[];
  readonly interleavings: number;
  readonly violations: number;
  /** The number of reads that the working set of the default near cache has served. */
  readonly confirmedHits: number;
}

/** Per process and key: enough that most operations overlap another one. */
const CALLERS = 1.25;
/** The same for callers that read one key repeatedly, if values are near. */
const REREADERS = 0.125;
/** Fewer, since the nodes of a cluster share the machine. */
const CLUSTER_CALLERS = 12;
const CLUSTER_READERS = 4;
/** Longer than a busy machine needs: without its node a cache promises nothing. */
const DEADLINE_MS = 20_000;
/** In a cluster the history knows when a cache did without its node. Long enough that this is rare. */
const CLUSTER_DEADLINE_MS = 500;
const CHECK_MS = 100;
/** On average, between two faults of a worker. */
const KILL_MS = 2_500;
const STOP_MS = 1_500;
const LONGEST_STOP_MS = 1_500;
const FLUSH_MS = 3_000;
/** At least this many interleavings between two faults, or processes on a busy machine would only start. */
const BETWEEN_FAULTS = 3_000;
const LONGEST_START_MS = 60_000;
const PROGRESS_MS = 10_000;
/** Faults of nodes cause many kinds. */
const SHOWN_ERRORS = 8;
/** More than any operation takes: the longest wait for a load, and a lease. */
const LONGEST_END_MS = 60_000;
/** The same in a cluster: the longest wait for an acknowledgement. */
const LONGEST_CLUSTER_END_MS = 30_000;
/** For the node to notice that all clients have gone. */
const GONE_MS = 20_000;

export async function runTorture(options: TortureOptions): Promise<TortureVerdict> {
  const { killsPrimaries = false } = options;
  const server = await startServer({ ...options, workers: options.processes, killsPrimaries });
  const torture = new Torture(options, server);
  const close = (): void => torture.close();
  process.once('exit', close);
  try {
    return await torture.run();
  } finally {
    process.off('exit', close);
    close();
    await server?.stop();
  }
}

interface TortureWorker extends Worker {
  /** A worker that replaces a killed one gets the same index. */
  readonly index: number;
  last?: WorkerReport;
}

class Torture extends WorkerHost<TortureWorker, WorkerOrder, WorkerReport> {
  readonly #options: TortureOptions;
  readonly #server: TorturedServer | undefined;
  readonly #random: Seeded;
  readonly #history: History;
  readonly #sums = { kills: 0, stops: 0, orphans: 0 };
  readonly #problems: string[] = [];
  readonly #timers = new Set<NodeJS.Timeout>();
  #rows: RowServer | undefined;
  #isEnding = false;

  constructor(options: TortureOptions, server: TorturedServer | undefined) {
    super(new URL('./worker.js', import.meta.url), options.seed);
    this.#options = options;
    this.#server = server;
    this.#random = new Seeded(options.seed);
    this.#history = new History({
      keys: this.#keys,
      versionAt: (key, ns) => this.#rows?.versionAt(key, ns) ?? 0,
      isNothing,
      maxStaleMs: server?.maxStaleMs ?? 0,
      isNearExact: hasExactNearCaches(options.engine, options.near),
    });
    if (server !== undefined) server.lost = (keys, ns) => this.#history.lost(keys, ns);
  }

  /** In memory each process has its own keys. */
  get #keys(): number {
    const { engine, keys } = this.#options;
    return engine === 'memory' ? keys * this.#options.processes : keys;
  }

  async run(): Promise<TortureVerdict> {
    this.#rows = await RowServer.start(this.#keys, (key, version) => {
      this.#sums.orphans++;
      this.#history.orphaned(key, version);
    });
    for (let index = 0; index < this.#options.processes; index++) this.#fork(index);
    await this.#untilBegun();
    const startMs = performance.now();
    this.#again(() => this.#kill(), KILL_MS);
    this.#again(() => this.#hang(), STOP_MS);
    if (this.#options.isSmall) this.#again(() => this.#flush(), FLUSH_MS);
    await this.#untilDone(startMs);
    const seconds = (performance.now() - startMs) / 1_000;
    await this.#stop();
    this.#history.check();
    await this.#checkLeases();
    return this.#verdict(seconds);
  }

  close(): void {
    this.#endFaults();
    void this.end(this.started);
    this.#rows?.stop();
  }

  protected onMessage(worker: TortureWorker, report: WorkerReport): void {
    worker.last = report;
    this.#history.tell(worker.name, report.rows, report.untilNs);
    if (report.isLast) worker.child.disconnect();
  }

  protected onExit({ name, index }: TortureWorker, text: string, isUnexpected: boolean): void {
    this.#history.ends(name);
    if (isUnexpected) this.#problems.push(text);
    else if (!this.#isEnding) this.#fork(index);
  }

  #endFaults(): void {
    this.#isEnding = true;
    for (const timer of this.#timers) clearTimeout(timer);
  }

  #fork(index: number): void {
    const { engine, keys, near, isSmall, hasFence, mutant } = this.#options;
    const losesNodes = this.#server?.losesNodes === true;
    const order = {
      urls: this.#server?.urls ?? [],
      rowsPath: this.#rows?.path ?? '',
      firstKey: engine === 'memory' ? index * keys : 0,
      keys,
      callers: losesNodes ? CLUSTER_CALLERS : Math.ceil(CALLERS * keys),
      readers: losesNodes ? CLUSTER_READERS : 0,
      rereaders: near === 'off' ? 0 : Math.ceil(REREADERS * keys),
      crowds: isSmall,
      deadlineMs: losesNodes ? CLUSTER_DEADLINE_MS : DEADLINE_MS,
      near,
      isNearExact: hasExactNearCaches(engine, near),
      hasFence,
      mutant,
    };
    const node = [...(this.#server?.prefixOf(index) ?? []), process.execPath];
    this.#history.begins(this.start(order, { index }, node).name, nowNs());
  }

  /** Repeats a fault after `ms` on average, if there was progress. */
  #again(fault: () => unknown, ms: number): void {
    let dueAt = BETWEEN_FAULTS;
    const next = (): void => {
      const { interleavings } = this.#history.counts;
      if (interleavings >= dueAt) {
        dueAt = interleavings + BETWEEN_FAULTS;
        fault();
      }
      this.#later(next, this.#spread(ms));
    };
    this.#later(next, this.#spread(ms));
  }

  #kill(): void {
    if (this.workers.length === 0) return;
    this.#sums.kills++;
    void this.end([this.#random.pick(this.workers)]);
  }

  #hang(): void {
    const worker = this.#random.pick(this.workers);
    if (worker === undefined || worker.isFrozen) return;
    this.#sums.stops++;
    this.setFrozen(worker, true);
    this.#later(() => this.setFrozen(worker, false), this.#random.below(LONGEST_STOP_MS));
  }

  /** Deletes everything, also what the server knows of readers. */
  async #flush(): Promise<void> {
    const url = new URL(this.#server?.urls[0] ?? '');
    const connection = await RawConnection.open(Number(url.port));
    await connection.call('FLUSHALL');
    connection.close();
  }

  /** The time to start processes does not count. */
  async #untilBegun(): Promise<void> {
    const untilMs = performance.now() + LONGEST_START_MS;
    while (
      this.#history.counts.operations === 0 &&
      this.#problems.length === 0 &&
      performance.now() < untilMs
    ) {
      await new Promise((resolve) => setTimeout(resolve, CHECK_MS));
      this.#history.check();
    }
  }

  async #untilDone(startMs: number): Promise<void> {
    const { interleavings, seconds, endsWithViolation, print } = this.#options;
    let shownMs = startMs;
    for (;;) {
      await new Promise((resolve) => setTimeout(resolve, CHECK_MS));
      this.#history.check();
      const nowMs = performance.now();
      const { counts, violations } = this.#history;
      if (counts.interleavings >= interleavings || nowMs - startMs >= seconds * 1_000) return;
      if (endsWithViolation && violations > 0) return;
      if (this.#problems.length > 0 || this.#server?.ended !== undefined) return;
      if (nowMs - shownMs < PROGRESS_MS) continue;
      shownMs = nowMs;
      print(`${counts.interleavings} interleavings, ${violations} violations`);
    }
  }

  /** All processes finish their operations, and report them. */
  async #stop(): Promise<void> {
    await this.#server?.rest();
    this.#endFaults();
    const longestMs = this.#server?.losesNodes === true ? LONGEST_CLUSTER_END_MS : LONGEST_END_MS;
    const exits = this.started.map(async (worker) => {
      const late = setTimeout(() => {
        this.#problems.push(`operations that do not end: ${worker.last?.underWay.join(', ')}`);
        void this.end([worker]);
      }, longestMs);
      await this.end([worker], 'SIGTERM');
      clearTimeout(late);
    });
    await Promise.all(exits);
  }

  /** Without clients there must be no lease. */
  async #checkLeases(): Promise<void> {
    if (this.#server === undefined) return;
    if (this.#server.ended !== undefined) {
      this.#problems.push(`the server ended: ${this.#server.ended}`);
      return;
    }
    if (this.#options.engine !== 'nuthatch') return;
    const connection = await RawConnection.open(Number(new URL(this.#server.urls[0]).port));
    const untilMs = performance.now() + GONE_MS;
    let left: string | undefined;
    do {
      left = /load_leases:(\d+)/.exec(String(await connection.call('INFO', 'stats')))?.[1];
    } while (left !== '0' && performance.now() < untilMs);
    connection.close();
    if (left !== '0') this.#problems.push(`${left} leases are left on the node when all have gone`);
  }

  #later(run: () => void, ms: number): void {
    const timer = setTimeout(() => {
      this.#timers.delete(timer);
      run();
    }, ms);
    this.#timers.add(timer);
  }

  #spread(ms: number): number {
    return ms * (0.5 + this.#random.fraction());
  }

  #verdict(seconds: number): TortureVerdict {
    const { counts, violations, described, oldestNearMs, staleNearReads } = this.#history;
    const { engine, seed, near, isSmall, hasFence } = this.#options;
    const sums = this.#sums;
    const reports = this.started.flatMap(({ last }) => last ?? []);
    const total = (name: keyof WorkerReport): number =>
      reports.reduce((sum, report) => sum + Number(report[name]), 0);
    const mode = `${engine}, near: ${near}${isSmall ? ', with little room' : ''}${hasFence ? '' : ', without the fence'}, seed ${seed}`;
    const lines = [
      `${mode}: ${counts.interleavings} interleavings in ${seconds.toFixed(1)} s (${Math.round(counts.interleavings / seconds)} a second), ${violations} violations`,
      `${counts.operations} operations, ${counts.reads} reads of a value, ${counts.nothing} of nothing, ${counts.invalidations} invalidations acknowledged`,
      `${sums.kills} processes killed, ${sums.stops} stopped, ${total('refusedFills')} fills refused, ${total('around')} reads around the cache, ${total('cacheErrors')} cache errors, ${total('failures')} failures, ${sums.orphans} sets cut off`,
    ];
    if (near !== 'off') {
      lines.push(
        `${counts.nearReads} near reads (${total('confirmedHits')} confirmed hits), ${staleNearReads} of them behind an acknowledgement, the oldest by ${oldestNearMs.toFixed(1)} ms`,
      );
    }
    if (this.#server !== undefined && this.#server.story !== '') {
      const { reads, oldReads, oldestMs } = this.#history.unleased;
      lines.push(
        this.#server.story,
        `${reads} reads of a value without the lease of a primary, ${oldReads} of them behind an acknowledgement, the oldest by ${oldestMs.toFixed(1)} ms`,
      );
    }
    if (total('fromReplicas') > 0)
      lines.push(`${total('fromReplicas')} reads of hot keys were answered by replicas`);
    const { lostInvalidations, readsBehind } = this.#history.replication;
    if (lostInvalidations > 0) {
      lines.push(
        `${lostInvalidations} acknowledged invalidations were lost with their primary, as ${readsBehind} reads show`,
      );
    }
    const errors = new Set(reports.flatMap((report) => report.errors));
    for (const error of [...errors].slice(0, SHOWN_ERRORS)) lines.push(`cache error: ${error}`);
    const problems = [...this.#problems, ...described.map((one) => `seed ${seed}, ${one}`)];
    return {
      lines,
      problems,
      interleavings: counts.interleavings,
      violations,
      confirmedHits: total('confirmedHits'),
    };
  }
}
