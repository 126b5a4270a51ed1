/**
 * Counters at the server. Calls for one key are added up and sent as one command if they come within `combineWithin`,
 * or while an earlier write of the key is in flight:
 *
 *   increment(k, 1)   increment(k, 2)   increment(k, 1)   ── their turn comes ──>   add 4, answered 104
 *      gets 101          gets 103          gets 104       what each would have got alone
 *
 * A counter is stored as decimal digits with any serializer, so that the server can add to it. A number that `set` has
 * stored in another form is decoded here, and converted by the first increment.
 *
 * A command that may have been executed is not retried, so nothing is counted twice.
 */

import { type CacheContext, forget } from '../cache-context.js';
import type { ResolvedIncrement } from '../call-options.js';
import { type CounterOptions, increment, isNotAnInteger, returnAnswer } from '../drivers/engine.js';
import type { Invalidator } from '../invalidate/invalidator.js';
import { keyOf } from '../key-names.js';
import { noteRejection } from '../report-errors.js';
import { tagNames } from '../tag-names.js';
import type { Timer } from '../time.js';
import { decodeInteger, isBuiltIn } from '../values/stored-value.js';

/** A batch with this many calls takes no more. */
const MOST_COMBINED = 10_000;
/** A conversion fails if another process sets the key at the same time. */
const MOST_CONVERSIONS = 8;

interface Batch {
  readonly calls: {
    readonly by: number;
    readonly resolve: (sum: number) => void;
    readonly reject: (error: unknown) => void;
  }[];
  sum: number;
  /** Those of the first call. */
  readonly options: ResolvedIncrement;
  /** Runs for `combineWithin`. Undefined once the batch waits for its turn among the writes of the key. */
  timer: Timer | undefined;
}

export class Counters {
  readonly #context: CacheContext;
  readonly #invalidator: Invalidator;
  /** The batches that further calls may join, by name of the key. */
  readonly #batches = new Map<string, Batch>();

  constructor(context: CacheContext, invalidator: Invalidator) {
    this.#context = context;
    this.#invalidator = invalidator;
  }

  increment(name: string, by: number, options: ResolvedIncrement): Promise<number> {
    const open = this.#batches.get(name);
    if (open !== undefined && !(mayJoin(open, by, options) && this.#context.order.mayExtendLast(name)))
      this.sendPending(name);
    const joined = this.#batches.get(name);
    const batch = joined ?? { calls: [], sum: 0, options, timer: undefined };
    batch.sum += by;
    const sum = new Promise<number>((resolve, reject) => batch.calls.push({ by, resolve, reject }));
    if (joined !== undefined) return sum;
    this.#batches.set(name, batch);
    if (options.combineMs === 0) this.#enqueue(name, batch);
    else batch.timer = this.#context.time.later(() => this.#enqueue(name, batch), options.combineMs, true);
    return this.#context.writes.add(sum);
  }

  /** Call it before any other change of the key, which must not overtake earlier increments. */
  sendPending(name: string): void {
    const batch = this.#batches.get(name);
    this.#batches.delete(name);
    if (batch?.timer !== undefined) this.#enqueue(name, batch);
  }

  /** The same for all keys that begin with a prefix. */
  sendPendingWithin(prefix: string): void {
    for (const name of this.#batches.keys()) if (name.startsWith(prefix)) this.sendPending(name);
  }

  /** The same for all counters that would get a tag. */
  sendPendingWithTag(tag: string): void {
    for (const [name, { options }] of this.#batches) if (options.tags.includes(tag)) this.sendPending(name);
  }

  #enqueue(name: string, batch: Batch): void {
    const context = this.#context;
    const tags = tagNames(context.prefix, batch.options.tags);
    const close = (): void => {
      if (this.#batches.get(name) === batch) this.#batches.delete(name);
      forget(context, name);
    };
    const send = (): Promise<number> => {
      close();
      return this.#send(name, batch, tags);
    };
    batch.timer?.cancel();
    batch.timer = undefined;
    forget(context, name);
    this.#invalidator.retryFirst(name);
    context.order.run<number | true>(name, 'increment', send, tags).then(
      (last) => {
        close();
        // It is not sent if it waits between a delete and a write that replaces its result.
        let sum = last === true ? 0 : last - batch.sum;
        for (const { by, resolve } of batch.calls) resolve((sum += by));
      },
      (error) => {
        close();
        noteRejection(context, 'increment', keyOf(context, name), error);
        for (const { reject } of batch.calls) reject(error);
      },
    );
  }

  async #send(name: string, { sum, options }: Batch, tags: CounterOptions['tags']): Promise<number> {
    const { engine, deadlineMs, serializer } = this.#context;
    const isEncoded = !isBuiltIn(serializer);
    let decoded: CounterOptions['decoded'];
    for (let conversions = 0; ; conversions++) {
      try {
        return await increment(engine, name, sum, options.ttlMs, deadlineMs, { tags, isEncoded, decoded });
      } catch (error) {
        if (!isEncoded || !isNotAnInteger(error) || conversions === MOST_CONVERSIONS) throw error;
        const answer = await engine.read(name, 'look', deadlineMs, returnAnswer);
        decoded = decodeInteger(this.#context, answer);
        // A value that is gone or stale by now no longer stands in the way.
        if (decoded === undefined && answer.status === 'hit' && answer.value !== undefined) throw error;
      }
    }
  }
}

function mayJoin(
  { calls, sum, options, timer }: Batch,
  by: number,
  { combineMs }: ResolvedIncrement,
): boolean {
  // A call must not wait longer than it has asked for.
  const isSoonEnough = timer === undefined || combineMs >= options.combineMs;
  return isSoonEnough && calls.length < MOST_COMBINED && Number.isSafeInteger(sum + by);
}
