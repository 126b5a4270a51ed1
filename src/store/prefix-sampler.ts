/**
 * Estimates the memory and the traffic of key prefixes.
 *
 *   reads, evictions, added bytes ──a Countdown each──> counts by prefix, which fade ──┬──> report()
 *   the pages of the store ──sampleMemory, in slices, on demand──> bytes by prefix ────┘
 *
 * An operation that is not sampled costs one subtraction. See docs/internals/decisions/0063-usage-by-prefix.md.
 */
import { Block, copyBytes, equalBytes, Random } from '../base/index.js';
import type { Entries } from './entries.js';
import { KEY_HEAD_BYTES, patternOf, prefixesOf } from './key-prefixes.js';
import type { Ref } from './layout.js';
import { sampleMemory } from './memory-sample.js';
import {
  floodingPrefix,
  hasFloodingTraffic,
  largestPrefixes,
  noUsage,
  USAGE_FIELDS,
  type Usage,
  type UsageByPrefix,
  usageIn,
} from './prefix-usage.js';

/** An event of this age has the weight 1/e. */
export const PREFIX_WINDOW_MS = 60_000;
const AGING_STEP_MS = 1000;
/** A Countdown picks 32 events per second. Its window is short, so that it soon adapts to a burst, such as a first fill. */
const PACE_WINDOW_MS = 16_000;
const PICKS_PER_PACE_WINDOW = 512;
/** With gaps of this size the cost is negligible, so heavier traffic gets more picks. */
const MAX_GAP_EVENTS = 4096;
const MAX_GAP_BYTES = 2 ** 22;
/** When more prefixes than this have traffic, the smaller half of them is forgotten. */
const MAX_COUNTED = 1024;
const MAX_REPORTED = 128;
/** This is more than one pick of a Countdown stands for, so that chance alone rarely gets a prefix reported. */
const MIN_REPORTED_SHARE = 1 / 400;
/** A sample of the memory is fresh for this long. */
const FRESH_MS = 5000;
/** It becomes stale sooner if the store has grown or shrunk by this share. */
const NOTABLE_CHANGE = 1 / 20;
const FRESH_DESPITE_CHANGE_MS = 1000;
/** A stale sample is reported up to this age, which spans the gap between two scrapes. */
const MAX_SAMPLE_AGE_MS = 150_000;
/** A step looks at one page, cell or prefix, and takes a few microseconds at most. */
const STEPS_PER_SLICE = 128;

/** While the sample of the memory is missing, all `bytes` are 0, and no flood is found. */
type SampleState = 'fresh' | 'stale' | 'missing';

export interface PrefixReport {
  /** All fields but `bytes` are counts over `seconds`. */
  readonly usage: UsageByPrefix;
  readonly seconds: number;
  readonly sample: SampleState;
  readonly flooding: string | undefined;
}

interface SampledStore {
  readonly now: number;
  readonly liveBytes: number;
  /** Returns -1 for an entry that has been flushed. */
  database(ref: Ref): number;
}

export class PrefixSampler {
  /** The store calls `read`, `evicted` and `added` only when the matching one of these is due. */
  readonly hits = new Countdown(MAX_GAP_EVENTS, 1);
  readonly misses = new Countdown(MAX_GAP_EVENTS, 5);
  readonly evictions = new Countdown(MAX_GAP_EVENTS, 2);
  readonly additions = new Countdown(MAX_GAP_BYTES, 3);
  /** The entries that are moving in from another shard, or have moved out, do not count. */
  isForeign: (ref: Ref) => boolean = () => false;
  readonly #store: SampledStore;
  readonly #entries: Entries;
  readonly #random = new Random(4);
  /** The start of the key that is being counted. */
  readonly #head = Block.ofLength(KEY_HEAD_BYTES);
  #headLength = 0;
  readonly #watched: { readonly prefix: Block; readonly usage: Usage }[] = [];
  #traffic = new Map<string, Usage>();
  /** Spares a sampled operation all allocations. It must be cleared whenever prefixes leave `#traffic`. */
  readonly #usagesByPattern = new Map<string, readonly Usage[]>();
  #agedMs: number | undefined;
  #coveredMs = 0;
  #memory:
    | { readonly atMs: number; readonly liveBytes: number; readonly bytes: [string, number][] }
    | undefined;
  #sampling: Generator<void> | undefined;

  constructor(store: SampledStore, entries: Entries) {
    this.#store = store;
    this.#entries = entries;
  }

  /** Counts the keys that begin with exactly these bytes. The counts never fade, and the memory is that of the last sample. */
  watch(prefix: Block): Readonly<Usage> {
    const usage = noUsage();
    this.#watched.push({ prefix, usage });
    this.#memory = this.#sampling = undefined;
    return usage;
  }

