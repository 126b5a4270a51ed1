/**
 * The working set is the part of the default near cache that holds values whose keys are not hot. The server tracks these
 * keys, but no read lease covers them, so no delete waits for this process. Instead, each hit waits for a confirmation
 * (drivers/hit-confirmer.ts), and is served only if its entry is still there:
 *
 *   confirm(key) ── the server replies ── take(key) ──┬──> a clone of the value
 *                                                     └──> NOT_KEPT, so the caller reads the key from the server
 *
 * Values enter only after a read. admission.pure.ts selects them, and all caches of the process share one budget. The
 * entries are allocated with the first value that is wanted, and released when the working set rests or is no longer read.
 */
import type { CoarseClock, RandomSource } from '../../base/index.js';
import {
  type Confirmation,
  eventClock,
  type HitConfirmer,
  isTagName,
  type KeptValues,
  leaseClock,
  processWide,
  type Serializer,
  type Timer,
  type TimeSource,
  type UsedKey,
} from '../../engines/index.js';
import type { NearStats } from '../observe/component-stats.pure.js';
import { stringBytes } from '../values/heap-bytes.pure.js';
import { templateOf } from '../values/json-template.js';
import { isAccepted } from '../values/part-versions.js';
import type { ReadValue } from '../values/read-value.pure.js';
import type { Schema } from '../values/schema.js';
import { isPlainJson } from '../values/stored-value.js';
import { Admission } from './admission.pure.js';
import { NearCache } from './near-cache.pure.js';
import { addStats } from './near-entry.pure.js';
import { lifetimeOf, type NearFacts, type NearReader } from './near-facts.js';
import type { NearStamps } from './near-race-guard.pure.js';
import { SharedBudget } from './shared-budget.pure.js';
import { isObject, type ValueTemplate, valueTemplateOf } from './value-template.js';
import { WaitingReads } from './waiting-reads.pure.js';

/** The result of `take` if the value has to be read from the server. */
export const NOT_KEPT = Symbol('not kept');

/** A larger budget makes the pauses of the garbage collector noticeably longer. */
export const processBudget = processWide('workingSetBudget', () => new SharedBudget(32 * 1024 * 1024));
/** The limit for one value on the heap, so that a few values cannot displace all others. */
const MAX_VALUE_BYTES = 1024 * 1024;
/** A value that never expires is read again after this time. */
const TTL_MS = 3_600_000;
/** The memory overhead of a `KeptValue`, and of a primitive value that is not a string. */
const KEPT_BYTES = 104;
/** Updating the LRU order takes several reads of cold memory, so most hits skip it. */
const HITS_PER_MOVE = 8;
/**
 * The server sees almost no reads, so it would evict a key that is reported too rarely. Each key in use is reported once a
 * second, or less often if there are more keys than this.
 */
const REPORTED_KEYS_PER_SECOND = 2_000;
const MIN_REPORT_MS = 1_000;
const MAX_REPORT_MS = 5_000;
const TICK_MS = 1_000;
/** All memory is released after this many ticks without a read. */
const IDLE_TICKS = 60;

class KeptValue {
  hits = 0;
  #reportedHits = 0;
  /** The value of `confirmer.rounds` at the latest hit. */
  round = -1;
  /** It is undefined if the value is a primitive, which readers can share. */
  readonly template: ValueTemplate | undefined;
  readonly primitive: unknown;
  readonly confirmer: HitConfirmer;
  readonly schema: Schema | undefined;
  readonly tags: readonly string[] | undefined;

  constructor(
    value: unknown,
    template: ValueTemplate | undefined,
    confirmer: HitConfirmer,
    facts: NearFacts,
  ) {
    this.template = template;
    this.primitive = template === undefined ? value : undefined;
    this.confirmer = confirmer;
    this.schema = facts.schema;
    this.tags = facts.tags;
  }

  get bytes(): number {
    const { template, primitive } = this;
    return KEPT_BYTES + (template?.bytes ?? (typeof primitive === 'string' ? stringBytes(primitive) : 0));
  }

  takeUse(key: string): UsedKey {
    const hits = this.hits - this.#reportedHits;
    this.#reportedHits = this.hits;
    return { key, tags: this.tags, hits };
  }

