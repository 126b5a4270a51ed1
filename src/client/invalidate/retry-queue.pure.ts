/**
 * Holds invalidations and schedules retries until a node has acknowledged them. It is used for invalidations that have
 * failed, and for all invalidations that go to other regions. Until a failed invalidation is acknowledged, this process
 * bypasses the cache for that key, because the cache may still hold the stale value.
 *
 *                     while there is room              when the queue is full
 *     add(node, key) -----> one record per key   -----> one record per prefix
 *                            'user:1'  delete            'user:'        all keys that start with 'user:'
 *                            'user:2'  expire            ''             all keys
 *
 * A record is removed when it is acknowledged. If `againMs` is set, it must be acknowledged twice.
 *
 * - If a key has both a delete and a soft expiry, the delete takes precedence, regardless of their order.
 * - An acknowledgement covers only the invalidations that were added before the attempt was sent, because another
 *   process may fill the key between two deletes. Each `add` therefore gives the record a new sequence number, and an
 *   attempt with an older number does not remove the record.
 * - The number of keys and their total size are limited. When a key does not fit, the queue stores its prefix (up to
 *   the last ':') instead, and that record replaces the records of all keys with this prefix. When there are too many
 *   prefixes, the new prefix is shortened step by step: 'user:7:cart:', 'user:7:', 'user:', ''.
 * - An attempt for a prefix deletes all keys with that prefix on the node. Keys that are added after the attempt has
 *   been sent get their own records again. If those keys were merged into the prefix record, every new change would
 *   cause the whole prefix to be cleared again.
 * - The keys of a `deleteMany` share one record, called a batch. Batches have a memory limit of their own. Those that do not
 *   fit are merged into one, which has each key only once. When that is full too, the queue stores a batch's common prefix.
 *
 * The records are lost when the process exits. A `node` number identifies either one standalone node or a whole
 * cluster. A cluster has a single number because keys move between its nodes. While the queue is empty, `isPending`
 * costs one comparison. Otherwise it costs a few Map lookups and one comparison for each prefix of the node.
 */
import { assert, type BackoffShape, backoffMs, ownText, type RandomSource } from '../../base/index.js';
import type { InvalidationKind } from '../../engines/drivers/invalidation-kind.pure.js';
import { PriorityQueue, type Scheduled } from './priority-queue.pure.js';

/**
 * Says what an invalidation applies to. The scope 'key' means a single key. The scopes 'prefix' and 'clear' both mean
 * all keys that start with the name. A 'clear' record comes from a request by the application. A 'prefix' record
 * replaces keys that did not fit into the queue. A 'batch' record stands for the keys of a `deleteMany`.
 */
export type InvalidationScope = 'key' | 'prefix' | 'clear' | 'batch';

export interface Batch {
  /** The name of the record. Calls with the same keys have the same name, so that they share one record. */
  readonly name: string;
  /** The names of the keys, without those that the server has refused. */
  readonly keys: Set<string>;
  /** Keys that have failed, and are retried by themselves. The batch is not sent while one of them is pending. */
  waitsFor: readonly string[];
}

/** One attempt to send an invalidation. Pass it to `acknowledge` when the node has confirmed it. */
export interface InvalidationAttempt {
  readonly node: number;
  readonly scope: InvalidationScope;
  readonly name: string;
  readonly kind: InvalidationKind;
  readonly sequence: number;
  readonly sentMs: number;
  readonly batch?: Batch;
}

export interface PendingInvalidation {
  readonly scope: InvalidationScope;
  readonly name: string;
  readonly batch?: Batch;
  readonly addedMs: number;
  /** The time at which the oldest unacknowledged change was added, or Infinity if all changes are acknowledged. */
  readonly unknownSinceMs: number;
}

export interface RetryQueueOptions {
  readonly maxKeys: number;
  /** The memory limit for keys, and again for batches. Each key counts as two bytes per character plus `RECORD_BYTES`. */
  readonly maxBytes: number;
  /** A different memory limit for batches. */
  readonly maxBatchBytes?: number;
  /** The maximum number of prefixes per node. The scopes 'prefix' and 'clear' are counted separately. */
  readonly maxPrefixes: number;
  /** The delay before the first retry. It doubles with each attempt, and jitter shortens it by up to half. */
  readonly firstPauseMs: number;
  /** The longest delay between two attempts. */
  readonly maxPauseMs: number;
  /**
   * This is set if records with the scope 'prefix' cannot be sent. It returns how long one stays in the queue after its
   * last change, which must be long enough for all of its values to expire.
   */
  readonly unscannedPrefixMs?: (() => number) | undefined;
  /** True if invalidations are added before they have ever been sent. The first attempt is then due immediately. */
  readonly isUnsent: boolean;
  /**
   * If this is greater than 0, each invalidation is sent twice. The second attempt is sent this many milliseconds after
   * the first success.
   */
  readonly againMs: number;
}

