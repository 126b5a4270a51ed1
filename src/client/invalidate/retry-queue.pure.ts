/**
 * Invalidations that are repeated until a node has acknowledged them: those that failed, and all of those for other
 * regions. Until a failed one is acknowledged, this process reads the key without the cache, which may still have the
 * old value.
 *
 *                        room for the key               no room
 *     add(node, key) -----> keys of the node     -----> prefixes of the node
 *                            'user:1'  delete            'user:'        all keys that begin with it
 *                            'user:2'  expire            ''             all keys
 *
 * A record is removed when it is acknowledged (with `againMs`: twice), or when everything that was cached then has
 * expired.
 *
 * - A delete replaces a soft expiry of the same key, in whatever order they came.
 * - An acknowledgement counts only for what was added before its attempt was sent: between two deletes of a key another
 *   process may have filled it. So each `add` raises the record's sequence, and older attempts do not end it.
 * - Keys are limited in number and bytes. A key without room is kept as its prefix, up to its last ':', which replaces
 *   the keys it covers. If there are too many prefixes they are shortened: 'user:7:cart:', 'user:7:', 'user:', ''.
 * - The attempt for a prefix clears all its keys on the node. Once it was sent, further keys are kept one by one again.
 *   Otherwise the prefix would be cleared for as long as its keys change.
 *
 * The records are lost when the process ends. A `node` is one of several independent nodes, or a whole cluster, in
 * which keys move. `isPending` costs one comparison while nothing is pending, else a lookup and at most `maxPrefixes`
 * comparisons.
 */
import { assert, type BackoffShape, backoffMs, ownText, type RandomSource } from '../../base/index.js';
import { PriorityQueue, type Scheduled } from './priority-queue.pure.js';

/** 'expire': may still be served as stale. */
export type InvalidationKind = 'delete' | 'expire';

/**
 * 'prefix' and 'clear': all keys that begin with the name are to be deleted. The application has asked for a 'clear'. A
 * 'prefix' stands for keys without room.
 */
export type InvalidationScope = 'key' | 'prefix' | 'clear';

/** Pass it to `acknowledge` when the node has confirmed it. */
export interface InvalidationAttempt {
  readonly node: number;
  readonly scope: InvalidationScope;
  readonly name: string;
  readonly kind: InvalidationKind;
  /** 0: the attempt that failed before `add`. */
  readonly attempt: number;
  readonly sequence: number;
  readonly sentMs: number;
}

export interface PendingInvalidation {
  readonly scope: InvalidationScope;
  readonly name: string;
  readonly addedMs: number;
  /** When the oldest change was added that the node has not acknowledged. Infinity: it has acknowledged all of them. */
  readonly unknownSinceMs: number;
}

export interface RetryQueueOptions {
  readonly maxKeys: number;
  /** Each key counts with two bytes per character, and `RECORD_BYTES`. */
  readonly maxBytes: number;
  /** Per node, and as many of scope 'clear'. */
  readonly maxPrefixes: number;
  /** Doubles with each attempt; half of it is jitter. */
  readonly firstPauseMs: number;
  readonly mostPauseMs: number;
  readonly mostPrefixMs: number;
  /** Whether nothing was sent before `add`, so that the first attempt is due at once. */
  readonly isUnsent: boolean;
  /** If above 0, an acknowledged invalidation is sent once more, this long after the attempt that succeeded. */
  readonly againMs: number;
}

export const retryQueueDefaults: RetryQueueOptions = Object.freeze({
  maxKeys: 10_000,
  maxBytes: 4 * 1024 * 1024,
  maxPrefixes: 64,
  firstPauseMs: 100,
  mostPauseMs: 5_000,
  mostPrefixMs: Number.POSITIVE_INFINITY,
  isUnsent: false,
  againMs: 0,
});

/**
 * Takes the place of a node for a tag, whose values can be on every node. pending-tags.pure.ts decides which reads must
 * bypass the cache for a tag. Only if tags had to be kept as a prefix do all keys count as pending.
 */
export const ALL_NODES = -1;

/** Memory of a record, without the characters of its key. */
export const RECORD_BYTES = 300;

const MAX_PREFIX_LENGTH = 256;
const NEVER = Number.POSITIVE_INFINITY;

interface Outstanding extends PendingInvalidation, Scheduled {
  readonly node: number;
  kind: InvalidationKind;
  attempts: number;
  wasSent: boolean;
  sequence: number;
  unknownSinceMs: number;
  /** An acknowledged attempt completes the record only if it was sent after this time. */
  finalAfterMs: number;
  /** When everything that was cached then has expired. */
  staleUntilMs: number;
}

interface OfNode {
  readonly keys: Map<string, Outstanding>;
  prefixes: Outstanding[];
}

