/**
 * Makes a `pg.Pool` record its queries, and lends its connections to the tracker.
 *
 * The tracker's statements are short, and decide whether a value stays cached. If they waited behind the misses that keep a pool
 * busy, those misses would never end. So they go to the front of the queue. Even that is too late if all connections run slow
 * queries, so a busy pool also keeps the connection that a loader releases, until the end of that iteration of the event loop.
 */

import { AsyncResource } from 'node:async_hooks';
import type { Client, Pool, PoolClient } from 'pg';
import { currentLoader } from '../../client/adapter-api.js';
import {
  atIterationEnd,
  hostTime,
  processWide,
  realNextTick,
  type TimeSource,
  within,
} from '../../engines/index.js';
import { loaderContext, runApart, runOutside } from '../pools/query-contexts.js';
import type { SpareConnection } from '../pools/sent-query.js';
import { boundToCaller } from './bound-callback.js';
import type { PoolCall } from './client-call.js';
import { preventStalls } from './pool-stalls.js';
import { type Callback, TrackedClient } from './tracked-client.js';
import { lend, MAX_USE_MS, TrackedSource } from './tracked-source.js';

const trackedPools = processWide('trackedPools', () => new WeakMap<object, TrackedPool>());

export class TrackedPool extends TrackedSource {
  readonly isPooled = true;
  readonly #pool: Pool;
  readonly #time: TimeSource;
  readonly #kept = new Set<Promise<PoolClient>>();
  /** It is set while `pool.query` calls `pool.connect`. */
  #poolCall: PoolCall | undefined;
  /** True while the tracker calls `pool.connect`, which it may do in the async context of a loader. */
  #isForTracker = false;

  /** Changes the pool in place, unless it is already tracked. */
  static of(pool: object, time: TimeSource = hostTime): TrackedPool {
    return trackedPools.get(pool) ?? new TrackedPool(pool as Pool, time);
  }

