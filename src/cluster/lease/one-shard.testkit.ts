/** For tests of the lease. */
import type { LeaseTerms, NodeId, NodeLife, Topology } from '../../topology/index.js';
import type { Deposal } from './shard-lookup.js';

export const SHARD = 0;

export function oneShard(lease: LeaseTerms, voters: readonly NodeId[], primary: NodeLife): Topology {
  const shard = {
    id: SHARD,
    weight: 1,
    epoch: 1,
    beganEpoch: 1,
    syncVersion: 1,
    primary,
    replicas: [],
    vnodes: [],
  };
  return {
    clusterId: 'test',
    version: 1,
    lease,
    maxUnreplicatedMs: 1000,
    replicasPerShard: 0,
    voters,
    previousVoters: voters,
    voterVersion: 1,
    nodes: [],
    shards: [shard],
    slots: [{ first: 0, last: 16_383, shard: SHARD }],
  };
}

export function deposalsOfOneShard(current: Topology, next: Topology): readonly Deposal[] {
  const [{ epoch, primary }] = current.shards;
  const life = primary as NodeLife;
  const now = next.shards[0].primary;
  const isSame = now?.node === life.node && now.incarnation === life.incarnation;
  return isSame ? [] : [{ shard: SHARD, epoch, life }];
}
