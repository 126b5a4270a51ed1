/**
 * The near cache, which is the only memory of values that a cache has in its process. The change streams of the engine keep it
 * current. policy/ decides what it keeps, table/ holds the entries, and sources.ts says whether an entry may be served:
 *
 *   get(key) ──┬── its source has a read lease, or is trusted on pushes ──> the value
 *              └── undefined ── confirm(key) ── the server replies ── take(key) ──┬──> the value
 *                                                                                 └──> NOT_KEPT, so the caller reads the key
 *
 * A hit never runs a schema. An entry remembers the schema that accepted its value, and is a miss for a part with another one.
 */
import type { CoarseClock, RandomSource } from '../../base/index.js';
import {
  type Confirmation,
  eventClock,
  type Interest,
  isTagName,
  leaseClock,
  type Serializer,
  type TimeSource,
  type Usage,
} from '../../engines/index.js';
import type { NearStats, StalenessStats } from '../observe/component-stats.pure.js';
import { isAccepted } from '../values/part-versions.js';
import type { ReadValue } from '../values/read-value.pure.js';
import type { Schema } from '../values/schema.js';
import { KeptValue, type SharedValue, ValueSharer } from './kept-value.js';
import { lifetimeOf, type NearFacts, type NearReader } from './near-facts.js';
import type { HotKeyTracker } from './policy/hot-key-events.js';
import { KeepPolicy, type NearKind } from './policy/keep-policy.js';
import { Sources } from './sources.js';
import { NearCache } from './table/near-cache.pure.js';
import { WaitingReads } from './waiting-reads.pure.js';

/** The result of `take` if the value has to be read from the server. */
export const NOT_KEPT = Symbol('not kept');

export interface NearOptions {
  readonly kind: NearKind;
  readonly maxBytes: number;
  /** The TTL for the values that are served on pushes alone. */
  readonly ttlMs: number;
  /** The TTL for all other values. They can stay for long, since they can neither become stale nor look unused to their server. */
  readonly provenTtlMs: number;
  /** True if every hit gets its own clone of the value. */
  readonly copy: boolean;
}

export interface LocalValuesParts {
  readonly serializer: Serializer;
  readonly time: TimeSource;
  readonly random: RandomSource;
  /** The `deadline` option of the cache. */
  readonly deadlineMs: number;
  readonly createHotKeys: () => HotKeyTracker;
}

/**
 * A loop that awaits nothing but hits never yields, so it would neither see nor acknowledge an invalidation. After this time, a hit
 * therefore waits for a round trip, which lets the event loop run.
 */
const MAX_EVENT_MS = 10;
/** Updating the LRU order takes several reads of cold memory, so most hits skip it. */
const HITS_PER_MOVE = 8;
/** A pushed value that nobody reads is wasted, so a value must have had this many hits for the next one to be wanted. */
const BUSY_HITS = 2;

export class LocalValues {
  readonly policy: KeepPolicy;
  readonly waiting = new WaitingReads();
  readonly #table: NearCache<KeptValue>;
  readonly #sources: Sources;
  readonly #sharer: ValueSharer;
  readonly #options: NearOptions;
  readonly #time: TimeSource;
  readonly #random: RandomSource;
  /** The clock that is used for all times in the table and for read leases. */
  readonly #leaseNow: () => number;
  readonly #clock: CoarseClock;
  #hits = 0;
  #misses = 0;
  #uncountedHits = 0;
  #isClosed = false;

