/**
 * The driver for a `CacheMemory`. It uses the same store and the same load leases as a Nuthatch node, so a cache
 * behaves the same way on both. Its calls never miss a deadline.
 */

import { Block } from '../../../base/index.js';
import { incrementCounter, type LeaseAnswer, type Ref, TAG } from '../../../store/index.js';
import { utf8Text } from '../../connection/string-decoders.js';
import { ClientError, ReplyFailure } from '../../errors/errors.js';
import { isReservedKey } from '../../keys/tag-names.pure.js';
import { realQueueMicrotask } from '../../time/time-source.js';
import type { Serializer } from '../../values/serializer.js';
import {
  type Answer,
  type Entry,
  failedAnswer,
  hitAnswer,
  loadAnswer,
  missAnswer,
  refreshAnswer,
  staleAnswer,
  waitAnswer,
} from '../answer.js';
import type { BarrierSite } from '../barriers.js';
import type {
  BarrierAge,
  CounterOptions,
  Engine,
  EngineListener,
  EngineOptions,
  Payload,
  ReadHandler,
  ReadMode,
} from '../engine.js';
import { handleRead, isLook, isNested, leaseMsOf, NOT_AN_INTEGER } from '../engine.js';
import type { InvalidationKind } from '../invalidation-kind.pure.js';
import { decodeValue } from '../lease-reply.js';
import { type CacheMemory, keyBlock, keyOf, MemoryClient } from './cache-memory.js';

const DB = 0;
const MAX_ERROR_CHARS = 1_024;

export class MemoryDriver implements Engine {
  readonly description: string;
  readonly #memory: CacheMemory;
  readonly #client: MemoryClient;
  readonly #serializer: Serializer;
  readonly #leaseMs: number;
  readonly #barriers: EngineOptions['barriers'];
  readonly #marks: EngineOptions['marks'];
  /** Only a batch of deletes needs a barrier here, because tags and prefixes are deleted in one step. */
  readonly #site: BarrierSite = {
    keepsOrder: true,
    raise: async ({ prefix, id, durationMs }, isRenewal) => {
      const wasUp = this.#setBarrier(prefix, id, durationMs);
      return { isIntact: wasUp || !isRenewal, hasLoaders: this.#memory.leases.barriers.hasLoaders };
    },
    lower: ({ prefix, id }) => void this.#setBarrier(prefix, id, 0),
  };
  #closed: ClientError | undefined;

  constructor(memory: CacheMemory, options: EngineOptions, listener: EngineListener) {
    const { serializer, leaseMs, near, node = 0 } = options;
    this.description = `${memory.maxBytes} bytes of memory in this process`;
    this.#memory = memory;
    this.#serializer = serializer;
    this.#leaseMs = leaseMs;
    this.#barriers = options.barriers;
    this.#marks = options.marks;
    const tracks = near?.trustsPushes === true;
    this.#client = new MemoryClient(listener, { tracks, node });
    // Every change is reported before its call returns.
    if (tracks) listener.onTrusted(Number.POSITIVE_INFINITY, node);
    memory.join(this.#client);
    // Reachability is reported asynchronously, as it is for a connection.
    realQueueMicrotask(() => {
      if (this.#closed === undefined) listener.onReachability(undefined, node);
    });
  }

  nodeOf(): number {
    return this.#client.node;
  }

  homeOf(): number {
    return this.nodeOf();
  }

  ready(): Promise<void> {
    return this.#closed === undefined ? Promise.resolve() : Promise.reject(this.#closed);
  }

  read<R>(key: string, mode: ReadMode, _deadlineMs: number, handler: ReadHandler<R>): Promise<R> {
    const options = {
      leaseMs: leaseMsOf(mode, this.#leaseMs),
      shareMs: typeof mode === 'object' ? mode.shareMs : undefined,
      early: mode === 'early',
      lookOnly: isLook(mode),
      waits: true,
    };
    const asked = this.#runOn(key, (block, length, nowMs) =>
      this.#answer(this.#memory.leases.ask(this.#client, DB, block, 0, length, options, nowMs), mode),
    );
    return handleRead(asked, handler);
  }

  fill(key: string, token: string, payload: Payload): Promise<boolean> {
    return this.#runOn(key, (block, length, nowMs) => {
      const loaded = this.#loaded(payload);
      const outcome = this.#memory.leases.fill(DB, block, 0, length, token, loaded, nowMs);
      if (outcome === 'too large') throw tooLarge(key, loaded.length);
      if (outcome === 'accepted') this.#memory.changed(this.#client, key, block, true);
      if (outcome === 'stale') this.#memory.changed(this.#client, key, undefined, true);
      return outcome === 'accepted';
    });
  }

