/**
 * Finds the keys that this process reads most often. Until a key is hot, only some of its reads of the server count:
 *
 *   read ──one of `oneOf`──> cell, shared by a hash ──CELL_SAMPLES──> candidate, by name ──HOT_SAMPLES──> hot
 *                                                                                                          │
 *   gone <──────── for COOL_SECONDS read less than COOL_READS_PER_SECOND, near reads included ─────────────┘
 *
 * `oneOf` grows with the load, so that about SAMPLES_PER_SECOND count. All samples are halved each second. So a key
 * becomes hot within a second if it is read 50 times, and is more than 0.6 % of the reads; and never with less than
 * half of that. When there are MAX_HOT_KEYS, a key that is read twice as often replaces the coldest.
 *
 * A read that does not count costs some ns, and no read takes memory.
 */
import { assert, ownText, type RandomSource } from '../../base/index.js';

const SAMPLES_PER_SECOND = 8_000;
/** A uniform load fills each with 2 to 4 samples. */
const CELLS = 4_096;
const CELL_SAMPLES = 16;
/** Samples that make a candidate hot, after those of its cell. */
const HOT_SAMPLES = 32;
const COOL_READS_PER_SECOND = 8;
const COOL_SECONDS = 3;
/**
 * A near value that changes after fewer reads costs its node more than these reads would: it tracks the key, reports
 * the change, and lets the reply wait for the confirmation.
 */
const READS_PER_CHANGE = 3;
/** Changes a second. Fewer cost almost nothing. */
const FREQUENT_CHANGES = 4;
/** How long a key that changes too often is not kept near. */
const REST_SECONDS = 30;
export const MAX_HOT_KEYS = 256;
const MAX_CANDIDATES = 256;
/** Mask to halve four 8-bit cells at a time. */
const HALF = 0x7f7f7f7f;

/** Rates are averages of the last seconds. */
export interface HotKey {
  readonly key: string;
  /** When it became hot. */
  readonly sinceMs: number;
  readonly nearPerSecond: number;
  readonly remotePerSecond: number;
}

class CountedKey implements HotKey {
  readonly key: string;
  readonly sinceMs: number;
  nearPerSecond = 0;
  remotePerSecond: number;
  /** Both count from when the key became hot. */
  nearReads = 0;
  remoteReads = 0;
  /** What `nearReads` and `remoteReads` were at the last tick. */
  nearBefore = 0;
  remoteBefore = 0;
  /** What `nearReads` was when it was taken last. */
  nearTaken = 0;
  coolSeconds = 0;
  /** Size of the value that was read last. */
  valueBytes = 0;
  /** A value of this size could not be kept near. */
  refusedBytes = Number.POSITIVE_INFINITY;
  /** Changes since the last tick that ended a near value. */
  changes = 0;
  #restSeconds = 0;

  constructor(key: string, sinceMs: number, remotePerSecond: number) {
    this.key = key;
    this.sinceMs = sinceMs;
    this.remotePerSecond = remotePerSecond;
  }

  /** Near and remote reads together. */
  get perSecond(): number {
    return this.nearPerSecond + this.remotePerSecond;
  }

  get isKept(): boolean {
    return this.#restSeconds <= 0 && this.valueBytes < this.refusedBytes;
  }

  /** Returns whether it is still hot. */
  tick(seconds: number): boolean {
    const { nearReads, remoteReads } = this;
    const near = (nearReads - this.nearBefore) / seconds;
    const remote = (remoteReads - this.remoteBefore) / seconds;
    this.nearPerSecond = (this.nearPerSecond + near) / 2;
    this.remotePerSecond = (this.remotePerSecond + remote) / 2;
    this.nearBefore = nearReads;
    this.remoteBefore = remoteReads;
    this.#restSeconds -= seconds;
    const changes = this.changes / seconds;
    this.changes = 0;
    if (changes >= FREQUENT_CHANGES && near < READS_PER_CHANGE * changes) this.#restSeconds = REST_SECONDS;
    this.coolSeconds = near + remote < COOL_READS_PER_SECOND ? this.coolSeconds + seconds : 0;
    return this.coolSeconds < COOL_SECONDS;
  }
}

export interface HotKeysHost {
  /** Monotonic. */
  now(): number;
  heated(key: HotKey): unknown;
  cooled(key: HotKey): unknown;
}

export class HotKeyDetector {
  readonly #host: HotKeysHost;
  readonly #random: RandomSource;
  readonly #cells = new Uint8Array(CELLS);
  readonly #fourCells = new Int32Array(this.#cells.buffer);
  /** Samples by key. */
  readonly #candidates = new Map<string, number>();
  readonly #hot = new Map<string, CountedKey>();
  #oneOf = 1;
  #readsToSample = 1;
  /** Estimated reads since the last tick, without those of hot keys. */
  #reads = 0;
  #tickMs: number;
  /** The number of samples with which a candidate becomes hot. */
  #neededSamples = HOT_SAMPLES;

  constructor(host: HotKeysHost, random: RandomSource) {
    this.#host = host;
    this.#random = random;
    this.#tickMs = host.now();
  }

  has(key: string): boolean {
    return this.#hot.size > 0 && this.#hot.has(key);
  }

  /** Whether the key is hot, and its value is to be kept near. `valueBytes`: that of a new value. */
  isKept(key: string, valueBytes?: number): boolean {
    const hot = this.#hot.size === 0 ? undefined : this.#hot.get(key);
    if (hot === undefined) return false;
    if (valueBytes !== undefined) hot.valueBytes = valueBytes;
    return hot.isKept;
  }

  /** The value that was read last cannot be kept near, nor can a larger one. */
  refuse(key: string): void {
    const hot = this.#hot.get(key);
    if (hot !== undefined) hot.refusedBytes = hot.valueBytes;
  }

