/**
 * Decides which keys are hot. It is given their current rates a few times a second.
 *
 *   cold ── its load reached the limit in two calls in a row ──> hot
 *   cold <── its load was below half of the limit for 10 s ───── hot
 *
 * - The limit is a share of the node's load, so that few keys are hot, and at least 500 operations a second.
 * - The load of an access is 1, or more if the value is large. See `loadOf`.
 * - Reads that clients answer from their near caches count too. Otherwise a key in a near cache would appear to be
 *   cold.
 * - Clients read hot keys from all copies of a shard, so this node sees only some of the reads.
 * - At most 128 keys are hot. Once there are that many, a new key needs twice the load of the coolest one to replace
 *   it.
 */

import { type KeyRate, loadOf } from './key-traffic.js';

export interface HotKey {
  readonly db: number;
  readonly key: string;
  /** Reads that reached the node, per second, over about a second, as the next three. */
  readonly reads: number;
  /** Reads that clients answered themselves. */
  readonly nearHits: number;
  readonly writes: number;
  /** What the node would have to do if near caches and other copies did not relieve it. */
  readonly load: number;
  /** Derived from the bytes per operation when the key became hot. */
  readonly loadPerOperation: number;
}

/** Keys with less load per second are never hot. */
const MIN_LOAD = 500;
/** Keys with a smaller share of the whole load are never hot. */
const MIN_SHARE = 0.005;
/** A key is cold when it has had less than half of the necessary load for this time. */
const COOL_MS = 10_000;
const MAX_KEYS = 128;
/** With MAX_KEYS hot keys, the coolest makes room for a key with this many times its load. */
const FULL_FACTOR = 2;
/** Rates are averages over about this time. */
const SMOOTHING_MS = 1000;
/** Near hits of other keys count only for this many keys between two calls, and only for names this short. */
const MAX_COLD_NEAR = 256;
const MAX_COLD_NEAR_LENGTH = 1024;

/** The near hits of other keys are averaged over a longer time, because a client reports only a few keys at once. */
const COLD_SMOOTHING_MS = 2000;
/** A key with fewer near hits per second than this is forgotten. */
const MIN_NEAR_HITS = 0.5;

/** The demand for one key since the last call, per second. */
interface Demand extends KeyRate {
  readonly nearHits: number;
}

class HotKeyState implements HotKey {
  readonly db: number;
  readonly key: string;
  reads: number;
  nearHits: number;
  writes: number;
  load: number;
  /** When the load was last high enough. */
  warmMs: number;
  readonly loadPerOperation: number;

  constructor(demand: Demand, nowMs: number) {
    const { db, key, reads, writes, nearHits } = demand;
    this.db = db;
    this.key = key;
    this.reads = reads;
    this.writes = writes;
    this.nearHits = nearHits;
    this.loadPerOperation = loadPerOperationOf(demand);
    this.load = loadWithNearHits(demand);
    this.warmMs = nowMs;
  }

  /** `weight`: of the new demand, beside what was there before. */
  update(demand: Demand | undefined, weight: number, copies: number): void {
    this.reads += ((demand?.reads ?? 0) - this.reads) * weight;
    this.writes += ((demand?.writes ?? 0) - this.writes) * weight;
    this.nearHits += ((demand?.nearHits ?? 0) - this.nearHits) * weight;
    this.load = (this.reads * copies + this.writes + this.nearHits) * this.loadPerOperation;
  }
}

export class HotSet {
  readonly #hot = new Map<string, HotKeyState>();
  /** Which keys reached the limit in the last call. */
  #candidates = new Set<string>();
  /** Since the last call. */
  #nearHits = new Map<string, number>();
  /** The near hits per second of the keys that are not hot. */
  #coldNearHits = new Map<string, number>();
  #updatedMs: number | undefined;

