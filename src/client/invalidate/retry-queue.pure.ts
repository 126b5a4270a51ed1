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
 * A record is removed when it is acknowledged, or when every value that it could affect has expired anyway. If
 * `againMs` is set, the record must be acknowledged twice.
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
 * replaces keys that did not fit into the queue.
 */
export type InvalidationScope = 'key' | 'prefix' | 'clear';

/** One attempt to send an invalidation. Pass it to `acknowledge` when the node has confirmed it. */
export interface InvalidationAttempt {
  readonly node: number;
  readonly scope: InvalidationScope;
  readonly name: string;
  readonly kind: InvalidationKind;
  /** The number of the attempt. Attempt 0 is the original one, which failed before `add` was called. */
  readonly attempt: number;
  readonly sequence: number;
  readonly sentMs: number;
}

export interface PendingInvalidation {
  readonly scope: InvalidationScope;
  readonly name: string;
  readonly addedMs: number;
  /** The time at which the oldest unacknowledged change was added, or Infinity if all changes are acknowledged. */
  readonly unknownSinceMs: number;
}

export interface RetryQueueOptions {
  readonly maxKeys: number;
  /** The memory limit for keys. Each key counts as two bytes per character plus `RECORD_BYTES`. */
  readonly maxBytes: number;
  /** The maximum number of prefixes per node. The scopes 'prefix' and 'clear' are counted separately. */
  readonly maxPrefixes: number;
  /** The delay before the first retry. It doubles with each attempt, and jitter shortens it by up to half. */
  readonly firstPauseMs: number;
  /** The longest delay between two attempts. */
  readonly maxPauseMs: number;
  /** How long a record with the scope 'prefix' may stay in the queue after its last change. */
  readonly maxPrefixAgeMs: number;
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
  maxPrefixAgeMs: Number.POSITIVE_INFINITY,
  isUnsent: false,
  againMs: 0,
});

/**
 * The node number that is used for tags, because values with a tag can be on any node. pending-tags.pure.ts decides
 * which reads must bypass the cache because of a tag. However, if tags did not fit into the queue and were replaced by
 * a prefix, `isPending` returns true for every key.
 */
export const ALL_NODES = -1;

/** The memory that one record uses, not counting the characters of its key. */
export const RECORD_BYTES = 300;

const MAX_PREFIX_LENGTH = 256;
const NEVER = Number.POSITIVE_INFINITY;

interface QueueRecord extends PendingInvalidation, Scheduled {
  readonly node: number;
  kind: InvalidationKind;
  attempts: number;
  wasSent: boolean;
  sequence: number;
  unknownSinceMs: number;
  /** An acknowledgement removes the record only if its attempt was sent at or after this time. */
  finalAfterMs: number;
  /** The time at which the last value that this invalidation could affect expires. */
  staleUntilMs: number;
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
  #keys = 0;
  #bytes = 0;
  #sequence = 0;

  constructor(random: RandomSource, options: RetryQueueOptions = retryQueueDefaults) {
    assert(options.firstPauseMs > 0, `firstPauseMs must be greater than 0, but is ${options.firstPauseMs}.`);
    this.#options = options;
    this.#random = random;
  }

  get keys(): number {
    return this.#keys;
  }

  /** The number of records with the scope 'prefix' or 'clear'. */
  get prefixes(): number {
    return this.#queue.size - this.#keys;
  }

  get bytes(): number {
    return this.#bytes;
  }