  /** Undefined if the key is not hot. Callers count in it: near reads, and changes that end a near value. */
  find(key: string): { nearReads: number; changes: number } | undefined {
    return this.#hot.size === 0 ? undefined : this.#hot.get(key);
  }

  /** Counts a read of the server. Returns whether the key is hot, perhaps from now on. */
  readRemote(key: string): boolean {
    const hot = this.#hot.size === 0 ? undefined : this.#hot.get(key);
    if (hot !== undefined) {
      hot.remoteReads++;
      return true;
    }
    return --this.#readsToSample === 0 && this.#sample(key);
  }

  /** Call it every second while it returns true. False: there is nothing left to forget. */
  tick(): boolean {
    const nowMs = this.#host.now();
    const seconds = Math.max(nowMs - this.#tickMs, 1) / 1_000;
    this.#tickMs = nowMs;
    this.#oneOf = Math.max(1, Math.ceil(this.#reads / seconds / SAMPLES_PER_SECOND));
    this.#reads = 0;
    for (const hot of this.#hot.values()) if (!hot.tick(seconds)) this.#cool(hot);
    this.#findColdest();
    const isLeft = this.#halve();
    return isLeft || this.#hot.size > 0;
  }

  /** The hottest first. */
  all(): HotKey[] {
    return [...this.#hot.values()].sort((a, b) => b.perSecond - a.perSecond);
  }

  /**
   * The near reads of at most `most` keys since they were taken last, most reads first. `isWanted`: leaves the others
   * for later.
   */
  takeNearReads(most: number, isWanted: (key: string) => boolean): [key: string, reads: number][] {
    const read = [...this.#hot.values()].filter((hot) => hot.nearReads > hot.nearTaken && isWanted(hot.key));
    const taken = read.sort((a, b) => b.nearReads - b.nearTaken - (a.nearReads - a.nearTaken));
    return taken.slice(0, most).map((hot) => {
      const reads = hot.nearReads - hot.nearTaken;
      hot.nearTaken = hot.nearReads;
      return [hot.key, reads];
    });
  }

  verify(): void {
    assert(this.#hot.size <= MAX_HOT_KEYS, 'the number of hot keys is limited');
    assert(this.#candidates.size <= MAX_CANDIDATES, 'the number of candidates is limited');
    assert(
      this.#cells.every((samples) => samples <= CELL_SAMPLES),
      'no cell counts on when it is full',
    );
    for (const key of this.#hot.keys()) assert(!this.#candidates.has(key), 'a hot key is no candidate');
  }

  /** Returns whether the key is hot from now on. */
  #sample(key: string): boolean {
    this.#reads += this.#oneOf;
    if (this.#reads > 2 * SAMPLES_PER_SECOND * this.#oneOf) {
      // The load has grown since the last tick.
      this.#oneOf *= 2;
      this.#halve();
    }
    // At random, since programs may read their keys in a regular order.
    this.#readsToSample = this.#oneOf === 1 ? 1 : 1 + (this.#random.uint32() % (2 * this.#oneOf - 1));
    const cell = cellOf(key);
    if (this.#cells[cell] === CELL_SAMPLES) return this.#sampleCandidate(key);
    this.#cells[cell]++;
    return false;
  }

  #sampleCandidate(key: string): boolean {
    const before = this.#candidates.get(key);
    if (before === undefined && this.#candidates.size === MAX_CANDIDATES) return false;
    const samples = (before ?? 0) + 1;
    if (samples < this.#neededSamples) {
      this.#candidates.set(before === undefined ? ownText(key) : key, samples);
      return false;
    }
    this.#candidates.delete(key);
    const coldest = this.#findColdest();
    if (coldest !== undefined) this.#cool(coldest);
    const hot = new CountedKey(ownText(key), this.#host.now(), samples * this.#oneOf);
    this.#hot.set(hot.key, hot);
    this.#findColdest();
    this.#host.heated(hot);
    return true;
  }

  /** Returns whether there are samples left. */
  #halve(): boolean {
    let left = 0;
    const cells = this.#fourCells;
    for (let i = 0; i < cells.length; i++) left |= cells[i] = (cells[i] >>> 1) & HALF;
    for (const [key, samples] of this.#candidates) {
      // Others would take the places of hotter ones.
      if (samples < this.#neededSamples / 2) this.#candidates.delete(key);
      else this.#candidates.set(key, samples / 2);
    }
    return left !== 0 || this.#candidates.size > 0;
  }

  /** Returns the key to be replaced by the next hot one; undefined while there is room. */
  #findColdest(): CountedKey | undefined {
    this.#neededSamples = HOT_SAMPLES;
    if (this.#hot.size < MAX_HOT_KEYS) return undefined;
    let coldest: CountedKey | undefined;
    for (const hot of this.#hot.values()) {
      if (coldest === undefined || hot.perSecond < coldest.perSecond) coldest = hot;
    }
    // A candidate has up to twice the samples of a second.
    const replacing = coldest === undefined ? 0 : (4 * coldest.perSecond) / this.#oneOf;
    this.#neededSamples = Math.max(HOT_SAMPLES, replacing);
    return coldest;
  }

  #cool(hot: CountedKey): void {
    this.#hot.delete(hot.key);
    this.#host.cooled(hot);
  }
}

/** FNV-1a; the upper half is folded in because the low bits are weaker. */
function cellOf(key: string): number {
  let hash = 0x811c9dc5;
  for (let at = 0; at < key.length; at++) hash = Math.imul(hash ^ key.charCodeAt(at), 0x01000193);
  return (hash ^ (hash >>> 15)) & (CELLS - 1);
}