  constructor(options: NearOptions, parts: LocalValuesParts) {
    const { kind, maxBytes, copy, ttlMs } = options;
    const { serializer, time } = parts;
    this.#table = new NearCache(maxBytes);
    this.policy = new KeepPolicy({ ...parts, kind, table: this.#table });
    this.#sources = new Sources(ttlMs, this.interest.leaseMs);
    this.#sharer = new ValueSharer(serializer, copy, maxBytes);
    this.#options = options;
    this.#time = time;
    this.#random = parts.random;
    this.#leaseNow = leaseClock(time);
    this.#clock = eventClock(time);
  }

  get interest(): Interest {
    return this.policy.interest;
  }

  // -- Reads

  /**
   * Returns the value if it may be served at once. After a hit, check `isRefreshDue`.
   *
   * @param schema That of the reader. It must have accepted the value.
   * @param untilMs From this time on the lease clock, the result is undefined.
   */
  get(key: string, reader: NearReader, schema?: Schema, untilMs?: number): Promise<unknown> | undefined {
    const table = this.#table;
    const slot = table.slotOf(key);
    if (slot === undefined) return undefined;
    const kept = table.handleAt(slot);
    const nowMs = this.#nowForLease();
    if (nowMs >= kept.source.renewAtMs && !kept.source.renew(nowMs)) return undefined;
    if (untilMs !== undefined && nowMs >= untilMs) return undefined;
    return this.#hit(key, slot, kept, nowMs, reader, schema) ? kept.promiseForReader() : undefined;
  }

  /** Returns Infinity, at which every read lease has ended, if the event loop has been blocked for too long. */
  #nowForLease(): number {
    if (!this.policy.readsClockForEachHit) return this.#clock.now();
    const nowMs = this.#clock.exact();
    return this.#clock.heldUpMs < MAX_EVENT_MS ? nowMs : Number.POSITIVE_INFINITY;
  }

  /** Asks for a confirmation if the key has an entry that `get` could not serve for lack of a read lease. */
  confirm(key: string, schema: Schema | undefined): Promise<Confirmation> | undefined {
    const kept = this.#table.peek(key);
    if (kept === undefined || this.#isClosed || !isAccepted(schema, kept.schema)) return undefined;
    const { untilMs, confirmer } = kept.source;
    // Under a read lease, `get` has missed because the value is due for an early refresh, which only the server can start.
    if (untilMs > Number.NEGATIVE_INFINITY && this.#nowForLease() < untilMs) return undefined;
    return this.has(key) ? confirmer?.confirm(key) : undefined;
  }

  /** Returns the key's value, or NOT_KEPT. After a hit, check `isRefreshDue`. */
  take(key: string, { confirmer }: Confirmation, reader: NearReader, schema: Schema | undefined): unknown {
    const slot = this.#table.slotOf(key);
    if (slot === undefined || confirmer === undefined) return NOT_KEPT;
    const kept = this.#table.handleAt(slot);
    // The entry may have been replaced in the meantime, for example with a value from another node.
    if (kept.source.confirmer !== confirmer) return NOT_KEPT;
    return this.#hit(key, slot, kept, this.#clock.now(), reader, schema) ? kept.forReader() : NOT_KEPT;
  }

  #hit(
    key: string,
    slot: number,
    kept: KeptValue,
    nowMs: number,
    reader: NearReader,
    schema: Schema | undefined,
  ): boolean {
    if (schema !== kept.schema && !isAccepted(schema, kept.schema)) return false;
    if (!this.#table.hitAt(slot, nowMs, reader === 'getOrLoad', kept.hits % HITS_PER_MOVE === 0))
      return false;
    const { source } = kept;
    this.#hits++;
    if (!this.policy.countHit(key, ++kept.hits)) source.unreportedHits++;
    source.confirmer?.planReport();
    return true;
  }

  /** True if the caller of the last hit should read the key again in the background. This is true for at most one hit per entry. */
  get isRefreshDue(): boolean {
    return this.#table.isRefreshDue;
  }

  /** Returns whether a read could use the key's entry. This does not count as a hit or trigger a refresh. */
  has(key: string): boolean {
    return this.#table.has(key, this.#clock.now());
  }

  /** Returns whether the key's value is due for an early refresh. */
  isLoadDue(key: string): boolean {
    return this.#table.isLoadDue(key, this.#clock.now());
  }

  /** Counts a read before it is sent to the server. Returns the current time, or 0 if the value will not be kept. */
  askedAt(key: string): number {
    this.#misses++;
    return this.policy.countRead(key) ? this.#time.now() : 0;
  }

  /** Takes the hit that a key has just had out of the statistics, and out of the reports to the server. */
  uncountHit(key: string): void {
    this.#uncountedHits++;
    const kept = this.#table.peek(key);
    if (kept !== undefined && !this.policy.isHot(key)) kept.source.unreportedHits--;
  }

  // -- New values

  stamp(): number {
    return this.#table.stamp();
  }

  /** Prepares a value for `enter`, so that its first reader may go on to modify it. Returns undefined if it cannot be kept. */
  share(key: string, value: ReadValue): SharedValue | undefined {
    const shared = this.#sharer.share(value);
    if (shared !== undefined && this.#table.fits(key, shared.bytes)) return shared;
    this.policy.refused(key);
    return shared;
  }

  /**
   * Keeps a value, unless its key or one of its tags has been invalidated since the stamp was drawn. The previous value is dropped in
   * any case, because no push follows a fill of this process. Returns true if the value may be served at once, and so is current for
   * every read that has begun so far.
   */
  enter(key: string, shared: SharedValue | undefined, facts: NearFacts, stamp: number): boolean {
    const { node, tags, confirmer } = facts;
    const nowMs = this.#leaseNow();
    const source = this.#sources.of(node);
    this.#table.drop(key);
    if (shared === undefined || (confirmer === undefined && !source.isTrustedOnPushes)) return false;
    // The number of the node has passed to another connection, whose confirmations say nothing about the earlier entries.
    if (confirmer !== source.confirmer && source.confirmer !== undefined) this.#table.flushNode(node);
    source.confirmer = confirmer;
    const ttlMs = confirmer === undefined ? this.#options.ttlMs : this.#options.provenTtlMs;
    const sentMs = nowMs - (this.#time.now() - facts.sentMs);
    const { freshUntilMs, refreshAtMs, needsLoad } = lifetimeOf(facts, sentMs, ttlMs, this.#random);
    const handle = new KeptValue(shared, source, facts);
    const isReported = confirmer !== undefined;
    const entry = {
      handle,
      valueBytes: shared.bytes,
      node,
      tags,
      freshUntilMs,
      refreshAtMs,
      needsLoad,
      isReported,
    };
    if (!this.#table.enter(key, entry, stamp, nowMs)) return false;
    this.policy.entered(nowMs);
    return nowMs < source.untilMs;
  }

  /** Returns the entry of a key if it has had enough hits that its next value will probably be read too. */
  busyEntry(key: string): Pick<KeptValue, 'schema' | 'refreshes'> | undefined {
    const kept = this.#table.peek(key);
    return kept !== undefined && kept.hits >= BUSY_HITS && !this.#isClosed ? kept : undefined;
  }

  // -- Changes

  /** Call this before this process changes a key or a tag, or with undefined before it changes any number of keys. */
  sendReadsAheadOf(name: string | undefined): void {
    if (this.waiting.size === 0) return;
    if (name !== undefined && !isTagName(name)) this.waiting.send((key) => key === name);
    else
      this.waiting.send((key) => name === undefined || this.#table.peek(key)?.tags?.includes(name) !== false);
  }

  /** Drops the values that have this key or this tag. */
  invalidate(name: string): void {
    if (this.#table.invalidate(name)) this.policy.invalidated(name);
  }

  invalidateAll(): void {
    this.#table.invalidateAll();
  }

  /** See `ChangeSink.onTrusted`. */
  trust(node: number, sinceMs: number, leasedUntilMs?: number): void {
    this.#sources.trust(node, sinceMs, leasedUntilMs, this.#time.now(), this.#hits);
  }

  /** See `ChangeSink.onUntrusted`. */
  distrust(node: number): void {
    this.#sources.distrust(node, this.#time.now(), this.#hits);
    this.#table.flushNode(node);
  }

  // -- Reports

  /** See `ChangeSink.takeUsage`. */
  takeUsage(node: number, nodeOf: (key: string) => number): Usage {
    const table = this.#table;
    const source = this.#sources.of(node);
    const otherHits = Math.max(0, source.unreportedHits);
    source.unreportedHits -= otherHits;
    return {
      hotKeys: this.policy.takeHotHits((key) => nodeOf(key) === node),
      otherHits,
      usedKeys: table.takeUsedKeys(node).map((key) => (table.peek(key) as KeptValue).takeUse(key)),
    };
  }

  /** Unlike `stats`, this includes the hits on the library's own records. */
  get hits(): number {
    return this.#hits;
  }

  stats(): NearStats & StalenessStats {
    return {
      hits: this.#hits - this.#uncountedHits,
      misses: this.#misses,
      ...this.#table.stats(),
      maxBytes: this.policy.maxBytes,
      ...this.#sources.stats(this.#time.now(), this.#hits),
    };
  }

  /** Refuses new values and confirmations. The reads that wait for one can still be served. */
  close(): void {
    this.#isClosed = true;
    this.policy.close();
  }
}
