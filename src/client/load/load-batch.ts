/**
 * Combines the loads of one `getOrLoadMany` call into as few calls of its loader as possible.
 *
 *   read a ──> hit
 *   read b ──> load ──┐
 *   read c ──> wait   ├─ all reads are answered ──> the loader group has room ──> loader([b, d]) ──> b, d
 *   read d ──> load ──┘        (another process loads c)
 *
 * A batch calls its loader once the server has replied for all keys or the deadline has passed. The batch does not wait
 * for loads in other processes first, so overlapping batches cannot block each other. If another process fails to load
 * a key, the loader is called again for that key.
 *
 * The loader is called separately for keys that are loaded in the background, so that those keys do not delay any
 * caller. A background load is a reload after a stale value has been returned, or an early refresh that no caller waits for.
 */

import { types } from 'node:util';
import type { Duration } from '../../base/index.js';
import { ClientError, shown, warnOnce } from '../../engines/index.js';
import { asMap, type ByKey } from '../batch/by-key.js';
import { BatchFreshness } from '../freshness/batch-freshness.pure.js';
import { batchKeyOf, type Key } from '../keys/key-names.js';
import type { LoadPermit } from '../limit/load-permit.js';
import type { LoadPriority } from '../limit/load-priority.js';
import type { LoaderGroup } from '../limit/loader-group.js';
import type { LoadContext, LoadRequest } from './load-request.js';
import type { LoadMode } from './run-loader.js';

/** Databases limit the length of an `IN` list: Oracle allows 1,000 items, and SQL Server 2,100. */
const MAX_KEYS_PER_LOAD = 1_000;

/**
 * The second argument of a {@link LoaderOfMany}. Setting `ttl` or `tags` affects all keys of the call. Calling
 * `notFound()` caches a "not found" entry for every key that is missing from the loader's result.
 *
 * @typeParam T The type of the stale values.
 * @example
 * await cache.getOrLoadMany(ids, async (missing, ctx) => {
 *   const rows = await db.findUsers(missing);
 *   for (const row of rows) ctx.for(row.id).tags = [`team:${row.teamId}`];
 *   ctx.notFound({ ttl: '10s' });
 *   return new Map(rows.map((row) => [row.id, row]));
 * });
 */
export interface LoadManyContext<T = unknown> extends Omit<LoadContext<T>, 'key' | 'stale'> {
  /**
   * Returns the context of a single key. Use it to read the `stale` value of that key, or to apply `ttl`, `tags` or
   * `notFound()` to that key alone.
   *
   * @param key One of the keys that the loader received.
   * @returns The context of that key.
   * @throws {ClientError} `ARGUMENT` if the loader was not asked for this key.
   */
  for(key: string | number | bigint): LoadContext<T>;
}

/**
 * A function that loads the values of several keys in one call, for `cache.getOrLoadMany()`.
 *
 * @typeParam T The type of the values.
 * @typeParam S The type of the stale values. It is a separate parameter so that `T` is inferred from the result alone.
 * @typeParam K The type of the keys.
 * @param keys The keys to load, as strings, numbers or bigints, just as you passed them. There are at most 1,000 per call.
 * @param context Lets the loader set the lifetime and the tags of the values.
 * @returns A `Map` or an object that maps keys to values, in any order. A key that is missing from the result counts as
 *   not found. If the value of a key is an `Error`, only that key fails.
 * @example
 * const loadUsers: LoaderOfMany<User> = async (ids) => {
 *   const rows = await db.findUsers(ids);
 *   return new Map(rows.map((row) => [String(row.id), row]));
 * };
 */
export type LoaderOfMany<T, S = T, K extends string | number | bigint = string> = (
  keys: readonly K[],
  context: LoadManyContext<S>,
) =>
  | ByKey<T | Error | undefined, K | string>
  | undefined
  | Promise<ByKey<T | Error | undefined, K | string> | undefined>;

/** The loader of a batch, which takes all keys as strings. Its result has not been validated. */
type BatchLoader = (keys: readonly string[], context: LoadManyContext) => unknown;

const endOfTick = Promise.resolve();

export class LoadBatch {
  readonly freshness = new BatchFreshness(MAX_KEYS_PER_LOAD);
  readonly #loader: BatchLoader;
  /** The number of reads that are still waiting for the server's reply, by the mode of the loads that may follow. */
  readonly #reads = { foreground: 0, background: 0 };
  #leases = 0;
  #foreground: LoaderCall[] = [];
  #background: LoaderCall[] = [];