export const retryQueueDefaults: RetryQueueOptions = Object.freeze({
  maxKeys: 10_000,
  maxBytes: 4 * 1024 * 1024,
  maxPrefixes: 64,
  firstPauseMs: 100,
  maxPauseMs: 5_000,
  isUnsent: false,
  againMs: 0,
});

/**
 * The node number that is used for tags and for `clear`, because their values can be on any node. pending-tags.pure.ts decides
 * which reads must bypass the cache because of a tag. However, if tags did not fit into the queue and were replaced by
 * a prefix, `isPending` returns true for every key.
 */
export const ALL_NODES = -1;

/** The memory that one record uses, not counting the characters of its key. */
export const RECORD_BYTES = 300;

/** No batch counts for more than this share of `maxBytes`, so that a call of any size fits, and leaves room for others. */
const MAX_SHARE_PER_BATCH = 1 / 4;
/** The name of the merged batch, and its memory limit, which is enough for about 100,000 keys. */
const MERGED = 'merged';
const MAX_MERGED_BYTES = 32 * 2 ** 20;
const MAX_PREFIX_LENGTH = 256;
const NEVER = Number.POSITIVE_INFINITY;

interface QueueRecord extends PendingInvalidation, Scheduled {
  readonly node: number;
  kind: InvalidationKind;
  batch?: Batch;
  attempts: number;
  wasSent: boolean;
  sequence: number;
  unknownSinceMs: number;
  /** An acknowledgement removes the record only if its attempt was sent at or after this time. */
  finalAfterMs: number;
  /** The time at which the record is dropped without an acknowledgement. See `unscannedPrefixMs`. */
  expiresMs: number;
}

interface NodeRecords {
  readonly keys: Map<string, QueueRecord>;
  prefixes: QueueRecord[];
}

export class RetryQueue {
  readonly #options: RetryQueueOptions;
  readonly #random: RandomSource;
  readonly #nodes = new Map<number, NodeRecords>();
  readonly #queue = new PriorityQueue<QueueRecord>();
  readonly #batches = new Map<string, { readonly record: QueueRecord; readonly bytes: number }>();
  #keys = 0;
  protected bytes = 0;
  #batchBytes = 0;
  #mergedBytes = 0;
  #sequence = 0;

  constructor(random: RandomSource, options: RetryQueueOptions = retryQueueDefaults) {
    assert(options.firstPauseMs > 0, `firstPauseMs must be greater than 0, but is ${options.firstPauseMs}.`);
    this.#options = options;
    this.#random = random;
  }

  get isEmpty(): boolean {
    return this.#queue.size === 0;
  }

  get keys(): number {
    return this.#keys;
  }

  /** The number of records with the scope 'prefix' or 'clear'. */
  get prefixes(): number {
    return this.#queue.size - this.#keys - this.batches;
  }

  get batches(): number {
    return this.#batches.size;
  }

