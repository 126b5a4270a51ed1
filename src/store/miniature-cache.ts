/**
 * A simulated cache for the miss curve. It holds slots of a KeySample and no data, and evicts like the store: by LRU, or
 * as s3-fifo.ts describes. Each queue is a circular list, whose head is an extra element behind the slots.
 */
import type { AllKeysPolicy } from './eviction-policy.js';
import { type KeySample, SLOTS } from './key-sample.js';
import { FRESH_SHARE, MAX_HITS, MAX_MOVES, S3FifoRules } from './s3-fifo-rules.js';

/** The state of a slot is its queue, plus its hits times ONE_HIT. It is 0 if the cache does not hold the slot. */
const FRESH = 1;
const TRIAL = 2;
const MAIN = 3;
const QUEUE_MASK = 3;
const HITS_SHIFT = 2;
const ONE_HIT = 1 << HITS_SHIFT;

export class MiniatureCache {
  readonly policy: AllKeysPolicy;
  /** Its size, relative to that of the store. */
  readonly factor: number;
  capacityBytes = 0;
  misses = 0;
  /** The tick in which each slot expires. The caches differ in that, because each renews a key after its own misses. */
  readonly expiries = new Int32Array(SLOTS);
  readonly #sample: KeySample;
  /** It is undefined under LRU, which uses only MAIN. */
  readonly #rules: S3FifoRules | undefined;
  readonly #states = new Uint8Array(SLOTS);
  readonly #newer = new Uint16Array(SLOTS + MAIN + 1);
  readonly #older = new Uint16Array(SLOTS + MAIN + 1);
  /** The sizes of the entries in each queue. */
  readonly #bytes = new Float64Array(MAIN + 1);
  #count = 0;

  constructor(sample: KeySample, policy: AllKeysPolicy, factor: number) {
    this.#sample = sample;
    this.policy = policy;
    this.factor = factor;
    this.#rules = policy === 'lru' ? undefined : new S3FifoRules();
    for (let head = SLOTS + FRESH; head <= SLOTS + MAIN; head++) this.#newer[head] = this.#older[head] = head;
  }

  has(slot: number): boolean {
    return this.#states[slot] !== 0;
  }

  hit(slot: number): void {
    if (this.#rules !== undefined) {
      const state = this.#states[slot];
      if (state < MAX_HITS * ONE_HIT && (state & QUEUE_MASK) !== FRESH) this.#states[slot] += ONE_HIT;
      return;
    }
    this.#unlink(slot);
    this.#link(slot, MAIN);
  }

  add(slot: number, expiry: number): void {
    const size = this.#sample.sizes[slot];
    const rules = this.#rules;
    if (size > this.capacityBytes) return;
    const hasReturned = rules?.added(this.#hashOf(slot), this.#count);
    while (this.#totalBytes() + size > this.capacityBytes)
      this.remove(rules === undefined ? this.#oldestIn(MAIN) : this.#victim(rules));
    while (this.#bytes[FRESH] > FRESH_SHARE * this.capacityBytes) this.#leaveFresh();
    this.#enter(slot, rules === undefined ? MAIN : FRESH + (hasReturned ? ONE_HIT : 0));
    this.expiries[slot] = expiry;
    this.#count++;
    this.#sample.hold(slot);
  }

  /** Does nothing unless the cache holds the slot. */
  remove(slot: number): void {
    if (!this.has(slot)) return;
    this.#leave(slot);
    this.#count--;
    this.#sample.release(slot);
  }

  /** The size of a sampled key has changed. */
  resized(slot: number, addedBytes: number): void {
    if (this.has(slot)) this.#bytes[this.#states[slot] & QUEUE_MASK] += addedBytes;
  }

  #totalBytes(): number {
    return this.#bytes[FRESH] + this.#bytes[TRIAL] + this.#bytes[MAIN];
  }

  #victim(rules: S3FifoRules): number {
    const bytes = this.#bytes;
    if (!rules.suits(this.#count)) rules.resize(this.#count);
    if (bytes[TRIAL] + bytes[MAIN] === 0) this.#leaveFresh();
    for (let moves = 0; ; moves++) {
      const isOverShare = bytes[FRESH] + bytes[TRIAL] > rules.probationShare * this.capacityBytes;
      const isInMain = bytes[MAIN] > 0 && !(bytes[TRIAL] > 0 && isOverShare);
      const slot = this.#oldestIn(isInMain ? MAIN : TRIAL);
      const price = rules.price((this.#sample.sizes[slot] * this.#count) / this.#totalBytes());
      const hitsLeft = (this.#states[slot] >> HITS_SHIFT) - price;
      if (hitsLeft < 0 || moves === MAX_MOVES) {
        rules.evicted(this.#hashOf(slot), isInMain);
        return slot;
      }
      this.#leave(slot);
      this.#enter(slot, MAIN + (isInMain ? hitsLeft * ONE_HIT : 0));
    }
  }

  #leaveFresh(): void {
    const slot = this.#oldestIn(FRESH);
    const hasReturned = this.#states[slot] >= ONE_HIT;
    this.#leave(slot);
    this.#enter(slot, hasReturned ? MAIN : TRIAL);
  }

  /** Sampled hashes begin with the same bits, which the ghosts need to be spread evenly. */
  #hashOf(slot: number): number {
    return Math.imul(this.#sample.hashes[slot], 0x9e3779b1);
  }

  #oldestIn(queue: number): number {
    return this.#newer[SLOTS + queue];
  }

  #enter(slot: number, state: number): void {
    this.#link(slot, state & QUEUE_MASK);
    this.#bytes[state & QUEUE_MASK] += this.#sample.sizes[slot];
    this.#states[slot] = state;
  }

  #leave(slot: number): void {
    this.#unlink(slot);
    this.#bytes[this.#states[slot] & QUEUE_MASK] -= this.#sample.sizes[slot];
    this.#states[slot] = 0;
  }

  #link(slot: number, queue: number): void {
    const newest = this.#older[SLOTS + queue];
    this.#older[slot] = newest;
    this.#newer[slot] = SLOTS + queue;
    this.#newer[newest] = this.#older[SLOTS + queue] = slot;
  }

  #unlink(slot: number): void {
    this.#newer[this.#older[slot]] = this.#newer[slot];
    this.#older[this.#newer[slot]] = this.#older[slot];
  }
}
