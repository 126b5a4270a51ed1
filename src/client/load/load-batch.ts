/**
 * The loads of one call of getOrLoadMany share calls of its loader.
 *
 *   read a ──> hit
 *   read b ──> load ──┐
 *   read c ──> wait   ├─ all reads are answered ──> a turn in the loader group ──> loader([b, d]) ──> b, d
 *   read d ──> load ──┘        (c is loaded elsewhere)
 *
 * So a batch never waits for the loads of others before it begins its own, and batches that overlap cannot block each
 * other. Answers come within the deadline. Keys that are to be loaded later, because another process failed to, get
 * another call.
 *
 * Stale values that were served, and early refreshes, are loaded by a call of their own, which delays no caller.
 */

import { types } from 'node:util';
import type { Duration } from '../../base/index.js';
import { asMap, type ByKey } from '../batch/by-key.js';
import { shown } from '../call-options.js';
import { ClientError } from '../errors.js';
import type { LoadPermit } from '../limit/load-permit.js';
import type { LoaderGroup } from '../limit/loader-group.js';
import { warnOnce } from '../warnings.js';
import type { LoadContext, LoadRequest } from './load-request.js';

/** Databases limit the length of a list: Oracle to 1,000, SQL Server to 2,100. */
const MAX_KEYS_PER_LOAD = 1_000;

/** The context of all keys of a call. `notFound()` caches "not found" for those that the result lacks. */
export interface LoadManyContext<T = unknown> extends Omit<LoadContext<T>, 'key' | 'stale'> {
  /** The context of one key: its `stale` value, and `ttl`, `tags` or `notFound()` for this key alone. */
  for(key: string): LoadContext<T>;
}

/**
 * Loads the values of `keys`, in any order. Keys that the result lacks were not found. An Error as the value of a key
 * fails that key alone.
 */
export type LoaderOfMany<T, S = T> = (
  keys: readonly string[],
  context: LoadManyContext<S>,
) => ByKey<T | Error | undefined> | undefined | Promise<ByKey<T | Error | undefined> | undefined>;

const endOfTick = Promise.resolve();

export class LoadBatch {
  readonly #loader: LoaderOfMany<unknown>;
  /** Reads that the cache has not answered. */
  #reads = 0;
  /** Early refreshes that the cache has not answered. */
  #refreshes = 0;
  #awaited: LoaderCall[] = [];
  #background: LoaderCall[] = [];

  constructor(loader: LoaderOfMany<unknown>) {
    this.#loader = loader;
  }

  asked(): void {
    this.#reads++;
  }

  /** Call it after `callFor`, if the answer made a load necessary. */
  answered(): void {
    this.#reads--;
    this.#begin();
  }

  refreshAsked(): void {
    this.#refreshes++;
  }

  refreshAnswered(): void {
    this.#refreshes--;
    this.#begin();
  }

  /** The loader call that loads one more key. `isAwaited`: callers wait for it. */
  callFor(key: string, group: LoaderGroup, isNested: boolean, isAwaited: boolean): LoaderCall {
    const calls = isAwaited ? this.#awaited : this.#background;
    let call = calls.at(-1);
    if (call === undefined || call.size === MAX_KEYS_PER_LOAD) {
      call = new LoaderCall(this.#loader, key, group, isNested);
      calls.push(call);
    }
    call.size++;
    // Without a read under way, `answered` is not called again.
    if (this.#reads === 0) void endOfTick.then(() => this.#begin());
    return call;
  }

  #begin(): void {
    if (this.#reads > 0) return;
    for (const call of this.#awaited.splice(0)) call.begin();
    if (this.#refreshes > 0) return;
    for (const call of this.#background.splice(0)) call.begin();
  }
}

/** Undefined for the load of a single key. */
export function batchOf({ loader }: LoadRequest): LoadBatch | undefined {
  return loader instanceof LoadBatch ? loader : undefined;
}

/** One call of the loader, with one permit of its group. */
export class LoaderCall {
  size = 0;
  readonly permit: Promise<LoadPermit>;
  readonly #loader: LoaderOfMany<unknown>;
  readonly #contexts = new Map<string, LoadContext>();
  #result: Promise<ReadonlyMap<unknown, unknown>> | undefined;
  begin: () => void = () => {};

  constructor(loader: LoaderOfMany<unknown>, key: string, group: LoaderGroup, isNested: boolean) {
    this.#loader = loader;
    this.permit = new Promise((resolve) => {
      this.begin = () => {
        const others = this.size === 1 ? '' : ` and ${this.size - 1} more`;
        resolve(group.enter(key + others, isNested, this.size));
      };
    });
  }

  /** The loader of one key. All keys of the call reach this in the same tick. */
  readonly load = async (context: LoadContext): Promise<unknown> => {
    this.#contexts.set(context.key, context);
    this.#result ??= endOfTick.then(() => this.#load());
    const value = (await this.#result).get(context.key);
    if (value instanceof Error || types.isNativeError(value)) throw value;
    return value;
  };

  async #load(): Promise<ReadonlyMap<unknown, unknown>> {
    const keys = [...this.#contexts.keys()];
    const context = new ManyContext(this.#contexts);
    const result = await this.#loader(keys, context);
    return result === undefined && context.isNothingFound ? new Map() : checked(result, keys);
  }
}

class ManyContext implements LoadManyContext {
  isNothingFound = false;
  readonly #contexts: ReadonlyMap<string, LoadContext>;
  readonly #first: LoadContext;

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
    return this.#first.tags;
  }

  set tags(tags: readonly string[]) {
    for (const context of this.#contexts.values()) context.tags = tags;
  }

  notFound(options?: { readonly ttl?: Duration }): undefined {
    this.isNothingFound = true;
    for (const context of this.#contexts.values()) context.notFound(options);
  }

  for(key: string): LoadContext {
    const context = this.#contexts.get(key);
    if (context !== undefined) return context;
    throw new ClientError('ARGUMENT', `${shown(key)} is not among the keys that this call loads`);
  }
}

/** Keys that the result lacks count as not found, so rows without keys, or by the number of their id, are refused. */
function checked(result: unknown, keys: readonly string[]): ReadonlyMap<unknown, unknown> {
  const values = asMap(result);
  const [first = ''] = values?.keys() ?? [];
  if (values !== undefined && typeof first === 'string') {
    if (values.size > 0 && !keys.some((key) => values.has(key))) warnOfOtherKeys(keys[0], first);
    return values;
  }
  const returned = Array.isArray(result) ? 'a list' : shown(result);
  const what = values === undefined ? returned : `a Map whose keys are not strings, such as ${shown(first)}`;
  const wanted = `return a Map or an object with values by key, such as ${shown(keys[0])}`;
  throw new ClientError('ARGUMENT', `the loader of ${keys.length} keys returned ${what}: ${wanted}`);
}

function warnOfOtherKeys(asked: string, returned: string): void {
  const message = `The loader of getOrLoadMany was asked for keys such as ${shown(asked)}, but returned only other keys, such as ${shown(returned)}, so all count as not found. Return the values under the keys that the loader receives.`;
  warnOnce({ code: 'UNASKED_KEYS', message });
}
