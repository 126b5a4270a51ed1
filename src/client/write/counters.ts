/**
 * Implements `increment`. Increments of the same key can be summed and sent as one command. This happens if they are
 * made within `combineWithin`, or while an earlier write of the key is in flight. Each call still resolves to the same
 * value as if it had been sent separately:
 *
 *   increment(k, 1)   increment(k, 2)   increment(k, 1)   ──>   the server adds 4, and replies 104
 *   resolves to 101   resolves to 103   resolves to 104
 *
 * A counter is stored as decimal digits regardless of the serializer, so that the server can add to it. `set` may have
 * stored a number in another format. In that case, the first increment decodes the number in the client, and asks the
 * server to rewrite it as digits.
 *
 * A command that may have been executed is never retried, so nothing is counted twice.
 */

import {
  type CounterOptions,
  isNotAnInteger,
  returnUncounted,
  type Timer,
  type TimeSource,
  tagName,
  tagNames,
} from '../../engines/index.js';
import type { Dispatcher, WaitingIncrements } from '../dispatch/key-order-dispatcher.js';
import type { Invalidator } from '../invalidate/invalidator.js';
import { outerLoadOf } from '../load/nested-reads.js';
import type { Reporter } from '../observe/reporter.js';
import type { ResolvedIncrement } from '../options/call-options.js';
import { decodeInteger, isBuiltIn, type ValueCodec } from '../values/stored-value.js';

/** The maximum number of calls that are combined into one command. */
const MAX_COMBINED = 10_000;
/**
 * The maximum number of attempts to convert a number to digits. An attempt fails if another process sets the key at the
 * same time.
 */
const MAX_CONVERSIONS = 8;

/** It is undefined if the counter is missing, and the call does not start one. */
type Sum = number | undefined;

interface CountersOptions {
  readonly dispatcher: Dispatcher;
  readonly invalidator: Invalidator;
  readonly codec: ValueCodec;
  readonly reporter: Reporter;
  readonly time: TimeSource;
}

interface Batch {
  readonly calls: {
    readonly by: number;
    readonly resolve: (sum: Sum) => void;
    readonly reject: (error: unknown) => void;
  }[];
  sum: number;
  /** The options of the first call. */
  readonly options: ResolvedIncrement;
  /** The tags that only later calls have. The counter does not get them, but their invalidation must wait for the batch. */
  otherTags: Set<string> | undefined;
  /** The timer for `combineWithin`. It is undefined once the batch has been added to the write queue of its key. */
  timer: Timer | undefined;
}

export class Counters implements WaitingIncrements {
  readonly #options: CountersOptions;
  /** Maps each key to the batch of increments that is still accepting calls. */
  readonly #batches = new Map<string, Batch>();

  constructor(options: CountersOptions) {
    this.#options = options;
  }

