/**
 * Notes since when a node has acknowledged no invalidation. Callers wait because the next attempt may succeed. After a node
 * has failed for as long as they wait, its outage is known, and later callers are rejected after one attempt. If a node
 * refuses the client, for example because of a wrong password, that is known at once.
 *
 * - An entry begins with a failed attempt. It ends when the node acknowledges, or after FORGOTTEN_MS without an
 *   attempt.
 * - A new process knows of no outage, so its first invalidations wait.
 * - When a replica takes over in a cluster, its keys have another node, which has no entry.
 */

const FORGOTTEN_MS = 5_000;

interface Outage {
  readonly sinceMs: number;
  lastFailureMs: number;
}

export class Outages {
  readonly #outages = new Map<number, Outage>();

  failed(node: number, sentMs: number, nowMs: number): void {
    const known = this.#current(node, nowMs);
    if (known === undefined) this.#outages.set(node, { sinceMs: sentMs, lastFailureMs: nowMs });
    else known.lastFailureMs = nowMs;
  }

  refused(node: number, nowMs: number): void {
    this.#outages.set(node, { sinceMs: Number.NEGATIVE_INFINITY, lastFailureMs: nowMs });
  }

  /** No entry may be forgotten while nothing succeeds. */
  allFailed(nowMs: number): void {
    for (const node of [...this.#outages.keys()]) {
      const known = this.#current(node, nowMs);
      if (known !== undefined) known.lastFailureMs = nowMs;
    }
  }

  acknowledged(node: number): void {
    this.#outages.delete(node);
  }

  sinceMs(node: number, nowMs: number): number | undefined {
    return this.#current(node, nowMs)?.sinceMs;
  }

  #current(node: number, nowMs: number): Outage | undefined {
    const outage = this.#outages.get(node);
    if (outage === undefined || nowMs - outage.lastFailureMs <= FORGOTTEN_MS) return outage;
    this.#outages.delete(node);
    return undefined;
  }
}
