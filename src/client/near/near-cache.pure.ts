/**
 * The near cache: entries that this process may serve without asking a node. Each entry has a slot, an index into the
 * arrays below. Strict LRU; all operations are O(1), but for growing arrays and `flushNode`, which takes some ns per
 * slot.
 *
 *         enter              refreshAtMs             freshUntilMs
 *   ------|----- fresh ----------|--------- fresh ---------| gone
 *                                ^ the first hit reports that a refresh is due
 *
 * An entry leaves earlier when it is invalidated, replaced or evicted, and when its node is flushed because
 * invalidations may have been lost. It is hidden while the read lease of its node is over (base/read-lease.ts). A value
 * enters only with a valid ticket, drawn before it was decoded: near-tickets.pure.ts.
 *
 * `maxBytes` covers keys, values, and each entry's share of all structures. Expired and flushed entries are removed
 * when they are met: by a read, by eviction, or by a hand that passes over HAND_SLOTS slots for each new entry.
 */
import { assert, ownText, SlotIndex, SlotOrder } from '../../base/index.js';
import { textBytes } from './heap-bytes.pure.js';
import type { NearEntry, NearStats } from './near-entry.pure.js';
import { bucketsWithin, MAX_NODES, NearTickets, type Ticket } from './near-tickets.pure.js';

/**
 * Besides key and value: 55 in arrays of which a third may be empty, 28 to 112 in the Map, 40 for a settled promise.
 * Measured: 113 to 174 while it fills, 178 when it is full and new keys replace others.
 */
const ENTRY_BYTES = 184;
const LARGEST_SHARE = 1 / 8;
/** A fifth of this is for the tickets. */
export const MIN_NEAR_BYTES = 65_536;

const FIRST_SLOTS = 64;
const GROWTH = 1.5;
/** More than 1, so that the hand is faster than new entries. */
const HAND_SLOTS = 2;

const FLUSHED = Number.NEGATIVE_INFINITY;

export class NearCache<H extends {}> {
  readonly #maxBytes: number;
  readonly #maxEntries: number;
  readonly #largestBytes: number;
  readonly #tickets: NearTickets;
  /** By node with a read lease: until when its entries may be served. */
  readonly #leaseEnds = new Map<number, number>();
  /** The earliest of `#leaseEnds`. */
  #leasedUntilMs = Number.POSITIVE_INFINITY;

  readonly #index: SlotIndex<string>;
  readonly #order: SlotOrder;
  // Slot 0 is not used.
  readonly #keys: (string | undefined)[] = [undefined];
  readonly #handles: (H | undefined)[] = [undefined];
  #refreshAts: Float64Array;
  #freshEnds: Float64Array;
  #sizes: Uint32Array;
  #nodes: Uint16Array;
  #loads: Uint8Array;
  /** The number of entries by node, without flushed ones. */
  readonly #entriesOfNode = new Uint32Array(MAX_NODES);
  readonly #fixedBytes: number;
  #bytes: number;
  #size = 0;
  /** Flushed entries that still have a slot. */
  #flushed = 0;
  #hand = 0;
  #isRefreshDue = false;

  #hits = 0;
  #misses = 0;
  #evictions = 0;
  #expirations = 0;
  #invalidations = 0;
  #flushes = 0;
  #refusedTickets = 0;
  #refusedSizes = 0;

  /** `buckets`: see `NearTickets`. */
  constructor(maxBytes: number, buckets = bucketsWithin(maxBytes)) {
    assert(maxBytes >= MIN_NEAR_BYTES, `the near cache has ${maxBytes} bytes: give it ${MIN_NEAR_BYTES}`);
    this.#maxBytes = maxBytes;
    this.#tickets = new NearTickets(buckets);
    this.#fixedBytes = this.#tickets.bytes + this.#entriesOfNode.byteLength;
    this.#bytes = this.#fixedBytes;
    this.#largestBytes = Math.min(2 ** 32 - 1, Math.floor(maxBytes * LARGEST_SHARE));
    this.#maxEntries = Math.ceil((maxBytes - this.#fixedBytes) / ENTRY_BYTES);
    this.#index = new SlotIndex(this.#maxEntries);
    this.#order = new SlotOrder(FIRST_SLOTS);
    this.#refreshAts = new Float64Array(FIRST_SLOTS + 1);
    this.#freshEnds = new Float64Array(FIRST_SLOTS + 1);
    this.#sizes = new Uint32Array(FIRST_SLOTS + 1);
    this.#nodes = new Uint16Array(FIRST_SLOTS + 1);
    this.#loads = new Uint8Array(FIRST_SLOTS + 1);
  }

