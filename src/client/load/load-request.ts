/** The types that describe a call of `getOrLoad`: its loader, its options, and the caller that waits for the value. */
import type { Duration } from '../../base/index.js';
import type { ReadMode, TimeSource } from '../../engines/index.js';
import { type GracePeriods, NO_GRACE } from '../freshness/stale-values.pure.js';
import type { LoadPermit } from '../limit/load-permit.js';
import type { Outcome, OutcomeListener } from '../observe/outcomes.js';
import type { ResolvedLoadOptions } from '../options/call-options.js';
import type { Restored } from '../values/restored.js';
import type { Lineage } from './lineage.pure.js';
import type { LoadBatch } from './load-batch.js';
import type { NestedWait } from './load-cycles.js';
import type { LoadOwner } from './load-owner.js';
import type { NestedReads } from './nested-reads.js';
import type { Load, LoadCaller } from './single-flight.pure.js';

/**
 * The context object that is passed to a loader. It describes the load, and lets the loader decide how its result is
 * stored. The function that you pass to `writeThrough` receives such a context too.
 *
 * @typeParam T The type of the stale value.
 * @example
 * const session = await cache.getOrLoad(`session:${id}`, async (ctx) => {
 *   const row = await db.findSession(id, { signal: ctx.signal });
 *   if (row === undefined) return ctx.notFound({ ttl: '10s' });
 *   ctx.ttl = row.expiresAt - Date.now();
 *   ctx.tags = [`user:${row.userId}`];
 *   return row;
 * });
 */
export interface LoadContext<T = unknown> {
  /** The key that is being loaded, without the prefix of the cache. A number appears as a string. */
  readonly key: string;
  /** A signal that aborts when the loader has run for `hardTimeout`. Pass it to your database client or to `fetch`. */
  readonly signal: AbortSignal;
  /** The previous value of the key, or `undefined` if the cache does not have one. */
  readonly stale: Restored<T> | undefined;
  /**
   * How long the loaded value stays fresh. This property is initially the `ttl` option of the call, and the loader may
   * change it. If it is 0 or less, the value is returned but not stored.
   */
  ttl: Duration;
  /** The tags of the loaded value. Tags that you assign here are added to the cache's and the call's tags. The value also
   * inherits the tags of the cached values that the loader reads, which are not listed here. */
  tags: readonly string[];
  /**
   * Caches the fact that the key has no value. Use it as `return ctx.notFound()`. If the loader returns a plain
   * `undefined` instead, nothing is stored, and the next read runs the loader again.
   *
   * @param options `options.ttl` sets how long the absence is cached. The default is `ctx.ttl`.
   * @returns Always `undefined`.
   */
  notFound(options?: { readonly ttl?: Duration }): undefined;
}

/**
 * A function that loads the value of a key from its source, such as a database.
 *
 * @typeParam T The type of the value.
 * @typeParam S The type of `context.stale`. It is a separate parameter so that `T` is inferred from the result alone.
 * @param context Describes the load, and lets the loader set the lifetime and the tags of the value.
 * @returns The value, or `undefined` if there is none.
 * @example
 * const loadUser: Loader<User> = ({ key }) => db.findUser(key);
 * const user = await cache.part('user:').getOrLoad('7', loadUser);
 */
export type Loader<T, S = T> = (context: LoadContext<S>) => T | undefined | Promise<T | undefined>;

/** One call of `getOrLoad` or `getOrLoadMany`. */
export interface LoadRequest {
  /**
   * The prefix that `cache.part()` added, or '' if the call was not made on a part. The loader receives keys without
   * this prefix.
   */
  readonly part: string;
  readonly loader: Loader<unknown> | LoadBatch;
  readonly options: ResolvedLoadOptions;
  /** If another loader made this call, this field holds that loader's concurrency permit. */
  readonly within: LoadPermit | undefined;
  /** If another loader made this call, this object tracks whether the outer loader awaits the result. */
  readonly wait: NestedWait | undefined;
  /** If a running loader made this call, the rules in nested-reads.ts apply, and this object belongs to that loader. */
  readonly outer: NestedReads | undefined;
  /** The caller's signal. If the signal aborts and the loader then fails, other callers do not receive the error. */
  readonly signal: AbortSignal | undefined;
  /** The `forceFresh` option of the call. */
  readonly isForced: boolean;
  readonly report: OutcomeListener | undefined;
  /** Ties the loads of this call to it. */
  readonly owner: LoadOwner;
}

/** A caller that is waiting for the value of one key, possibly together with other callers. */
export interface Caller extends LoadCaller<Caller> {
  readonly request: LoadRequest;
  /** It is 'error' until the caller receives a value. */
  outcome: Outcome;
  /** It is set together with the result. */
  lineage: Lineage | undefined;
  resolve: (value: unknown) => void;
  reject: (error: unknown) => void;
}

export function gracePeriodsOf({ isForced, outer, options }: LoadRequest): GracePeriods {
  if (isForced) return NO_GRACE;
  return outer === undefined
    ? options
    : { staleWhileRevalidateMs: 0, staleIfErrorMs: options.staleIfErrorMs };
}

export function modeOf({ isNested, request }: Load<Caller>): ReadMode {
  if (isNested) return 'nested';
  return request.isForced ? 'primary' : 'lease';
}

/** Calls `onTimeout` if `work` takes longer than the `softTimeout` of the call. */
export function withSoftTimeout<T>(
  work: Promise<T>,
  { options }: LoadRequest,
  time: TimeSource,
  onTimeout: () => void,
): Promise<T> {
  if (options.softTimeoutMs === Number.POSITIVE_INFINITY) return work;
  const timer = time.later(onTimeout, options.softTimeoutMs, false);
  return work.finally(() => timer.cancel());
}

/** Arranges for `onSettled` to be called just before the caller receives its value or error. */
export function whenSettled(caller: Caller, onSettled: () => void): void {
  const { resolve, reject } = caller;
  caller.resolve = (value) => {
    onSettled();
    resolve.call(caller, value);
  };
  caller.reject = (error) => {
    onSettled();
    reject.call(caller, error);
  };
}
