/**
 * Finds the keys that this process reads most often. To keep this cheap, the detector samples the reads, and
 * skips keys that are already hot. A key passes through these stages:
 *
 *   read ──1 in `sampleEvery`──> cell (shared by hash) ──CELL_SAMPLES──> candidate (by name) ──HOT_SAMPLES──> hot
 *                                                                                                              │
 *   forgotten <──── fewer than COOL_READS_PER_SECOND reads, including near-cache hits, for COOL_SECONDS ───────┘
 *
 * `sampleEvery` grows with the traffic, so that about SAMPLES_PER_SECOND reads are sampled. All sample counts are
 * halved every second. As a result, a key becomes hot within a second if it is read 50 times and accounts for more than
 * 0.6 % of all reads. A key with less than half of that traffic never becomes hot. Once there are MAX_HOT_KEYS hot
 * keys, a new key must be read twice as often as the coldest hot key to replace it.
 *
 * A read that is not sampled costs a few nanoseconds, and memory use does not grow with the number of reads.
 */
import { ownText, type RandomSource } from '../../../base/index.js';
import { hashText } from '../hash-text.pure.js';

const SAMPLES_PER_SECOND = 8_000;
/** The number of counters that keys are hashed to. Under uniform traffic, each one holds 2 to 4 samples. */
const CELLS = 4_096;
export const CELL_SAMPLES = 16;
/**
 * The number of additional samples that a key needs to become hot, once its hash counter (cell) has reached
 * CELL_SAMPLES.
 */
const HOT_SAMPLES = 32;
const COOL_READS_PER_SECOND = 8;
const COOL_SECONDS = 3;
/**
 * A key is only worth keeping in the near cache if it gets at least this many hits per change. With fewer hits, a
 * change costs the node more than the hits save. For each change, the node has to track the key and push the
 * invalidation. It also has to delay its reply to the writer until this client has confirmed the invalidation.
 */
const MIN_READS_PER_CHANGE = 3;
/** MIN_READS_PER_CHANGE applies only to keys with at least this many changes per second. Rarer changes are cheap. */
const FREQUENT_CHANGES = 4;
/** How long a key that changes too often is excluded from the near cache. */
const EXCLUSION_SECONDS = 30;
export const MAX_HOT_KEYS = 256;
export const MAX_CANDIDATES = 256;
/** Four 8-bit cells are halved together by shifting them right by one bit and then applying this mask. */
const HALVING_MASK = 0x7f7f7f7f;

/** A hot key and its read rates, which are moving averages over the last few seconds. */
export interface HotKey {
  readonly key: string;
  /** The time at which the key became hot. */
  readonly sinceMs: number;
  readonly nearPerSecond: number;
  readonly remotePerSecond: number;
}

class CountedKey implements HotKey {
  readonly key: string;
  readonly sinceMs: number;
  nearPerSecond = 0;
  remotePerSecond: number;
  /** The number of near-cache hits since the key became hot. `remoteReads` counts from the same moment. */
  nearReads = 0;
  remoteReads = 0;
  /** The values of `nearReads` and `remoteReads` at the last tick. */
  nearBefore = 0;
  remoteBefore = 0;
  /** The value of `nearReads` when `takeNearReads` last returned this key. */
  nearTaken = 0;
  coolSeconds = 0;
  /** The size of the value that was read most recently. */
  valueBytes = 0;
  /** The size of a value that the near cache has refused. Values of this size or larger are not offered again. */
  refusedBytes = Number.POSITIVE_INFINITY;
  /** How many times a change has removed the value from the near cache since the last tick. */
  changes = 0;
  #excludedSeconds = 0;

  constructor(key: string, sinceMs: number, remotePerSecond: number) {
    this.key = key;
    this.sinceMs = sinceMs;
    this.remotePerSecond = remotePerSecond;
  }

  /** The rate of all reads, both near-cache hits and remote reads. */
  get perSecond(): number {
    return this.nearPerSecond + this.remotePerSecond;
  }

  get belongsInNearCache(): boolean {
    return this.#excludedSeconds <= 0 && this.valueBytes < this.refusedBytes;
  }

