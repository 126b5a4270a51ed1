/** Validates changes from other nodes. Whether they fit the topology is checked in apply-change.ts. */
import type { TopologyChange } from './change-types.js';
import { aNumber, byKind, readData, textOfAtMost } from './data-schema.js';
import type { Refusal } from './refusal.js';
import { leaseSchema, lifeSchema, nodeSchema, votersSchema } from './topology-schema.js';

/** A few sentences, which every node logs. */
const MAX_REASON_LENGTH = 1000;

const reason = textOfAtMost(MAX_REASON_LENGTH);
const ofShard = { shard: aNumber, epoch: aNumber, reason };
const ofReplica = { ...ofShard, replica: lifeSchema };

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
  'set-voters': { voterVersion: aNumber, voters: votersSchema, reason },
  'settle-voters': { voterVersion: aNumber, reason },
  'set-lease-terms': { former: leaseSchema, lease: leaseSchema, reason },
});

export function readChange(value: unknown): TopologyChange | Refusal {
  return readData(changeSchema, value, 'change');
}
