/**
 * Detects two processes that were started from copies of one data directory. Both would vote as the same voter, so two
 * majorities would not have to overlap. Each start from a directory increments the number in the node's incarnation:
 *
 *   a second incarnation with the same number   the directory was copied: ignore both; if this is one of them, stop
 *   a higher number of this node                this process runs from an old copy: stop
 *   a higher number of another node             it was restarted, as usual
 *
 * Stopping is the only safe answer, since other nodes may have relied on either process. A copy that starts as the next
 * incarnation, while the first process is cut off from all other nodes, cannot be detected.
 */
import { BoundedMap } from '../base/index.js';
import { type Incarnation, lifeNumber, type NodeId, type NodeLife } from '../topology/index.js';
import type { Outbox } from './step.js';

/** Membership keeps the same number of nodes. The oldest entry is dropped first. */
const MAX_NODES = 4_096;

interface Heard {
  readonly number: number;
  readonly incarnation: Incarnation;
  isDuplicated: boolean;
}

export class DuplicateNodeDetector {
  readonly #self: NodeLife;
  readonly #heard = new BoundedMap<NodeId, Heard>(MAX_NODES);
  #other: Incarnation | undefined;

  constructor(self: NodeLife) {
    this.#self = self;
  }

  /** The incarnation of another process that runs as this node. If there is one, this process must stop. */
  get other(): Incarnation | undefined {
    return this.#other;
  }

  observe(lives: Iterable<NodeLife>, outbox: Pick<Outbox<never>, 'note'>): void {
    for (const life of lives) {
      if (this.#heard.get(life.node)?.incarnation === life.incarnation) continue;
      if (life.node === this.#self.node) this.#observeSelf(life, outbox);
      else this.#observeOther(life, outbox);
    }
  }

  /** Returns false if two incarnations of the node have been seen with this number. */
  isTrusted({ node, incarnation }: NodeLife): boolean {
    const heard = this.#heard.get(node);
    return heard === undefined || !heard.isDuplicated || heard.number !== lifeNumber(incarnation);
  }

  #observeSelf({ incarnation }: NodeLife, outbox: Pick<Outbox<never>, 'note'>): void {
    const own = this.#self.incarnation;
    if (incarnation === own || lifeNumber(incarnation) < lifeNumber(own) || this.#other !== undefined) return;
    this.#other = incarnation;
    outbox.note(describeDuplicate(this.#self, incarnation));
  }

  #observeOther({ node, incarnation }: NodeLife, outbox: Pick<Outbox<never>, 'note'>): void {
    const heard = this.#heard.get(node);
    const number = lifeNumber(incarnation);
    if (heard === undefined || number > heard.number) {
      this.#heard.set(node, { number, incarnation, isDuplicated: false });
    } else if (heard?.number === number && !heard.isDuplicated) {
      heard.isDuplicated = true;
      outbox.note(
        `Two processes are running as ${node} from copies of one data directory, so both are ignored. One of them is incarnation ${incarnation}.`,
      );
    }
  }
}

/** Explains why this process stops, now that `other` runs as the same node. */
export function describeDuplicate(self: NodeLife, other: Incarnation): string {
  return (
    `Another process is running as ${self.node} from a copy of this data directory (it is incarnation ${other}, and this is ${self.incarnation}). ` +
    'This process will stop. Give one of the two an empty data directory, and start both again.'
  );
}
