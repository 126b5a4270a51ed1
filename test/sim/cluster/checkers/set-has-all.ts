/**
 * When a primary acknowledges a write as replicated, all members of the committed in-sync set have it. No member is
 * ever in a full sync. When a move is proposed, the target's whole set has the keys that were copied for it.
 */
import type { History } from '#layers/cluster';
import type { Topology } from '#layers/topology';
import { type Checker, type Moment, Violation } from '../../checker.js';
import type { ClusterFact } from '../facts.js';

export class SetHasAll implements Checker<ClusterFact> {
  readonly name = 'set-has-all';
  #newest: Topology | undefined;
  /** By node, shard and epoch: the largest offset. */
  readonly #had = new Map<string, number>();
  /** By shard and epoch: the data of its primary at the takeover, if others may continue from it. */
  readonly #from = new Map<string, History>();
  /** By key: its last copy for a move. */
  readonly #imports = new Map<string, Extract<ClusterFact, { kind: 'wrote' }>>();
  /** By node: the number of its starts. */
  readonly #starts = new Map<string, number>();

  onStart({ node }: Moment): void {
    this.#starts.set(node, (this.#starts.get(node) ?? 0) + 1);
  }

  onFact(fact: ClusterFact, { node }: Moment): void {
    if (fact.kind === 'committed') {
      if (fact.topology.version > (this.#newest?.version ?? 0)) this.#newest = fact.topology;
    } else if (fact.kind === 'took-over') {
      if (fact.part === undefined) this.#from.set(`${fact.shard} ${fact.epoch}`, fact.from);
    } else if (fact.kind === 'wrote') {
      this.#had.set(`${node} ${fact.shard} ${fact.epoch}`, fact.offset);
      if (fact.cause === 'import') this.#imports.set(fact.key, fact);
    } else if (fact.kind === 'proposes-move') {
      for (const { key, shard, epoch, offset } of this.#imports.values()) {
        if (shard === fact.target && epoch === fact.targetEpoch && fact.kept.has(key))
          this.#checkSet(shard, epoch, offset);
      }
    } else if (fact.kind === 'has') {
      const { shard, held } = fact;
      if (held === undefined) this.#checkFilled(shard, node);
      else this.#had.set(`${node} ${shard} ${held.epoch}`, held.offset);
    } else if (fact.kind === 'acknowledged' && fact.byAll) {
      this.#checkSet(fact.shard, fact.epoch, fact.offset);
    }
  }

  #membersOf(
    shard: number,
    epoch?: number,
  ): readonly { readonly node: string; readonly incarnation: string }[] {
    const known = this.#newest?.shards.find(({ id }) => id === shard);
    if (known === undefined || (epoch !== undefined && known.epoch !== epoch)) return [];
    return known.replicas.filter(({ isInSync }) => isInSync);
  }

  #checkSet(shard: number, epoch: number, offset: number): void {
    for (const { node } of this.#membersOf(shard, epoch)) {
      const had = this.#had.get(`${node} ${shard} ${epoch}`) ?? 0;
      if (had >= offset || this.#hadBefore(node, shard, epoch) === offset) continue;
      throw new Violation(
        `offset ${offset} of epoch ${epoch} of shard ${shard} is acknowledged by all; ${node} is in sync and has ${had}`,
      );
    }
  }

  /** At the start of the epoch, if it had all data of the primary. */
  #hadBefore(node: string, shard: number, epoch: number): number | undefined {
    const from = this.#from.get(`${shard} ${epoch}`);
    if (from === undefined) return undefined;
    return this.#had.get(`${node} ${shard} ${from.epoch}`) === from.offset ? from.offset : undefined;
  }

  #checkFilled(shard: number, node: string): void {
    // The set may contain another incarnation of the node.
    const isMember = this.#membersOf(shard).some(
      (member) => member.node === node && member.incarnation.startsWith(`${this.#starts.get(node)}-`),
    );
    if (isMember) throw new Violation(`${node} is in sync in shard ${shard}, but in a full sync`);
  }
}