  /** Sets `isRefreshDue` for this hit. `canLoad`: whether the caller could load the key for a refresh. */
  get(key: string, nowMs: number, canLoad = true): H | undefined {
    const slot = this.#index.get(key);
    if (slot !== undefined) {
      if (nowMs < this.#refreshAts[slot] && this.#isLeased(slot, nowMs)) {
        this.#isRefreshDue = false;
        this.#hits++;
        this.#order.touch(slot);
        return this.#handles[slot];
      }
      if (this.#isFreshHit(slot, nowMs, canLoad)) return this.#handles[slot];
    }
    this.#misses++;
    return undefined;
  }

  /** Whether to refresh the entry of the last hit. True for one hit only; if that refresh fails, the entry expires. */
  get isRefreshDue(): boolean {
    return this.#isRefreshDue;
  }

  /** Does not count as a hit. */
  has(key: string, nowMs: number): boolean {
    const slot = this.#index.get(key);
    return slot !== undefined && nowMs < this.#freshEnds[slot] && this.#isLeased(slot, nowMs);
  }

  /**
   * Hides the entries of a node from `untilMs` on, until the next call. Without a time they are served until `flushNode`.
   */
  lease(node: number, untilMs?: number): void {
    assertNode(node);
    if (untilMs === undefined) this.#leaseEnds.delete(node);
    else this.#leaseEnds.set(node, untilMs);
    this.#leasedUntilMs = Math.min(Number.POSITIVE_INFINITY, ...this.#leaseEnds.values());
  }

  /** Draw it when the answer is read from the stream, or earlier. Valid for all keys and nodes. */
  drawTicket(): Ticket {
    return this.#tickets.draw();
  }

  /** Whether there is room for a value. */
  fits(key: string, valueBytes: number): boolean {
    return this.#bytesOf(key, valueBytes) <= this.#largestBytes;
  }

  /** Returns whether it is stored: not with a void ticket. Too large or expired, it still removes the older one. */
  enter(key: string, entry: NearEntry<H>, ticket: Ticket, nowMs: number): boolean {
    assertNode(entry.node);
    this.#turnHand(nowMs);
    if (!this.#tickets.isGood(ticket, key, entry.node)) {
      this.#refusedTickets++;
      return false;
    }
    const bytes = this.#bytesOf(key, entry.valueBytes);
    const isTooLarge = !(bytes <= this.#largestBytes);
    if (isTooLarge) this.#refusedSizes++;
    if (isTooLarge || !(nowMs < entry.freshUntilMs)) {
      this.#drop(key);
      return false;
    }
    const slot = this.#slotFor(key, bytes, nowMs);
    this.#handles[slot] = entry.handle;
    this.#nodes[slot] = entry.node;
    this.#loads[slot] = entry.needsLoad === true ? 1 : 0;
    this.#entriesOfNode[entry.node]++;
    const refreshAtMs = entry.refreshAtMs ?? entry.freshUntilMs;
    this.#refreshAts[slot] = Math.min(refreshAtMs, entry.freshUntilMs);
    this.#freshEnds[slot] = entry.freshUntilMs;
    return true;
  }

  /**
   * Returns whether the key had an entry. Call it also when the node has acknowledged a change by this process: its push
   * comes later.
   */
  invalidate(key: string): boolean {
    this.#invalidations++;
    this.#tickets.noteKey(key);
    return this.#drop(key);
  }

  invalidateAll(): void {
    this.#invalidations++;
    this.#tickets.noteAll();
    this.#index.clear();
    this.#order.clear();
    this.#keys.length = 1;
    this.#handles.length = 1;
    this.#sizes.fill(0);
    this.#entriesOfNode.fill(0);
    this.#bytes = this.#fixedBytes;
    this.#size = 0;
    this.#flushed = 0;
  }

  /** Invalidations of this node may have been lost, or its entries belong to another epoch. */
  flushNode(node: number): void {
    assertNode(node);
    this.#flushes++;
    this.#tickets.noteNode(node);
    this.lease(node);
    let left = this.#entriesOfNode[node];
    this.#flushed += left;
    this.#entriesOfNode[node] = 0;
    for (let slot = 1; left > 0; slot++) {
      if (this.#nodes[slot] !== node || this.#sizes[slot] === 0 || this.#isFlushed(slot)) continue;
      this.#refreshAts[slot] = FLUSHED;
      this.#freshEnds[slot] = FLUSHED;
      left--;
    }
  }

  stats(): NearStats {
    return {
      hits: this.#hits,
      misses: this.#misses,
      staleHits: 0,
      entries: this.#size - this.#flushed,
      bytes: this.#bytes,
      maxBytes: this.#maxBytes,
      evictions: this.#evictions,
      expirations: this.#expirations,
      invalidations: this.#invalidations,
      flushes: this.#flushes,
      refusedTickets: this.#refusedTickets,
      refusedSizes: this.#refusedSizes,
    };
  }

  /** For tests. */
  *newestFirst(): Generator<string> {
    for (const slot of this.#order.newestFirst()) yield this.#keys[slot] as string;
  }

  verify(): void {
    this.#tickets.verify();
    let bytes = this.#fixedBytes;
    let linked = 0;
    let flushed = 0;
    const entriesOfNode = new Uint32Array(MAX_NODES);
    for (const slot of this.#order.newestFirst()) {
      linked++;
      bytes += this.#sizes[slot];
      const key = this.#keys[slot];
      assert(key !== undefined && this.#index.get(key) === slot, `the key of slot ${slot} leads to it`);
      assert(this.#handles[slot] !== undefined, `slot ${slot} has a handle`);
      assert(
        this.#sizes[slot] >= ENTRY_BYTES + textBytes(key),
        `the size of slot ${slot} includes key and structures`,
      );
      const refreshAt = this.#refreshAts[slot];
      const freshEnd = this.#freshEnds[slot];
      assert(refreshAt <= freshEnd, `the times of slot ${slot} are in order`);
      if (this.#isFlushed(slot)) flushed++;
      else entriesOfNode[this.#nodes[slot]]++;
    }
    assert(linked === this.#size && this.#index.size === this.#size, 'order, index and size agree');
    const isWithin = bytes === this.#bytes && bytes <= this.#maxBytes;
    assert(isWithin, `${bytes} bytes are counted and within the budget`);
    assert(flushed === this.#flushed, 'the flushed entries are counted');
    const isCounted = this.#entriesOfNode.every((count, node) => count === entriesOfNode[node]);
    assert(isCounted, 'the entries of each node are counted');
    const slots = this.#order.slots + 1;
    for (const column of [this.#refreshAts, this.#freshEnds, this.#sizes, this.#nodes, this.#loads]) {
      assert(column.length === slots, 'every slot is in every column');
    }
    assert(this.#sizes.filter((size) => size > 0).length === this.#size, 'a free slot has no size');
    for (const held of [this.#keys, this.#handles]) {
      assert(held.length === this.#order.highest + 1, 'every used slot has its place');
      assert(held.filter((one) => one !== undefined).length === this.#size, 'a free slot holds nothing');
    }
  }

  #bytesOf(key: string, valueBytes: number): number {
    return ENTRY_BYTES + textBytes(key) + Math.ceil(valueBytes);
  }

  #isFlushed(slot: number): boolean {
    return this.#freshEnds[slot] === FLUSHED;
  }

  #isLeased(slot: number, nowMs: number): boolean {
    if (nowMs < this.#leasedUntilMs) return true;
    const untilMs = this.#leaseEnds.get(this.#nodes[slot]);
    return untilMs === undefined || nowMs < untilMs;
  }

  #isFreshHit(slot: number, nowMs: number, canLoad: boolean): boolean {
    if (this.#removeIfDead(slot, nowMs) || !this.#isLeased(slot, nowMs)) return false;
    this.#isRefreshDue = canLoad || this.#loads[slot] === 0;
    if (this.#isRefreshDue) this.#refreshAts[slot] = this.#freshEnds[slot];
    this.#hits++;
    this.#order.touch(slot);
    return true;
  }

  /** Returns whether the entry was expired or flushed. */
  #removeIfDead(slot: number, nowMs: number): boolean {
    if (!this.#isFlushed(slot)) {
      if (nowMs < this.#freshEnds[slot]) return false;
      this.#expirations++;
    }
    this.#remove(slot);
    return true;
  }

  /** Evicts others to make room. */
  #slotFor(key: string, bytes: number, nowMs: number): number {
    let slot = this.#index.get(key);
    if (slot !== undefined) {
      this.#order.touch(slot);
      this.#uncount(slot);
      this.#bytes -= this.#sizes[slot];
      this.#sizes[slot] = 0;
    }
    // The key itself is never evicted here.
    while (this.#bytes + bytes > this.#maxBytes) this.#evict(this.#order.oldest, nowMs);
    if (slot === undefined) slot = this.#add(key);
    this.#sizes[slot] = bytes;
    this.#bytes += bytes;
    return slot;
  }

  #add(key: string): number {
    if (this.#order.isFull) this.#grow();
    const slot = this.#order.add();
    this.#keys[slot] = ownText(key);
    this.#index.set(this.#keys[slot], slot);
    this.#size++;
    return slot;
  }

  #grow(): void {
    const slots = Math.min(Math.ceil(this.#order.slots * GROWTH), this.#maxEntries);
    this.#order.grow(slots);
    this.#refreshAts = copied(new Float64Array(slots + 1), this.#refreshAts);
    this.#freshEnds = copied(new Float64Array(slots + 1), this.#freshEnds);
    this.#sizes = copied(new Uint32Array(slots + 1), this.#sizes);
    this.#nodes = copied(new Uint16Array(slots + 1), this.#nodes);
    this.#loads = copied(new Uint8Array(slots + 1), this.#loads);
  }

  #evict(slot: number, nowMs: number): void {
    if (this.#removeIfDead(slot, nowMs)) return;
    this.#evictions++;
    this.#remove(slot);
  }

  #drop(key: string): boolean {
    const slot = this.#index.get(key);
    if (slot !== undefined) this.#remove(slot);
    return slot !== undefined;
  }

  #remove(slot: number): void {
    this.#index.delete(this.#keys[slot] as string);
    this.#order.remove(slot);
    this.#uncount(slot);
    this.#bytes -= this.#sizes[slot];
    this.#sizes[slot] = 0;
    this.#keys[slot] = undefined;
    this.#handles[slot] = undefined;
    this.#size--;
  }

  #uncount(slot: number): void {
    if (this.#isFlushed(slot)) this.#flushed--;
    else this.#entriesOfNode[this.#nodes[slot]]--;
  }

  #turnHand(nowMs: number): void {
    const highest = this.#order.highest;
    for (let looked = 0; looked < HAND_SLOTS && looked < highest; looked++) {
      this.#hand = this.#hand < highest ? this.#hand + 1 : 1;
      if (this.#sizes[this.#hand] > 0) this.#removeIfDead(this.#hand, nowMs);
    }
  }
}

function assertNode(node: number): void {
  const isNode = Number.isInteger(node) && node >= 0 && node < MAX_NODES;
  assert(isNode, `node ${node} is from 0 to ${MAX_NODES - 1}`);
}

function copied<A extends Float64Array | Uint32Array | Uint16Array | Uint8Array>(to: A, from: A): A {
  to.set(from);
  return to;
}