  isPending(node: number, key: string): boolean {
    if (this.#queue.size === 0) return false;
    if (this.#nodes.get(ALL_NODES)?.prefixes.length) return true;
    const nodeRecords = this.#nodes.get(node);
    if (nodeRecords === undefined) return false;
    return nodeRecords.keys.has(key) || nodeRecords.prefixes.some((prefix) => key.startsWith(prefix.name));
  }

  /**
   * Queues an invalidation that has failed, has timed out or has not been sent yet.
   *
   * @param staleUntilMs The time by which any cached value of the key will have expired, or Infinity if there is no
   *   TTL.
   * @returns The failed attempt, which can still be acknowledged if its reply arrives late. The result is undefined if
   *   the key has no record of its own and is covered by a prefix instead.
   */
  add(
    node: number,
    key: string,
    kind: InvalidationKind,
    nowMs: number,
    staleUntilMs: number,
  ): InvalidationAttempt | undefined {
    const nodeRecords = this.#recordsFor(node);
    // A 'clear' record must not replace the record of a key, because `key` may be the name of a tag. The name of a tag
    // can start with the cleared prefix while the tagged keys do not, so clearing the prefix would miss them.
    const covering = nodeRecords.prefixes.find(
      ({ scope, wasSent, name }) => scope === 'prefix' && !wasSent && key.startsWith(name),
    );
    const known = nodeRecords.keys.get(key) ?? covering;
    if (known !== undefined) {
      this.#addAgain(known, kind, nowMs, staleUntilMs);
      return known.scope === 'key' ? attemptOf(known, 0, nowMs) : undefined;
    }
    const bytes = keyBytes(key);
    if (this.#keys < this.#options.maxKeys && this.#bytes + bytes <= this.#options.maxBytes) {
      const added = this.#newRecord(node, 'key', ownText(key), kind, nowMs, staleUntilMs);
      nodeRecords.keys.set(added.name, added);
      this.#keys++;
      this.#bytes += bytes;
      return attemptOf(added, 0, nowMs);
    }
    this.#addPrefix(node, nodeRecords, key, nowMs, staleUntilMs);
    return undefined;
  }

  /** Queues the application's request to delete all keys that start with `prefix`. */
  addClear(node: number, prefix: string, nowMs: number): void {
    const nodeRecords = this.#recordsFor(node);
    const clears = nodeRecords.prefixes.filter(({ scope }) => scope === 'clear');
    const known = clears.find(({ name }) => name === prefix);
    if (known !== undefined) this.#addAgain(known, 'delete', nowMs, NEVER);
    else if (clears.length >= this.#options.maxPrefixes)
      this.#addPrefix(node, nodeRecords, prefix, nowMs, NEVER);
    else nodeRecords.prefixes.push(this.#newRecord(node, 'clear', ownText(prefix), 'delete', nowMs, NEVER));
  }

  /** The time at which `takeDue` should be called next, or Infinity if the queue is empty. */
  get nextDueMs(): number {
    return this.#queue.first?.dueMs ?? NEVER;
  }

  /** Returns up to `limit` attempts to send now, and schedules a retry for each in case it is not acknowledged. */
  takeDue(nowMs: number, limit: number): InvalidationAttempt[] {
    const shape = backoffOf(this.#options);
    const due: InvalidationAttempt[] = [];
    for (let next = this.#queue.first; next !== undefined && next.dueMs <= nowMs; next = this.#queue.first) {
      if (next.staleUntilMs <= nowMs) {
        this.#drop(next);
        continue;
      }
      if (due.length >= limit) break;
      next.attempts++;
      next.wasSent = true;
      this.#queue.move(next, nowMs + backoffMs(next.attempts + 1, shape, this.#random));
      due.push(attemptOf(next, next.attempts, nowMs));
    }
    return due;
  }

  /** Returns an attempt for the key, even if none is due. Returns undefined if the key has no record of its own. */
  attemptFor(node: number, key: string, nowMs: number): InvalidationAttempt | undefined {
    const record = this.#nodes.get(node)?.keys.get(key);
    return record && attemptOf(record, record.attempts, nowMs);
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
   * Makes the records of a node and all tag records due immediately. Call this when the node has recovered or has been
   * replaced. If `againMs` is set, each record needs two new acknowledgements.
   */
  retryNow(node: number, nowMs: number): void {
    for (const record of [...this.#listRecords(node), ...this.#listRecords(ALL_NODES)]) {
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
  }

  #recordOf({ node, scope, name }: InvalidationAttempt): QueueRecord | undefined {
    const nodeRecords = this.#nodes.get(node);
    return scope === 'key'
      ? nodeRecords?.keys.get(name)
      : nodeRecords?.prefixes.find((prefix) => prefix.name === name && prefix.scope === scope);
  }

  #addAgain(record: QueueRecord, kind: InvalidationKind, nowMs: number, staleUntilMs: number): void {
    const limitMs = record.scope === 'prefix' ? nowMs + this.#options.maxPrefixAgeMs : staleUntilMs;
    record.sequence = ++this.#sequence;
    record.staleUntilMs = Math.max(record.staleUntilMs, Math.min(staleUntilMs, limitMs));
    record.unknownSinceMs = Math.min(record.unknownSinceMs, nowMs);
    record.finalAfterMs = this.#initialFinalAfterMs;
    if (kind === 'delete') record.kind = kind;
    // If an attempt is in flight, its outcome determines when the next one is sent.
    if (this.#options.isUnsent && record.attempts === 0) this.#dueAt(record, Math.min(record.dueMs, nowMs));
  }

  #addPrefix(node: number, nodeRecords: NodeRecords, key: string, nowMs: number, staleUntilMs: number): void {
    let prefix = key.slice(0, key.lastIndexOf(':', MAX_PREFIX_LENGTH - 1) + 1);
    while (prefix !== '' && this.#lacksRoom(nodeRecords, prefix)) prefix = shortenPrefix(prefix);
    let lastMs = staleUntilMs;
    let addedMs = nowMs;
    let sinceMs = nowMs;
    for (const record of this.#listRecords(node)) {
      if (!record.name.startsWith(prefix) || record.scope === 'clear') continue;
      lastMs = Math.max(lastMs, record.staleUntilMs);
      addedMs = Math.min(addedMs, record.addedMs);
      sinceMs = Math.min(sinceMs, record.unknownSinceMs);
      this.#drop(record);
    }
    const untilMs = Math.min(lastMs, nowMs + this.#options.maxPrefixAgeMs);
    const added = this.#newRecord(node, 'prefix', prefix, 'delete', nowMs, untilMs, addedMs);
    added.unknownSinceMs = sinceMs;
    this.#recordsFor(node).prefixes.push(added);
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
    staleUntilMs: number,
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
      staleUntilMs,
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
    const nodeRecords = this.#nodes.get(record.node) as NodeRecords;
    this.#queue.remove(record);
    if (record.scope === 'key') {
      nodeRecords.keys.delete(record.name);
      this.#keys--;
      this.#bytes -= keyBytes(record.name);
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

/** Returns the next shorter prefix. For example, 'a:b:' becomes 'a:', and 'a:' becomes ''. */
function shortenPrefix(prefix: string): string {
  return prefix.length === 1 ? '' : prefix.slice(0, prefix.lastIndexOf(':', prefix.length - 2) + 1);
}

function keyBytes(key: string): number {
  return 2 * key.length + RECORD_BYTES;
}

function attemptOf(
  { node, scope, name, kind, sequence }: QueueRecord,
  attempt: number,
  sentMs: number,
): InvalidationAttempt {
  return { node, scope, name, kind, attempt, sequence, sentMs };
}

function backoffOf({ firstPauseMs, maxPauseMs }: RetryQueueOptions): BackoffShape {
  return { firstMs: firstPauseMs, maxMs: maxPauseMs, jitter: 'equal' };
}
