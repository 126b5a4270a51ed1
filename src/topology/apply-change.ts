/**
 * Applies a change to a topology. A change that does not fit, or would make the topology invalid, is refused, so it may
 * arrive late or twice. The functions below return why.
 */
import { assert } from '../base/index.js';
import type { Change, TopologyChange } from './change-types.js';
import { isEqualData } from './data-schema.js';
import { isLaterLife } from './incarnation.js';
import { isRefusal, type Refusal } from './refusal.js';
import { withResizeChange } from './resize-changes.js';
import { isServedBy, withShardChange } from './shard-changes.js';
import { graceMs, isSameLife, type NodeLife, type Topology, type TopologyNode } from './topology.js';
import {
  leaseProblems,
  MAX_TOPOLOGY_NODES,
  nodeProblems,
  topologyProblems,
  voterProblems,
} from './topology-validation.js';

/** The changed topology has the same version as before. */
export function applyChange(topology: Topology, change: TopologyChange): Topology | Refusal {
  const changed = changeTopology(topology, change);
  if (!isRefusal(changed)) assertValid(changed);
  return changed;
}

/** Each change refuses what would be invalid, so one check after many changes is enough. The check is expensive. */
export function assertValid(topology: Topology): void {
  const problems = topologyProblems(topology);
  assert(problems.length === 0, `a changed topology is valid, but: ${problems.join('; ')}`);
}

/** `applyChange` without the final check. */
export function changeTopology(topology: Topology, change: TopologyChange): Topology | Refusal {
  const changed = changedTopology(topology, change);
  return typeof changed === 'string' ? { refused: changed } : changed;
}

function changedTopology(topology: Topology, change: TopologyChange): Topology | string {
  switch (change.kind) {
    case 'node-joined':
    case 'node-returned':
    case 'node-moved':
      return withNodeChange(topology, change);
    case 'node-left':
      return withoutNode(topology, change);
    case 'set-voters':
    case 'settle-voters':
      return withVoterChange(topology, change);
    case 'set-lease-terms':
      return withLeaseTerms(topology, change);
    case 'add-shards':
    case 'drain-shards':
    case 'move-slots':
    case 'remove-shard':
      return withResizeChange(topology, change);
    default:
      return withShardChange(topology, change);
  }
}

function withNodeChange(
  topology: Topology,
  change: Change<'node-joined' | 'node-returned' | 'node-moved'>,
): Topology | string {
  const { node } = change;
  const problems = nodeProblems(node);
  if (problems.length > 0) return problems.join('; ');
  const known = topology.nodes.find((other) => other.node === node.node);
  if (change.kind === 'node-joined') {
    if (known !== undefined) return `node ${node.node} exists already, with incarnation ${known.incarnation}`;
    if (topology.nodes.length >= MAX_TOPOLOGY_NODES)
      return `there are ${topology.nodes.length} nodes; the limit is ${MAX_TOPOLOGY_NODES}`;
    return { ...topology, nodes: [...topology.nodes, node].sort((a, b) => (a.node < b.node ? -1 : 1)) };
  }
  const former = change.kind === 'node-returned' ? change.former : node;
  if (known === undefined || !isSameLife(known, former)) return notCurrent(former, known);
  if (change.kind === 'node-moved') return withNode(topology, known, node);
  if (!isLaterLife(node.incarnation, known.incarnation))
    return `incarnation ${node.incarnation} of node ${node.node} is not later than ${known.incarnation}`;
  // Its store is empty after the restart, so it is no replica any more.
  const shards = topology.shards.map((shard) => {
    const replicas = shard.replicas.filter((replica) => replica.node !== node.node);
    return replicas.length === shard.replicas.length ? shard : { ...shard, replicas };
  });
  const isReplica = shards.some((shard, i) => shard !== topology.shards[i]);
  return withNode(isReplica ? { ...topology, shards } : topology, known, node);
}

function withoutNode(topology: Topology, { life }: Change<'node-left'>): Topology | string {
  const { node } = life;
  const known = topology.nodes.find((other) => other.node === node);
  if (known === undefined || !isSameLife(known, life)) return notCurrent(life, known);
  if (topology.voters.includes(node) || topology.previousVoters.includes(node))
    return `node ${node} votes: replace it as a voter first`;
  const served = topology.shards.find((shard) => isServedBy(shard, node));
  if (served !== undefined) return `node ${node} serves shard ${served.id}: add another copy first`;
  return { ...topology, nodes: topology.nodes.filter((other) => other !== known) };
}

function notCurrent({ node, incarnation }: NodeLife, known: TopologyNode | undefined): string {
  if (known === undefined) return `there is no node ${node}`;
  return `node ${node} has incarnation ${known.incarnation}, and the change was meant for ${incarnation}`;
}

function withNode(topology: Topology, known: TopologyNode, node: TopologyNode): Topology | string {
  const served = topology.shards.find((shard) => isServedBy(shard, node.node));
  if (!node.holdsData && served !== undefined)
    return `node ${node.node} serves shard ${served.id}: it cannot become a witness`;
  return { ...topology, nodes: topology.nodes.map((other) => (other === known ? node : other)) };
}

function withVoterChange(
  topology: Topology,
  change: Change<'set-voters' | 'settle-voters'>,
): Topology | string {
  const { voterVersion, voters, previousVoters } = topology;
  if (change.voterVersion !== voterVersion)
    return `the voters have version ${voterVersion}, and the change was meant for version ${change.voterVersion}`;
  const isInProgress = !isEqualData(voters, previousVoters);
  if (change.kind === 'settle-voters') {
    if (!isInProgress) return 'no change of voters is in progress';
    return { ...topology, previousVoters: voters, voterVersion: voterVersion + 1 };
  }
  if (isInProgress) return `the change of voters to ${voters.join(', ')} is in progress: settle it first`;
  const next = [...change.voters].sort();
  if (isEqualData(next, voters)) return `the voters are ${voters.join(', ')} already`;
  const joint = { ...topology, voters: next, previousVoters: voters, voterVersion: voterVersion + 1 };
  const problems = voterProblems(joint);
  return problems.length > 0 ? problems.join('; ') : joint;
}

function withLeaseTerms(topology: Topology, { former, lease }: Change<'set-lease-terms'>): Topology | string {
  if (!isEqualData(former, topology.lease)) return 'the lease terms have been changed meanwhile';
  if (isEqualData(lease, former)) return 'the lease terms are these already';
  // Primaries that do not know a shorter lease rely on the longer one, and restarted voters would not wait for it.
  if (lease.leaseMs < former.leaseMs || graceMs(lease) < graceMs(former))
    return `a lease of ${lease.leaseMs} ms with a grace period of ${graceMs(lease)} ms is shorter than ${former.leaseMs} ms with ${graceMs(former)} ms: it can only be made longer`;
  const problems = leaseProblems(lease);
  return problems.length > 0 ? problems.join('; ') : { ...topology, lease };
}
