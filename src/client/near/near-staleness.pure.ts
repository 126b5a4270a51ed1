/**
 * How far behind its nodes a near cache may be.
 *
 *   node     ........ k changes ... answers, after the push of k
 *   here     t0 asks ........................ answered ...... hit of k
 *                                             changes before t0 are known: the hit is at most now - t0 behind
 *
 *   bound of a node = min(ttl, now - t0)     t0: when the newest answered heartbeat was sent; with a read lease, its
 *                                            length at most, since nothing is served afterwards
 *   bound           = the largest of all nodes; 0 for memory of this process, which reports changes at once
 *
 * The bound grows until the next answer, so it is measured there, and counts only if there was a hit meanwhile. While a
 * node is unsound (invalidations may have been lost) it has no near entries, and `isSound` prevents new ones.
 */

import { READ_LEASE_MS } from '../../base/index.js';

/** In ms. */
export interface StalenessStats {
  /**
   * The largest age that a near hit can have now compared to its node: min(near.ttl, time since the newest answered
   * heartbeat was sent). 0 over memory.
   */
  readonly stalenessMs: number;
  /** The largest `stalenessMs` since the start at which near values were served. */
  readonly largestStalenessMs: number;
}

interface SoundNode {
  readonly sinceMs: number;
  readonly mostMs: number;
  readonly hits: number;
}

export class NearStaleness {
  readonly #ttlMs: number;
  /** Undefined: nothing was reported; the node counts as sound. */
  readonly #nodes: (SoundNode | 'unsound' | undefined)[] = [];
  #largestMs = 0;

  constructor(ttlMs: number) {
    this.#ttlMs = ttlMs;
  }

  isSound(node: number): boolean {
    return this.#nodes[node] !== 'unsound';
  }

  /** Changes before `sinceMs` are known. `hits`: how many the near cache has had so far. */
  sound(node: number, sinceMs: number, nowMs: number, hits: number, isLeased = false): void {
    this.#measure(this.#nodes[node], nowMs, hits);
    const mostMs = isLeased ? Math.min(this.#ttlMs, READ_LEASE_MS) : this.#ttlMs;
    this.#nodes[node] = { sinceMs, mostMs, hits };
  }

  unsound(node: number, nowMs: number, hits: number): void {
    this.#measure(this.#nodes[node], nowMs, hits);
    this.#nodes[node] = 'unsound';
  }

  stats(nowMs: number, hits: number): StalenessStats {
    let stalenessMs = 0;
    for (const known of this.#nodes) {
      stalenessMs = Math.max(stalenessMs, this.#boundOf(known, nowMs));
      this.#measure(known, nowMs, hits);
    }
    return { stalenessMs, largestStalenessMs: this.#largestMs };
  }

  #measure(known: SoundNode | 'unsound' | undefined, nowMs: number, hits: number): void {
    if (typeof known !== 'object' || hits === known.hits) return;
    this.#largestMs = Math.max(this.#largestMs, this.#boundOf(known, nowMs));
  }

  #boundOf(known: SoundNode | 'unsound' | undefined, nowMs: number): number {
    return typeof known === 'object' ? Math.min(known.mostMs, nowMs - known.sinceMs) : 0;
  }
}
