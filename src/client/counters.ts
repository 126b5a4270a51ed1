/**
 * Counters at the server. With `combineWithin`, calls for one key are added up and sent as one command:
 *
 *   increment(k, 1)   increment(k, 2)   increment(k, 1)   ── the time of the first is over ──>   INCRBY k 4, answered 104
 *      gets 101          gets 103          gets 104       what it would have got alone
 *
 * A command that may have been executed is not repeated, so nothing is counted twice.
 */
import { type CacheContext, forget, noteCacheError } from './cache-context.js';
import { increment } from './engine/engine.js';
import { keyOf } from './key-names.js';
import type { ResolvedIncrement } from './load-options.js';

/** A batch with this many calls is sent early. */
const MOST_COMBINED = 10_000;

interface Batch {
  readonly calls: {
    readonly by: number;
    readonly resolve: (sum: number) => void;
    readonly reject: (error: unknown) => void;
  }[];
  sum: number;
  /** Sends it, once. */
  readonly send: () => void;
  readonly combineMs: number;
}

export class Counters {
  readonly #context: CacheContext;
  /** By name of the key. */
  readonly #batches = new Map<string, Batch>();

  constructor(context: CacheContext) {
    this.#context = context;
  }

  increment(name: string, by: number, options: ResolvedIncrement): Promise<number> {
    const open = this.#batches.get(name);
    const hasRoom =
      open !== undefined && open.calls.length < MOST_COMBINED && Number.isSafeInteger(open.sum + by);
    // A call must not wait longer than it has asked for.
    if (!hasRoom || options.combineMs < open.combineMs) this.sendPending(name);
    if (options.combineMs === 0) return this.#context.writes.add(this.#send(name, by, options));
    const batch = this.#batches.get(name) ?? this.#begin(name, options);
    batch.sum += by;
    return new Promise((resolve, reject) => batch.calls.push({ by, resolve, reject }));
  }

  /** Call it before any other change of the key, which must not overtake earlier increments. */
  sendPending(name: string): void {
    this.#batches.get(name)?.send();
  }

  /** The same for all keys that begin with a prefix. */
  sendPendingWithin(prefix: string): void {
    for (const [name, batch] of this.#batches) if (name.startsWith(prefix)) batch.send();
  }

  /** The options are those of the first call. */
  #begin(name: string, options: ResolvedIncrement): Batch {
    const { time, writes } = this.#context;
    let sent: (answered: Promise<void>) => void = () => {};
    void writes.add(new Promise<void>((resolve) => (sent = resolve)));
    const send = (): void => {
      timer.cancel();
      this.#batches.delete(name);
      sent(this.#sendBatch(name, batch, options));
    };
    const timer = time.later(send, options.combineMs, true);
    const batch: Batch = { calls: [], sum: 0, send, combineMs: options.combineMs };
    this.#batches.set(name, batch);
    return batch;
  }

  async #sendBatch(name: string, batch: Batch, options: ResolvedIncrement): Promise<void> {
    const { calls } = batch;
    try {
      let sum = (await this.#send(name, batch.sum, options)) - batch.sum;
      for (const { by, resolve } of calls) resolve((sum += by));
    } catch (error) {
      for (const { reject } of calls) reject(error);
    }
  }

  async #send(name: string, by: number, { ttlMs }: ResolvedIncrement): Promise<number> {
    const { engine, deadlineMs } = this.#context;
    forget(this.#context, name);
    try {
      return await increment(engine, name, by, ttlMs, deadlineMs);
    } catch (error) {
      noteCacheError(this.#context, 'increment', keyOf(this.#context, name), error);
      throw error;
    } finally {
      forget(this.#context, name);
    }
  }
}
