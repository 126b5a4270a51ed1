/**
 * The right of a load to run in its group, from its turn until its loader has ended.
 *
 *   active --the loader waits for another load--> paused --that load has ended, and there is room--> active --> ended
 *
 * A loader may read other keys through the cache, whose loads need permits too. If waiting loaders kept their permits,
 * all could wait for each other forever. Reads that take less than GRACE_MS, as hits do, pause nothing.
 *
 * An AsyncLocalStorage shows whether a read is made within a loader. Up to Node.js 22 it slows down all promises of the
 * process, so it is enabled only while loaders run.
 */
import { AsyncLocalStorage } from 'node:async_hooks';
import type { Timer, TimeSource } from '../time.js';

export interface PermitGroup {
  leave(wasPaused: boolean): void;
  pause(): void;
  resume(): Promise<void>;
}

/** A read that a loader has made through a cache. */
export interface NestedRead {
  /** The loader of this process that the read waits for, if any. */
  loader(): LoadPermit | undefined;
}

/** A permit is paused when its loader has waited this long for another load. */
const GRACE_MS = 5;

const permits = new AsyncLocalStorage<LoadPermit>();
let loaders = 0;

/** The permit of the loader in which this is called. */
export function currentPermit(): LoadPermit | undefined {
  return loaders === 0 ? undefined : permits.getStore();
}

export class LoadPermit {
  readonly key: string;
  /** What the loader reads through caches. */
  readonly reads = new Set<NestedRead>();
  /** The keys that the loader loads. */
  readonly #names: string[] = [];
  #nestedReads: ReadonlyMap<string, number> | undefined;
  readonly #group: PermitGroup;
  readonly #time: TimeSource;
  #isPaused = false;
  #hasEnded = false;
  /** Loads that have not ended. */
  #holders: number;
  /** Reads that the loader waits for. */
  #awaitedReads = 0;
  #timer: Timer | undefined;
  #resuming: Promise<void> | undefined;

  /** `holders`: how many loads share the permit, and call `end`. */
  constructor(key: string, group: PermitGroup, time: TimeSource, holders = 1) {
    this.key = key;
    this.#group = group;
    this.#time = time;
    this.#holders = holders;
    loaders++;
  }

  /** `nestedReads`: how many loaders read a key, by its name. */
  addKey(name: string, nestedReads: ReadonlyMap<string, number>): void {
    this.#names.push(name);
    this.#nestedReads = nestedReads;
  }

  /** Whether another loader waits for one of its keys. */
  get isRead(): boolean {
    return this.#names.some((name) => this.#nestedReads?.has(name));
  }

  get hasEnded(): boolean {
    return this.#hasEnded;
  }

  run<T>(loader: () => T): T {
    return permits.run(this, loader);
  }

  /** The permit is paused while the loader waits for `read`. */
  async waitFor<T>(read: () => Promise<T>): Promise<T> {
    this.#awaitedReads++;
    this.#timer ??= this.#time.later(() => this.#pause(), GRACE_MS, false);
    try {
      return await read();
    } finally {
      if (--this.#awaitedReads === 0) {
        this.#timer.cancel();
        this.#timer = undefined;
        if (this.#isPaused && !this.#hasEnded) await (this.#resuming ??= this.#resume());
      }
    }
  }

  end(): void {
    if (--this.#holders > 0) return;
    this.#hasEnded = true;
    // If it is about to resume, it leaves after that.
    if (this.#resuming === undefined) this.#group.leave(this.#isPaused);
    if (--loaders === 0) permits.disable();
  }

  #pause(): void {
    if (this.#isPaused || this.#hasEnded) return;
    this.#isPaused = true;
    this.#group.pause();
  }

  async #resume(): Promise<void> {
    await this.#group.resume();
    this.#resuming = undefined;
    this.#isPaused = false;
    if (this.#hasEnded) this.#group.leave(false);
    else if (this.#awaitedReads > 0) this.#pause();
  }
}

/**
 * The keys on the way from `wanted` to `reader`, if the loader `wanted` waits for the loader `reader`, directly or
 * through others. If `reader` waited for `wanted` too, neither would ever end.
 */
export function keysBetween(
  wanted: LoadPermit,
  reader: LoadPermit,
  seen: Set<LoadPermit> = new Set(),
): readonly string[] | undefined {
  if (wanted === reader) return [wanted.key];
  if (seen.has(wanted)) return undefined;
  seen.add(wanted);
  for (const read of wanted.reads) {
    const next = read.loader();
    const keys = next === undefined ? undefined : keysBetween(next, reader, seen);
    if (keys !== undefined) return [wanted.key, ...keys];
  }
  return undefined;
}
