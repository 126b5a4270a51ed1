/**
 * The notice with which a supervisor tells the voters that a node's process has exited. A process that has exited
 * writes nothing more, so the voters can end its write lease at once, as if the node had released it.
 *
 *   node ── prepared notice, after each topology ──> supervisor ── after the node has exited ──> voters
 *
 * The node prepares the notice itself, so the supervisor needs to know nothing about the cluster. A notice that is
 * lost, or that names an outdated epoch, costs only time: the grants then expire as usual.
 *
 * Only an exit that a supervisor has seen of its own child is proof. A node that refuses connections or does not answer
 * may be paused or cut off, and may still be writing.
 */
import { isSameLife, type NodeLife, type Topology, type TopologyNode } from '../../topology/index.js';
import type { ExitNotice } from './messages.js';

export interface PreparedExitNotice {
  readonly clusterId: string;
  readonly notice: ExitNotice;
  /** The other voters. */
  readonly voters: readonly TopologyNode[];
}

export function prepareExitNotice(topology: Topology, self: NodeLife): PreparedExitNotice {
  const { clusterId, shards, nodes, voters, previousVoters } = topology;
  const { node, incarnation } = self;
  const own = shards.find(({ primary }) => isSameLife(primary, self));
  const isOtherVoter = (one: TopologyNode): boolean =>
    one.node !== node && (voters.includes(one.node) || previousVoters.includes(one.node));
  return {
    clusterId,
    notice: { kind: 'lease/exit', node, incarnation, primaryOf: own && { shard: own.id, epoch: own.epoch } },
    voters: nodes.filter(isOtherVoter),
  };
}
