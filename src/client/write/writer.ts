/**
 * Implements `set`, `writeThrough` and the batches of writes, and passes the invalidations of tags and prefixes on to invalidator.ts. Increments are
 * in counters.ts.
 *
 * The Dispatcher keeps the calls for one key in order, so a method only has to pass its command to `dispatcher.change`.
 * The invalidation of a tag or a prefix waits for earlier writes to the affected keys. Later calls do not wait for the
 * invalidation.
 */

import type { RandomSource } from '../../base/index.js';
import {
  type Barriers,
  ClientError,
  ClientOptionsError,
  cancelOnExit,
  type Engine,
  type InvalidationKind,
  InvalidationPending,
  isUnanswered,
  OngoingWork,
  type Payload,
  type Round,
  sendOnExit,
  type TimeSource,
  tagName,
  tagText,
  throwProblems,
} from '../../engines/index.js';
import type { BatchRequest, StartedCall } from '../batch/batch-windows.js';
import type { Dispatcher } from '../dispatch/key-order-dispatcher.js';
import { jitteredTtl } from '../freshness/jitter.pure.js';
import { errorAfterWrite, type Invalidator } from '../invalidate/invalidator.js';
import type { RegionSet } from '../invalidate/region-set.js';
import { canNeverSucceed } from '../invalidate/send-invalidation.js';
import { checkKey, escapeName, validNames } from '../keys/key-names.js';
import type { LoadLease, LoadLeases } from '../load/lease-holder.js';
import { Context, isToBeStored, type Loaded } from '../load/load-context.js';
import { isInAbandonedLoader } from '../load/load-owner.js';
import type { LoadContext } from '../load/load-request.js';
import type { LocalState } from '../load/local-state.js';
import { outerLoadOf } from '../load/nested-reads.js';
import { WatchedWrite } from '../load/watched-write.js';
import type { Reporter } from '../observe/reporter.js';
import { addTags, type ResolvedLoadOptions } from '../options/call-options.js';
import { checkSchema, encodeLoaded, type ValueCodec } from '../values/stored-value.js';

export interface WriterOptions {
  readonly dispatcher: Dispatcher;
  readonly local: LocalState;
  readonly invalidator: Invalidator;
  readonly barriers: Barriers;
  readonly leases: LoadLeases;
  readonly regions: RegionSet | undefined;
  readonly codec: ValueCodec;
  readonly reporter: Reporter;
  readonly time: TimeSource;
  readonly random: RandomSource;
  /** The `invalidationDeadline` option of the cache. */
  readonly waitMs: number;
}

/** The result of serializing a value: either the payload or the error. It is undefined if the value must not be stored. */
type Encoding = Payload | { readonly error: unknown } | undefined;

/** The function that is passed to `writeThrough`. */
type WriteDatabase<T> = (context: LoadContext<never>) => Promise<T> | T;

const nothing = (): void => {};

export class Writer {
  readonly #dispatcher: Dispatcher;
  readonly #local: LocalState;
  readonly #invalidator: Invalidator;
  readonly #barriers: Barriers;
  readonly #leases: LoadLeases;
  readonly #regions: RegionSet | undefined;
  readonly #codec: ValueCodec;
  readonly #reporter: Reporter;
  readonly #time: TimeSource;
  readonly #random: RandomSource;
  readonly #waitMs: number;
  readonly #writeThroughs = new OngoingWork();

  constructor({
    dispatcher,
    local,
    invalidator,
    barriers,
    leases,
    regions,
    codec,
    reporter,
    time,
    random,
    waitMs,
  }: WriterOptions) {
    this.#dispatcher = dispatcher;
    this.#local = local;
    this.#invalidator = invalidator;
    this.#barriers = barriers;
    this.#leases = leases;
    this.#regions = regions;
    this.#codec = codec;
    this.#reporter = reporter;
    this.#time = time;
    this.#random = random;
    this.#waitMs = waitMs;
  }

