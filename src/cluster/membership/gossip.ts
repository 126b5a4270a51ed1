/**
 * Claims that travel with other messages. Each is sent `RESENDS` x log10(members + 1) times, the least sent first, so
 * that with a high probability all members hear it. Only the newest claim about a node is kept.
 */
import type { NodeId } from '../../topology/index.js';
import type { Claim } from './member.js';

/** Claims per message, which keeps messages below a few KB. */
export const NEWS_PER_MESSAGE = 12;
/** With 3, SWIM reaches nearly all members; the regular exchange covers the rest. */
const RESENDS = 4;

export class Gossip {
  readonly #waiting = new Map<NodeId, { claim: Claim; sent: number }>();

  get size(): number {
    return this.#waiting.size;
  }

  /** Replaces an older claim about the same node. */
  add(claim: Claim): void {
    this.#waiting.set(claim.node, { claim, sent: 0 });
  }

  drop(node: NodeId): void {
    this.#waiting.delete(node);
  }

  /** The claims for the next message. */
  take(members: number): Claim[] {
    if (this.#waiting.size === 0) return [];
    const most = RESENDS * Math.ceil(Math.log10(members + 1));
    const chosen = [...this.#waiting.values()].sort((a, b) => a.sent - b.sent).slice(0, NEWS_PER_MESSAGE);
    for (const item of chosen) {
      item.sent++;
      if (item.sent >= most) this.#waiting.delete(item.claim.node);
    }
    return chosen.map(({ claim }) => claim);
  }
}
