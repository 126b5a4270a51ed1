/**
 * Who must agree on a value: a majority of *every* voter set in the value and in the one it was derived from. So the
 * quorums of consecutive values always overlap, also when voters change.
 *
 * Once a value is known to be committed, it no longer depends on the earlier voters: one that was replaced because it
 * is gone for good must not be missed in the next election.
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