  isAcceptedBy(schema: Schema | undefined): boolean {
    return isAccepted(schema, this.schema);
  }
}

export interface WorkingSetOptions {
  readonly deadlineMs: number;
  /** The stamps of the whole near cache, because an answer has only one. */
  readonly stamps: NearStamps;
  /** Counts a hit towards making its key hot. */
  readonly onRead: (key: string) => void;
  readonly serializer: Serializer;
  readonly time: TimeSource;
  readonly random: RandomSource;
}

export class WorkingSet implements KeptValues {
  readonly deadlineMs: number;
  readonly waiting = new WaitingReads();
  readonly #options: WorkingSetOptions;
  readonly #clock: CoarseClock;
  readonly #leaseNow: () => number;
  #admission = new Admission();
  #entries: NearCache<KeptValue> | undefined;
  /** The counters of the entries that have been released. */
  #released: NearStats | undefined;
  #timer: Timer | undefined;
  #readsAtTick = 0;
  #idleTicks = 0;
  #misses = 0;
  #isClosed = false;

  constructor(options: WorkingSetOptions) {
    this.deadlineMs = options.deadlineMs;
    this.#options = options;
    this.#clock = eventClock(options.time);
    this.#leaseNow = leaseClock(options.time);
  }

  get isKeeping(): boolean {
    return this.#admission.state === 'keeping';
  }

  /** True if the caller of the last `take` should read the key again in the background. */
  get isRefreshDue(): boolean {
    return this.#entries?.isRefreshDue === true;
  }