  /** The key with the highest load first. */
  list(): readonly HotKey[] {
    return [...this.#hot.values()].sort((a, b) => b.load - a.load);
  }

  /** Returns the keys that near caches serve, although they have too little traffic to be hot for the node. */
  coldNearKeys(): Pick<HotKey, 'db' | 'key' | 'nearHits'>[] {
    return Array.from(this.#coldNearHits, ([id, nearHits]) => ({ ...keyOf(id), nearHits }));
  }

  /** Reads that a client has answered from its near cache since it last reported them. */
  addNearHits(db: number, key: string, hits: number): void {
    const id = idOf(db, key);
    const before = this.#nearHits.get(id);
    const hasRoom = this.#nearHits.size < MAX_COLD_NEAR && key.length <= MAX_COLD_NEAR_LENGTH;
    if (before !== undefined || hasRoom || this.#hot.has(id)) this.#nearHits.set(id, (before ?? 0) + hits);
  }

  /** A key is hot from this load on if all keys together have `totalLoad`. */
  limitAt(totalLoad: number): number {
    return Math.max(MIN_LOAD, totalLoad * MIN_SHARE);
  }

  /**
   * `rates`: since the last call; keys below half of the limit may be left out. `copies`: how many nodes share the
   * reads of hot keys.
   */
  update(nowMs: number, rates: Iterable<KeyRate>, limit: number, copies = 1): void {
    const elapsedMs = nowMs - (this.#updatedMs ?? nowMs);
    this.#updatedMs = nowMs;
    const demands = this.#demands(rates, elapsedMs / 1000);
    const weight = 1 - Math.exp(-elapsedMs / SMOOTHING_MS);
    for (const [id, hot] of this.#hot) hot.update(demands.get(id), weight, copies);
    this.#demote(nowMs, limit);
    this.#promote(nowMs, limit, demands);
    this.#averageColdNearHits(demands, 1 - Math.exp(-elapsedMs / COLD_SMOOTHING_MS));
  }

  /** Forgets the near hits of the keys that are not hot, in one database or in all. */
  forgetCold(db?: number): void {
    for (const id of this.#coldNearHits.keys())
      if (db === undefined || keyOf(id).db === db) this.#coldNearHits.delete(id);
  }

  clear(): void {
    this.#hot.clear();
    this.#candidates.clear();
    this.#nearHits.clear();
    this.#coldNearHits.clear();
  }

  #averageColdNearHits(demands: ReadonlyMap<string, Demand>, weight: number): void {
    const rates = new Map(Array.from(this.#coldNearHits, ([id, rate]) => [id, rate * (1 - weight)]));
    for (const [id, { key, nearHits }] of demands)
      if (key.length <= MAX_COLD_NEAR_LENGTH) rates.set(id, (rates.get(id) ?? 0) + nearHits * weight);
    const kept = [...rates].filter(([id, rate]) => rate >= MIN_NEAR_HITS && !this.#hot.has(id));
    this.#coldNearHits = new Map(kept.sort((a, b) => b[1] - a[1]).slice(0, MAX_COLD_NEAR));
  }

  #demands(rates: Iterable<KeyRate>, seconds: number): ReadonlyMap<string, Demand> {
    const demands = new Map<string, Demand>();
    for (const rate of rates) demands.set(idOf(rate.db, rate.key), { ...rate, nearHits: 0 });
    for (const [id, hits] of seconds > 0 ? this.#nearHits : []) {
      const rate = demands.get(id) ?? { ...keyOf(id), reads: 0, writes: 0, bytes: 0 };
      demands.set(id, { ...rate, nearHits: hits / seconds });
    }
    this.#nearHits.clear();
    return demands;
  }

  #demote(nowMs: number, limit: number): void {
    for (const hot of this.#hot.values()) {
      if (hot.load >= limit / 2) hot.warmMs = nowMs;
      else if (nowMs - hot.warmMs >= COOL_MS) this.#remove(hot);
    }
  }

  #promote(nowMs: number, limit: number, demands: ReadonlyMap<string, Demand>): void {
    const candidates = new Set<string>();
    for (const [id, demand] of demands) {
      const load = loadWithNearHits(demand);
      if (load < limit || this.#hot.has(id)) continue;
      candidates.add(id);
      if (!this.#candidates.has(id) || !this.#makeRoom(load)) continue;
      this.#hot.set(id, new HotKeyState(demand, nowMs));
    }
    this.#candidates = candidates;
  }

  /** Returns false if the set is full of keys that are hot enough. */
  #makeRoom(load: number): boolean {
    if (this.#hot.size < MAX_KEYS) return true;
    const coolest = this.list()[this.#hot.size - 1];
    if (load < coolest.load * FULL_FACTOR) return false;
    this.#remove(coolest);
    return true;
  }

  #remove({ db, key }: HotKey): void {
    this.#hot.delete(idOf(db, key));
  }
}

function loadPerOperationOf({ reads, writes, bytes }: KeyRate): number {
  const operations = reads + writes;
  return operations === 0 ? 1 : loadOf(operations, bytes) / operations;
}

/** A near hit saves what a read of the node costs. */
function loadWithNearHits(demand: Demand): number {
  return (demand.reads + demand.writes + demand.nearHits) * loadPerOperationOf(demand);
}

function idOf(db: number, key: string): string {
  return String.fromCharCode(db) + key;
}

function keyOf(id: string): Pick<HotKey, 'db' | 'key'> {
  return { db: id.charCodeAt(0), key: id.slice(1) };
}
