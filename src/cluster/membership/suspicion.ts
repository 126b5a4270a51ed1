/**
 * How long a suspected node has to show that it is alive, before it counts as dead. The time is long if one member
 * suspects it, and shorter with each member that confirms this. So a single slow node, which suspects all others, does
 * no harm.
 *
 *   longest - (longest - shortest) * log(confirmations + 1) / log(wanted + 1)
 *
 * Source: A. Dadgar et al., Lifeguard (2017), local health aware suspicion.
 */
import type { NodeId } from '../../topology/index.js';

/** Longest over shortest time. */
const LONGEST_FACTOR = 6;

export class Suspicion {
  readonly #startMs: number;
  readonly #shortestMs: number;
  readonly #wanted: number;
  readonly #by: Set<NodeId>;

  constructor(nowMs: number, by: NodeId, members: number, suspicionFactor: number, periodMs: number) {
    this.#startMs = nowMs;
    this.#shortestMs = suspicionFactor * Math.max(1, Math.log10(Math.max(1, members))) * periodMs;
    // Not counting the first member that suspects it, the suspected one, and often this one.
    this.#wanted = Math.max(0, Math.min(suspicionFactor - 2, members - 2));
    this.#by = new Set([by]);
  }

  /** Returns whether this member has not suspected it before. */
  confirm(by: NodeId): boolean {
    if (this.#by.has(by) || this.#by.size > this.#wanted) return false;
    this.#by.add(by);
    return true;
  }

  /** When the node counts as dead. */
  get endMs(): number {
    const longestMs = this.#wanted === 0 ? this.#shortestMs : LONGEST_FACTOR * this.#shortestMs;
    const share = this.#wanted === 0 ? 1 : Math.log(this.#by.size) / Math.log(this.#wanted + 1);
    return this.#startMs + Math.max(this.#shortestMs, longestMs - (longestMs - this.#shortestMs) * share);
  }
}