  wants(key: string): boolean {
    if (this.#isClosed) return false;
    this.#timer ??= this.#options.time.later(this.#tick, TICK_MS, false);
    if (this.#entries !== undefined) this.#misses++;
    if (!this.#admission.wants(key)) return false;
    if (this.#entries === undefined) {
      this.#entries = new NearCache(processBudget.maxBytes, this.#options.stamps);
      this.#entries.reportMs = MIN_REPORT_MS;
      processBudget.members.add(this.#entries);
    }
    return true;
  }

  /** Call this for every hit from the server, even if it is not tracked. */
  sawValue(key: string): void {
    this.#admission.sawValue(key);
  }

  /** Keeps a value, unless its key or one of its tags has been invalidated since the stamp was drawn. */
  enter(key: string, { value, data }: ReadValue, facts: NearFacts, stamp: number, by: HitConfirmer): void {
    if (this.#entries === undefined) return;
    const { time, random } = this.#options;
    const template = isObject(value) ? this.#templateOf(value, data) : undefined;
    const handle = new KeptValue(value, template, by, facts);
    if ((isObject(value) && template === undefined) || handle.bytes > MAX_VALUE_BYTES) return;
    const nowMs = this.#leaseNow();
    const lifetime = lifetimeOf(facts, nowMs - (time.now() - facts.sentMs), TTL_MS, random);
    const { node, tags } = facts;
    const entry = { handle, valueBytes: handle.bytes, node, tags, isReported: true, ...lifetime };
    this.#entries.enter(key, entry, stamp, nowMs);
    this.#admission.countEntered();
    processBudget.enforce(nowMs);
  }

  has(key: string): boolean {
    return this.#entries?.has(key, this.#clock.now()) === true;
  }

  /** Asks for a confirmation if the key has an entry. */
  confirm(key: string, schema: Schema | undefined): Promise<Confirmation> | undefined {
    const kept = this.#entries?.peek(key);
    return kept?.isAcceptedBy(schema) === true && !this.#isClosed ? kept.confirmer.confirm(key) : undefined;
  }

  /** Returns a clone of the key's value, or NOT_KEPT. After a hit, check `isRefreshDue`. */
  take(key: string, { confirmer }: Confirmation, reader: NearReader, schema: Schema | undefined): unknown {
    const entries = this.#entries;
    // The entry may have been replaced in the meantime, for example with a value from another node.
    const slot = entries?.slotOf(key);
    if (entries === undefined || slot === undefined) return NOT_KEPT;
    const kept = entries.handleAt(slot);
    if (kept.confirmer !== confirmer || !kept.isAcceptedBy(schema)) return NOT_KEPT;
    const movesToFront = kept.hits % HITS_PER_MOVE === 0;
    if (!entries.hitAt(slot, this.#clock.now(), reader === 'getOrLoad', movesToFront)) return NOT_KEPT;
    this.#admission.countHit();
    if (++kept.hits === 2) this.#admission.paidOff(key);
    // Concurrent reads of a key count as one, as they do when they share a read from the server.
    if (kept.round !== confirmer.rounds) this.#options.onRead(key);
    kept.round = confirmer.rounds;
    confirmer.countHit();
    return kept.template === undefined ? kept.primitive : kept.template.copy();
  }

  /** Keeps the hit that a key has just had out of the number that is reported to the server. */
  uncountHit(key: string): void {
    this.#entries?.peek(key)?.confirmer.uncountHit();
  }

  /** Call this before this process changes a key or a tag, or with undefined before it changes any number of keys. */
  sendReadsAheadOf(name: string | undefined): void {
    if (this.waiting.size === 0) return;
    if (name !== undefined && !isTagName(name)) this.waiting.send((key) => key === name);
    else this.waiting.send((key) => name === undefined || this.#mayHaveTag(key, name));
  }

  invalidate(name: string): void {
    const entries = this.#entries;
    if (entries === undefined) return;
    const sizeBefore = entries.size;
    entries.invalidate(name);
    if (entries.size < sizeBefore) this.#admission.countInvalidation();
  }

  invalidateAll(): void {
    this.#entries?.invalidateAll();
  }

  flushNode(node: number): void {
    this.#entries?.flushNode(node);
  }

  takeUsedKeys(node: number): readonly UsedKey[] {
    const entries = this.#entries;
    return entries?.takeUsedKeys(node).map((key) => (entries.peek(key) as KeptValue).takeUse(key)) ?? [];
  }

  /** Returns undefined until a value has been wanted. */
  stats(): NearStats | undefined {
    const entries = this.#entries;
    const current = entries && { ...entries.stats(), maxBytes: processBudget.limitOf(entries) };
    const stats = current === undefined ? this.#released : addStats(current, this.#released);
    return stats && { ...stats, misses: this.#misses };
  }

  /** Refuses new reads. Those that wait for a confirmation can still be served. */
  close(): void {
    this.#isClosed = true;
    this.#timer?.cancel();
    if (this.#entries !== undefined) processBudget.members.delete(this.#entries);
  }

  /** Keeping the text of a JSON value would not pay, because parsing is most of what a read costs. */
  #templateOf(value: object, data: ReadValue['data']): ValueTemplate | undefined {
    const { serializer } = this.#options;
    if (isPlainJson(serializer, data)) return templateOf(value, MAX_VALUE_BYTES);
    return valueTemplateOf(value, data, serializer, MAX_VALUE_BYTES);
  }

  #mayHaveTag(key: string, tag: string): boolean {
    return this.#entries?.peek(key)?.tags?.includes(tag) !== false;
  }

  readonly #tick = (): void => {
    const admission = this.#admission;
    this.#idleTicks = admission.reads === this.#readsAtTick ? this.#idleTicks + 1 : 0;
    admission.tick(this.#entries?.size ?? 0);
    this.#readsAtTick = admission.reads;
    if (this.#idleTicks < IDLE_TICKS) this.#timer = this.#options.time.later(this.#tick, TICK_MS, false);
    else {
      this.#timer = undefined;
      this.#admission = new Admission();
      this.#readsAtTick = 0;
    }
    if (!this.isKeeping) this.#release();
    if (this.#entries === undefined) return;
    const reportMs = (1_000 * this.#entries.size) / REPORTED_KEYS_PER_SECOND;
    this.#entries.reportMs = Math.min(Math.max(reportMs, MIN_REPORT_MS), MAX_REPORT_MS);
  };

  #release(): void {
    if (this.#entries === undefined) return;
    this.#released = {
      ...addStats(this.#entries.stats(), this.#released),
      entries: 0,
      bytes: 0,
      maxBytes: 0,
    };
    // Invalidations are no longer recorded from now on, so the replies that are in flight must not enter later entries.
    this.invalidateAll();
    processBudget.members.delete(this.#entries);
    this.#entries = undefined;
  }
}