  /** Returns true if the key has a record of its own, or a prefix covers it. Batches do not count. */
  isPending(node: number, key: string): boolean {
    if (this.isEmpty) return false;
    const covers = ({ scope, name }: QueueRecord): boolean => scope === 'prefix' || key.startsWith(name);
    if (this.#nodes.get(ALL_NODES)?.prefixes.some(covers)) return true;
    const nodeRecords = this.#nodes.get(node);
    if (nodeRecords === undefined) return false;
    return nodeRecords.keys.has(key) || nodeRecords.prefixes.some((prefix) => key.startsWith(prefix.name));
  }

  /**
   * Queues an invalidation that has failed, has timed out or has not been sent yet.
   *
   * @returns False if the key has no record of its own, and is covered by a prefix instead.
   */
  add(node: number, key: string, kind: InvalidationKind, nowMs: number): boolean {
    const nodeRecords = this.#recordsFor(node);
    const known = nodeRecords.keys.get(key) ?? this.#unsentPrefixOf(node, key);
    if (known !== undefined) {
      this.#addAgain(known, kind, nowMs);
      return known.scope === 'key';
    }
    const bytes = keyBytes(key);
    if (this.#keys >= this.#options.maxKeys || this.bytes + bytes > this.#options.maxBytes) {
      this.#addPrefix(node, key, nowMs);
      return false;
    }
    const added = this.#newRecord(node, 'key', ownText(key), kind, nowMs);
    nodeRecords.keys.set(added.name, added);
    this.#keys++;
    this.bytes += bytes;
    return true;
  }

  /** Queues the application's request to delete all keys that start with `prefix`. */
  addClear(node: number, prefix: string, nowMs: number): void {
    const nodeRecords = this.#recordsFor(node);
    const clears = nodeRecords.prefixes.filter(({ scope }) => scope === 'clear');
    const known = clears.find(({ name }) => name === prefix);
    if (known !== undefined) this.#addAgain(known, 'delete', nowMs);
    else if (clears.length >= this.#options.maxPrefixes) this.#addPrefix(node, prefix, nowMs);
    else nodeRecords.prefixes.push(this.#newRecord(node, 'clear', ownText(prefix), 'delete', nowMs));
  }

  /**
   * Queues keys that have to be deleted together. If they do not fit and their prefix cannot be sent, they can only be
   * deleted one by one.
   *
   * @returns The name of the batch that now has the keys, or undefined if there is none.
   */
  addBatch(node: number, batch: Batch, nowMs: number): string | undefined {
    const { isUnsent, unscannedPrefixMs } = this.#options;
    const maxBytes = this.#options.maxBatchBytes ?? this.#options.maxBytes;
    if (this.#batches.has(batch.name)) return this.#putBatch(node, batch, 0, nowMs);
    const keys = [...batch.keys];
    const prefix = unscannedPrefixMs === undefined ? commonPrefix(keys) : undefined;
    const covering = prefix === undefined ? undefined : this.#unsentPrefixOf(node, prefix);
    if (covering !== undefined) return void this.#addAgain(covering, 'delete', nowMs);
    const bytes = Math.min(maxBytes * MAX_SHARE_PER_BATCH, bytesOf(keys));
    if (this.#batchBytes + bytes <= maxBytes) return this.#putBatch(node, batch, bytes, nowMs);

    const merged = this.#batches.get(MERGED)?.record.batch?.keys ?? new Set();
    const added = keys.filter((key) => !merged.has(key));
    const mergedBytes = (merged.size === 0 ? 0 : this.#mergedBytes) + bytesOf(added);
    if (mergedBytes <= MAX_MERGED_BYTES) {
      this.#mergedBytes = mergedBytes;
      for (const key of added) merged.add(key);
      return this.#putBatch(node, { ...batch, name: MERGED, keys: merged }, 0, nowMs);
    }
    if (prefix !== undefined) this.#addPrefix(node, prefix, nowMs);
    else if (isUnsent) for (const key of keys) this.add(node, key, 'delete', nowMs);
    return undefined;
  }

  #putBatch(node: number, batch: Batch, bytes: number, nowMs: number): string {
    const known = this.#batches.get(batch.name)?.record;
    const record = known ?? this.#newRecord(node, 'batch', batch.name, 'delete', nowMs);
    record.batch = batch;
    if (known === undefined) {
      this.#batches.set(batch.name, { record, bytes });
      this.#batchBytes += bytes;
    } else {
      // The keys on the healthy nodes must not wait for the next retry of an earlier call.
      if (this.#options.isUnsent) this.#dueAt(known, Math.min(known.dueMs, nowMs));
      this.#addAgain(known, 'delete', nowMs);
    }
    return batch.name;
  }

  /** The time at which `takeDue` should be called next, or Infinity if the queue is empty. */
  get nextDueMs(): number {
    return this.#queue.first?.dueMs ?? NEVER;
  }

  /**
   * Returns the attempts to send now, and schedules a retry for each in case it is not acknowledged. It stops once it has
   * reached `limit`, towards which each key of a batch counts.
   */
  takeDue(nowMs: number, limit: number): InvalidationAttempt[] {
    const shape = backoffOf(this.#options);
    const due: InvalidationAttempt[] = [];
    let room = limit;
    for (let next = this.#queue.first; next !== undefined && next.dueMs <= nowMs; next = this.#queue.first) {
      if (next.expiresMs <= nowMs) {
        this.#drop(next);
        continue;
      }
      if (room <= 0) break;
      room -= next.batch?.keys.size ?? 1;
      next.attempts++;
      next.wasSent = true;
      this.#queue.move(next, nowMs + backoffMs(next.attempts + 1, shape, this.#random));
      due.push(attemptOf(next, nowMs));
    }
    return due;
  }

  /** Returns an attempt for the key, even if none is due. Returns undefined if the key has no record of its own. */
  attemptFor(node: number, key: string, nowMs: number): InvalidationAttempt | undefined {
    const record = this.#nodes.get(node)?.keys.get(key);
    return record && attemptOf(record, nowMs);
  }

  /** Records that the node has confirmed an attempt. Returns true if this removed the record. */
  acknowledge(attempt: InvalidationAttempt): boolean {
    const { sequence, sentMs } = attempt;
    const record = this.#recordOf(attempt);
    if (record === undefined) return false;
    if (record.sequence === sequence) {
      if (sentMs >= record.finalAfterMs) {
        this.#drop(record);
        return true;
      }
      record.unknownSinceMs = NEVER;
      record.finalAfterMs = Math.min(record.finalAfterMs, sentMs + this.#options.againMs);
      this.#dueAt(record, record.finalAfterMs);
    } else if (record.unknownSinceMs <= sentMs) {
      // The node is responding, so the changes that were added after this attempt can be sent immediately.
      record.unknownSinceMs = sentMs;
      this.#dueAt(record, sentMs);
    }
    return false;
  }

  /**
   * Gives up an invalidation, even if `againMs` asks for a second attempt. A change that was added after the attempt
   * keeps the record, and gets an attempt of its own. Returns true if this removed the record.
   */
  abandon(attempt: InvalidationAttempt): boolean {
    const record = this.#recordOf(attempt);
    if (record === undefined) return false;
    const isLatest = record.sequence === attempt.sequence;
    if (isLatest) this.#drop(record);
    else this.#dueAt(record, Math.min(record.dueMs, attempt.sentMs));
    return isLatest;
  }

  /**
   * Makes the records of a node, all tags and all batches due immediately. Call this when the node has recovered or has been
   * replaced. If `againMs` is set, each record needs two new acknowledgements.
   */
  retryNow(node: number, nowMs: number): void {
    for (const record of [
      ...this.#listRecords(node),
      ...this.#listRecords(ALL_NODES),
      ...this.#batchRecords,
    ]) {
      record.finalAfterMs = this.#initialFinalAfterMs;
      this.#dueAt(record, Math.min(record.dueMs, nowMs));
    }
  }

  /** Yields all records, roughly in the order in which they were added. */
  *records(): Generator<PendingInvalidation> {
    for (const { keys, prefixes } of this.#nodes.values()) {
      yield* prefixes;
      yield* keys.values();
    }
    yield* this.#batchRecords;
  }

  get #batchRecords(): QueueRecord[] {
    return [...this.#batches.values()].map(({ record }) => record);
  }

  /**
   * A 'clear' record does not count, because `key` may be the name of a tag. The name of a tag can start with the cleared
   * prefix while the tagged keys do not, so clearing the prefix would miss them.
   */
  #unsentPrefixOf(node: number, key: string): QueueRecord | undefined {
    const prefixes = this.#nodes.get(node)?.prefixes;
    return prefixes?.find(
      ({ scope, wasSent, name }) => scope === 'prefix' && !wasSent && key.startsWith(name),
    );
  }

  #recordOf({ node, scope, name }: InvalidationAttempt): QueueRecord | undefined {
    if (scope === 'batch') return this.#batches.get(name)?.record;
    const nodeRecords = this.#nodes.get(node);
    return scope === 'key'
      ? nodeRecords?.keys.get(name)
      : nodeRecords?.prefixes.find((prefix) => prefix.name === name && prefix.scope === scope);
  }

  #addAgain(record: QueueRecord, kind: InvalidationKind, nowMs: number): void {
    record.sequence = ++this.#sequence;
    record.expiresMs = this.#expiresMs(record.scope, nowMs);
    record.unknownSinceMs = Math.min(record.unknownSinceMs, nowMs);
    record.finalAfterMs = this.#initialFinalAfterMs;
    if (kind === 'delete') record.kind = kind;
    // If an attempt is in flight, its outcome determines when the next one is sent.
    if (this.#options.isUnsent && record.attempts === 0) this.#dueAt(record, Math.min(record.dueMs, nowMs));
  }

  #addPrefix(node: number, key: string, nowMs: number): void {
    let prefix = prefixOf(key);
    while (prefix !== '' && this.#lacksRoom(this.#recordsFor(node), prefix)) prefix = shortenPrefix(prefix);
    let addedMs = nowMs;
    let sinceMs = nowMs;
    for (const record of this.#listRecords(node)) {
      if (!record.name.startsWith(prefix) || record.scope === 'clear') continue;
      addedMs = Math.min(addedMs, record.addedMs);
      sinceMs = Math.min(sinceMs, record.unknownSinceMs);
      this.#drop(record);
    }
    const added = this.#newRecord(node, 'prefix', prefix, 'delete', nowMs, addedMs);
    added.unknownSinceMs = sinceMs;
    this.#recordsFor(node).prefixes.push(added);
  }

  #expiresMs(scope: InvalidationScope, nowMs: number): number {
    return scope === 'prefix' ? nowMs + (this.#options.unscannedPrefixMs?.() ?? NEVER) : NEVER;
  }

  #lacksRoom(nodeRecords: NodeRecords, prefix: string): boolean {
    const others = nodeRecords.prefixes.filter(
      ({ name, scope }) => scope === 'prefix' && !name.startsWith(prefix),
    );
    return others.length >= this.#options.maxPrefixes;
  }

  #newRecord(
    node: number,
    scope: InvalidationScope,
    name: string,
    kind: InvalidationKind,
    nowMs: number,
    addedMs = nowMs,
  ): QueueRecord {
    const pauseMs = this.#options.isUnsent ? 0 : backoffMs(1, backoffOf(this.#options), this.#random);
    const record: QueueRecord = {
      node,
      scope,
      name,
      kind,
      attempts: 0,
      wasSent: false,
      sequence: ++this.#sequence,
      addedMs,
      unknownSinceMs: nowMs,
      finalAfterMs: this.#initialFinalAfterMs,
      expiresMs: this.#expiresMs(scope, nowMs),
      dueMs: nowMs + pauseMs,
      heapIndex: 0,
    };
    this.#queue.add(record);
    return record;
  }

  /** The value of `finalAfterMs` for a record that has not been acknowledged yet. */
  get #initialFinalAfterMs(): number {
    return this.#options.againMs > 0 ? NEVER : Number.NEGATIVE_INFINITY;
  }

  #dueAt(record: QueueRecord, dueMs: number): void {
    record.attempts = 0;
    if (record.dueMs !== dueMs) this.#queue.move(record, dueMs);
  }

  #drop(record: QueueRecord): void {
    this.#queue.remove(record);
    if (record.scope === 'batch') {
      this.#batchBytes -= this.#batches.get(record.name)?.bytes ?? 0;
      this.#batches.delete(record.name);
      return;
    }
    const nodeRecords = this.#nodes.get(record.node) as NodeRecords;
    if (record.scope === 'key') {
      nodeRecords.keys.delete(record.name);
      this.#keys--;
      this.bytes -= keyBytes(record.name);
    } else {
      nodeRecords.prefixes = nodeRecords.prefixes.filter((other) => other !== record);
    }
    if (nodeRecords.keys.size === 0 && nodeRecords.prefixes.length === 0) this.#nodes.delete(record.node);
  }

  #listRecords(node: number): QueueRecord[] {
    const nodeRecords = this.#nodes.get(node);
    return nodeRecords === undefined ? [] : [...nodeRecords.keys.values(), ...nodeRecords.prefixes];
  }

