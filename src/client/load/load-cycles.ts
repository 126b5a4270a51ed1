/**
 * Detects deadlocks between loaders. A loader may read other keys through the cache, which is called a nested read. If
 * the nested reads form a cycle, the loaders would wait for each other forever. To prevent this, the read that closes
 * the cycle is rejected with LOAD_CYCLE.
 *
 *   loader of a --reads--> b --its loader reads--> c --its loader reads--> a
 *
 * Loaders could also fill their group while they wait for loads in its queue, so a nested read makes such a load urgent.
 */
import { ShortLivedMap } from '../../base/index.js';
import { ClientError, type TimeSource, unwatch, watchPromise } from '../../engines/index.js';
import type { LoadPermit, NestedRead } from '../limit/load-permit.js';
import type { LoadPriority } from '../limit/load-priority.js';
import type { Reporter } from '../observe/reporter.js';
import { type Caller, type LoadRequest, whenSettled } from './load-request.js';
import type { ReadKeys } from './nested-reads.js';
import type { Load, SingleFlight } from './single-flight.pure.js';

/** How long several loaders may wait for each other in a cycle before a read is rejected with LOAD_CYCLE. */
const CYCLE_MS = 2_000;

/**
 * Detects cycles between loaders. It identifies each running loader by the permit that the loader group issued. The
 * permit also lists the loader's nested reads.
 */
export class LoadCycles {
  readonly #flights: SingleFlight<Caller>;
  readonly #reporter: Reporter;
  readonly #time: TimeSource;
  /** The most recently started loader of each key. The entry is removed when that loader finishes. */
  readonly #loaderOfKey = new ShortLivedMap<string, LoadPermit>();
  /** The number of nested reads in progress for each key. */
  readonly #nestedReads = new ShortLivedMap<string, number>();
  /** The most recent load of each key that is waiting for a permit. */
  readonly #queued = new ShortLivedMap<string, LoadPriority>();

  constructor(flights: SingleFlight<Caller>, reporter: Reporter, time: TimeSource) {
    this.#flights = flights;
    this.#reporter = reporter;
    this.#time = time;
  }

  hasNestedReads(name: string): boolean {
    return this.#nestedReads.size > 0 && this.#nestedReads.get(name) !== undefined;
  }

  /** Records that a load waits for its permit. */
  queuedUntil(name: string, priority: LoadPriority, admitted: Promise<unknown>): void {
    this.#queued.set(name, priority);
    const onEnd = (): unknown => this.#queued.get(name) === priority && this.#queued.delete(name);
    admitted.then(onEnd, onEnd);
  }

  /** Records which loader the callers of a load are waiting for. A background load has no callers, so it blocks nobody. */
  loaderStarted(load: Load<Caller>, permit: LoadPermit): void {
    this.#loaderOfKey.set(load.key, permit);
    if (load.isSettled) return;
    load.isLoading = true;
    load.loader = permit;
  }

