/** Describes proposed and committed changes of the topology for the log and the timeline. */
import { addressText } from '../base/index.js';
import type { TopologyChange } from './change-types.js';
import { isEqualData } from './data-schema.js';
import { slotCount } from './slots.js';
import { isSameLife, type Shard, type Topology, type TopologyNode } from './topology.js';
import { diffTopologies, type TopologyDiff } from './topology-diff.js';

const PROPOSAL = 'Proposing to ';

/** Returns a sentence such as 'Proposing to promote n3: shard 1 has no primary, and n3 has all acknowledged writes.' */
export function describeProposal(change: TopologyChange): string {
  return `${PROPOSAL}${actionOf(change)}: ${change.reason}.`;
}

/** Returns whether an entry of a timeline describes a proposal. Nodes of older versions start these with 'wants'. */
export function isProposalText(text: string): boolean {
  return text.startsWith(PROPOSAL) || text.startsWith('wants ');
}

function actionOf(change: TopologyChange): string {
  switch (change.kind) {
    case 'node-joined':
      return `add node ${change.node.node}`;
    case 'node-returned':
      return `readmit node ${change.node.node}`;
    case 'node-moved':
      return `update the address of node ${change.node.node}`;
    case 'node-left':
      return `remove node ${change.life.node}`;
    case 'promote':
      return `promote ${change.to.node}`;
    case 'hand-over':
      return `hand shard ${change.shard} over to ${change.to.node}`;
    case 'renew-epoch':
      return `start a new epoch of shard ${change.shard}`;
    case 'replica-in-sync':
      return `mark ${change.replica.node} as in sync`;
    case 'replica-out-of-sync':
      return `mark ${change.replica.node} as out of sync`;
    case 'add-replica':
      return `add replica ${change.replica.node} to shard ${change.shard}`;
    case 'remove-replica':
      return `remove replica ${change.replica.node} from shard ${change.shard}`;
    case 'rehome':
      return `restart shard ${change.shard} without data on ${change.to.node}`;
    case 'add-shards':
      return `add ${shardsText(change.primaries.map((_, i) => change.firstId + i))}`;
    case 'drain-shards':
      return `give away the slots of ${shardsText(change.shards)}`;
    case 'move-slots':
      return `move ${slotCount(change.ranges)} slots from shard ${change.shard} to shard ${change.target}`;
    case 'remove-shard':
      return `remove shard ${change.shard}`;
    case 'set-voters':
      return 'change the voters';
    case 'settle-voters':
      return 'complete the change of voters';
    case 'set-lease-terms':
      return 'lengthen the write lease';
  }
}

function shardsText(ids: readonly number[]): string {
  return `${ids.length === 1 ? 'shard' : 'shards'} ${ids.join(', ')}`;
}

/**
 * Returns one line for each difference, such as 'shard 2: primary n1 -> n4 (epoch 7)'. The CLI merges the timelines of
 * the nodes by comparing these lines, so nodes of different versions must word them alike.
 */
export function describeChanges(from: Topology, to: Topology): string[] {
  const diff = diffTopologies(from, to);
  const nodes = new Map(from.nodes.map((node) => [node.node, node]));
  const shards = new Map(from.shards.map((shard) => [shard.id, shard]));
  return [
    ...clusterWords(from, diff),
    ...diff.goneNodes.map((node) => `node ${node}: gone`),
    ...diff.nodes.map((node) => `node ${node.node}: ${nodeWords(nodes.get(node.node), node)}`),
    ...diff.goneShards.map((id) => `shard ${id}: gone`),
    ...diff.shards.map((shard) => `shard ${shard.id}: ${shardWords(shards.get(shard.id), shard)}`),
    ...diff.slots.map(({ first, last, shard }) => `slots ${first}-${last}: now of shard ${shard}`),
  ];
}

function clusterWords(from: Topology, diff: TopologyDiff): string[] {
  const words: string[] = [];
  if (diff.clusterId !== undefined) words.push(`cluster: ${from.clusterId} -> ${diff.clusterId}`);
  if (diff.lease !== undefined) words.push(`lease: ${leaseWords(from.lease)} -> ${leaseWords(diff.lease)}`);
  if (diff.replicasPerShard !== undefined)
    words.push(`replicas per shard: ${from.replicasPerShard} -> ${diff.replicasPerShard}`);
  if (diff.maxUnreplicatedMs !== undefined)
    words.push(`maxUnreplicated: ${from.maxUnreplicatedMs} ms -> ${diff.maxUnreplicatedMs} ms`);
  const version = diff.voterVersion ?? from.voterVersion;
  if (diff.voters !== undefined)
    words.push(`voters: ${from.voters.join(', ')} -> ${diff.voters.join(', ')} (version ${version})`);
  else if (diff.previousVoters !== undefined || diff.voterVersion !== undefined)
    words.push(`voters: ${from.voters.join(', ')} are settled (version ${version})`);
  return words;
}

function leaseWords({ leaseMs, driftPermille, slackMs }: Topology['lease']): string {
  return `${leaseMs} ms, clocks within ${driftPermille / 10} %, ${slackMs} ms on top`;
}

function nodeWords(before: TopologyNode | undefined, node: TopologyNode): string {
  const address = addressText(node.host, node.port);
  if (before === undefined) return `joined at ${address}`;
  const words: string[] = [];
  if (before.incarnation !== node.incarnation) words.push(`restarted as ${node.incarnation}`);
  if (before.host !== node.host || before.port !== node.port)
    words.push(`address ${addressText(before.host, before.port)} -> ${address}`);
  if (before.busPort !== node.busPort) words.push(`bus port ${before.busPort} -> ${node.busPort}`);
  if (before.zone !== node.zone) words.push(`zone ${before.zone || 'none'} -> ${node.zone || 'none'}`);
  if (before.holdsData !== node.holdsData) words.push(node.holdsData ? 'holds data' : 'only votes');
  return words.join(', ');
}

function shardWords(before: Shard | undefined, shard: Shard): string {
  if (before === undefined) return `new, primary ${nameOfPrimary(shard)} (epoch ${shard.epoch})`;
  const words: string[] = [];
  if (!isSameLife(before.primary, shard.primary))
    words.push(`primary ${nameOfPrimary(before)} -> ${nameOfPrimary(shard)} (epoch ${shard.epoch})`);
  else if (before.epoch !== shard.epoch) words.push(`epoch ${before.epoch} -> ${shard.epoch}`);
  words.push(...replicaWords(before, shard));
  if (before.weight !== shard.weight) words.push(`weight ${before.weight} -> ${shard.weight}`);
  if (!isEqualData(before.vnodes, shard.vnodes))
    words.push(shard.vnodes.length === 0 ? 'will be removed' : 'has a new plan for its slots');
  return words.join(', ');
}

function replicaWords(before: Shard, shard: Shard): string[] {
  const words: string[] = [];
  for (const replica of shard.replicas) {
    const old = before.replicas.find((other) => isSameLife(other, replica));
    const state = replica.isInSync ? 'in sync' : 'not in sync';
    if (old === undefined) words.push(`replica ${replica.node} (${state})`);
    else if (old.isInSync !== replica.isInSync) words.push(`replica ${replica.node} is ${state}`);
  }
  for (const old of before.replicas) {
    const isStill =
      shard.replicas.some((replica) => isSameLife(old, replica)) || isSameLife(old, shard.primary);
    if (!isStill) words.push(`replica ${old.node} is gone`);
  }
  return words;
}

function nameOfPrimary({ primary }: Shard): string {
  return primary?.node ?? 'nobody';
}
