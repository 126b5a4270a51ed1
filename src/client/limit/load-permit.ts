/**
 * A permit allows a loader to run in its loader group. It is valid from when the load is admitted until the loader has
 * finished.
 *
 *   active --the loader waits for another load--> paused --that load is done, and there is room--> active --> ended
 *
 * A loader may read other keys through the cache, and the loads of those keys need permits too. If the waiting loaders
 * kept their permits active, they could fill up the group and cause a deadlock. The permit is not paused for a read
 * that takes less than GRACE_MS, such as a hit.
 *
 * An AsyncLocalStorage detects whether a read is made inside a loader. It is enabled only while loaders are running,
 * because in Node.js 22 and earlier it slows down every promise in the process.
 */
import { AsyncLocalStorage } from 'node:async_hooks';
import { LinkedList, type ListEntry } from '../../base/index.js';
import { processWide, type Timer, type TimeSource } from '../../engines/index.js';

export type PermitState = 'active' | 'paused';

export interface PermitGroup {
  leave(state: PermitState): void;
  pause(): void;
  resume(): Promise<void>;
}

/** A read that a loader has made through a cache. */
export interface NestedRead {
  /** If the read is waiting for a loader in this process, returns the permit of that loader. */
  loader(): LoadPermit | undefined;
}

/** A load whose loader runs under a permit. See load/run-loader.ts. */
export interface AdmittedLoad {
  /** True if a loader is currently reading the key of this load. */
  readonly hasNestedReaders: boolean;
  /** False for the query of an adapter, which reads nothing through a cache. */
  readonly mayRead: boolean;
  createNestedReads(permit: LoadPermit, loads: readonly this[]): unknown;
}

/** A permit is paused when its loader has waited this long for another load. */
const GRACE_MS = 5;

/** A loader may read through a cache that another instance of the library has created. */
const permits = processWide('permits', () => new AsyncLocalStorage<LoadPermit>());
/** The number of loaders that are running in this process. */
export const runningLoaders = processWide('runningLoaders', () => ({ count: 0 }));
/** The permits of those loaders. */
export const runningPermits = processWide('runningPermits', () => new LinkedList<LoadPermit>());

/** The number of running loaders and open transactions. While it is 0, a read need not look at its async context. */
export const openContexts = processWide('openContexts', () => ({ count: 0 }));

/** Returns the permit of the current loader, or undefined if the calling code is not running inside a loader. */
export function currentPermit(): LoadPermit | undefined {
  return runningLoaders.count === 0 ? undefined : permits.getStore();
}

export class LoadPermit {
  readonly key: string;
  readonly startMs: number;
  /** It is 'failed' after `hardTimeout`, although the loader may still be running. */
  loaderState: 'running' | 'returned' | 'failed' = 'running';
  /** It is undefined until the loader starts. The keys of a batch are all added before their loader is called. */
  loads: AdmittedLoad[] | undefined;
  /** See `LoaderRun` in adapter-api.ts. */
  onPlainRead: (() => void) | undefined;
  onEnd: (() => void) | undefined;
  isStalled: (() => boolean) | undefined;
  #nested: unknown;
  #reads: Set<NestedRead> | undefined;
  readonly #group: PermitGroup;
  readonly #listed: ListEntry<LoadPermit>;
  readonly #time: TimeSource;
  #state: PermitState = 'active';
  #hasEnded = false;
  /** The number of loads that share this permit and have not finished yet. */
  #holders: number;
  /** The number of reads that the loader is waiting for. */
  #awaitedReads = 0;
  #timer: Timer | undefined;
  #resuming: Promise<void> | undefined;

  /** @param holders The number of loads that share the permit. Each of them must call `end`. */
  constructor(key: string, group: PermitGroup, time: TimeSource, holders = 1) {
    this.key = key;
    this.startMs = time.now();
    this.#group = group;
    this.#time = time;
    this.#holders = holders;
    runningLoaders.count++;
    this.#listed = runningPermits.add(this);
    openContexts.count++;
  }

  addLoad(load: AdmittedLoad): void {
    // `push` on an empty array would allocate 17 slots.
    if (this.loads === undefined) this.loads = [load];
    else this.loads.push(load);
  }

  /** What the loader's value inherits from its reads. It is created on first use. See `nestedReadsOf` in load/nested-reads.ts. */
  get nested(): unknown {
    this.#nested ??= this.loads?.[0].createNestedReads(this, this.loads);
    return this.#nested;
  }

  get hasNested(): boolean {
    return this.#nested !== undefined;
  }

  /** True if a loader is currently reading one of the keys that this permit's loader is loading. */
  get hasNestedReaders(): boolean {
    return this.loads?.some((load) => load.hasNestedReaders) === true;
  }

  /** The reads that the loader currently has in progress, in any cache. */
  get reads(): Set<NestedRead> {
    this.#reads ??= new Set();
    return this.#reads;
  }

  get hasEnded(): boolean {
    return this.#hasEnded;
  }

  run<T>(loader: () => T): T {
    return permits.run(this, loader);
  }

  /** Calls `read`, and pauses the permit if the result takes longer than GRACE_MS. */
  async waitFor<T>(read: () => Promise<T>): Promise<T> {
    this.#awaitedReads++;
    this.#timer ??= this.#time.later(() => this.#pause(), GRACE_MS, false);
    try {
      return await read();
    } finally {
      if (--this.#awaitedReads === 0) {
        this.#timer.cancel();
        this.#timer = undefined;
        if (this.#state === 'paused' && !this.#hasEnded) await (this.#resuming ??= this.#resume());
      }
    }
  }

  end(): void {
    if (--this.#holders > 0) return;
    this.#hasEnded = true;
    this.onEnd?.();
    // If the permit is waiting to resume, `#resume` calls `leave` later.
    if (this.#resuming === undefined) this.#group.leave(this.#state);
    runningPermits.remove(this.#listed);
    openContexts.count--;
    if (--runningLoaders.count === 0) permits.disable();
  }

  #pause(): void {
    if (this.#state === 'paused' || this.#hasEnded) return;
    this.#state = 'paused';
    this.#group.pause();
  }

  async #resume(): Promise<void> {
    await this.#group.resume();
    this.#resuming = undefined;
    this.#state = 'active';
    if (this.#hasEnded) this.#group.leave('active');
    else if (this.#awaitedReads > 0) this.#pause();
  }
}