  fail(
    key: string,
    token: string,
    error: string,
    errorMs: number,
    _deadlineMs?: number,
    tags?: readonly string[],
  ): Promise<boolean> {
    const shared = error.slice(0, MAX_ERROR_CHARS);
    return this.#runOn(key, (block, length, nowMs) =>
      this.#memory.leases.fail(DB, block, 0, length, token, shared, errorMs, nowMs, tags?.map(keyBlock)),
    );
  }

  revoke(key: string): Promise<boolean> {
    return this.#runOn(key, (block, length, nowMs) =>
      this.#memory.leases.revoke(DB, block, 0, length, nowMs),
    );
  }

  renew(key: string, token: string): Promise<boolean> {
    return this.#runOn(key, (block, length, nowMs) =>
      this.#memory.leases.renew(DB, block, 0, length, token, this.#leaseMs, nowMs),
    );
  }

  put(key: string, payload: Payload): Promise<void> {
    return this.#runOn(key, (block, length) => {
      const loaded = this.#loaded(payload);
      const outcome = this.#memory.leases.put(DB, block, 0, length, loaded);
      if (outcome !== 'accepted') throw tooLarge(key, loaded.length);
      this.#memory.changed(this.#client, key, block, true);
    });
  }

  remove(key: string): Promise<boolean> {
    this.#barriers?.raiseFor(key, this.#site);
    return this.#runOn(key, (block) => this.#remove(key, block));
  }

  removeIfLeased(key: string, token: string): Promise<boolean> {
    return this.#runOn(
      key,
      (block, length, nowMs) =>
        this.#memory.leases.isValid(DB, block, 0, length, token, nowMs) && this.#remove(key, block),
    );
  }

  markStale(key: string): Promise<boolean> {
    this.#barriers?.raiseFor(key, this.#site);
    return this.#runOn(key, (block) => this.#markStale(key, block));
  }

  force(key: string): Promise<string | undefined> {
    return this.#runOn(key, (block, length, nowMs) => {
      const { leases, store } = this.#memory;
      const ref = store.find(DB, block, 0, length);
      const freshUntil = ref === 0 || store.isStale(ref) ? undefined : store.freshUntil(ref);
      this.#markStale(key, block);
      // No earlier load may replace a value that `restore` can make fresh again.
      leases.changed(DB, block, 0, length);
      if (freshUntil === undefined) return undefined;
      return leases.askToForce(
        this.#client,
        DB,
        block,
        0,
        length,
        { leaseMs: this.#leaseMs, freshUntil },
        nowMs,
      );
    });
  }

  restore(key: string, token: string): Promise<boolean> {
    return this.#runOn(key, (block, length, nowMs) => {
      const isRestored = this.#memory.leases.restore(DB, block, 0, length, token, nowMs);
      if (isRestored) this.#memory.changed(this.#client, key, block, true);
      return isRestored;
    });
  }

  beginWrite(key: string): Promise<string | undefined> {
    return this.#runOn(key, (block, length, nowMs) => {
      this.#remove(key, block);
      return this.#memory.leases.askToWrite(this.#client, DB, block, 0, length, this.#leaseMs, nowMs);
    });
  }

  clear(prefix: string): Promise<number> {
    return this.#run(() => {
      const wanted = keyBlock(prefix).bytes as Buffer;
      const { leases, store } = this.#memory;
      leases.changedPrefix(DB, new Block(wanted), 0, wanted.length);
      let deleted = 0;
      let cursor = 0;
      do {
        const found: Block[] = [];
        cursor = store.scan(DB, cursor, (ref) => {
          if (store.type(ref) === TAG) return;
          const key = keyOf(store, ref);
          if (key.subarray(0, wanted.length).equals(wanted) && !isReservedKey(key))
            found.push(new Block(key));
        });
        for (const key of found) if (this.#remove((key.bytes as Buffer).toString('utf8'), key)) deleted++;
      } while (cursor !== 0);
      return deleted;
    });
  }

  invalidateTag(tag: string, kind: InvalidationKind): Promise<void> {
    return this.#runOn(tag, (block, length) => {
      const { leases, store } = this.#memory;
      const ref = store.find(DB, block, 0, length);
      leases.tagChanged(DB, block, 0, length, kind === 'expire');
      if (ref === 0) return;
      if (kind === 'delete') store.remove(ref);
      else store.expireTag(ref);
      // The notification names the tag itself rather than individual keys, because any value may have had the tag.
      this.#memory.changed(this.#client, tag, block, true);
    });
  }

  mark(key: string, ms: number): Promise<void> {
    const { leases, store } = this.#memory;
    return this.#runOn(key, (block, length, nowMs) =>
      leases.marks.mark(store.hashOf(DB, block, 0, length), ms, nowMs, store.maxBytes),
    );
  }

  isMarked(key: string): Promise<boolean> {
    return this.#runOn(key, (block) => this.#isMarked(block));
  }

  barrierAge(_key: string, prefix: string): Promise<BarrierAge> {
    const { leases, time } = this.#memory;
    return this.#run(() => leases.barriers.oldestAgeMs(DB, prefix, time.now()) ?? 'none');
  }

  increment(
    key: string,
    by: number,
    ttlMs: number,
    _deadlineMs?: number,
    options: CounterOptions = {},
  ): Promise<number | undefined> {
    return this.#runOn(key, (block, length) => {
      const { leases, store } = this.#memory;
      const { tags, isEncoded, decoded, mustExist } = options;
      const wasThere = store.find(DB, block, 0, length) !== 0;
      const sum = incrementCounter(store, leases, DB, block, 0, length, {
        by,
        expiry: store.now + Math.max(1, Math.round(ttlMs)),
        tags: tags?.map(keyBlock),
        isEncoded,
        mustExist,
        decoded: decoded && { data: new Block(Buffer.from(decoded.data)), value: decoded.value },
      });
      if (sum === 'missing') return undefined;
      if (sum === 'not an integer') throw new ReplyFailure('LEASE.INCR', NOT_AN_INTEGER, 'ERR');
      if (sum === 'too large') throw tooLarge(key, String(by).length);
      this.#memory.changed(this.#client, key, block, wasThere);
      return sum;
    });
  }

  close(): void {
    if (this.#closed !== undefined) return;
    this.#closed = new ClientError('CLOSED', 'The engine has been closed.');
    this.#memory.leave(this.#client);
  }

  async #run<T>(work: () => T): Promise<T> {
    if (this.#closed !== undefined) throw this.#closed;
    return this.#memory.run(work);
  }

  #runOn<T>(key: string, work: (block: Block, length: number, nowMs: number) => T): Promise<T> {
    return this.#run(() => {
      const block = keyBlock(key);
      if (this.#marks?.isWatched(key) && this.#isMarked(block)) this.#marks.report(key, 'marked');
      return work(block, block.bytes.length, this.#memory.time.now());
    });
  }

  #isMarked(key: Block): boolean {
    const { leases, store, time } = this.#memory;
    return leases.marks.isMarked(store.hashOf(DB, key, 0, key.bytes.length), time.now());
  }

  #setBarrier(prefix: string, id: string, ms: number): boolean {
    return this.#memory.leases.barriers.set(DB, prefix, id, ms, this.#memory.time.now());
  }

  #markStale(key: string, block: Block): boolean {
    const { leases, store, time } = this.#memory;
    const ref = store.find(DB, block, 0, block.bytes.length);
    if (ref !== 0 && !store.isStale(ref) && store.setFreshUntil(ref, store.now) === 0)
      store.remove(store.find(DB, block, 0, block.bytes.length));
    if (ref === 0) {
      this.#memory.changed(this.#client, key, block, false);
      return false;
    }
    leases.expired(DB, block, 0, block.bytes.length, time.now());
    this.#memory.changed(this.#client, key, undefined, true);
    return true;
  }

  #remove(key: string, block: Block): boolean {
    const { store } = this.#memory;
    const ref = store.find(DB, block, 0, block.bytes.length);
    if (ref !== 0) store.remove(ref);
    this.#memory.changed(this.#client, key, block, ref !== 0);
    return ref !== 0;
  }

  #loaded({ data, ttlMs, freshMs, loadMs, isAbsent, tags }: Payload) {
    const value = new Block(typeof data === 'string' ? Buffer.from(data, 'utf8') : data);
    const { now } = this.#memory.store;
    const until = (ms: number): number =>
      ms === Number.POSITIVE_INFINITY ? 0 : now + Math.max(1, Math.round(ms));
    const freshUntil = freshMs < ttlMs ? until(freshMs) : 0;
    const names = tags === undefined || tags.length === 0 ? undefined : tags.map(keyBlock);
    return {
      value,
      at: 0,
      length: value.bytes.length,
      expiry: until(ttlMs),
      freshUntil,
      loadMs: Math.round(loadMs),
      isAbsent,
      tags: names,
    };
  }

  #answer({ status, ref, token, ms, leaseMs, error, errorTags }: LeaseAnswer, mode: ReadMode): Answer {
    const { listener, node } = this.#client;
    const entry = ref === 0 ? undefined : this.#entry(ref, ms);
    const stamp = listener.stamp(node);
    if (status === 'failed') {
      const tags = isNested(mode)
        ? errorTags?.map((tag) => Buffer.from(tag, 'latin1').toString())
        : undefined;
      return failedAnswer(error, entry, stamp, node, undefined, tags);
    }
    if (entry === undefined) {
      if (status === 'load') return loadAnswer(token, leaseMs, stamp, node);
      return status === 'wait' ? waitAnswer(leaseMs, stamp, node) : missAnswer(stamp, node);
    }
    if (status === 'hit')
      return hitAnswer(
        entry.value,
        entry.valueBytes,
        entry.ms,
        entry.loadMs,
        stamp,
        node,
        undefined,
        this.#client.tracks || isNested(mode) ? this.#tagsOf(ref) : undefined,
      );
    if (status === 'refresh') return refreshAnswer(entry, token, leaseMs, stamp, node);
    return staleAnswer(entry, leaseMs, stamp, node);
  }

  #entry(ref: Ref, ms: number): Entry {
    const { store } = this.#memory;
    const hasValue = !store.isAbsent(ref);
    const valueBytes = hasValue ? store.valueLength(ref) : 0;
    return {
      value: hasValue ? this.#value(ref, valueBytes) : undefined,
      valueBytes,
      ms: ms < 0 ? Number.POSITIVE_INFINITY : ms,
      loadMs: store.loadMs(ref),
    };
  }

  #tagsOf(ref: Ref): readonly string[] {
    const tags: string[] = [];
    this.#memory.store.visitTags(ref, (block, at, length) => tags.push(utf8Text(block, at, length, false)));
    return tags;
  }

  #value(ref: Ref, length: number): unknown {
    const { store } = this.#memory;
    const span = store.valueSpan(ref);
    if (span !== undefined) return decodeValue(this.#serializer, span.block, span.at, length, false);
    const copy = Block.ofLength(length);
    store.copyValue(ref, 0, length, copy, 0);
    return decodeValue(this.#serializer, copy, 0, length, true);
  }
}

function tooLarge(key: string, length: number): ClientError {
  const message = `The value of '${key}' has ${length} bytes, and does not fit into the memory of the cache. Store a smaller value, or raise maxBytes.`;
  return new ClientError('TOO_LARGE', message);
}
