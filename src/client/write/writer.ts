/**
 * The entry point for all calls that change the cache. It makes each call follow the earlier ones that have not been
 * sent yet: keys of large batches, and increments that wait for `combineWithin`. From there on, write-order.ts keeps the
 * order.
 *
 * An invalidation of a tag or a prefix waits for the earlier writes that it covers. Later calls do not wait for it.
 */

import type { BatchRequest, StartedCall } from '../batch/batch-windows.js';
import { type CacheContext, forget } from '../cache-context.js';
import type { ResolvedIncrement, ResolvedLoadOptions } from '../call-options.js';
import type { Invalidator } from '../invalidate/invalidator.js';
import type { InvalidationKind } from '../invalidate/retry-queue.pure.js';
import { checkKey, escapeName, keyOf, nameOf } from '../key-names.js';
import { noteRejection } from '../report-errors.js';
import { tagName } from '../tag-names.js';
import { Counters } from './counters.js';
import { type Encoding, encodingOf, store, type WriteTarget, writeThrough } from './set-and-write-through.js';

const nothing = (): void => {};

export class Writer {
  readonly #context: CacheContext;
  readonly #invalidator: Invalidator;
  readonly #counters: Counters;

  constructor(context: CacheContext, invalidator: Invalidator) {
    this.#context = context;
    this.#invalidator = invalidator;
    this.#counters = new Counters(context, invalidator);
  }

  set(name: string, value: unknown, options: ResolvedLoadOptions): Promise<void> {
    this.#context.batches.sendAhead(name);
    const encoding = encodingOf(this.#context, keyOf(this.#context, name), options, value);
    return this.#set(name, encoding, options).done.then(nothing);
  }

  invalidate(name: string, kind: InvalidationKind, allowPending: boolean): Promise<boolean> {
    this.#context.batches.sendAhead(name);
    return this.#invalidate(name, kind, allowPending);
  }

  increment(name: string, by: number, options: ResolvedIncrement): Promise<number> {
    this.#context.batches.sendAhead(name);
    return this.#counters.increment(name, by, options);
  }

  writeThrough<T>(name: string, write: () => Promise<T> | T, options: ResolvedLoadOptions): Promise<T> {
    this.#context.batches.sendAhead(name);
    this.#counters.sendPending(name);
    return writeThrough(this.#context, this.#invalidator, this.#target(name, options), write);
  }

  /** It empties `values`. */
  setMany(prefix: string, values: Map<string, unknown>, options: ResolvedLoadOptions): Promise<void> {
    const part = prefix.slice(this.#context.prefix.length);
    const unsent = values as Map<string, Encoding>;
    for (const [key, value] of values)
      unsent.set(key, encodingOf(this.#context, part + String(key), options, value));
    const start = (name: string, encoding: Encoding): StartedCall => this.#set(name, encoding, options);
    return this.#runBatch('put', { prefix, tags: options.tags, unsent, start }).then(nothing);
  }

  deleteMany(prefix: string, keys: readonly string[], allowPending: boolean): Promise<number> {
    const unsent = new Map<string, undefined>();
    for (const key of keys) unsent.set(key, undefined);
    const start = (name: string): StartedCall => ({
      done: this.#invalidate(name, 'delete', allowPending),
      bytes: 0,
    });
    return this.#runBatch('delete', { prefix, tags: [], unsent, start });
  }

  invalidateTag(tag: string, kind: InvalidationKind, allowPending: boolean): Promise<void> {
    checkKey(tag, 'tag');
    const { batches, order, prefix, writes } = this.#context;
    const name = tagName(prefix, tag);
    this.#counters.sendPendingWithTag(tag);
    const earlier = [...order.withTag(name), ...batches.unfinished(({ tags }) => tags.includes(tag))];
    return writes
      .add(this.#invalidator.invalidate({ name, key: tag, kind, allowPending }, earlier))
      .then(nothing);
  }

  clear(prefix: string): Promise<number> {
    const { batches, order, writes } = this.#context;
    const overlaps = (other: BatchRequest<unknown>): boolean =>
      other.prefix.startsWith(prefix) || prefix.startsWith(other.prefix);
    this.#counters.sendPendingWithin(prefix);
    const earlier = [...order.within(prefix), ...batches.unfinished(overlaps)];
    return writes.add(this.#invalidator.clear(prefix, earlier));
  }

  #set(name: string, encoding: Encoding, options: ResolvedLoadOptions): StartedCall {
    this.#counters.sendPending(name);
    return store(this.#context, this.#invalidator, this.#target(name, options), encoding);
  }

  #invalidate(name: string, kind: InvalidationKind, allowPending: boolean): Promise<boolean> {
    this.#counters.sendPending(name);
    return this.#invalidator.invalidate({ name, key: keyOf(this.#context, name), kind, allowPending });
  }

  #target(name: string, options: ResolvedLoadOptions): WriteTarget {
    return { name, key: keyOf(this.#context, name), options };
  }

  /** `request.start` receives the name of each key. An invalid key fails alone. */
  #runBatch<V>(operation: string, request: BatchRequest<V>): Promise<number> {
    const start = (key: string, value: V): StartedCall => {
      try {
        const name = nameOf(request.prefix, key);
        const { done, bytes } = request.start(name, value);
        return { done, bytes: bytes + name.length };
      } catch (error) {
        noteRejection(this.#context, operation, undefined, error);
        return { done: Promise.reject(error), bytes: 0 };
      }
    };
    const done = this.#context.batches.run({ ...request, start });
    // The keys that have not been sent yet must not be read from the near cache, or from a load in progress.
    for (const key of request.unsent.keys()) forget(this.#context, escapeName(request.prefix + String(key)));
    return done;
  }
}
