/**
 * getOrLoadMany: a caller for each key, whose loads share one loader (load-batch.ts). The caller of one key costs an
 * object, and all share the promise, the options and the async context.
 */

import { KeysFailed } from '../batch/keys-failed.js';
import type { CacheContext } from '../cache-context.js';
import { escapeName, unescapedNameOf } from '../key-names.js';
import type { Caller } from './caller.js';
import type { GetOrLoad } from './get-or-load.js';
import type { LoadRequest } from './load-request.js';
import type { Load } from './single-flight.pure.js';

/** The leases of one group must not end before the answers for all of its keys have come. */
const KEYS_AT_ONCE = 2_000;

/** Resolves to the values in the order of the keys. Rejects with KeysFailed when all others have ended. */
export async function getOrLoadMany(
  { near }: CacheContext,
  reader: GetOrLoad,
  prefix: string,
  keys: readonly string[],
  request: LoadRequest,
): Promise<unknown[]> {
  const outcome = new Outcome(keys);
  const callers: KeyCaller[] = [];
  for (let at = 0; at < keys.length; at++) {
    try {
      const name = unescapedNameOf(prefix, keys[at]);
      const hit = near?.get(name, true);
      if (hit === undefined) callers.push(new KeyCaller(escapeName(name), request, outcome, at));
      else {
        outcome.values[at] = hit;
        if (near?.isRefreshDue) reader.refreshNear(name, request);
      }
    } catch (error) {
      outcome.errors.set(keys[at], error);
    }
  }
  const { signal } = request;
  for (let at = 0; at < callers.length; at += KEYS_AT_ONCE) {
    if (signal?.aborted) throw signal.reason;
    const group = callers.slice(at, at + KEYS_AT_ONCE);
    await outcome.wait(group.length, () => reader.readMany(group));
  }
  // Near values are promises.
  const values = near === undefined ? outcome.values : await Promise.all(outcome.values);
  if (outcome.errors.size === 0) return values;
  if (signal?.aborted) throw signal.reason;
  throw new KeysFailed(outcome.errors, values);
}

class Outcome {
  readonly values: unknown[];
  readonly errors = new Map<string, unknown>();
  readonly #keys: readonly string[];
  #left = 0;
  #end: () => void = () => {};

  constructor(keys: readonly string[]) {
    this.#keys = keys;
    this.values = new Array(keys.length).fill(undefined);
  }

  /** Calls `begin`, and resolves when that many callers have their value or error. */
  wait(callers: number, begin: () => void): Promise<void> {
    return new Promise((resolve) => {
      this.#left = callers;
      this.#end = resolve;
      begin();
    });
  }

  resolved(at: number, value: unknown): void {
    this.values[at] = value;
    if (--this.#left === 0) this.#end();
  }

  failed(at: number, error: unknown): void {
    this.errors.set(this.#keys[at], error);
    if (--this.#left === 0) this.#end();
  }
}

export class KeyCaller implements Caller {
  load: Load<Caller> | undefined = undefined;
  isFirst = false;
  readonly name: string;
  readonly request: LoadRequest;
  readonly #outcome: Outcome;
  readonly #at: number;

  constructor(name: string, request: LoadRequest, outcome: Outcome, at: number) {
    this.name = name;
    this.request = request;
    this.#outcome = outcome;
    this.#at = at;
  }

  resolve(value: unknown): void {
    this.#outcome.resolved(this.#at, value);
  }

  reject(error: unknown): void {
    this.#outcome.failed(this.#at, error);
  }
}