export class RetryQueue {
  readonly #options: RetryQueueOptions;
  readonly #random: RandomSource;
  readonly #nodes = new Map<number, OfNode>();
  readonly #queue = new PriorityQueue<Outstanding>();
  #keys = 0;
  #bytes = 0;
  #sequence = 0;

  constructor(random: RandomSource, options: RetryQueueOptions = retryQueueDefaults) {
    assert(options.firstPauseMs > 0, `the first pause is above 0 ms, not ${options.firstPauseMs}`);
    this.#options = options;
    this.#random = random;
  }

  get keys(): number {
    return this.#keys;
  }

  /** Records of prefixes. Those of scope 'prefix' mean that there was no room for keys. */
  get prefixes(): number {
    return this.#queue.size - this.#keys;
  }

  get bytes(): number {
    return this.#bytes;
  }

  isPending(node: number, key: string): boolean {
    if (this.#queue.size === 0) return false;
    if (this.#nodes.get(ALL_NODES)?.prefixes.length) return true;
    const ofNode = this.#nodes.get(node);
    if (ofNode === undefined) return false;
    return ofNode.keys.has(key) || ofNode.prefixes.some((prefix) => key.startsWith(prefix.name));
  }

  /**
   * Keeps an invalidation that failed, timed out or was not sent. `staleUntilMs`: when everything that the cache may
   * hold of the key has expired; Infinity without a lifetime. Returns the failed attempt, whose answer may still come;
   * undefined if only a prefix is kept.
   */
  add(
    node: number,
    key: string,
    kind: InvalidationKind,
    nowMs: number,
    staleUntilMs: number,
  ): InvalidationAttempt | undefined {
    const ofNode = this.#ofNode(node);
    // A 'clear' covers nothing: the name of a tag may begin with its prefix although the keys of the values do not.
    const covering = ofNode.prefixes.find(
      ({ scope, wasSent, name }) => scope === 'prefix' && !wasSent && key.startsWith(name),
    );
    const known = ofNode.keys.get(key) ?? covering;
    if (known !== undefined) {
      this.#addAgain(known, kind, nowMs, staleUntilMs);
      return known.scope === 'key' ? attemptOf(known, 0, nowMs) : undefined;
    }
    const bytes = keyBytes(key);
    if (this.#keys < this.#options.maxKeys && this.#bytes + bytes <= this.#options.maxBytes) {
      const added = this.#newRecord(node, 'key', ownText(key), kind, nowMs, staleUntilMs);
      ofNode.keys.set(added.name, added);
      this.#keys++;
      this.#bytes += bytes;
      return attemptOf(added, 0, nowMs);
    }
    this.#addPrefix(node, ofNode, key, nowMs, staleUntilMs);
    return undefined;
  }

  /** Keeps the deletion of all keys that begin with `prefix`, which the application has asked for. */
  addClear(node: number, prefix: string, nowMs: number): void {
    const ofNode = this.#ofNode(node);
    const clears = ofNode.prefixes.filter(({ scope }) => scope === 'clear');
    const known = clears.find(({ name }) => name === prefix);
    if (known !== undefined) this.#addAgain(known, 'delete', nowMs, NEVER);
    else if (clears.length >= this.#options.maxPrefixes) this.#addPrefix(node, ofNode, prefix, nowMs, NEVER);
    else ofNode.prefixes.push(this.#newRecord(node, 'clear', ownText(prefix), 'delete', nowMs, NEVER));
  }

  /** When to call `takeDue`; Infinity if nothing is pending. */
  get nextDueMs(): number {
    return this.#queue.first?.dueMs ?? NEVER;
  }

  /** At most `limit` attempts to send now. Each is repeated after a longer pause until it is acknowledged. */
  takeDue(nowMs: number, limit: number): InvalidationAttempt[] {
    const shape = pausesOf(this.#options);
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

  /** An attempt for a key that is sent now, whether it is due or not. Undefined if the key has no record of its own. */
  attemptFor(node: number, key: string, nowMs: number): InvalidationAttempt | undefined {
    const record = this.#nodes.get(node)?.keys.get(key);
    return record && attemptOf(record, record.attempts, nowMs);
  }

  /** Returns whether the record is removed. */
  acknowledge(attempt: InvalidationAttempt): boolean {
    const { node, scope, name, sequence, sentMs } = attempt;
    const ofNode = this.#nodes.get(node);
    const record =
      scope === 'key'
        ? ofNode?.keys.get(name)
        : ofNode?.prefixes.find((prefix) => prefix.name === name && prefix.scope === scope);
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
      // The node answers, so what was added since is sent at once.
      record.unknownSinceMs = sentMs;
      this.#dueAt(record, sentMs);
    }
    return false;
  }

  /** The node is back, or another one has taken over: everything is due, and with `againMs` once more after that. */
  hasten(node: number, nowMs: number): void {
    for (const record of [...this.#recordsOf(node), ...this.#recordsOf(ALL_NODES)]) {
      record.finalAfterMs = this.#initialFinalAfterMs;
      this.#dueAt(record, Math.min(record.dueMs, nowMs));
    }
  }

  /** Roughly in the order in which they were added. */
  *records(): Generator<PendingInvalidation> {
    for (const { keys, prefixes } of this.#nodes.values()) {
      yield* prefixes;
      yield* keys.values();
    }
  }

  #addAgain(record: Outstanding, kind: InvalidationKind, nowMs: number, staleUntilMs: number): void {
    const mostMs = record.scope === 'prefix' ? nowMs + this.#options.mostPrefixMs : staleUntilMs;
    record.sequence = ++this.#sequence;
    record.staleUntilMs = Math.max(record.staleUntilMs, Math.min(staleUntilMs, mostMs));
    record.unknownSinceMs = Math.min(record.unknownSinceMs, nowMs);
    record.finalAfterMs = this.#initialFinalAfterMs;
    if (kind === 'delete') record.kind = kind;
    // While an attempt is under way, its end decides about the next.
    if (this.#options.isUnsent && record.attempts === 0) this.#dueAt(record, Math.min(record.dueMs, nowMs));
  }

  #addPrefix(node: number, ofNode: OfNode, key: string, nowMs: number, staleUntilMs: number): void {
    let prefix = key.slice(0, key.lastIndexOf(':', MAX_PREFIX_LENGTH - 1) + 1);
    while (prefix !== '' && this.#lacksRoom(ofNode, prefix)) prefix = cut(prefix);
    let lastMs = staleUntilMs;
    let addedMs = nowMs;
    let sinceMs = nowMs;
    for (const record of this.#recordsOf(node)) {
      if (!record.name.startsWith(prefix) || record.scope === 'clear') continue;
      lastMs = Math.max(lastMs, record.staleUntilMs);
      addedMs = Math.min(addedMs, record.addedMs);
      sinceMs = Math.min(sinceMs, record.unknownSinceMs);
      this.#drop(record);
    }
    const untilMs = Math.min(lastMs, nowMs + this.#options.mostPrefixMs);
    const added = this.#newRecord(node, 'prefix', prefix, 'delete', nowMs, untilMs, addedMs);
    added.unknownSinceMs = sinceMs;
    this.#ofNode(node).prefixes.push(added);
  }

  #lacksRoom(ofNode: OfNode, prefix: string): boolean {
    const others = ofNode.prefixes.filter(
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
  ): Outstanding {
    const pauseMs = this.#options.isUnsent ? 0 : backoffMs(1, pausesOf(this.#options), this.#random);
    const record: Outstanding = {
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
      place: 0,
    };
    this.#queue.add(record);
    return record;
  }

  /** Before an attempt is acknowledged. */
  get #initialFinalAfterMs(): number {
    return this.#options.againMs > 0 ? NEVER : Number.NEGATIVE_INFINITY;
  }

  #dueAt(record: Outstanding, dueMs: number): void {
    record.attempts = 0;
    if (record.dueMs !== dueMs) this.#queue.move(record, dueMs);
  }

  #drop(record: Outstanding): void {
    const ofNode = this.#nodes.get(record.node) as OfNode;
    this.#queue.remove(record);
    if (record.scope === 'key') {
      ofNode.keys.delete(record.name);
      this.#keys--;
      this.#bytes -= keyBytes(record.name);
    } else {
      ofNode.prefixes = ofNode.prefixes.filter((other) => other !== record);
    }
    if (ofNode.keys.size === 0 && ofNode.prefixes.length === 0) this.#nodes.delete(record.node);
  }

  #recordsOf(node: number): Outstanding[] {
    const ofNode = this.#nodes.get(node);
    return ofNode === undefined ? [] : [...ofNode.keys.values(), ...ofNode.prefixes];
  }

  #ofNode(node: number): OfNode {
    let ofNode = this.#nodes.get(node);
    if (ofNode === undefined) this.#nodes.set(node, (ofNode = { keys: new Map(), prefixes: [] }));
    return ofNode;
  }
}

/** The next shorter prefix: 'a:b:' becomes 'a:', and that ''. */
function cut(prefix: string): string {
  return prefix.length === 1 ? '' : prefix.slice(0, prefix.lastIndexOf(':', prefix.length - 2) + 1);
}

function keyBytes(key: string): number {
  return 2 * key.length + RECORD_BYTES;
}

function attemptOf(
  { node, scope, name, kind, sequence }: Outstanding,
  attempt: number,
  sentMs: number,
): InvalidationAttempt {
  return { node, scope, name, kind, attempt, sequence, sentMs };
}

function pausesOf({ firstPauseMs, mostPauseMs }: RetryQueueOptions): BackoffShape {
  return { firstMs: firstPauseMs, maxMs: mostPauseMs, jitter: 'equal' };
}
