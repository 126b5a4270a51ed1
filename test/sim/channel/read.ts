/** A cached query. It takes its result from the memory of its process, from the shared cache, or from the database. */
import type { Flag } from '#src/postgres/channel/flags.pure.js';
import { checkRead } from './checkers.js';
import type { Process } from './process.js';
import { tableOf } from './world.js';

/** A read goes to the database once a flag that affects it is this old. */
const MAX_FLAG_AGE_MS = 50;

export class Memory {
  readonly results = new Map<string, number>();
  /** The look-ups in progress whose tags have not been dropped. */
  readonly lookUps = new Set<Read>();

  drop(tags: readonly string[] | undefined): void {
    for (const query of tags ?? this.results.keys()) this.results.delete(query);
    for (const read of this.lookUps) if (tags?.includes(read.query) ?? true) this.lookUps.delete(read);
  }

  keep(read: Read, result: number): void {
    if (this.lookUps.delete(read)) this.results.set(read.query, result);
  }
}

export class Read {
  readonly process: Process;
  readonly query: string;
  readonly startMs: number;
  hasChannel = false;
  #flags: readonly Flag[] = [];

  constructor(process: Process, query: string) {
    this.process = process;
    this.query = query;
    this.startMs = process.world.nowMs;
  }

  /** The database is always right, so a read that goes there just ends. */
  start(): void {
    const { protocol, trust, nowMs, world } = this.process;
    world.counts.reads++;
    if (!trust.isTrusted(nowMs)) return;
    if (protocol === undefined || protocol.use(nowMs)) this.#takeFlags();
    else protocol.awaitLease(nowMs, (hasAllFlags) => hasAllFlags && this.#takeFlags());
  }

  /** Mutants override this to serve the result from before the wait. */
  afterWait(_earlierResult: number): void {
    this.#flags = this.#flags.filter((flag) => flag.isUp);
    this.#lookUp();
  }

  #takeFlags(): void {
    this.hasChannel = !this.process.isOutsider;
    this.#flags = this.process.protocol?.flags.up ?? [];
    this.#lookUp();
  }

  #lookUp(): void {
    const { memory, protocol, nowMs } = this.process;
    const isGranted = protocol !== undefined && nowMs < protocol.grantedUntilMs;
    const kept = isGranted ? memory.results.get(this.query) : undefined;
    if (kept === undefined) this.#fetch();
    else this.#onResult(kept, true);
  }

  #fetch(): void {
    const { process, query } = this;
    const { memory, world } = process;
    const onFetched = (result: number): void => {
      memory.keep(this, result);
      this.#onResult(result, false);
    };
    const getOrLease = () => {
      const entry = world.cache.get(query) ?? {};
      world.cache.set(query, entry);
      return { entry, result: entry.result };
    };
    memory.lookUps.add(this);
    process.call(getOrLease, ({ entry, result }) => {
      if (result !== undefined) return onFetched(result);
      process.call(
        () => world.log.length,
        (loaded) => {
          // A deletion has taken the entry out of the cache, so the fill is then void.
          process.call(() => (entry.result ??= loaded));
          onFetched(loaded);
        },
      );
    });
  }

  #onResult(result: number, isHit: boolean): void {
    const { process, query } = this;
    const tags = query === tableOf(query) ? [query] : [query, `${tableOf(query)}:*`];
    const flags = this.#flags.filter((flag) => flag.affects(tags));
    const up = flags.filter((flag) => flag.isUp);
    if (up.length > 0) this.#wait(up, result);
    else if (flags.length > 0) this.afterWait(result);
    else {
      if (isHit) process.world.counts.hits++;
      checkRead(this, result);
    }
  }

  #wait(up: readonly Flag[], result: number): void {
    const { process } = this;
    process.protocol?.askToLower(up, 1, process.nowMs);
    const leftMs = Math.min(...up.map((flag) => flag.sinceMs)) + MAX_FLAG_AGE_MS - process.nowMs;
    if (leftMs <= 0) return;
    const stopWaiting = (): void => {
      for (const flag of up) flag.waiters.delete(onEnded);
    };
    const onEnded = (): void => {
      if (up.some((flag) => flag.isUp)) return;
      stopWaiting();
      this.afterWait(result);
    };
    for (const flag of up) flag.waiters.add(onEnded);
    process.after(leftMs, stopWaiting);
  }
}