  /** Updates the rates after `seconds` have passed. Returns true if the key is still hot. */
  tick(seconds: number): boolean {
    const { nearReads, remoteReads } = this;
    const near = (nearReads - this.nearBefore) / seconds;
    const remote = (remoteReads - this.remoteBefore) / seconds;
    this.nearPerSecond = (this.nearPerSecond + near) / 2;
    this.remotePerSecond = (this.remotePerSecond + remote) / 2;
    this.nearBefore = nearReads;
    this.remoteBefore = remoteReads;
    this.#excludedSeconds -= seconds;
    const changes = this.changes / seconds;
    this.changes = 0;
    if (changes >= FREQUENT_CHANGES && near < MIN_READS_PER_CHANGE * changes)
      this.#excludedSeconds = EXCLUSION_SECONDS;
    this.coolSeconds = near + remote < COOL_READS_PER_SECOND ? this.coolSeconds + seconds : 0;
    return this.coolSeconds < COOL_SECONDS;
  }
}

export interface HotKeysHost {
  /** Returns the time of a monotonic clock in milliseconds. */
  now(): number;
  onHot(key: HotKey): unknown;
  onCooled(key: HotKey): unknown;
}

export class HotKeyDetector {
  readonly #host: HotKeysHost;
  readonly #random: RandomSource;
  protected readonly cells = new Uint8Array(CELLS);
  readonly #fourCells = new Int32Array(this.cells.buffer);
  /** The number of samples of each candidate key. */
  protected readonly candidates = new Map<string, number>();
  readonly #hot = new Map<string, CountedKey>();
  #sampleEvery = 1;
  #readsToSample = 1;
  /** The estimated number of reads since the last tick, not counting reads of hot keys. */
  #reads = 0;
  #tickMs: number;
  /** The number of samples that a candidate currently needs to become hot. */
  #neededSamples = HOT_SAMPLES;

  constructor(host: HotKeysHost, random: RandomSource) {
    this.#host = host;
    this.#random = random;
    this.#tickMs = host.now();
  }

  /**
   * Returns true if the key is hot and its value belongs in the near cache.
   *
   * @param valueBytes The size of the value, if a new one has just been read.
   */
  belongsInNearCache(key: string, valueBytes?: number): boolean {
    const hot = this.#hot.size === 0 ? undefined : this.#hot.get(key);
    if (hot === undefined) return false;
    if (valueBytes !== undefined) hot.valueBytes = valueBytes;
    return hot.belongsInNearCache;
  }

  /** Records that the near cache has refused the latest value of the key. It would refuse any larger value too. */
  refuse(key: string): void {
    const hot = this.#hot.get(key);
    if (hot !== undefined) hot.refusedBytes = hot.valueBytes;
  }

  has(key: string): boolean {
    return this.#hot.has(key);
  }

  /** Records that a change has removed the key's value from the near cache. */
  changed(key: string): void {
    const hot = this.#hot.get(key);
    if (hot !== undefined) hot.changes++;
  }