  read(key: Block, at: number, length: number, isHit: boolean): void {
    this.#headLength = Math.min(length, KEY_HEAD_BYTES);
    copyBytes(this.#head, 0, key, at, this.#headLength);
    const count = (isHit ? this.hits : this.misses).take(1);
    for (const usage of this.#usagesOfHead()) {
      if (isHit) usage.hits += count;
      else usage.misses += count;
    }
  }

  evicted(ref: Ref): void {
    const count = this.evictions.take(1);
    if (this.isForeign(ref)) return;
    this.#readHead(ref);
    for (const usage of this.#usagesOfHead()) {
      usage.evictions += count;
      usage.evictedBytes += count * this.#entries.bytesOf(ref);
    }
  }

  added(ref: Ref, bytes: number): void {
    const allBytes = this.additions.take(bytes);
    if (this.isForeign(ref)) return;
    this.#readHead(ref);
    for (const usage of this.#usagesOfHead()) usage.addedBytes += allBytes;
  }

  /** Forgets the traffic so far, and with it all names. */
  clear(): void {
    this.#traffic.clear();
    this.#usagesByPattern.clear();
    this.#memory = this.#sampling = this.#agedMs = undefined;
    this.#coveredMs = 0;
    this.#fadeCountdowns(0);
  }

  /** If this is false, no prefix is flooding the store. It needs no sample of the memory. */
  get mayBeFlooded(): boolean {
    this.#age();
    const total = this.#traffic.get('') ?? noUsage();
    return [...this.#traffic.values()].some((usage) => hasFloodingTraffic(usage, total));
  }

  /** Unless the sample of the memory is fresh, a later report will have a newer one. */
  report(includesMemory: boolean): PrefixReport {
    const sample = includesMemory ? this.requestSample() : 'fresh';
    const seconds = Math.max(AGING_STEP_MS, this.#age() + this.#coveredMs) / 1000;
    const table = new Map<string, Usage>();
    for (const [prefix, usage] of this.#traffic) table.set(prefix, { ...usage });
    if (includesMemory && sample !== 'missing')
      for (const [prefix, bytes] of this.#memory?.bytes ?? []) usageIn(table, prefix).bytes = bytes;
    const usage = largestPrefixes(table, MAX_REPORTED + 1, MIN_REPORTED_SHARE);
    return { usage, seconds, sample, flooding: floodingPrefix(usage) };
  }

  /** Does a slice of the requested sample of the memory. Returns whether more is left. */
  refreshSome(): boolean {
    // Otherwise, the last long gap of heavy traffic would hide the light traffic that follows.
    if (this.#agedMs !== undefined) this.#age();
    for (let step = 0; this.#sampling && step < STEPS_PER_SLICE; step++)
      if (this.#sampling.next().done) this.#sampling = undefined;
    return this.#sampling !== undefined;
  }

  /** Begins a sample of the memory, unless the last one is fresh. It takes only the first slice, which suffices for a few keys. */
  requestSample(): SampleState {
    if (this.#sampling === undefined && this.#sampleState() !== 'fresh') {
      this.#sampling = this.#sampleMemory();
      this.refreshSome();
    }
    return this.#sampleState();
  }

  #sampleState(): SampleState {
    const sample = this.#memory;
    const { now, liveBytes } = this.#store;
    // A sample of an empty store would hide the first keys.
    if (sample === undefined || (sample.liveBytes === 0 && liveBytes > 0)) return 'missing';
    // A clock that was set back makes a sample old too.
    const ageMs = Math.abs(now - sample.atMs);
    const hasChanged = Math.abs(liveBytes - sample.liveBytes) > NOTABLE_CHANGE * liveBytes;
    if (ageMs < (hasChanged ? FRESH_DESPITE_CHANGE_MS : FRESH_MS)) return 'fresh';
    return ageMs < MAX_SAMPLE_AGE_MS ? 'stale' : 'missing';
  }

  /** The results become visible together, in the last step. */
  *#sampleMemory(): Generator<void> {
    const { liveBytes } = this.#store;
    const byPattern = new Map<string, number>();
    const watched = this.#watched.map((one) => ({ ...one, bytes: 0 }));
    yield* sampleMemory(this.#entries, this.#random, (ref, bytes) => {
      if (this.#store.database(ref) < 0 || this.isForeign(ref)) return;
      this.#readHead(ref);
      const pattern = patternOf(this.#head.bytes, this.#headLength);
      byPattern.set(pattern, (byPattern.get(pattern) ?? 0) + bytes);
      for (const one of watched) if (this.#headStartsWith(one.prefix)) one.bytes += bytes;
    });
    const byPrefix = new Map<string, number>();
    for (const [pattern, bytes] of byPattern) {
      for (const prefix of ['', ...prefixesOf(pattern)])
        byPrefix.set(prefix, (byPrefix.get(prefix) ?? 0) + bytes);
      yield;
    }
    const minBytes = (byPrefix.get('') ?? 0) * MIN_REPORTED_SHARE;
    const kept: [string, number][] = [];
    for (const [prefix, bytes] of byPrefix) {
      if (bytes >= minBytes || this.#traffic.has(prefix)) kept.push([prefix, bytes]);
      yield;
    }
    for (const { usage, bytes } of watched) usage.bytes = bytes;
    this.#memory = { atMs: this.#store.now, liveBytes, bytes: kept };
  }

  #readHead(ref: Ref): void {
    const { bodies } = this.#entries;
    this.#headLength = Math.min(bodies.keyLength(ref), KEY_HEAD_BYTES);
    bodies.read(ref, 0, this.#headLength, this.#head, 0);
  }

  #headStartsWith(prefix: Block): boolean {
    const { length } = prefix.bytes;
    return length <= this.#headLength && equalBytes(prefix, 0, this.#head, 0, length);
  }

  /** Returns all counts to which the key contributes. */
  #usagesOfHead(): readonly Usage[] {
    this.#age();
    const pattern = patternOf(this.#head.bytes, this.#headLength);
    let usages = this.#usagesByPattern.get(pattern) ?? this.#addPattern(pattern);
    for (const { prefix, usage } of this.#watched)
      if (this.#headStartsWith(prefix)) usages = [...usages, usage];
    return usages;
  }

  #addPattern(pattern: string): readonly Usage[] {
    if (Math.max(this.#traffic.size, this.#usagesByPattern.size) > MAX_COUNTED) {
      this.#traffic = largestPrefixes(this.#traffic, MAX_COUNTED / 2, 0);
      this.#usagesByPattern.clear();
    }
    const usages = ['', ...prefixesOf(pattern)].map((prefix) => usageIn(this.#traffic, prefix));
    this.#usagesByPattern.set(pattern, usages);
    return usages;
  }

  /** Lets the counts fade, at most once per step. Returns the time since they last did. */
  #age(): number {
    const { now } = this.#store;
    // The clock may have been set back.
    this.#agedMs = Math.min(now, this.#agedMs ?? now);
    const elapsedMs = now - this.#agedMs;
    if (elapsedMs < AGING_STEP_MS) return elapsedMs;
    const weight = Math.exp(-elapsedMs / PREFIX_WINDOW_MS);
    this.#agedMs = now;
    this.#fadeCountdowns(Math.exp(-elapsedMs / PACE_WINDOW_MS));
    this.#usagesByPattern.clear();
    this.#coveredMs = this.#coveredMs * weight + PREFIX_WINDOW_MS * (1 - weight);
    for (const [prefix, usage] of this.#traffic) {
      for (const field of USAGE_FIELDS) usage[field] *= weight;
      if (USAGE_FIELDS.every((field) => usage[field] < 0.5)) this.#traffic.delete(prefix);
    }
    return 0;
  }

  #fadeCountdowns(weight: number): void {
    for (const countdown of [this.hits, this.misses, this.evictions, this.additions]) countdown.fade(weight);
  }
}

/**
 * Picks events at random, in proportion to their amounts. The gaps are exponentially distributed, so that no pattern in
 * the traffic can bias the sample. They begin at 0 and grow with the recent traffic, so light traffic is counted exactly.
 */
class Countdown {
  #left = 0;
  #meanGap = 0;
  #recentAmount = 0;
  readonly #maxGap: number;
  readonly #random: Random;

  constructor(maxGap: number, seed: number) {
    this.#maxGap = maxGap;
    this.#random = new Random(seed);
  }

  isDue(amount: number): boolean {
    this.#left -= amount;
    return this.#left < 0;
  }

  /** Returns the amount that the event which was due stands for, and begins the next gap. */
  take(amount: number): number {
    const chance = 1 - Math.exp(-amount / this.#meanGap);
    this.#recentAmount += amount / chance;
    this.#beginGap();
    return amount / chance;
  }

  /** An exponential gap can be drawn anew without a bias, except between `isDue` and `take`. */
  fade(weight: number): void {
    this.#recentAmount *= weight;
    this.#beginGap();
  }

  #beginGap(): void {
    this.#meanGap = Math.min(this.#maxGap, Math.floor(this.#recentAmount / PICKS_PER_PACE_WINDOW));
    this.#left = (-Math.log(1 - this.#random.fraction()) * this.#meanGap) | 0;
  }
}
