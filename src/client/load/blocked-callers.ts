/**
 * Ends deadlocks that go through a resource outside the cache, which is usually a pool of database connections:
 *
 *   a request         misses k; its loader waits for a connection ──────────────── ...
 *   ten transactions  hold all connections, and join the load of k ─────────────── ...
 *
 * Without the cache, each transaction would have run the query on its own connection. The cache cannot tell which callers hold a
 * connection, and a stuck loader looks like a slow one. It therefore releases a few callers at a time, oldest first. A released
 * caller runs its own loader, whose result is not stored. As soon as one transaction has finished, the load continues.
 *
 * - If a pool reports that it is stalled (`LoaderRun.isStalled`), the database is idle. The number of released callers then
 *   grows quickly, and they may exceed the concurrency limit, because the stuck loaders can fill their group.
 * - Otherwise, one more caller may be released each time that a loader has run for `waitTimeout`, if its group has room.
 */
import { LinkedList } from '../../base/index.js';
import { type Timer, warnOnce } from '../../engines/index.js';
import type { LoadPermit } from '../limit/load-permit.js';
import type { Caller, LoadRequest } from './load-request.js';
import type { LoadServices } from './load-services.js';
import type { Load } from './single-flight.pure.js';

const CHECK_MS = 200;
const STALLED_CHECK_MS = 50;
/** A short `waitTimeout` is meant for other processes, and must not keep the callers of one process from sharing a load. */
const MIN_STUCK_MS = 5_000;

/** Counts the released callers whose loaders have not finished yet. */
interface Released {
  count: number;
}

export class BlockedCallers {
  readonly #cache: LoadServices;
  readonly #runAlone: (load: Load<Caller>) => Promise<void>;
  /** The loads that have found no value, with the oldest first. */
  readonly #loads = new LinkedList<Load<Caller>>();
  readonly #releasedFrom = new WeakMap<LoadPermit, Released>();
  /** It is undefined unless the latest check has found a stall. */
  #stall: (Released & { ms: number }) | undefined;
  #timer: Timer | undefined;

  constructor(cache: LoadServices, runAlone: (load: Load<Caller>) => Promise<void>) {
    this.#cache = cache;
    this.#runAlone = runAlone;
  }

  watch(load: Load<Caller>): void {
    load.watched ??= this.#loads.add(load);
    this.#timer ??= this.#cache.time.later(() => this.#check(), CHECK_MS, false);
  }

  unwatch(load: Load<Caller>): void {
    this.#loads.remove(load.watched);
    load.watched = undefined;
  }

  #check(): void {
    const { cycles, time } = this.#cache;
    const running = new Map<LoadPermit, Load<Caller>[]>();
    for (const load of this.#loads.values()) {
      const loader = cycles.loaderOf(load);
      if (loader !== undefined) append(running, loader, load);
    }
    if ([...running.keys()].some((loader) => loader.isStalled?.())) this.#releaseInStall();
    else this.#stall = undefined;
    for (const [loader, loads] of running) this.#releaseIfStuck(loader, loads);
    const ms = this.#stall === undefined ? CHECK_MS : STALLED_CHECK_MS;
    this.#timer = this.#loads.isEmpty ? undefined : time.later(() => this.#check(), ms, false);
  }

  /** The first check releases nobody, because a blocked event loop makes every pool look stalled once. */
  #releaseInStall(): void {
    this.#stall ??= { count: 0, ms: 0 };
    this.#release(this.#loads.values(), this.#stall, Math.ceil(this.#stall.ms / CHECK_MS) ** 2, 'unlimited');
    this.#stall.ms += STALLED_CHECK_MS;
  }

  #releaseIfStuck(loader: LoadPermit, loads: readonly Load<Caller>[]): void {
    const { groups, time } = this.#cache;
    const { group, waitTimeoutMs } = loads[0].request.options;
    const limit = Math.floor((time.now() - loader.startMs) / Math.max(MIN_STUCK_MS, waitTimeoutMs));
    if (limit === 0 || groups.get(group)?.hasRoom !== true) return;
    const released = this.#releasedFrom.get(loader) ?? { count: 0 };
    this.#releasedFrom.set(loader, released);
    this.#release(loads, released, limit, 'normal');
    if (released.count === 0) return;
    warnOnce({
      code: 'SLOW_LOADER',
      message: `The loader of '${loader.key}' has outlasted waitTimeout, so a caller that was waiting for it runs its own. If the loader is just slow, raise waitTimeout. If it waits for a connection that other callers hold, query the database directly inside transactions.`,
    });
  }

  /** All keys of a batch are released together, so that they share one call of its loader. */
  #release(
    loads: Iterable<Load<Caller>>,
    released: Released,
    limit: number,
    admission: Load<Caller>['admission'],
  ): void {
    if (released.count >= limit) return;
    for (const [request, awaited] of this.#waitingIn(loads)) {
      if (released.count >= limit) return;
      released.count++;
      const own = [...new Set(awaited)].map((load) => this.#cache.local.flights.separate(load, request));
      for (const load of own) load.admission = admission;
      void Promise.allSettled(own.map(this.#runAlone)).then(() => released.count--);
    }
  }

  /** A call with `forceFresh` is never released, because its load would then make the previous value fresh again. */
  #waitingIn(loads: Iterable<Load<Caller>>): Map<LoadRequest, Load<Caller>[]> {
    const waiting = new Map<LoadRequest, Load<Caller>[]>();
    for (const load of loads) {
      const owner = this.#cache.cycles.hasStarted(load) ? load.request : undefined;
      for (const { request } of load.callers)
        if (request !== owner && !request.isForced) append(waiting, request, load);
    }
    return waiting;
  }
}

function append<K, V>(lists: Map<K, V[]>, key: K, value: V): void {
  const list = lists.get(key);
  if (list === undefined) lists.set(key, [value]);
  else list.push(value);
}
