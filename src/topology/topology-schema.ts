/** The fields of a topology, in the order of its text. Values are checked in topology-validation.ts. */
import { SLOT_COUNT } from '../base/index.js';
import { aBoolean, aNumber, aString, fields, list, optional } from './data-schema.js';
import type { LeaseTerms, NodeLife, Replica, Shard, SlotRange, TopologyNode } from './topology.js';
import { MAX_REPLICAS, MAX_SHARDS, MAX_TOPOLOGY_NODES, MAX_VOTERS } from './topology-validation.js';

export const lifeSchema = fields<NodeLife>({ node: aString, incarnation: aString });

export const leaseSchema = fields<LeaseTerms>({ leaseMs: aNumber, driftPermille: aNumber, slackMs: aNumber });

export const nodeFields = {
  node: aString,
  incarnation: aString,
  host: aString,
  port: aNumber,
  busPort: aNumber,
  zone: aString,
  holdsData: aBoolean,
};
export const nodeSchema = fields<TopologyNode>(nodeFields);

const replicaSchema = fields<Replica>({ node: aString, incarnation: aString, isInSync: aBoolean });

export const shardSchema = fields<Shard>({
  id: aNumber,
  weight: aNumber,
  epoch: aNumber,
  beganEpoch: aNumber,
  syncVersion: aNumber,
  primary: optional(lifeSchema),
  replicas: list(replicaSchema, MAX_REPLICAS),
  vnodes: list(aNumber, SLOT_COUNT),
});

export const slotsSchema = list(
  fields<SlotRange>({ first: aNumber, last: aNumber, shard: aNumber }),
  SLOT_COUNT,
);

export const votersSchema = list(aString, MAX_VOTERS);

export const topologyFields = {
  clusterId: aString,
  version: aNumber,
  lease: leaseSchema,
  maxUnreplicatedMs: aNumber,
  replicasPerShard: aNumber,
  voters: votersSchema,
  previousVoters: votersSchema,
  voterVersion: aNumber,
  nodes: list(nodeSchema, MAX_TOPOLOGY_NODES),
  shards: list(shardSchema, MAX_SHARDS),
  slots: slotsSchema,
};