  set(name: string, value: unknown, options: ResolvedLoadOptions): Promise<void> {
    const isFill = outerLoadOf()?.recordWrite(this.#codec.prefix, name, options.tags) === true;
    const encoding = this.#tryEncode(this.#reporter.keyOf(name), value, options);
    return this.#set(name, encoding, options, isFill).done.then(nothing);
  }

  /**
   * See `Cache.writeThrough`. The tags of the value are known only after the write. The load lease is taken before it,
   * so the server can still refuse the value if one of its tags has been invalidated in the meantime.
   *
   * @param key The key as the caller passed it, for `ctx.key`.
   */
  writeThrough<T>(
    name: string,
    key: string,
    write: WriteDatabase<T>,
    options: ResolvedLoadOptions,
  ): Promise<T> {
    return this.#writeThroughs.add(this.#writeThrough(name, key, write, options));
  }

  /**
   * Waits for the `writeThrough` calls that are running now, or returns undefined if there are none. The wait ends after
   * `invalidationDeadline`, because the application's function may never finish.
   */
  waitForWriteThroughs(): Promise<void> | undefined {
    if (this.#writeThroughs.isEmpty) return undefined;
    return new Promise((resolve) => {
      const timer = this.#time.later(resolve, this.#waitMs, true);
      void this.#writeThroughs.settled().then(() => {
        timer.cancel();
        resolve();
      });
    });
  }

