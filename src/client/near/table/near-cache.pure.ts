/**
 * The table of the near cache. It evicts in LRU order.
 * Each entry has a slot, which is an index into the parallel arrays below. Operations on a key take O(1) time, except
 * when the arrays have to grow. Invalidating a tag takes O(1) time for each entry that has it. `flushNode` scans the
 * slots, which takes a few nanoseconds per slot.
 *
 *         enter              refreshAtMs             freshUntilMs
 *   ------|----- fresh ----------|--------- fresh ---------| expired
 *                                ^ the first hit after this time reports that a refresh is due
 *
 * An entry is removed before it expires if it is replaced or evicted, or if its key or one of its tags is invalidated. It
 * is also removed if its node is flushed, which happens when invalidations may have been lost. To store a value, the
 * caller needs a stamp. The stamp shows that the value has not been invalidated since it was read (see
 * near-race-guard.pure.ts).
 *
 * `maxBytes` covers the keys, the values and the overhead of all data structures. Expired and flushed entries are
 * removed lazily: by a read, by eviction, or by a sweep that checks SWEEP_SLOTS slots whenever an entry is stored.
 */
import { assert, ownText, SlotIndex, SlotOrder } from '../../../base/index.js';
import { isTagName, NO_TAGS, tagName } from '../../../engines/keys/tag-names.pure.js';
import type { NearStats } from '../../observe/component-stats.pure.js';
import { stringBytes } from '../../values/heap-bytes.pure.js';
import type { NearEntry } from './near-entry.pure.js';
import { bucketsWithin, MAX_NODES, NearStamps, type Stamp } from './near-race-guard.pure.js';
import { TaggedSlots, tagsBytes } from './tagged-slots.pure.js';
import { REPORT_MS, UsedKeys } from './used-keys.pure.js';

/**
 * The overhead of an entry, in addition to its key and value. It consists of 71 bytes in the arrays (of which a third
 * may be unused), 28 to 112 bytes in the Map, and 40 bytes for a settled promise. near-bytes.long.test.ts checks it.
 */
export const ENTRY_BYTES = 200;
/** The largest fraction of `maxBytes` that a single entry may use. */
const LARGEST_SHARE = 1 / 8;
/** The smallest allowed size of a near cache. Fixed tables, such as those for stamps, use a fifth of this size. */
export const MIN_NEAR_BYTES = 65_536;

const FIRST_SLOTS = 64;
const GROWTH = 1.5;
/** This must be more than 1, so that the sweep advances faster than new entries are added. */
const SWEEP_SLOTS = 2;

const FLUSHED = Number.NEGATIVE_INFINITY;
/** An entry whose tags are unknown has this tag instead, which is invalidated together with every other tag. */
const ANY_TAG = tagName('', '');
const UNKNOWN_TAGS: readonly string[] = [ANY_TAG];

export class NearCache<H extends {}> {
  /** How often a key that is in use is reported. */
  reportMs = REPORT_MS;
  readonly maxBytes: number;
  readonly #maxEntries: number;
  readonly #largestBytes: number;
  protected readonly stamps: NearStamps;

  protected readonly index: SlotIndex<string>;
  protected readonly order: SlotOrder;
  protected readonly tagged = new TaggedSlots();
  readonly #used = new UsedKeys();
  // Slot 0 is not used.
  protected readonly keys: (string | undefined)[] = [undefined];
  protected readonly handles: (H | undefined)[] = [undefined];
  /** Before this time, a hit has nothing else to do. It is the time of the next report of the key, or of its refresh. */
  protected dueAts: Float64Array;
  protected refreshAts: Float64Array;
  protected freshEnds: Float64Array;
  protected sizes: Uint32Array;
  protected nodes: Uint16Array;
  protected needsLoad: Uint8Array;
  /** The number of entries from each node, not counting flushed entries. */
  protected readonly entriesOfNode = new Uint32Array(MAX_NODES);
  protected readonly fixedBytes: number;
  #bytes: number;
  #size = 0;
  /** The number of entries that have been flushed but still occupy a slot. */
  protected flushed = 0;
  #sweepSlot = 0;
  #isRefreshDue = false;

  #evictions = 0;
  #expirations = 0;
  #invalidations = 0;
  #flushes = 0;
  #refusedStamps = 0;
  #refusedSizes = 0;

