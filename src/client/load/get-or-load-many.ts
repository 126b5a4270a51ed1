/**
 * Implements `getOrLoadMany`. Each key takes the ladder (ladder.ts), and those that reach the server go through GetOrLoad as
 * usual. All keys that were not in the cache are then passed to the loader together (load-batch.ts). These keys share one
 * promise, one set of options and one async context.
 */

import { valuesOrThrow } from '../batch/keys-failed.js';
import { checkedNameOf, keyAsString, uncheckedNameOf } from '../keys/key-names.js';
import type { LocalValues } from '../near/local-values.js';
import type { Outcome } from '../observe/outcomes.js';
import { throwIfAborted } from './abort-callers.js';
import type { GetOrLoad } from './get-or-load.js';
import type { Ladder, Read, ReadKind } from './ladder.js';
import { batchOf } from './load-batch.js';
import type { Caller, LoadRequest } from './load-request.js';
import type { Load } from './single-flight.pure.js';

/**
 * Keys are read in chunks of this size. With larger chunks, the load leases of the first keys could expire before the
 * reply for the last key arrives.
 */
const KEYS_AT_ONCE = 2_000;

/** The ladder ends with this result for a key that it has passed to the server. Its `KeyCaller` receives the value. */
const AT_SERVER = Symbol('at the server');
const atServer = Promise.resolve(AT_SERVER);

interface Readers {
  readonly near: LocalValues | undefined;
  readonly getOrLoad: GetOrLoad;
}

/**
 * Resolves to the values in the order of the keys. If any key fails, the promise rejects with KeysFailed after all keys
 * have finished.
 */
export async function getOrLoadMany(
  ladder: Ladder,
  { near, getOrLoad }: Readers,
  prefix: string,
  keys: readonly string[],
  request: LoadRequest,
): Promise<unknown[]> {
  const { report, signal } = request;
  const options = { forceFresh: request.isForced, signal, earlyRefresh: request.options.earlyRefresh };
  const results = new Results(keys);
  const misses: Read<number>[] = [];
  for (let at = 0; at < keys.length; at++) {
    try {
      const key = keyAsString(keys[at]);
      const name = uncheckedNameOf(prefix, key);
      const hit = ladder.lookUp(name, 'getOrLoad', options);
      if (hit === undefined) misses.push({ name, key, report, options, input: at });
      else {
        results.values[at] = hit;
        ladder.countHit(name, key, undefined, options, near?.isRefreshDue);
      }
    } catch (error) {
      results.errors.set(keys[at], error);
    }
  }
  if (near !== undefined && beginsRefresh(near, request, misses)) {
    // Only the server can start a refresh, so all keys go there, in order to be refreshed together.
    results.forEachValue((key, at) => {
      const name = uncheckedNameOf(prefix, key);
      near.uncountHit(name);
      results.values[at] = undefined;
      misses.push({ name, key, report, options, input: at });
    });
  } else if (report !== undefined) results.forEachValue((key) => report('near', key));
  for (let at = 0; at < misses.length; at += KEYS_AT_ONCE) {
    throwIfAborted(signal);
    const chunk = misses.slice(at, at + KEYS_AT_ONCE);
    await results.wait(chunk.length, () => descendAll(ladder, getOrLoad, chunk, request, results));
  }
  // The near cache returns its values as promises.
  const values = near === undefined ? results.values : await Promise.all(results.values);
  return valuesOrThrow(results.errors, values, signal);
}

/** Returns true if one of the keys has missed the near cache because it is due for a refresh, and tells the batch so. */
function beginsRefresh(near: LocalValues, request: LoadRequest, misses: readonly Read<number>[]): boolean {
  const freshness = batchOf(request)?.freshness;
  if (freshness === undefined || !request.options.earlyRefresh || request.within !== undefined) return false;
  freshness.isRefreshing = misses.some(({ name }) => near.isLoadDue(name));
  return freshness.isRefreshing;
}

/** Reads the keys from the server together, except for those that first wait for a confirmation. */
function descendAll(
  ladder: Ladder,
  getOrLoad: GetOrLoad,
  reads: readonly Read<number>[],
  request: LoadRequest,
  results: Results,
): void {
  const together: KeyCaller[] = [];
  const isRefreshing = request.within === undefined && batchOf(request)?.freshness.isRefreshing;
  let areSent = false;
  const kind: ReadKind<number, unknown> = {
    reader: 'getOrLoad',
    fromServer: (name, { input: at }, deadlineMs) => {
      const caller = new KeyCaller(name, request, results, at);
      if (areSent) getOrLoad.readMany([caller], deadlineMs);
      else together.push(caller);
      return atServer;
    },
  };
  for (const read of reads) {
    try {
      const result = isRefreshing
        ? kind.fromServer(checkedNameOf(read.name, read.key), read)
        : ladder.descend(kind, read);
      // If the key turns out to be deleted, it still joins the same call of the loader.
      if (result !== atServer) batchOf(request)?.waitFor(results.take(read.input, result));
    } catch (error) {
      results.failed(read.input, error);
    }
  }
  areSent = true;
  getOrLoad.readMany(together);
}

class Results {
  readonly values: unknown[];
  readonly errors = new Map<string, unknown>();
  readonly #keys: readonly string[];
  #left = 0;
  #onDone: () => void = () => {};

  constructor(keys: readonly string[]) {
    this.#keys = keys;
    this.values = new Array(keys.length).fill(undefined);
  }

  /** Visits the keys that have a value so far. */
  forEachValue(visit: (key: string, at: number) => void): void {
    for (let at = 0; at < this.values.length; at++)
      if (this.values[at] !== undefined) visit(keyAsString(this.#keys[at]), at);
  }

  /** Calls `begin`, and resolves when the given number of callers have received their value or error. */
  wait(callers: number, begin: () => void): Promise<void> {
    return new Promise((resolve) => {
      this.#left = callers;
      this.#onDone = resolve;
      begin();
    });
  }

  /** Records how the ladder ends for a key that waits for a confirmation. The result never rejects. */
  take(at: number, result: Promise<unknown>): Promise<void> {
    return result.then(
      (value) => (value === AT_SERVER ? undefined : this.resolved(at, value)),
      (error) => this.failed(at, error),
    );
  }

  resolved(at: number, value: unknown): void {
    this.values[at] = value;
    if (--this.#left === 0) this.#onDone();
  }

  failed(at: number, error: unknown): void {
    this.errors.set(this.#keys[at], error);
    if (--this.#left === 0) this.#onDone();
  }
}

class KeyCaller implements Caller {
  load: Load<Caller> | undefined = undefined;
  isFirst = false;
  outcome: Outcome = 'error';
  lineage: Caller['lineage'] = undefined;
  readonly name: string;
  readonly request: LoadRequest;
  readonly #results: Results;
  readonly #at: number;

  constructor(name: string, request: LoadRequest, results: Results, at: number) {
    this.name = name;
    this.request = request;
    this.#results = results;
    this.#at = at;
  }

  resolve(value: unknown): void {
    this.#results.resolved(this.#at, value);
  }

  reject(error: unknown): void {
    this.#results.failed(this.#at, error);
  }
}