  /** Counts a hit in the near cache. Returns true if the key is hot, or has just become hot. */
  readNear(key: string): boolean {
    let hot = this.#hot.size === 0 ? undefined : this.#hot.get(key);
    if (hot === undefined && --this.#readsToSample === 0 && this.#sample(key)) hot = this.#hot.get(key);
    if (hot !== undefined) hot.nearReads++;
    return hot !== undefined;
  }

  /** Counts a read that went to a server. Returns true if the key is hot, or has just become hot. */
  readRemote(key: string): boolean {
    const hot = this.#hot.size === 0 ? undefined : this.#hot.get(key);
    if (hot !== undefined) {
      hot.remoteReads++;
      return true;
    }
    return --this.#readsToSample === 0 && this.#sample(key);
  }

  /** Ages all counts. Call this once a second until it returns false, which means that no counts are left. */
  tick(): boolean {
    const nowMs = this.#host.now();
    const seconds = Math.max(nowMs - this.#tickMs, 1) / 1_000;
    this.#tickMs = nowMs;
    this.#sampleEvery = Math.max(1, Math.ceil(this.#reads / seconds / SAMPLES_PER_SECOND));
    this.#reads = 0;
    for (const hot of this.#hot.values()) if (!hot.tick(seconds)) this.#cool(hot);
    this.#findColdest();
    const hasSamples = this.#halve();
    return hasSamples || this.#hot.size > 0;
  }

  /** Returns all hot keys, starting with the hottest. */
  all(): HotKey[] {
    return [...this.#hot.values()].sort((a, b) => b.perSecond - a.perSecond);
  }

  /**
   * Returns the new near-cache hits of each key. A hit is new if no earlier call of this method has reported it. The
   * result contains up to `maxKeys` keys, starting with the one that has the most hits. If `isWanted` returns false for
   * a key, the key is skipped and a later call can report its hits.
   */
  takeNearReads(maxKeys: number, isWanted: (key: string) => boolean): [key: string, reads: number][] {
    const read = [...this.#hot.values()].filter((hot) => hot.nearReads > hot.nearTaken && isWanted(hot.key));
    const taken = read.sort((a, b) => b.nearReads - b.nearTaken - (a.nearReads - a.nearTaken));
    return taken.slice(0, maxKeys).map((hot) => {
      const reads = hot.nearReads - hot.nearTaken;
      hot.nearTaken = hot.nearReads;
      return [hot.key, reads];
    });
  }

  /** Counts one sample. Returns true if the key has become hot as a result. */
  #sample(key: string): boolean {
    this.#reads += this.#sampleEvery;
    if (this.#reads > 2 * SAMPLES_PER_SECOND * this.#sampleEvery) {
      // The traffic has grown since the last tick, so the sampling rate is lowered right away.
      this.#sampleEvery *= 2;
      this.#halve();
    }
    // The distance to the next sample is random, because an application may read its keys in a repeating pattern.
    this.#readsToSample =
      this.#sampleEvery === 1 ? 1 : 1 + (this.#random.uint32() % (2 * this.#sampleEvery - 1));
    const cell = hashText(key) & (CELLS - 1);
    if (this.cells[cell] === CELL_SAMPLES) return this.#sampleCandidate(key);
    this.cells[cell]++;
    return false;
  }

  #sampleCandidate(key: string): boolean {
    const before = this.candidates.get(key);
    if (before === undefined && this.candidates.size === MAX_CANDIDATES) return false;
    const samples = (before ?? 0) + 1;
    if (samples < this.#neededSamples) {
      this.candidates.set(before === undefined ? ownText(key) : key, samples);
      return false;
    }
    this.candidates.delete(key);
    const coldest = this.#findColdest();
    if (coldest !== undefined) this.#cool(coldest);
    const hot = new CountedKey(ownText(key), this.#host.now(), samples * this.#sampleEvery);
    this.#hot.set(hot.key, hot);
    this.#findColdest();
    this.#host.onHot(hot);
    return true;
  }

  /** Halves all sample counts. Returns true if any samples are left. */
  #halve(): boolean {
    let left = 0;
    const cells = this.#fourCells;
    for (let i = 0; i < cells.length; i++) left |= cells[i] = (cells[i] >>> 1) & HALVING_MASK;
    for (const [key, samples] of this.candidates) {
      // Drop candidates that have few samples, to leave room for keys that are read more often.
      if (samples < this.#neededSamples / 2) this.candidates.delete(key);
      else this.candidates.set(key, samples / 2);
    }
    return left !== 0 || this.candidates.size > 0;
  }

  /**
   * Returns the key that the next hot key will replace, or undefined if there is still room. It also updates the number
   * of samples that a candidate needs.
   */
  #findColdest(): CountedKey | undefined {
    this.#neededSamples = HOT_SAMPLES;
    if (this.#hot.size < MAX_HOT_KEYS) return undefined;
    let coldest: CountedKey | undefined;
    for (const hot of this.#hot.values()) {
      if (coldest === undefined || hot.perSecond < coldest.perSecond) coldest = hot;
    }
    // The factor of 4 is 2 × 2. A candidate must be read twice as often as the coldest key. Its count also includes up
    // to two seconds' worth of samples, because counts are halved instead of being reset.
    const replacing = coldest === undefined ? 0 : (4 * coldest.perSecond) / this.#sampleEvery;
    this.#neededSamples = Math.max(HOT_SAMPLES, replacing);
    return coldest;
  }

  #cool(hot: CountedKey): void {
    this.#hot.delete(hot.key);
    this.#host.onCooled(hot);
  }
}