  constructor(maxBytes: number, stamps = new NearStamps(bucketsWithin(maxBytes))) {
    assert(
      maxBytes >= MIN_NEAR_BYTES,
      `The near cache needs at least ${MIN_NEAR_BYTES} bytes, but has ${maxBytes}.`,
    );
    this.maxBytes = maxBytes;
    this.stamps = stamps;
    this.fixedBytes = this.stamps.bytes + this.entriesOfNode.byteLength;
    this.#bytes = this.fixedBytes;
    this.#largestBytes = Math.min(2 ** 32 - 1, Math.floor(maxBytes * LARGEST_SHARE));
    this.#maxEntries = Math.ceil((maxBytes - this.fixedBytes) / ENTRY_BYTES);
    this.index = new SlotIndex(this.#maxEntries);
    this.order = new SlotOrder(FIRST_SLOTS);
    this.dueAts = new Float64Array(FIRST_SLOTS + 1);
    this.refreshAts = new Float64Array(FIRST_SLOTS + 1);
    this.freshEnds = new Float64Array(FIRST_SLOTS + 1);
    this.sizes = new Uint32Array(FIRST_SLOTS + 1);
    this.nodes = new Uint16Array(FIRST_SLOTS + 1);
    this.needsLoad = new Uint8Array(FIRST_SLOTS + 1);
  }

  /** The number of entries, not counting those that have been flushed. */
  get size(): number {
    return this.#size - this.flushed;
  }

  get bytes(): number {
    return this.#bytes;
  }

  /**
   * Returns the handle of a fresh entry, or undefined on a miss. A hit also updates `isRefreshDue`.
   *
   * @param canLoad True if the caller has a loader. If the value itself is due for an early refresh, one such caller misses,
   *   and finds that out from the server.
   */
  get(key: string, nowMs: number, canLoad = true): H | undefined {
    const slot = this.index.get(key);
    return slot !== undefined && this.hitAt(slot, nowMs, canLoad, true) ? this.handles[slot] : undefined;
  }

  /** This method and the next two split `get`, for a caller that examines the handle first. */
  slotOf(key: string): number | undefined {
    return this.index.get(key);
  }

  handleAt(slot: number): H {
    return this.handles[slot] as H;
  }

  /** Returns false if the entry is not fresh. An entry that is due for a report or a refresh always moves to the front. */
  hitAt(slot: number, nowMs: number, canLoad: boolean, movesToFront: boolean): boolean {
    if (!(nowMs < this.dueAts[slot])) return this.#isFreshHit(slot, nowMs, canLoad);
    this.#isRefreshDue = false;
    if (movesToFront) this.order.touch(slot);
    return true;
  }

  /**
   * True if the caller should read the entry that `get` has just returned from the server again. Each entry reports this
   * only once, so if that read fails, the entry simply expires.
   */
  get isRefreshDue(): boolean {
    return this.#isRefreshDue;
  }

  /** Returns true if `get` would find the key. This does not count as a hit or change the LRU order. */
  has(key: string, nowMs: number): boolean {
    const slot = this.index.get(key);
    return slot !== undefined && nowMs < this.freshEnds[slot];
  }

  /** Returns true if the key has a fresh entry that a loader should refresh, or has been told to. This changes nothing. */
  isLoadDue(key: string, nowMs: number): boolean {
    const slot = this.index.get(key);
    if (slot === undefined || this.needsLoad[slot] === 0 || nowMs >= this.freshEnds[slot]) return false;
    return nowMs >= this.refreshAts[slot] || this.refreshAts[slot] === this.freshEnds[slot];
  }

  /** Returns the handle of a key's entry, even if it has expired. This does not count as a hit either. */
  peek(key: string): H | undefined {
    const slot = this.index.get(key);
    return slot === undefined ? undefined : this.handles[slot];
  }

  /**
   * Returns a stamp to pass to `enter`. The stamp works for any key and node. Call this method no later than when the
   * reply is read from the socket.
   */
  stamp(): Stamp {
    return this.stamps.draw();
  }

  /** Returns true if a value of this size is small enough to be stored. */
  fits(key: string, valueBytes: number): boolean {
    return this.#bytesOf(key, valueBytes, NO_TAGS) <= this.#largestBytes;
  }

  /**
   * Stores an entry, and returns true if it was stored. If the stamp is no longer valid, the call is ignored. An entry
   * that is too large or has already expired is not stored either, but it still removes the previous entry of the key.
   */
  enter(key: string, entry: NearEntry<H>, stamp: Stamp, nowMs: number): boolean {
    assertNode(entry.node);
    this.#sweep(nowMs);
    const tags = entry.tags ?? UNKNOWN_TAGS;
    if (!this.stamps.isGood(stamp, key, entry.node, tags)) {
      this.#refusedStamps++;
      return false;
    }
    const bytes = this.#bytesOf(key, entry.valueBytes, tags);
    const isTooLarge = !(bytes <= this.#largestBytes);
    if (isTooLarge) this.#refusedSizes++;
    if (isTooLarge || !(nowMs < entry.freshUntilMs)) {
      this.drop(key);
      return false;
    }
    const slot = this.#slotFor(key, bytes, nowMs);
    this.handles[slot] = entry.handle;
    this.nodes[slot] = entry.node;
    this.needsLoad[slot] = entry.needsLoad === true ? 1 : 0;
    this.entriesOfNode[entry.node]++;
    this.tagged.add(slot, tags);
    const refreshAtMs = Math.min(entry.refreshAtMs ?? entry.freshUntilMs, entry.freshUntilMs);
    this.dueAts[slot] =
      entry.isReported === true ? Math.min(nowMs + this.reportMs, refreshAtMs) : refreshAtMs;
    this.refreshAts[slot] = refreshAtMs;
    this.freshEnds[slot] = entry.freshUntilMs;
    return true;
  }

  /**
   * Removes the entries that have this key or this tag, and returns true if there were any. Any name may be a tag,
   * because other clients can name their tags as they like.
   *
   * Also call this when a node acknowledges a write by this process, because the node's invalidation message arrives
   * after the acknowledgement.
   */
  invalidate(name: string): boolean {
    const sizeBefore = this.size;
    this.#invalidations++;
    this.#invalidateTag(name);
    if (isTagName(name)) this.#invalidateTag(ANY_TAG);
    this.drop(name);
    return this.size < sizeBefore;
  }

  invalidateAll(): void {
    this.#invalidations++;
    this.stamps.noteAll();
    this.clear();
  }

  /** Removes all entries, although they are still valid. */
  clear(): void {
    this.index.clear();
    this.order.clear();
    this.tagged.clear();
    this.#used.clear();
    this.keys.length = 1;
    this.handles.length = 1;
    this.sizes.fill(0);
    this.entriesOfNode.fill(0);
    this.#bytes = this.fixedBytes;
    this.#size = 0;
    this.flushed = 0;
  }

  /** Discards all entries of a node. Call this if its invalidations may have been lost, or if its epoch has changed. */
  flushNode(node: number): void {
    assertNode(node);
    this.#flushes++;
    this.stamps.noteNode(node);
    this.#used.removeNode(node);
    let left = this.entriesOfNode[node];
    this.flushed += left;
    this.entriesOfNode[node] = 0;
    for (let slot = 1; left > 0; slot++) {
      if (this.nodes[slot] !== node || this.sizes[slot] === 0 || this.isFlushed(slot)) continue;
      this.dueAts[slot] = FLUSHED;
      this.refreshAts[slot] = FLUSHED;
      this.freshEnds[slot] = FLUSHED;
      left--;
    }
  }

  /** Removes the entry of a key, although it may still be valid. */
  drop(key: string): void {
    const slot = this.index.get(key);
    if (slot !== undefined) this.#remove(slot);
  }

  /** Returns false if there is no entry. */
  evictOldest(nowMs: number): boolean {
    if (this.#size === 0) return false;
    this.#evict(this.order.oldest, nowMs);
    return true;
  }

  /** Returns the keys of a node that have to be reported as used (see used-keys.pure.ts). */
  takeUsedKeys(node: number): readonly string[] {
    return this.#used.take(node);
  }

  stats(): Omit<NearStats, 'hits' | 'misses'> {
    return {
      entries: this.size,
      bytes: this.#bytes,
      maxBytes: this.maxBytes,
      evictions: this.#evictions,
      expirations: this.#expirations,
      invalidations: this.#invalidations,
      flushes: this.#flushes,
      refusedTickets: this.#refusedStamps,
      refusedSizes: this.#refusedSizes,
    };
  }

  #bytesOf(key: string, valueBytes: number, tags: readonly string[]): number {
    return ENTRY_BYTES + stringBytes(key) + Math.ceil(valueBytes) + tagsBytes(tags);
  }

  #invalidateTag(name: string): void {
    this.stamps.noteKey(name);
    for (const slot of this.tagged.slotsWith(name)) this.#remove(slot);
  }

  protected isFlushed(slot: number): boolean {
    return this.freshEnds[slot] === FLUSHED;
  }

  #isFreshHit(slot: number, nowMs: number, canLoad: boolean): boolean {
    if (this.#removeIfDead(slot, nowMs)) return false;
    const isReportDue = nowMs < this.refreshAts[slot];
    const needsLoad = this.needsLoad[slot] === 1;
    this.#isRefreshDue = !isReportDue && !needsLoad;
    if (isReportDue) {
      this.#used.add(this.nodes[slot], this.keys[slot] as string);
      this.dueAts[slot] = Math.min(nowMs + this.reportMs, this.refreshAts[slot]);
    } else if (canLoad || !needsLoad) {
      this.dueAts[slot] = this.refreshAts[slot] = this.freshEnds[slot];
      if (needsLoad) return false;
    }
    this.order.touch(slot);
    return true;
  }

  /** Removes the entry if it has expired or has been flushed, and returns true in that case. */
  #removeIfDead(slot: number, nowMs: number): boolean {
    if (!this.isFlushed(slot)) {
      if (nowMs < this.freshEnds[slot]) return false;
      this.#expirations++;
    }
    this.#remove(slot);
    return true;
  }