  loaderFinished({ key }: Load<Caller>, permit: LoadPermit): void {
    if (this.#loaderOfKey.get(key) === permit) this.#loaderOfKey.delete(key);
  }

  hasStarted(load: Load<Caller>): boolean {
    return load.loader !== undefined;
  }

  /** Returns the loader that is running for a load, if there is one. */
  loaderOf(load: Load<Caller>): LoadPermit | undefined {
    const loader = load.loader as LoadPermit | undefined;
    return loader?.hasEnded ? undefined : loader;
  }

  /** Records that a loader is reading a key. The record is removed when the read settles. */
  addNestedRead(name: string, caller: Caller, { reads }: LoadPermit): void {
    const nestedReads = this.#nestedReads;
    nestedReads.set(name, (nestedReads.get(name) ?? 0) + 1);
    this.#queued.get(name)?.raise();
    const read: NestedRead = { loader: () => this.#awaitedLoader(caller) };
    reads.add(read);
    whenSettled(caller, () => {
      reads.delete(read);
      const left = (nestedReads.get(name) ?? 0) - 1;
      if (left > 0) nestedReads.set(name, left);
      else nestedReads.delete(name);
    });
    const { wait } = caller.request;
    // A read that has waited for a barrier has been awaited in the meantime.
    if (wait?.isAwaited) this.rejectIfInCycle(caller);
    else wait?.onAwaited.push(() => this.rejectIfInCycle(caller));
  }

  /**
   * Rejects a nested read that depends, directly or indirectly, on the result of the loader that made the read. If a
   * loader reads its own key, the read is rejected immediately. A longer cycle is checked again after CYCLE_MS, because
   * one of its loaders may stop waiting and finish, which breaks the cycle.
   */
  rejectIfInCycle(caller: Caller): void {
    const keys = this.#cycleOf(caller);
    if (keys === undefined) return;
    if (keys.length === 1) this.#reject(caller, keys);
    else {
      const checkAgain = (): void => {
        const remaining = this.#cycleOf(caller);
        if (remaining !== undefined) this.#reject(caller, remaining);
      };
      this.#time.later(checkAgain, CYCLE_MS, false);
    }
  }

  /** Returns the loader that a nested read is waiting for. Returns undefined if nothing awaits the read. */
  #awaitedLoader({ load, request }: Caller): LoadPermit | undefined {
    if (request.wait?.isAwaited !== true || load?.isLoading !== true) return undefined;
    // If this load has not started a loader, it is waiting for whoever holds the load lease. The holder may be another
    // load in this process.
    return this.hasStarted(load) ? this.loaderOf(load) : this.#loaderOfKey.get(load.key);
  }

  /**
   * Looks for a cycle that starts at the caller's nested read and ends at the loader that started this read. Returns
   * the keys along the cycle, or undefined if there is no cycle.
   */
  #cycleOf(caller: Caller): readonly string[] | undefined {
    const { within } = caller.request;
    const wanted = this.#awaitedLoader(caller);
    if (within === undefined || wanted === undefined) return undefined;
    // A loader can be part of a cycle only if another loader reads its key. This cheap check avoids most searches. A
    // search may have to follow thousands of reads.
    return within.hasNestedReaders ? keysBetween(wanted, within) : undefined;
  }

  #reject(caller: Caller, keys: readonly string[]): void {
    const { within } = caller.request;
    const key = this.#reporter.keyOf(caller.load?.key ?? '');
    this.#flights.leave(caller);
    const cycle = [within?.key, ...keys].join(' -> ');
    const message = `The loader of '${within?.key}' reads '${key}' through the cache, which creates a cycle (${cycle}). In that loader, read '${key}' directly from its source.`;
    caller.reject(new ClientError('LOAD_CYCLE', message));
  }
}

/**
 * Tracks whether a loader awaits the result of a nested read. A read that is not awaited cannot be part of a cycle. If
 * such a read fails, the failure is reported as an event and not as an unhandled rejection.
 */
export class NestedWait {
  isAwaited = false;
  /** The callbacks that run when the read is first awaited. */
  readonly onAwaited: (() => void)[] = [];

  watch<T>(promise: Promise<T>): Promise<T> {
    return watchPromise(promise, () => {
      if (this.isAwaited) return;
      this.isAwaited = true;
      for (const callback of this.onAwaited) callback();
    });
  }

  /** Lets an adapter await a read of the cache, which counts as awaited only once the result of `watch` is. */
  adopt<T>(read: Promise<T>): Promise<T> {
    if (this.isAwaited) return read;
    const { promise, onAwaited } = unwatch(read);
    if (onAwaited !== undefined) this.onAwaited.push(onAwaited);
    return promise;
  }
}

/**
 * Calls `read`. For a nested read, it also tracks whether the promise is awaited. If the nested read is slow, the outer
 * loader stops counting against its concurrency limit until the read finishes. It keeps counting while it waits for barriers.
 * All loaders wait for those together, so any number of them could otherwise start, each with a connection to the database.
 */
export function watchIfNested<T>(
  { within, wait, outer, signal }: LoadRequest,
  keysOf: () => ReadKeys,
  read: () => Promise<T>,
): Promise<T> {
  if (within === undefined || wait === undefined) return read();
  const readPaused = (): Promise<T> => within.waitFor(read);
  return wait.watch(outer === undefined ? readPaused() : outer.beforeRead(keysOf(), readPaused, signal));
}

/**
 * Searches for a chain of nested reads that makes the loader `from` wait for the loader `to`.
 *
 * @returns The keys of the loaders in that chain, including both ends, or undefined if there is no such chain.
 */
function keysBetween(
  from: LoadPermit,
  to: LoadPermit,
  seen = new Set<LoadPermit>(),
): readonly string[] | undefined {
  if (from === to) return [from.key];
  if (seen.has(from)) return undefined;
  seen.add(from);
  for (const read of from.reads) {
    const next = read.loader();
    const keys = next === undefined ? undefined : keysBetween(next, to, seen);
    if (keys !== undefined) return [from.key, ...keys];
  }
  return undefined;
}
