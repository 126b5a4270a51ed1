/**
 * The supervisors of the nodes. When a supervisor sees its node exit, it sends the messages that the node has prepared
 * for that case. They take the links of the node's host, so they can be lost or delayed like the node's own.
 *
 * Some exits are not seen, as when a whole machine fails. Each notice is also repeated much later, when the node may
 * have restarted and become a primary again.
 */
import type { Random } from '#layers/base';
import type { NodeId } from '#layers/topology';
import { spread } from './random-streams.js';

const LATE_COPIES = 3;
const MOST_LATE_MS = 30_000;

/** What a supervisor can see of its node: the process has exited, or it has stopped responding. */
export type Observation = 'exit' | 'silence';

export interface PreparedMessage<M> {
  readonly to: NodeId;
  readonly message: M;
}

export class Supervisors {
  readonly #random: Random;
  readonly #noticePermille: number;

  constructor(random: Random, noticePermille: number) {
    this.#random = random;
    this.#noticePermille = noticePermille;
  }

  /** Returns the delays in milliseconds after which the supervisor sends its notice. */
  noticeDelaysMs(observation: Observation): readonly number[] {
    if (!this.isProof(observation) || this.#random.below(1000) >= this.#noticePermille) return [];
    return [0, ...Array.from({ length: LATE_COPIES }, () => spread(this.#random, 500, MOST_LATE_MS))];
  }

  protected isProof(observation: Observation): boolean {
    return observation === 'exit';
  }
}
