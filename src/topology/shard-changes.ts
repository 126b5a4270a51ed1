/**
 * Changes of one shard: its copies, which of them are in sync, and its epoch.
 *
 *                         promote, hand-over
 *    replica in sync ─────────────────────────> primary ── another is promoted ──> replica not in sync
 *          ^  │                                    ^
 *          │  └─ replica-out-of-sync               └── rehome: any free node, empty
 *          └──── replica-in-sync
 */
import type { Change, ShardChange } from './change-types.js';
import { shown } from './refusal.js';
import {
  isSameLife,
  lifeOf,
  type NodeId,
  type NodeLife,
  type Replica,
  type Shard,
  type Topology,
} from './topology.js';
import { MAX_REPLICAS } from './topology-validation.js';

/** Returns the changed topology, or why the change is refused, as all functions here do. */
export function withShardChange(topology: Topology, change: ShardChange): Topology | string {
  const shard = topology.shards.find(({ id }) => id === change.shard);
  if (shard === undefined) return `there is no shard ${change.shard}`;
  if (shard.epoch !== change.epoch)
    return `shard ${shard.id} is in epoch ${shard.epoch}, and the change was meant for epoch ${change.epoch}`;
  const changed = changedShard(topology, shard, change);
  if (typeof changed === 'string') return changed;
  return { ...topology, shards: topology.shards.map((other) => (other === shard ? changed : other)) };
}

function changedShard(topology: Topology, shard: Shard, change: ShardChange): Shard | string {
  switch (change.kind) {
    case 'promote':
      return promoted(topology, shard, change.to);
    case 'hand-over':
      return notPrimary(shard, change.from) ?? promoted(topology, shard, change.to);
    case 'renew-epoch':
      return notPrimary(shard, change.primary) ?? { ...shard, epoch: shard.epoch + 1 };
    case 'replica-in-sync':
      return notPresent(topology, change.replica) ?? withReplicaInSync(shard, change);
    case 'replica-out-of-sync':
      return withSync(shard, change.replica, false);
    case 'add-replica':
      return withReplica(topology, shard, change.replica);
    case 'remove-replica':
      return withoutReplica(shard, change.replica);
    case 'rehome':
      return rehomed(topology, shard, change.to);
    default:
      return `a change of the kind ${shown((change satisfies never as ShardChange).kind)} is not known here`;
  }
}

function promoted(topology: Topology, shard: Shard, to: NodeLife): Shard | string {
  const replica = replicaOf(shard, to);
  if (typeof replica === 'string') return replica;
  if (!replica.isInSync) return `${nameOf(to)} is not in sync: it may lack acknowledged writes`;
  return notPresent(topology, to) ?? withPrimary(topology, shard, to);
}

function rehomed(topology: Topology, shard: Shard, to: NodeLife): Shard | string {
  if (isSameLife(shard.primary, to))
    return `${nameOf(to)} is the primary of shard ${shard.id}: renew its epoch`;
  if (shard.replicas.some((replica) => isSameLife(replica, to) && replica.isInSync))
    return `${nameOf(to)} is in sync: promote it`;
  const other = topology.shards.find((candidate) => candidate !== shard && isServedBy(candidate, to.node));
  if (other !== undefined) return `${to.node} serves shard ${other.id}`;
  const absent = notPresent(topology, to);
  if (absent !== undefined) return absent;
  // The other copies belong to the old data.
  const replicas = shard.replicas.map((replica) => ({ ...replica, isInSync: false }));
  const begun = withPrimary(topology, { ...shard, replicas }, to);
  return { ...begun, beganEpoch: begun.epoch, syncVersion: shard.syncVersion + 1 };
}

function withReplicaInSync(
  shard: Shard,
  { replica, syncVersion }: Change<'replica-in-sync'>,
): Shard | string {
  if (shard.syncVersion === syncVersion) return withSync(shard, replica, true);
  return `the in-sync set of shard ${shard.id} has version ${shard.syncVersion}, and the change was meant for version ${syncVersion}`;
}

/** Copies of earlier incarnations are gone. A previous primary that is alive stays as a replica. */
function withPrimary(topology: Topology, shard: Shard, to: NodeLife): Shard {
  const former = shard.primary === undefined ? [] : [{ ...lifeOf(shard.primary), isInSync: false }];
  const replicas = [...shard.replicas, ...former].filter(
    (copy) => copy.node !== to.node && notPresent(topology, copy) === undefined,
  );
  const kept = sorted(replicas.slice(0, MAX_REPLICAS));
  return { ...shard, epoch: shard.epoch + 1, primary: lifeOf(to), replicas: kept };
}

function withSync(shard: Shard, life: NodeLife, isInSync: boolean): Shard | string {
  const replica = replicaOf(shard, life);
  if (typeof replica === 'string') return replica;
  if (isInSync && replica.isInSync) return `${nameOf(life)} is in sync already`;
  const replicas = shard.replicas.map((other) => (other === replica ? { ...replica, isInSync } : other));
  return { ...shard, syncVersion: shard.syncVersion + 1, replicas };
}

function withReplica(topology: Topology, shard: Shard, life: NodeLife): Shard | string {
  const other = topology.shards.find((candidate) => isServedBy(candidate, life.node));
  if (other !== undefined) return `${life.node} serves shard ${other.id}`;
  if (shard.replicas.length >= MAX_REPLICAS)
    return `shard ${shard.id} has ${shard.replicas.length} replicas; the limit is ${MAX_REPLICAS}`;
  const replicas = sorted([...shard.replicas, { ...lifeOf(life), isInSync: false }]);
  return notPresent(topology, life) ?? { ...shard, replicas };
}

function withoutReplica(shard: Shard, life: NodeLife): Shard | string {
  const replica = replicaOf(shard, life);
  if (typeof replica === 'string') return replica;
  // The new version cancels proposals to count it as in sync, also if it is added again.
  const replicas = shard.replicas.filter((other) => other !== replica);
  return { ...shard, syncVersion: shard.syncVersion + 1, replicas };
}

function replicaOf(shard: Shard, life: NodeLife): Replica | string {
  const replica = shard.replicas.find((other) => isSameLife(other, life));
  return replica ?? `${nameOf(life)} is not a replica of shard ${shard.id}`;
}

function notPrimary(shard: Shard, life: NodeLife): string | undefined {
  return isSameLife(shard.primary, life)
    ? undefined
    : `${nameOf(life)} is not the primary of shard ${shard.id}`;
}

/** A refusal unless this incarnation is the current one of a known node that holds data. */
export function notPresent(topology: Topology, life: NodeLife): string | undefined {
  const node = topology.nodes.find((other) => other.node === life.node);
  if (node === undefined) return `there is no node ${life.node}`;
  if (!isSameLife(node, life)) return `${nameOf(life)} is gone: the node has incarnation ${node.incarnation}`;
  return node.holdsData ? undefined : `node ${life.node} is a witness, which holds no data`;
}

export function isServedBy({ primary, replicas }: Shard, node: NodeId): boolean {
  return primary?.node === node || replicas.some((replica) => replica.node === node);
}

function nameOf({ node, incarnation }: NodeLife): string {
  return `${node} (incarnation ${incarnation})`;
}

function sorted(replicas: readonly Replica[]): readonly Replica[] {
  return [...replicas].sort((a, b) => (a.node < b.node ? -1 : 1));
}
