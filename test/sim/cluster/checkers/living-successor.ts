/** A planned hand-over never chooses a node that was dead when it began: the last copy would be emptied for it. */
import type { NodeId, NodeLife } from '#layers/topology';
import { type Checker, type Moment, Violation } from '../../checker.js';
import type { ClusterFact } from '../facts.js';

export class LivingSuccessor implements Checker<ClusterFact> {
  readonly name = 'living-successor';
  /** By node. An incarnation begins with its number. */
  readonly #lives = new Map<NodeId, number>();
  /** By node and number of the life, in ms. */
  readonly #ended = new Map<string, number>();
  /** By the node that hands over. */
  readonly #beganMs = new Map<NodeId, number>();

  onStart({ node }: Moment): void {
    this.#lives.set(node, (this.#lives.get(node) ?? 0) + 1);
  }

  onCrash({ node, nowMs }: Moment): void {
    this.#ended.set(`${node} ${this.#lives.get(node)}`, nowMs);
  }

  onFact(fact: ClusterFact, { node, nowMs }: Moment): void {
    if (fact.kind === 'begins-hand-over') this.#beganMs.set(node, nowMs);
    else if (fact.kind === 'hands-over') this.#check(fact.shard, fact.to, this.#beganMs.get(node) ?? nowMs);
  }

  #check(shard: number, { node, incarnation }: NodeLife, beganMs: number): void {
    const endedMs = this.#ended.get(`${node} ${Number.parseInt(incarnation, 10)}`);
    if (endedMs === undefined || endedMs >= beganMs) return;
    const deadMs = Math.round(beganMs - endedMs);
    throw new Violation(
      `shard ${shard} is handed over to ${node}, which had been dead for ${deadMs} ms when the hand-over began`,
    );
  }
}