  /** Returns the slot for a key, after evicting as many other entries as are needed to make room for `bytes`. */
  #slotFor(key: string, bytes: number, nowMs: number): number {
    let slot = this.index.get(key);
    if (slot !== undefined) {
      this.order.touch(slot);
      this.#uncount(slot);
      this.#bytes -= this.sizes[slot];
      this.sizes[slot] = 0;
    }
    // This loop never evicts the key itself, which is now the most recently used one and counts as 0 bytes.
    while (this.#bytes + bytes > this.maxBytes || this.tagged.isFull) this.#evict(this.order.oldest, nowMs);
    if (slot === undefined) slot = this.#add(key);
    this.sizes[slot] = bytes;
    this.#bytes += bytes;
    return slot;
  }

  #add(key: string): number {
    if (this.order.isFull) this.#grow();
    const slot = this.order.add();
    this.keys[slot] = ownText(key);
    this.index.set(this.keys[slot], slot);
    this.#size++;
    return slot;
  }

  #grow(): void {
    const slots = Math.min(Math.ceil(this.order.slots * GROWTH), this.#maxEntries);
    this.order.grow(slots);
    this.dueAts = copied(new Float64Array(slots + 1), this.dueAts);
    this.refreshAts = copied(new Float64Array(slots + 1), this.refreshAts);
    this.freshEnds = copied(new Float64Array(slots + 1), this.freshEnds);
    this.sizes = copied(new Uint32Array(slots + 1), this.sizes);
    this.nodes = copied(new Uint16Array(slots + 1), this.nodes);
    this.needsLoad = copied(new Uint8Array(slots + 1), this.needsLoad);
  }

  #evict(slot: number, nowMs: number): void {
    if (this.#removeIfDead(slot, nowMs)) return;
    this.#evictions++;
    this.#remove(slot);
  }

  #remove(slot: number): void {
    this.index.delete(this.keys[slot] as string);
    this.order.remove(slot);
    this.#uncount(slot);
    this.#bytes -= this.sizes[slot];
    this.sizes[slot] = 0;
    this.keys[slot] = undefined;
    this.handles[slot] = undefined;
    this.#size--;
  }

  #uncount(slot: number): void {
    this.tagged.remove(slot);
    this.#used.remove(this.nodes[slot], this.keys[slot] as string);
    if (this.isFlushed(slot)) this.flushed--;
    else this.entriesOfNode[this.nodes[slot]]--;
  }

  #sweep(nowMs: number): void {
    const highest = this.order.highest;
    for (let looked = 0; looked < SWEEP_SLOTS && looked < highest; looked++) {
      this.#sweepSlot = this.#sweepSlot < highest ? this.#sweepSlot + 1 : 1;
      if (this.sizes[this.#sweepSlot] > 0) this.#removeIfDead(this.#sweepSlot, nowMs);
    }
  }
}

function assertNode(node: number): void {
  const isNode = Number.isInteger(node) && node >= 0 && node < MAX_NODES;
  assert(isNode, `The node must be an integer from 0 to ${MAX_NODES - 1}, but is ${node}.`);
}

function copied<A extends Float64Array | Uint32Array | Uint16Array | Uint8Array>(to: A, from: A): A {
  to.set(from);
  return to;
}