  private constructor(pool: Pool, time: TimeSource) {
    super();
    trackedPools.set(pool, this);
    this.#pool = pool;
    this.#time = time;
    preventStalls(pool, time);
    const connect = pool.connect.bind(pool) as Callback;
    pool.connect = ((callback: unknown) => this.#connect(connect, callback)) as Pool['connect'];
    const query = pool.query.bind(pool) as Callback;
    pool.query = ((...given: unknown[]) => this.query(query, given)) as Pool['query'];
    // The pool may have connections already, and the application's `connect` listeners may send queries.
    for (const event of ['connect', 'acquire']) pool.prependListener(event, (client) => this.#track(client));
    pool.on('release', (error, client) => {
      const tracked = TrackedClient.of(client);
      tracked?.giveTo(undefined);
      if (tracked?.endCheckout() && !error && this.isExhausted) runOutside(() => this.keepConnection());
    });
  }

  /** The role with which the pool logs in, if its options name one. */
  get login(): string | undefined {
    const { connectionString, user } = Object(this.#pool.options);
    return /^\w+:\/\/(\w+)[^/]*@/.exec(connectionString)?.[1] ?? user;
  }

  get hasFreeConnection(): boolean {
    return this.#kept.size > 0 || this.#pool.idleCount > 0;
  }

  get isExhausted(): boolean {
    return this.#pool.waitingCount > this.#pool.idleCount;
  }

  /** This is public so that a mutant can override it. */
  bind(callback: Callback): Callback {
    return boundToCaller(callback);
  }

  async use<T>(work: (connection: SpareConnection) => Promise<T>): Promise<T> {
    const client = await this.#acquire();
    const tracked = TrackedClient.of(client);
    if (tracked !== undefined) return lend(tracked, this.#time, work, (isBroken) => client.release(isBroken));
    client.release();
    throw new Error('The clients of pg-native cannot be tracked.');
  }

  /**
   * Runs `pool.query`, which releases its connection before a write waits. If the connection were lost during that wait, a committed
   * write would reject. This is public so that a mutant can override it.
   */
  query(query: Callback, given: unknown[]): unknown {
    const call: PoolCall = {};
    const callbackAt = given.findLastIndex((argument) => typeof argument === 'function');
    const callback = given[callbackAt] as Callback;
    if (callbackAt > 0)
      given[callbackAt] = (...results: unknown[]) => {
        if (call.wait === undefined) callback(...results);
        else void call.wait.then(() => realNextTick(() => callback(...results)));
      };
    this.#poolCall = call;
    try {
      const result = query(...given) as Promise<unknown> | undefined;
      if (callbackAt > 0) return result;
      return result?.then((value) => {
        const { wait } = call;
        return wait === undefined ? value : runApart(() => wait.then(() => value));
      });
    } finally {
      this.#poolCall = undefined;
    }
  }

  /** This is public so that a mutant can override it. */
  keepConnection(): void {
    const kept = this.#connectFirst();
    kept.catch(() => {});
    this.#kept.add(kept);
    atIterationEnd(() => this.#kept.delete(kept) && releaseUnused(kept));
  }

  /** A pool that is ended never answers the callers that are waiting. */
  async #acquire(): Promise<PoolClient> {
    const [connecting = this.#connectFirst()] = this.#kept;
    this.#kept.delete(connecting);
    const client = await within(this.#time, MAX_USE_MS, connecting, false);
    if (client !== undefined) return client;
    releaseUnused(connecting);
    throw new Error(`The pool had no free connection for ${MAX_USE_MS} ms.`);
  }

  #connectFirst(): Promise<PoolClient> {
    const { _pendingQueue: queue = [] } = Object(this.#pool);
    const { length } = queue;
    this.#isForTracker = true;
    try {
      return this.#pool.connect();
    } finally {
      this.#isForTracker = false;
      if (queue.length > length) queue.unshift(queue.pop());
    }
  }

  /**
   * A socket keeps the context in which it was opened, so that must not be a loader's.
   *
   * A connection belongs to a loader only while the loader's own code has it. The same connection may have been its caller's
   * before, so the loader can also reach it while the tracker has it, or while `pool.query` runs a statement on it.
   */
  #connect(connect: Callback, given: unknown): unknown {
    const call = this.#poolCall;
    this.#poolCall = undefined;
    const isCaching = this.cache !== undefined && typeof given === 'function';
    const callback = isCaching ? this.#forCache(given as Callback, call) : given;
    const loader = currentLoader();
    if (loader === undefined)
      return typeof callback === 'function' ? connect(this.bind(callback as Callback)) : connect();
    const context = loaderContext();
    const holder = this.#isForTracker ? undefined : loader;
    const onClient = (client: unknown): unknown => {
      TrackedClient.of(client as object)?.giveTo(holder);
      return client;
    };
    const onError = (): void => {
      if (context !== undefined) context.lacksQueries = true;
    };
    if (typeof callback !== 'function')
      return runApart(connect as () => Promise<unknown>).then(onClient, (error) => {
        onError();
        throw error;
      });
    const bound = this.bind((error, client, release) => {
      if (error) onError();
      else onClient(client);
      callback(error, client, release);
      if (call !== undefined) TrackedClient.of(client as object)?.giveTo(undefined);
    });
    return runOutside(() => connect(bound));
  }

  /** The pool would run the callback in the context of whoever has released the connection, which decides whether it is a loader. */
  #forCache(callback: Callback, call: PoolCall | undefined): Callback {
    const caller = new AsyncResource('NuthatchQuery');
    return (error, client, release) => {
      const tracked = call && !error ? TrackedClient.of(client as object) : undefined;
      if (tracked !== undefined) tracked.caching.nextPoolCall = call;
      return caller.runInAsyncScope(callback, undefined, error, client, release);
    };
  }

  #track(client: PoolClient): void {
    // The clients of pg-native have no `connection`. To a loader, they are like those of a pool that is not tracked.
    if (TrackedClient.of(client) === undefined && 'connection' in client)
      new TrackedClient(client as unknown as Client, this);
  }
}

function releaseUnused(connecting: Promise<PoolClient>): void {
  connecting.then((client) => client.release()).catch(() => {});
}
