/** Validates changes from other nodes. Whether they fit the topology is checked in apply-change.ts. */
import { SLOT_COUNT } from '../base/index.js';
import type { TopologyChange } from './change-types.js';
import { aBoolean, aNumber, byKind, fields, list, readData, textOfAtMost } from './data-schema.js';
import type { Refusal } from './refusal.js';
import type { SlotSpan } from './slots.js';
import { leaseSchema, lifeSchema, nodeSchema, votersSchema } from './topology-schema.js';
import { MAX_SHARDS } from './topology-validation.js';

/** A few sentences, which every node logs. */
const MAX_REASON_LENGTH = 1000;

const reason = textOfAtMost(MAX_REASON_LENGTH);
const ofShard = { shard: aNumber, epoch: aNumber, reason };
const ofReplica = { ...ofShard, replica: lifeSchema };
const ranges = list(fields<SlotSpan>({ first: aNumber, last: aNumber }), SLOT_COUNT);

const changeSchema = byKind<TopologyChange>({
  'node-joined': { node: nodeSchema, reason },
  'node-returned': { former: lifeSchema, node: nodeSchema, reason },
  'node-moved': { node: nodeSchema, reason },
  'node-left': { life: lifeSchema, reason },
  promote: { ...ofShard, to: lifeSchema },
  'hand-over': { ...ofShard, from: lifeSchema, to: lifeSchema },
  'renew-epoch': { ...ofShard, primary: lifeSchema },
  'replica-in-sync': { ...ofReplica, syncVersion: aNumber },
  'replica-out-of-sync': ofReplica,
  'add-replica': ofReplica,
  'remove-replica': ofReplica,
  rehome: { ...ofShard, to: lifeSchema },
  'add-shards': { firstId: aNumber, primaries: list(lifeSchema, MAX_SHARDS), copiesKeys: aBoolean, reason },
  'drain-shards': { version: aNumber, shards: list(aNumber, MAX_SHARDS), copiesKeys: aBoolean, reason },
  'move-slots': { ...ofShard, from: lifeSchema, target: aNumber, targetEpoch: aNumber, ranges },
  'remove-shard': { ...ofShard, from: lifeSchema },
  'set-voters': { voterVersion: aNumber, voters: votersSchema, reason },
  'settle-voters': { voterVersion: aNumber, reason },
  'set-lease-terms': { former: leaseSchema, lease: leaseSchema, reason },
});

export function readChange(value: unknown): TopologyChange | Refusal {
  return readData(changeSchema, value, 'change');
}