  #recordsFor(node: number): NodeRecords {
    let nodeRecords = this.#nodes.get(node);
    if (nodeRecords === undefined) this.#nodes.set(node, (nodeRecords = { keys: new Map(), prefixes: [] }));
    return nodeRecords;
  }
}

function prefixOf(key: string): string {
  return key.slice(0, key.lastIndexOf(':', MAX_PREFIX_LENGTH - 1) + 1);
}

function commonPrefix(keys: readonly string[]): string {
  let prefix = prefixOf(keys[0]);
  for (const key of keys) while (!key.startsWith(prefix)) prefix = shortenPrefix(prefix);
  return prefix;
}

/** Returns the next shorter prefix. For example, 'a:b:' becomes 'a:', and 'a:' becomes ''. */
function shortenPrefix(prefix: string): string {
  return prefix.length === 1 ? '' : prefix.slice(0, prefix.lastIndexOf(':', prefix.length - 2) + 1);
}

function keyBytes(key: string): number {
  return 2 * key.length + RECORD_BYTES;
}

function bytesOf(keys: readonly string[]): number {
  return keys.reduce((sum, key) => sum + keyBytes(key), 0);
}

function attemptOf(
  { node, scope, name, kind, sequence, batch }: QueueRecord,
  sentMs: number,
): InvalidationAttempt {
  return { node, scope, name, kind, sequence, sentMs, ...(batch && { batch }) };
}

function backoffOf({ firstPauseMs, maxPauseMs }: RetryQueueOptions): BackoffShape {
  return { firstMs: firstPauseMs, maxMs: maxPauseMs, jitter: 'equal' };
}