  async #writeThrough<T>(
    name: string,
    key: string,
    write: WriteDatabase<T>,
    options: ResolvedLoadOptions,
  ): Promise<T> {
    const lease = await this.#beginWrite(name);
    const context = new Context<never>(key, undefined, options, this.#codec.tagRoom);
    const watched = new WatchedWrite();
    let value: T;
    try {
      value = await this.#writeDatabase(name, () => watched.run(() => write(context)), context, options);
    } catch (error) {
      void lease?.release();
      // The database may have been changed despite the error, so the results of earlier loads must not be stored.
      await this.#invalidator.invalidateKey(name, 'delete', options, true).catch(() => {
        // The failure has been reported as an event, and the caller receives the error of `write`.
      });
      throw error;
    }
    const written = context.resultOf(value, 0);
    if (written.problem !== undefined)
      this.#reporter.cacheError('fill', this.#reporter.keyOf(name), written.problem);
    if (isToBeStored(written) && lease !== undefined && !watched.hasReads && !isInAbandonedLoader()) {
      const isFilled = await this.#fillWritten(name, lease, written, options);
      // Loads that began during the write may have found the old row.
      this.#local.forget(name);
      if (isFilled) {
        this.#regions?.invalidate(name, 'delete');
        return value;
      }
    } else {
      void lease?.release();
    }
    try {
      await this.#invalidator.invalidateKey(name, 'delete', options, true);
    } catch (error) {
      if (!canNeverSucceed(error)) throw errorAfterWrite(error);
    }
    return value;
  }

  /** Takes ownership of the `values` Map, and removes each key from it when that key is sent. */
  setMany(prefix: string, values: Map<string, unknown>, options: ResolvedLoadOptions): Promise<void> {
    const part = prefix.slice(this.#codec.prefix.length);
    const unsent = values as Map<string, Encoding>;
    const outer = outerLoadOf();
    const fills = new Set<string>();
    for (const [key, value] of values) {
      const name = escapeName(prefix + String(key));
      if (outer?.recordWrite(this.#codec.prefix, name, options.tags)) fills.add(name);
      unsent.set(key, this.#tryEncode(part + String(key), value, options));
    }
    const start = (name: string, encoding: Encoding): StartedCall =>
      this.#set(name, encoding, options, fills.has(name));
    return this.#runBatch('put', { prefix, tags: options.tags, unsent, start }).then(nothing);
  }

  /**
   * The keys are deleted one after another, so this needs a barrier, and may take several rounds. If a key is still pending
   * at the end, the barrier has to come down too early, and the call is retried as a whole.
   */
  deleteMany(prefix: string, keys: readonly string[], options: ResolvedLoadOptions): Promise<number> {
    if (keys.length < 2)
      return this.#deleteEach(prefix, keys, (name) =>
        this.#invalidator.invalidateKey(name, 'delete', options),
      );
    const { allowPending, staysInRegion } = options;
    const { unwrittenKeys, writes } = this.#dispatcher;
    const names = (): string[] => validNames(prefix, keys);
    const unwritten = new Set<string>();
    const failed = new Set<string>();
    const remove = (name: string): Promise<boolean> => {
      const key = this.#reporter.keyOf(name);
      const request = { name, key, kind: 'delete', allowPending, staysInRegion: true } as const;
      unwritten.add(name);
      return this.#invalidator.invalidate(request).catch((error) => {
        if (error instanceof InvalidationPending) failed.add(name);
        else unwritten.delete(name);
        throw error;
      });
    };
    const round: Round<number> = (cover, isRepeated) =>
      this.#deleteEach(prefix, keys, (name) => {
        if (isRepeated && !unwritten.has(name)) return Promise.resolve(false);
        cover(name);
        return remove(name);
      }).finally(() => {
        if (!allowPending || this.#invalidator.count === 0) return;
        for (const name of names()) if (this.#invalidator.isRetried(name)) failed.add(name);
      });
    if (!staysInRegion) this.#invalidator.forwardMany(names);
    unwrittenKeys.add(unwritten);
    const done = this.#barriers.run(escapeName(prefix), round, () => failed.size > 0);
    return writes.add(
      done.finally(() => {
        unwrittenKeys.delete(unwritten);
        if (failed.size > 0) this.#invalidator.retryMany(names(), unwritten, [...failed], allowPending);
      }),
    );
  }

  #deleteEach(
    prefix: string,
    keys: readonly string[],
    remove: (name: string) => Promise<boolean>,
  ): Promise<number> {
    const unsent = new Map<string, undefined>();
    for (const key of keys) unsent.set(key, undefined);
    const start = (name: string): StartedCall => ({ done: remove(name), bytes: 0 });
    const sendRest = (): void => {
      for (const key of unsent.keys()) this.#dispatcher.sendBatchedWrites(escapeName(prefix + String(key)));
    };
    sendOnExit(sendRest);
    return this.#runBatch('delete', { prefix, tags: [], unsent, start }).finally(() =>
      cancelOnExit(sendRest),
    );
  }

  invalidateTag(tag: string, kind: InvalidationKind, options: ResolvedLoadOptions): Promise<void> {
    const { allowPending, staysInRegion } = options;
    const key = tagText(tag);
    checkKey(key, 'tag');
    const name = tagName(this.#codec.prefix, tag);
    const earlier = this.#dispatcher.earlierWritesWithTag(tag);
    const done = this.#invalidator.invalidate({ name, key, kind, allowPending, staysInRegion }, earlier);
    return this.#dispatcher.writes.add(done).then(nothing);
  }

  clear(prefix: string): Promise<number> {
    const earlier = this.#dispatcher.earlierWritesWithPrefix(prefix);
    return this.#dispatcher.writes.add(this.#invalidator.clear(prefix, earlier));
  }

  /**
   * Stores a value. If the value cannot be stored, the key is deleted, so that the previous value is no longer served.
   *
   * @param isFill True if a loader stores a key that it has missed. That changes nothing that its own value is built from.
   */
  #set(name: string, encoding: Encoding, options: ResolvedLoadOptions, isFill: boolean): StartedCall {
    const key = this.#reporter.keyOf(name);
    const remove = (): Promise<boolean> => this.#invalidator.invalidateKey(name, 'delete', options);
    if (encoding === undefined) return { done: remove(), bytes: 0 };
    if ('error' in encoding) {
      const { error } = encoding;
      if (error instanceof ClientOptionsError) {
        this.#reporter.cacheError('put', key, error);
        return { done: remove(), bytes: 0 };
      }
      this.#reporter.rejection('put', key, error);
      const reject = (): Promise<never> => Promise.reject(error);
      return { done: remove().then(reject, reject), bytes: 0 };
    }
    const done = this.#put(name, encoding, options, isFill).catch((error) => {
      this.#reporter.cacheError('put', key, error);
      return this.#invalidator.invalidateKey(name, 'delete', options, true);
    });
    return { done: this.#dispatcher.writes.add(done), bytes: encoding.data.length };
  }

  async #put(name: string, payload: Payload, options: ResolvedLoadOptions, isFill: boolean): Promise<void> {
    const put = async (engine: Engine, deadlineMs: number): Promise<boolean> => {
      try {
        await engine.put(name, payload, deadlineMs);
        return true;
      } catch (error) {
        if (isUnanswered(error)) throw error;
        // The previous value is deleted here, before the next write of the key is sent. If the delete came later, it
        // could undo that next write.
        await this.#dispatcher.engine.remove(name, deadlineMs);
        this.#reporter.cacheError('put', this.#reporter.keyOf(name), error);
        return false;
      }
    };
    const send: typeof put = isFill
      ? put
      : (engine, ms) => this.#dispatcher.marks.write(name, 'delete', ms, () => put(engine, ms));
    const valueBytes = Buffer.byteLength(payload.data);
    await this.#dispatcher.change(name, { kind: 'set', send, tags: payload.tags, valueBytes });
    if (!options.staysInRegion) this.#regions?.invalidate(name, 'delete');
  }

  /** Deletes the key and takes its load lease, as the first step of `writeThrough`. */
  async #beginWrite(name: string): Promise<LoadLease | undefined> {
    try {
      const token = await this.#dispatcher.change(name, {
        kind: 'begin',
        send: (engine, deadlineMs) => engine.beginWrite(name, deadlineMs),
      });
      return this.#leases.acceptForWrite(name, token);
    } catch (error) {
      this.#reporter.cacheError('beginWrite', this.#reporter.keyOf(name), error);
      return undefined;
    }
  }

  /** After `hardTimeout`, the signal aborts, but the call keeps waiting, because the write may still be committed. */
  async #writeDatabase<T>(
    name: string,
    write: () => Promise<T>,
    context: Context<never>,
    { hardTimeoutMs, tags }: ResolvedLoadOptions,
  ): Promise<T> {
    const onTimeout = (): void => {
      const message = `The writeThrough of '${this.#reporter.keyOf(name)}' did not finish within the hardTimeout of ${hardTimeoutMs} ms. Raise hardTimeout if the write needs more time.`;
      context.abort(new ClientError('LOAD_TIMEOUT', message));
    };
    const timer = this.#time.later(onTimeout, hardTimeoutMs, false);
    try {
      return await write();
    } finally {
      timer.cancel();
      outerLoadOf()?.recordWrite(this.#codec.prefix, name, addTags('ctx.tags', tags, context.tags, []));
      // A batch that was started during the write may hold a stale value for the key. That value must reach the server
      // before `writeThrough` finishes, or it would replace the new value.
      this.#dispatcher.sendBatchedWrites(name);
    }
  }

  async #fillWritten(
    name: string,
    lease: LoadLease,
    written: Loaded,
    options: ResolvedLoadOptions,
  ): Promise<boolean> {
    const key = this.#reporter.keyOf(name);
    try {
      const payload = this.#encode(key, written, options);
      const { marks, deadlineMs } = this.#dispatcher;
      return await marks.write(name, 'delete', deadlineMs, () => lease.fill(payload));
    } catch (error) {
      // The call still succeeds, and the next read will load the value.
      void lease.release();
      this.#reporter.cacheError('fill', key, error);
      return false;
    }
  }

  /** This must run before `set` returns, because the application may modify the value afterwards. */
  #tryEncode(key: string, value: unknown, options: ResolvedLoadOptions): Encoding {
    const { ttlMs, tags } = options;
    try {
      return ttlMs === 0 || isInAbandonedLoader()
        ? undefined
        : this.#encode(key, { value, isAbsent: false, ttlMs, loadMs: 0, tags }, options);
    } catch (error) {
      return { error };
    }
  }

  /**
   * @throws {ClientError} VALUE if the serializer or the schema rejects the value, or OPTIONS if it has too many tags.
   */
  #encode(key: string, loaded: Loaded, options: ResolvedLoadOptions): Payload {
    const { value, ttlMs, tags } = loaded;
    const problems: string[] = [];
    this.#codec.tagRoom.check(tags, problems);
    throwProblems(problems);
    checkSchema(this.#codec, key, value, options.schema);
    return encodeLoaded(this.#codec, key, loaded, jitteredTtl(ttlMs, options.jitter, this.#random), options)
      .payload;
  }

  #runBatch<V>(operation: string, request: BatchRequest<V>): Promise<number> {
    return this.#dispatcher.changeMany(request, (error) =>
      this.#reporter.rejection(operation, undefined, error),
    );
  }
}
