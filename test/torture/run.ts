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
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { fileURLToPath } from 'node:url';
import { RawConnection } from '../harness/connection.js';
import { nowNs } from '../harness/rows.js';
import { Seeded } from '../harness/seeded.js';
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
  const end = (): void => torture.end();
  // A stopped process does not notice the end of its parent.
  process.once('exit', end);
  try {
    return await torture.run();
  } finally {
    process.off('exit', end);
    end();
    await server?.stop();
  }
}

/** A process, and those that replaced it when it died. */
interface Worker {
  readonly index: number;
  starts: number;
  process: ChildProcess | undefined;
  isStopped: boolean;
  source: string;
  last: WorkerReport | undefined;
}

class Torture {
  readonly #options: TortureOptions;
  readonly #server: TorturedServer | undefined;
  readonly #random: Seeded;
  readonly #workers: Worker[];
  readonly #history: History;
  readonly #sums = {
    failures: 0,
    cacheErrors: 0,
    refusedFills: 0,
    around: 0,
    fromReplicas: 0,
    confirmedHits: 0,
    kills: 0,
    stops: 0,
    flushes: 0,
    orphans: 0,
  };
  readonly #errors = new Set<string>();
  readonly #problems: string[] = [];
  readonly #timers = new Set<NodeJS.Timeout>();
  #rows: RowServer | undefined;
  #isEnding = false;

  constructor(options: TortureOptions, server: TorturedServer | undefined) {
    this.#options = options;
    this.#server = server;
    this.#random = new Seeded(options.seed);
    this.#workers = Array.from({ length: options.processes }, (_, index) => ({
      index,
      starts: 0,
      process: undefined,
      isStopped: false,
      source: '',
      last: undefined,
    }));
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
    for (const worker of this.#workers) this.#fork(worker);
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

  end(): void {
    this.#isEnding = true;
    for (const timer of this.#timers) clearTimeout(timer);
    for (const { process: child } of this.#workers) child?.kill('SIGKILL');
    this.#rows?.stop();
  }

  #fork(worker: Worker): void {
    worker.starts++;
    const source = `${worker.index}.${worker.starts}`;
    const { seed, engine, keys, near, isSmall, hasFence, mutant } = this.#options;
    const losesNodes = this.#server?.losesNodes === true;
    const program = fileURLToPath(new URL('./worker.js', import.meta.url));
    const [command, ...words] = [...(this.#server?.prefixOf(worker.index) ?? []), process.execPath, program];
    const child = spawn(command, words, {
      stdio: ['ignore', 'inherit', 'inherit', 'ipc'],
      serialization: 'advanced',
    });
    const order: WorkerOrder = {
      urls: this.#server?.urls ?? [],
      rowsPath: this.#rows?.path ?? '',
      seed: seed * 1_000_003 + worker.index * 1_009 + worker.starts,
      firstKey: engine === 'memory' ? worker.index * keys : 0,
      keys,
      callers: losesNodes ? CLUSTER_CALLERS : Math.ceil(CALLERS * keys),
      readers: losesNodes ? CLUSTER_READERS : 0,
      rereaders: near === 'off' ? 0 : Math.ceil(REREADERS * keys),
      crowds: isSmall,
      deadlineMs: losesNodes ? CLUSTER_DEADLINE_MS : DEADLINE_MS,
      near,
      hasFence,
      mutant,
    };
    worker.process = child;
    worker.source = source;
    this.#history.begins(source, nowNs());
    child.send(order);
    child.on('message', (report: WorkerReport) => {
      worker.last = report;
      this.#history.tell(source, report.rows, report.untilNs);
      if (report.isLast) child.disconnect();
    });
    child.on('exit', (code, signal) => {
      this.#history.ends(source);
      this.#count(worker);
      worker.process = undefined;
      worker.isStopped = false;
      if (this.#isEnding) return;
      if (signal === 'SIGKILL') this.#fork(worker);
      else this.#problems.push(`a process ended by itself: ${signal ?? code}`);
    });
  }

  #count(worker: Worker): void {
    for (const name of [
      'failures',
      'cacheErrors',
      'refusedFills',
      'around',
      'fromReplicas',
      'confirmedHits',
    ] as const) {
      this.#sums[name] += worker.last?.[name] ?? 0;
    }
    for (const error of worker.last?.errors ?? []) this.#errors.add(error);
    worker.last = undefined;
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
    this.#sums.kills++;
    this.#random.pick(this.#workers).process?.kill('SIGKILL');
  }

  #hang(): void {
    const worker = this.#random.pick(this.#workers);
    const child = worker.process;
    if (child !== undefined && !worker.isStopped) {
      this.#sums.stops++;
      worker.isStopped = true;
      child.kill('SIGSTOP');
      const resume = (): void => {
        child.kill('SIGCONT');
        if (worker.process === child) worker.isStopped = false;
      };
      this.#later(resume, this.#random.below(LONGEST_STOP_MS));
    }
  }

  /** Deletes everything, also what the server knows of readers. */
  async #flush(): Promise<void> {
    const url = new URL(this.#server?.urls[0] ?? '');
    const connection = await RawConnection.open(Number(url.port));
    await connection.call('FLUSHALL');
    connection.close();
    this.#sums.flushes++;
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
    this.#isEnding = true;
    const longestMs = this.#server?.losesNodes === true ? LONGEST_CLUSTER_END_MS : LONGEST_END_MS;
    for (const timer of this.#timers) clearTimeout(timer);
    const exits = this.#workers.map(async (worker) => {
      const { process: child } = worker;
      if (child === undefined) return;
      const exit = once(child, 'exit');
      child.kill('SIGCONT');
      // A process that was just killed gets no message; its exit is reported anyway.
      child.send('stop', () => {});
      const late = setTimeout(() => {
        this.#problems.push(`operations that do not end: ${worker.last?.underWay.join(', ')}`);
        child.kill('SIGKILL');
      }, longestMs);
      await exit;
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
    const mode = `${engine}, near: ${near}${isSmall ? ', with little room' : ''}${hasFence ? '' : ', without the fence'}, seed ${seed}`;
    const lines = [
      `${mode}: ${counts.interleavings} interleavings in ${seconds.toFixed(1)} s (${Math.round(counts.interleavings / seconds)} a second), ${violations} violations`,
      `${counts.operations} operations, ${counts.reads} reads of a value, ${counts.nothing} of nothing, ${counts.invalidations} invalidations acknowledged`,
      `${sums.kills} processes killed, ${sums.stops} stopped, ${sums.refusedFills} fills refused, ${sums.around} reads around the cache, ${sums.cacheErrors} cache errors, ${sums.failures} failures, ${sums.orphans} sets cut off`,
    ];
    if (near !== 'off') {
      lines.push(
        `${counts.nearReads} near reads (${sums.confirmedHits} confirmed hits), ${staleNearReads} of them behind an acknowledgement, the oldest by ${oldestNearMs.toFixed(1)} ms`,
      );
    }
    if (this.#server !== undefined && this.#server.story !== '') {
      const { reads, oldReads, oldestMs } = this.#history.unleased;
      lines.push(
        this.#server.story,
        `${reads} reads of a value without the lease of a primary, ${oldReads} of them behind an acknowledgement, the oldest by ${oldestMs.toFixed(1)} ms`,
      );
    }
    if (sums.fromReplicas > 0) lines.push(`${sums.fromReplicas} reads of hot keys were answered by replicas`);
    const { lostInvalidations, readsBehind } = this.#history.replication;
    if (lostInvalidations > 0) {
      lines.push(
        `${lostInvalidations} acknowledged invalidations were lost with their primary, as ${readsBehind} reads show`,
      );
    }
    for (const error of [...this.#errors].slice(0, SHOWN_ERRORS)) lines.push(`cache error: ${error}`);
    const problems = [...this.#problems, ...described.map((one) => `seed ${seed}, ${one}`)];
    return {
      lines,
      problems,
      interleavings: counts.interleavings,
      violations,
      confirmedHits: sums.confirmedHits,
    };
  }
}