  increment(name: string, by: number, options: ResolvedIncrement): Promise<Sum> {
    const { codec, dispatcher, time } = this.#options;
    outerLoadOf()?.recordWrite(codec.prefix, name, options.tags);
    dispatcher.sendBatchedWrites(name);
    const open = this.#batches.get(name);
    if (open !== undefined && !(mayJoin(open, by, options) && dispatcher.mayExtendLastWrite(name)))
      this.sendForKey(name);
    const joined = this.#batches.get(name);
    const batch = joined ?? { calls: [], sum: 0, options, otherTags: undefined, timer: undefined };
    batch.sum += by;
    const sum = new Promise<Sum>((resolve, reject) => batch.calls.push({ by, resolve, reject }));
    if (joined !== undefined) {
      this.#noteOtherTags(joined, options.tags, sum);
      return sum;
    }
    this.#batches.set(name, batch);
    if (options.combineMs === 0) this.#enqueue(name, batch);
    else batch.timer = time.later(() => this.#enqueue(name, batch), options.combineMs, true);
    return dispatcher.writes.add(sum);
  }

  sendForKey(name: string): void {
    const batch = this.#batches.get(name);
    this.#batches.delete(name);
    if (batch?.timer !== undefined) this.#enqueue(name, batch);
  }

  sendWithPrefix(prefix: string): void {
    for (const name of this.#batches.keys()) if (name.startsWith(prefix)) this.sendForKey(name);
  }

  sendWithTag(tag: string): void {
    for (const [name, batch] of this.#batches) if (hasTag(batch, tag)) this.sendForKey(name);
  }

  #noteOtherTags(batch: Batch, tags: readonly string[], counted: Promise<Sum>): void {
    for (const tag of tags) {
      if (hasTag(batch, tag)) continue;
      (batch.otherTags ??= new Set()).add(tag);
      this.#options.dispatcher.trackTag(tag, counted);
    }
  }

  #enqueue(name: string, batch: Batch): void {
    const { codec, dispatcher, reporter } = this.#options;
    const tags = tagNames(codec.prefix, batch.options.tags);
    const close = (): void => {
      if (this.#batches.get(name) === batch) this.#batches.delete(name);
    };
    const send = (): Promise<Sum> => {
      close();
      const count = (): Promise<Sum> =>
        batch.options.ifMissing === 'skip'
          ? this.#updateCopy(name, batch, tags)
          : this.#send(name, batch, tags);
      const retry = (dependents: readonly string[]) => this.#retryDelete(name, dependents);
      return dispatcher.marks.write(name, 'delete', dispatcher.deadlineMs, count, retry);
    };
    batch.timer?.cancel();
    batch.timer = undefined;
    const kind = batch.options.ifMissing === 'start' ? 'increment' : 'increment if present';
    dispatcher.change<Sum | true>(name, { kind, send, tags, isLate: true }).then(
      (last) => {
        close();
        // `last` is `true` if the increment was never sent. This happens if the increment was queued behind a delete,
        // and a later write replaced the increment.
        let sum = last === true ? 0 : (last ?? 0) - batch.sum;
        for (const { by, resolve } of batch.calls) resolve(last === undefined ? undefined : (sum += by));
      },
      (error) => {
        close();
        reporter.rejection('increment', reporter.keyOf(name), error);
        for (const { reject } of batch.calls) reject(error);
      },
    );
  }

  /** The increment has been counted, so it must neither fail nor be repeated. The tags of its dependents become pending instead. */
  #retryDelete(name: string, tags: readonly string[]): Promise<unknown> {
    const { codec, invalidator, reporter } = this.#options;
    const request = {
      key: reporter.keyOf(name),
      kind: 'delete',
      allowPending: true,
      staysInRegion: true,
    } as const;
    return Promise.allSettled(
      tags.map((tag) => invalidator.invalidate({ ...request, name: tagName(codec.prefix, tag) })),
    );
  }

  /** A copy that cannot be incremented is deleted. So is a missing one, because a load in progress may have read the earlier count. */
  async #updateCopy(name: string, batch: Batch, tags: CounterOptions['tags']): Promise<Sum> {
    const { dispatcher } = this.#options;
    const sum = await this.#send(name, batch, tags).catch((error) =>
      isNotAnInteger(error) ? undefined : Promise.reject(error),
    );
    if (sum === undefined) await dispatcher.engine.remove(name, dispatcher.deadlineMs);
    return sum;
  }

  async #send(name: string, { sum, options }: Batch, tags: CounterOptions['tags']): Promise<Sum> {
    const { codec, dispatcher } = this.#options;
    const { deadlineMs } = dispatcher;
    const isEncoded = !isBuiltIn(codec.serializer);
    let decoded: CounterOptions['decoded'];
    for (let conversions = 0; ; conversions++) {
      try {
        return await dispatcher.engine.increment(name, sum, options.ttlMs, deadlineMs, {
          tags,
          isEncoded,
          decoded,
          mustExist: options.ifMissing !== 'start',
        });
      } catch (error) {
        if (!isEncoded || !isNotAnInteger(error) || conversions === MAX_CONVERSIONS) throw error;
        const answer = await dispatcher.engine.read(name, 'look', deadlineMs, returnUncounted);
        decoded = decodeInteger(codec, answer);
        // The increment fails only if the key holds a fresh value that is not an integer. If the value is gone or stale
        // by now, counting restarts.
        if (decoded === undefined && answer.status === 'hit' && answer.value !== undefined) throw error;
      }
    }
  }
}

function hasTag({ options, otherTags }: Batch, tag: string): boolean {
  return options.tags.includes(tag) || otherTags?.has(tag) === true;
}

function mayJoin(
  { calls, sum, options, timer }: Batch,
  by: number,
  { combineMs, ifMissing }: ResolvedIncrement,
): boolean {
  if (ifMissing !== options.ifMissing) return false;
  // A call must not wait for longer than its own `combineWithin`.
  const isSoonEnough = timer === undefined || combineMs >= options.combineMs;
  return isSoonEnough && calls.length < MAX_COMBINED && Number.isSafeInteger(sum + by);
}
