/**
 * Measures which keys cause the most traffic on a node, as rates per second.
 *
 *   record() ──> TopKeys, by load ──┬─> top(): averages, in which older accesses count less
 *                                   └─> recent(): since the last `advance`
 *
 * The averages decay exponentially: an access that is as old as the window has the weight 1/e. The average of a key
 * that suddenly becomes popular is therefore too low for about one window. `recent` has no such delay, but is less
 * exact.
 */
import type { Block, KeyHash, RandomSource } from '../base/index.js';
import { TopKeys } from './top-keys.js';

/** The load of a key per second. */
export interface KeyRate {
  readonly db: number;
  /** One char per byte. */
  readonly key: string;
  readonly reads: number;
  readonly writes: number;
  /** Bytes of requests and replies. */
  readonly bytes: number;
}

/** What accesses cost a node: 1 for a small one, and more with a large value. */
export function loadOf(operations: number, bytes: number): number {
  return operations + bytes / BYTES_PER_OPERATION;
}

/** The sums of each key in `TopKeys`. */
const OPERATIONS = 0;
const WRITES = 1;
const BYTES = 2;
/** The same three sums since the last `advance` begin here. */
const RECENT = 3;

/** Measured: a GET of 64 bytes takes 14 us of CPU, one of 256 KB 100 us. */
const BYTES_PER_OPERATION = 40 * 1024;
/** After the start, a single access must not look like thousands a second. */
const FIRST_MS = 1000;

export class KeyLoads {
  readonly #hash: KeyHash;
  readonly #keys: TopKeys;
  /** When `advance` was called last; at first, the start. */
  advancedMs: number;
  #beganMs: number;
  #recentLoad = 0;
  /** In these three sums, older accesses count less. */
  #operations = 0;
  #samples = 0;
  #seconds = 0;

  constructor(hash: KeyHash, random: RandomSource, nowMs: number) {
    this.#hash = hash;
    this.#keys = new TopKeys(random, 2 * RECENT);
    this.#beganMs = nowMs;
    this.advancedMs = nowMs;
  }

  /** Records an access to a key. It stands for `operations` like it, with `bytes` in total. */
  record(
    db: number,
    block: Block,
    at: number,
    length: number,
    operations: number,
    bytes: number,
    isWrite: boolean,
  ): void {
    const load = loadOf(operations, bytes);
    this.#samples++;
    this.#operations += operations;
    this.#recentLoad += load;
    const { sums } = this.#keys;
    const hash = this.#hash.hash(block, at, length, db);
    const entry = this.#keys.add(hash, db, block, at, length, load);
    if (entry < 0) return;
    const i = entry * 2 * RECENT;
    sums[i + OPERATIONS] += operations;
    sums[i + BYTES] += bytes;
    sums[i + RECENT + OPERATIONS] += operations;
    sums[i + RECENT + BYTES] += bytes;
    if (!isWrite) return;
    sums[i + WRITES] += operations;
    sums[i + RECENT + WRITES] += operations;
  }

  /** The load of all keys per second since the last `advance`: see `loadOf`. */
  recentLoad(nowMs: number): number {
    return (1000 * this.#recentLoad) / (nowMs - this.advancedMs);
  }

  /** The keys with at least this load per second since the last `advance`, in no order. */
  recent(nowMs: number, minLoad: number): KeyRate[] {
    const seconds = (nowMs - this.advancedMs) / 1000;
    const operations = RECENT + OPERATIONS;
    const bytes = RECENT + BYTES;
    return this.#keys
      .named()
      .filter((entry) => loadOf(this.#sum(entry, operations), this.#sum(entry, bytes)) >= minLoad * seconds)
      .map((entry) => this.#rate(entry, RECENT, seconds));
  }

  /** Reduces the weight of older accesses, and starts `recent` anew. */
  advance(nowMs: number, windowSeconds: number): void {
    const seconds = (nowMs - this.advancedMs) / 1000;
    this.advancedMs = nowMs;
    this.#recentLoad = 0;
    const { sums } = this.#keys;
    for (let i = RECENT; i < sums.length; i += 2 * RECENT) {
      sums[i + OPERATIONS] = 0;
      sums[i + WRITES] = 0;
      sums[i + BYTES] = 0;
    }
    const factor = Math.exp(-seconds / windowSeconds);
    this.#keys.decay(factor);
    this.#operations *= factor;
    this.#samples *= factor;
    this.#seconds = (this.#seconds + seconds) * factor;
  }

  /** Averages over the window, the highest first. */
  top(nowMs: number, count: number, by: 'operations' | 'bytes'): KeyRate[] {
    const sum = by === 'bytes' ? BYTES : OPERATIONS;
    const entries = this.#keys.named().sort((a, b) => this.#sum(b, sum) - this.#sum(a, sum));
    const seconds = this.secondsUntil(nowMs);
    return entries.slice(0, count).map((entry) => this.#rate(entry, 0, seconds));
  }

  /** Operations per second; 0 if the key has no noticeable share of them. */
  operationsOf(nowMs: number, db: number, block: Block, at: number, length: number): number {
    const entry = this.#keys.find(this.#hash.hash(block, at, length, db));
    return entry < 0 ? 0 : this.#sum(entry, OPERATIONS) / this.secondsUntil(nowMs);
  }

  /** Operations per second on all keys. */
  operations(nowMs: number): number {
    return this.#operations / this.secondsUntil(nowMs);
  }

  /** Recorded accesses on which the averages are based. */
  get samples(): number {
    return Math.round(this.#samples);
  }

  /** The time on which they are based: as long as the window, or shorter after `clear`. */
  secondsUntil(nowMs: number): number {
    if (nowMs - this.#beganMs < FIRST_MS) return FIRST_MS / 1000;
    return this.#seconds + (nowMs - this.advancedMs) / 1000;
  }

  /** Forgets the keys of a database, or all. */
  clear(nowMs: number, db?: number): void {
    this.#keys.clear(db);
    if (db !== undefined) return;
    this.#beganMs = nowMs;
    this.advancedMs = nowMs;
    this.#recentLoad = 0;
    this.#operations = 0;
    this.#samples = 0;
    this.#seconds = 0;
  }

  #sum(entry: number, sum: number): number {
    return this.#keys.sums[entry * 2 * RECENT + sum];
  }

  #rate(entry: number, from: number, seconds: number): KeyRate {
    const writes = this.#sum(entry, from + WRITES) / seconds;
    const reads = this.#sum(entry, from + OPERATIONS) / seconds - writes;
    return { ...this.#keys.keyOf(entry), reads, writes, bytes: this.#sum(entry, from + BYTES) / seconds };
  }
}