  /** @param keys The keys of the call. Numbers and bigints reach the loader with their types. */
  constructor(loader: LoaderOfMany<unknown, unknown, Key>, keys: readonly Key[]) {
    const numbers = new Map<string, Key>();
    for (const key of keys) if (typeof key !== 'string') numbers.set(batchKeyOf(key), key);
    const asPassed = (key: string): Key => numbers.get(key) ?? key;
    this.#loader = numbers.size === 0 ? loader : (missing, context) => loader(missing.map(asPassed), context);
  }

  /** True while some keys are being loaded under a load lease. */
  get holdsLeases(): boolean {
    return this.#leases > 0;
  }

  holdsLeaseDuring(load: Promise<void>): void {
    const onEnd = (): void => {
      this.#leases--;
    };
    this.#leases++;
    load.then(onEnd, onEnd);
  }

  /** Delays the next call of the loader until `read` has finished. The promise must not reject. */
  waitFor(read: Promise<unknown>): void {
    this.readSent();
    void read.finally(() => this.readFinished());
  }

  /** Works like `waitFor`, but saves a promise per key. Each call must be followed by one of `readFinished`. */
  readSent(mode: LoadMode = 'foreground'): void {
    this.#reads[mode]++;
  }

  /** If the answer requires a load, call `callFor` before this method, so that the key joins the next loader call. */
  readFinished(mode: LoadMode = 'foreground'): void {
    this.#reads[mode]--;
    this.#begin();
  }

