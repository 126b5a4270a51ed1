/**
 * The differences between two versions of the topology, as events for the timeline. There is one event for each node,
 * shard, range of slots or setting that differs. `describeTopologyEvent` turns an event into its line of text.
 */
import { addressText } from '../base/index.js';
import { isEqualData } from './data-schema.js';
import {
  type Incarnation,
  isSameLife,
  type LeaseTerms,
  type NodeId,
  type Shard,
  type Topology,
  type TopologyNode,
} from './topology.js';
import { diffTopologies, type TopologyDiff } from './topology-diff.js';

export type TopologyEvent =
  | ({ readonly kind: 'cluster-id-changed' } & Transition<string>)
  | ({ readonly kind: 'lease-terms-changed' } & Transition<LeaseTerms>)
  | ({ readonly kind: 'replicas-per-shard-changed' } & Transition<number>)
  | ({ readonly kind: 'max-unreplicated-changed' } & Transition<number>)
  | ({ readonly kind: 'voters-changed'; readonly voterVersion: number } & Transition<readonly NodeId[]>)
  | { readonly kind: 'voters-settled'; readonly voters: readonly NodeId[]; readonly voterVersion: number }
  | { readonly kind: 'node-joined'; readonly node: NodeId; readonly address: string }
  | NodeChanged
  | { readonly kind: 'node-removed'; readonly node: NodeId }
  | {
      readonly kind: 'shard-added';
      readonly shard: number;
      readonly primary: NodeId | undefined;
      readonly epoch: number;
    }
  | ShardChanged
  | { readonly kind: 'shard-removed'; readonly shard: number }
  | { readonly kind: 'slots-moved'; readonly first: number; readonly last: number; readonly shard: number };

interface Transition<T> {
  readonly from: T;
  readonly to: T;
}

/** An optional field is present only if it has changed. */
export interface NodeChanged {
  readonly kind: 'node-changed';
  readonly node: NodeId;
  /** The new incarnation of a node that has restarted. */
  readonly restartedAs?: Incarnation;
  /** The address for clients, as HOST:PORT. */
  readonly address?: Transition<string>;
  readonly busPort?: Transition<number>;
  readonly zone?: Transition<string>;
  readonly holdsData?: boolean;
}

/** An optional field is present only if it has changed. */
export interface ShardChanged {
  readonly kind: 'shard-changed';
  readonly shard: number;
  /** The former and the new primary, with the new epoch. Either is undefined if the shard had or has no primary. */
  readonly primary?: Transition<NodeId | undefined> & { readonly epoch: number };
  /** Present if the same primary has started a new epoch. */
  readonly epoch?: Transition<number>;
  readonly replicas: readonly ReplicaChange[];
  readonly weight?: Transition<number>;
  /** 'leaving' if the shard will give away all of its slots and be removed, and 'changed' for any other new plan. */
  readonly slotPlan?: 'leaving' | 'changed';
}

export type ReplicaChange =
  | { readonly kind: 'added' | 'sync-changed'; readonly node: NodeId; readonly isInSync: boolean }
  | { readonly kind: 'removed'; readonly node: NodeId };

export function topologyEvents(from: Topology, to: Topology): TopologyEvent[] {
  const diff = diffTopologies(from, to);
  const nodes = new Map(from.nodes.map((node) => [node.node, node]));
  const shards = new Map(from.shards.map((shard) => [shard.id, shard]));
  return [
    ...clusterEvents(from, diff),
    ...diff.goneNodes.map((node) => ({ kind: 'node-removed', node }) as const),
    ...diff.nodes.map((node) => nodeEvent(nodes.get(node.node), node)),
    ...diff.goneShards.map((shard) => ({ kind: 'shard-removed', shard }) as const),
    ...diff.shards.map((shard) => shardEvent(shards.get(shard.id), shard)),
    ...diff.slots.map(({ first, last, shard }) => ({ kind: 'slots-moved', first, last, shard }) as const),
  ];
}

function clusterEvents(before: Topology, diff: TopologyDiff): TopologyEvent[] {
  const { clusterId, lease, replicasPerShard, maxUnreplicatedMs, voters } = diff;
  const events: TopologyEvent[] = [];
  if (clusterId !== undefined)
    events.push({ kind: 'cluster-id-changed', from: before.clusterId, to: clusterId });
  if (lease !== undefined) events.push({ kind: 'lease-terms-changed', from: before.lease, to: lease });
  if (replicasPerShard !== undefined)
    events.push({ kind: 'replicas-per-shard-changed', from: before.replicasPerShard, to: replicasPerShard });
  if (maxUnreplicatedMs !== undefined)
    events.push({ kind: 'max-unreplicated-changed', from: before.maxUnreplicatedMs, to: maxUnreplicatedMs });
  const voterVersion = diff.voterVersion ?? before.voterVersion;
  if (voters !== undefined)
    events.push({ kind: 'voters-changed', from: before.voters, to: voters, voterVersion });
  else if (diff.previousVoters !== undefined || diff.voterVersion !== undefined)
    events.push({ kind: 'voters-settled', voters: before.voters, voterVersion });
  return events;
}

function nodeEvent(before: TopologyNode | undefined, after: TopologyNode): TopologyEvent {
  const { node, incarnation, busPort, zone, holdsData } = after;
  const address = addressText(after.host, after.port);
  if (before === undefined) return { kind: 'node-joined', node, address };
  const formerAddress = addressText(before.host, before.port);
  return {
    kind: 'node-changed',
    node,
    ...(before.incarnation !== incarnation && { restartedAs: incarnation }),
    ...(formerAddress !== address && { address: { from: formerAddress, to: address } }),
    ...(before.busPort !== busPort && { busPort: { from: before.busPort, to: busPort } }),
    ...(before.zone !== zone && { zone: { from: before.zone, to: zone } }),
    ...(before.holdsData !== holdsData && { holdsData }),
  };
}

function shardEvent(before: Shard | undefined, after: Shard): TopologyEvent {
  const { id: shard, primary, epoch, weight, vnodes } = after;
  if (before === undefined) return { kind: 'shard-added', shard, primary: primary?.node, epoch };
  const hasNewPrimary = !isSameLife(before.primary, primary);
  return {
    kind: 'shard-changed',
    shard,
    ...(hasNewPrimary && { primary: { from: before.primary?.node, to: primary?.node, epoch } }),
    ...(!hasNewPrimary && before.epoch !== epoch && { epoch: { from: before.epoch, to: epoch } }),
    replicas: replicaChanges(before, after),
    ...(before.weight !== weight && { weight: { from: before.weight, to: weight } }),
    ...(!isEqualData(before.vnodes, vnodes) && { slotPlan: vnodes.length === 0 ? 'leaving' : 'changed' }),
  };
}

function replicaChanges(before: Shard, after: Shard): ReplicaChange[] {
  const changes: ReplicaChange[] = [];
  for (const replica of after.replicas) {
    const { node, isInSync } = replica;
    const former = before.replicas.find((other) => isSameLife(other, replica));
    if (former === undefined) changes.push({ kind: 'added', node, isInSync });
    else if (former.isInSync !== isInSync) changes.push({ kind: 'sync-changed', node, isInSync });
  }
  for (const former of before.replicas) {
    const isStillCopy = [after.primary, ...after.replicas].some((copy) => isSameLife(former, copy));
    if (!isStillCopy) changes.push({ kind: 'removed', node: former.node });
  }
  return changes;
}
