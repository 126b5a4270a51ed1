/**
 * Computes an upper bound on how stale a near-cache hit can be, compared with the data on the nodes.
 *
 *   node     k changes .... pushes the invalidation of k .... replies to the heartbeat
 *   client   ........ sends a heartbeat at t0 ........................... receives the reply ...... hit
 *
 * When a key changes before a heartbeat arrives, the node pushes the invalidation before it replies to that heartbeat.
 * So once the reply has arrived, the client knows about all changes before t0. A hit can then be stale by at most
 * `now - t0`.
 *
 *   bound of one node = min(near-cache TTL, now - t0), where t0 is when the latest answered heartbeat was sent
 *   overall bound     = the largest bound of any node
 *
 * With a read lease, the bound is also limited to the length of that lease, because nothing is served after the lease
 * expires. For in-memory storage the bound is 0, because changes are reported immediately.
 *
 * The bound peaks just before the next heartbeat reply arrives. This peak is recorded only if there has been a hit
 * since the previous reply.
 *
 * A node is untrusted while its invalidations may have been lost. An untrusted node has no entries in the near cache,
 * and callers must not add any until the node is trusted again.
 */

import { READ_LEASE_MS } from '../../base/index.js';
import type { StalenessStats } from '../observe/component-stats.pure.js';

interface TrustedNode {
  readonly sinceMs: number;
  readonly limitMs: number;
  readonly hits: number;
}

export class NearStaleness {
  readonly #ttlMs: number;
  /**
   * The state of each node. A node that has not reported yet has the state undefined, and counts as trusted.
   */
  readonly #nodes: (TrustedNode | 'untrusted' | undefined)[] = [];
  #largestMs = 0;

  constructor(ttlMs: number) {
    this.#ttlMs = ttlMs;
  }

  isTrusted(node: number): boolean {
    return this.#nodes[node] !== 'untrusted';
  }

  /**
   * Marks a node as trusted, and records that the client knows about every change on that node before `sinceMs`.
   *
   * @param hits The total number of near-cache hits so far.
   */
  markTrusted(node: number, sinceMs: number, nowMs: number, hits: number, isLeased = false): void {
    this.#measure(this.#nodes[node], nowMs, hits);
    const limitMs = isLeased ? Math.min(this.#ttlMs, READ_LEASE_MS) : this.#ttlMs;
    this.#nodes[node] = { sinceMs, limitMs, hits };
  }

  markUntrusted(node: number, nowMs: number, hits: number): void {
    this.#measure(this.#nodes[node], nowMs, hits);
    this.#nodes[node] = 'untrusted';
  }

  stats(nowMs: number, hits: number): StalenessStats {
    let stalenessMs = 0;
    for (const known of this.#nodes) {
      stalenessMs = Math.max(stalenessMs, this.#boundOf(known, nowMs));
      this.#measure(known, nowMs, hits);
    }
    return { stalenessMs, largestStalenessMs: this.#largestMs };
  }

  #measure(known: TrustedNode | 'untrusted' | undefined, nowMs: number, hits: number): void {
    if (typeof known !== 'object' || hits === known.hits) return;
    this.#largestMs = Math.max(this.#largestMs, this.#boundOf(known, nowMs));
  }

  #boundOf(known: TrustedNode | 'untrusted' | undefined, nowMs: number): number {
    return typeof known === 'object' ? Math.min(known.limitMs, nowMs - known.sinceMs) : 0;
  }
}