  /** Adds a key to the next call of the loader, and returns that call. */
  callFor(key: string, group: LoaderGroup, priority: LoadPriority, mode: LoadMode): LoaderCall {
    const calls = mode === 'foreground' ? this.#foreground : this.#background;
    let call = calls.at(-1);
    if (call === undefined || call.size === MAX_KEYS_PER_LOAD) {
      call = new LoaderCall(this.#loader, key, group, priority);
      calls.push(call);
    }
    call.size++;
    if (priority.isUrgent) call.priority.raise();
    // Normally, `readFinished` starts the loader. If no read is in flight, that method will not be called, so the
    // loader is started here.
    if (this.#reads.foreground === 0) void endOfTick.then(() => this.#begin());
    return call;
  }

  #begin(): void {
    if (this.#reads.foreground > 0) return;
    for (const call of this.#foreground.splice(0)) call.begin();
    if (this.#reads.background > 0) return;
    for (const call of this.#background.splice(0)) call.begin();
  }
}

/** Returns the batch of a `getOrLoadMany` request, or undefined for a `getOrLoad` request. */
export function batchOf({ loader }: Partial<Pick<LoadRequest, 'loader'>>): LoadBatch | undefined {
  return loader instanceof LoadBatch ? loader : undefined;
}

/**
 * One call of the loader. The call counts once against the loader group's concurrency limit, regardless of the number
 * of keys.
 */
export class LoaderCall {
  size = 0;
  readonly admitted: Promise<LoadPermit>;
  readonly priority: LoadPriority;
  readonly #loader: BatchLoader;
  readonly #contexts = new Map<string, LoadContext>();
  #result: Promise<ReadonlyMap<unknown, unknown>> | undefined;
  begin: () => void = () => {};

  constructor(loader: BatchLoader, key: string, group: LoaderGroup, priority: LoadPriority) {
    this.#loader = loader;
    this.priority = priority;
    this.admitted = new Promise((resolve) => {
      this.begin = () => {
        const others = this.size === 1 ? '' : ` and ${this.size - 1} more`;
        resolve(group.enter(key + others, priority, this.size));
      };
    });
  }

  /**
   * Adapts the batch loader to the interface of a single-key loader. This function is called once per key. All of these
   * calls happen in the same tick, and share one run of the batch loader.
   */
  readonly loader = async (context: LoadContext): Promise<unknown> => {
    this.#contexts.set(context.key, context);
    this.#result ??= endOfTick.then(() => callLoader(this.#loader, this.#contexts));
    return valueIn(await this.#result, context.key);
  };
}

/** Runs the loader of a batch for the one key of an ordinary load. */
export async function loadAlone(loader: BatchLoader, context: LoadContext): Promise<unknown> {
  return valueIn(await callLoader(loader, new Map([[context.key, context]])), context.key);
}

async function callLoader(
  loader: BatchLoader,
  contexts: ReadonlyMap<string, LoadContext>,
): Promise<ReadonlyMap<unknown, unknown>> {
  const keys = [...contexts.keys()];
  const context = new ManyContext(contexts);
  try {
    const result = await loader(keys, context);
    return result === undefined && context.isNothingFound ? new Map() : checked(result, keys);
  } finally {
    context.applyPushedTags();
  }
}

function valueIn(values: ReadonlyMap<unknown, unknown>, key: string): unknown {
  const value = values.get(key);
  if (value instanceof Error || types.isNativeError(value)) throw value;
  return value;
}

class ManyContext implements LoadManyContext {
  isNothingFound = false;
  readonly #contexts: ReadonlyMap<string, LoadContext>;
  readonly #first: LoadContext;
  /** Each array that `tags` has returned, and its length at that time. The arrays belong to the first key. */
  readonly #returnedTags = new Map<readonly string[], number>();

  constructor(contexts: ReadonlyMap<string, LoadContext>) {
    this.#contexts = contexts;
    this.#first = contexts.values().next().value as LoadContext;
  }

  get signal(): AbortSignal {
    return this.#first.signal;
  }

  get ttl(): Duration {
    return this.#first.ttl;
  }

  set ttl(ttl: Duration) {
    for (const context of this.#contexts.values()) context.ttl = ttl;
  }

  get tags(): readonly string[] {
    const { tags } = this.#first;
    if (!this.#returnedTags.has(tags)) this.#returnedTags.set(tags, tags.length);
    return tags;
  }

  set tags(tags: readonly string[]) {
    for (const context of this.#contexts.values()) context.tags = tags;
  }

  /** Like the loader of one key, this loader may push to `tags` instead of assigning it. */
  applyPushedTags(): void {
    for (const [tags, length] of this.#returnedTags) if (tags.length > length) this.tags = tags.slice(length);
  }

  get notFound(): LoadContext['notFound'] {
    return (options) => {
      this.isNothingFound = true;
      for (const context of this.#contexts.values()) context.notFound(options);
    };
  }

  for(key: Key): LoadContext {
    const context = this.#contexts.get(batchKeyOf(key));
    if (context !== undefined) return context;
    const message = `The key ${shown(key)} is not among the keys that this call loads. Pass one of the keys that the loader received.`;
    throw new ClientError('ARGUMENT', message);
  }
}

/**
 * Validates the result of a loader. It rejects an array of rows or a Map with objects as keys, because with such a
 * result every key would silently count as not found.
 */
function checked(result: unknown, keys: readonly string[]): ReadonlyMap<unknown, unknown> {
  const values = asMap(result);
  const [first = ''] = values?.keys() ?? [];
  if (values !== undefined && typeof first === 'string') {
    checkOtherKeys(keys, values);
    return values;
  }
  const returned = Array.isArray(result) ? 'an array' : shown(result);
  const what =
    values === undefined
      ? returned
      : `a Map whose keys are neither strings nor integers, such as ${shown(first)}`;
  const remedy = `Return a Map or an object that maps keys such as ${shown(keys[0])} to their values.`;
  throw new ClientError('ARGUMENT', `The loader of getOrLoadMany returned ${what}. ${remedy}`);
}

/**
 * A loader that returns a whole table may rightly lack all of the keys. But if it has the same keys with another prefix or in
 * another case, their values would be lost.
 */
function checkOtherKeys(keys: readonly string[], values: ReadonlyMap<unknown, unknown>): void {
  const missing = keys.filter((key) => !values.has(key));
  if (missing.length === 0 || values.size === keys.length - missing.length) return;
  const asked = new Set(keys);
  const others = [...values.keys()].map(String).filter((key) => !asked.has(key));
  const lacksAll = missing.length === keys.length;
  const hasVariant = hasVariantIn(missing, others) || hasVariantIn(others, missing);
  const message = `The loader of getOrLoadMany was asked for keys such as ${shown(missing[0])}, but returned only other keys, such as ${shown(others[0])}. Return the values under the keys that the loader receives.`;
  if (lacksAll && hasVariant) throw new ClientError('ARGUMENT', message);
  if (lacksAll || hasVariant) warnOnce({ code: 'UNASKED_KEYS', message });
}

function hasVariantIn(keys: readonly string[], others: readonly string[]): boolean {
  const known = new Set(others.map((key) => key.toLowerCase()));
  const endsWithKnown = (key: string): boolean =>
    known.has(key) || [...key.matchAll(/:/g)].some(({ index }) => known.has(key.slice(index + 1)));
  return keys.some((key) => endsWithKnown(key.toLowerCase()));
}
