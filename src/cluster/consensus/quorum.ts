/**
 * Decides which nodes must agree on a value. A quorum is a majority of *every* voter set in the value, and in the value
 * that it was derived from. The quorums of consecutive values therefore always overlap, even when the voters change.
 *
 * Once a value is known to be committed, its quorum no longer includes the earlier voters. Otherwise the next election
 * could depend on a voter that was replaced because it is gone for good.
 */
import { isQuorum, type NodeId } from '../../topology/index.js';
import type { VoterSets } from './messages.js';

export class Electorate {
  readonly sets: VoterSets;
  readonly members: readonly NodeId[];

  constructor(sets: VoterSets) {
    // Values share the lists of voters, so equal sets are often the same object.
    this.sets = sets.filter((set, index) => sets.indexOf(set) === index);
    this.members = this.sets.length === 1 ? this.sets[0]! : [...new Set(this.sets.flat())];
  }

  has(node: NodeId): boolean {
    return this.members.includes(node);
  }

  isQuorum(nodes: ReadonlySet<NodeId>): boolean {
    return isQuorum(nodes, this.sets);
  }

  elects(voted: ReadonlySet<NodeId>): boolean {
    return this.isQuorum(voted);
  }

  commits(accepted: ReadonlySet<NodeId>): boolean {
    return this.isQuorum(accepted);
  }
}
