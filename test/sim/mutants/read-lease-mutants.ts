/** The rules of read leases. docs/internals/cluster.md says what happens without each. */
import { READ_LEASE_MS } from '#layers/base';
import type { NodeLife } from '#layers/topology';
import { READ_LEASE_GRACE_MS, ReadLeases } from '#src/cluster/lease/near-cache-read-leases.js';
import type { ReplicationMessage } from '#src/cluster/replication/messages.js';
import { PrimaryStream } from '#src/cluster/replication/primary-stream.js';
import { ReplicaStream } from '#src/cluster/replication/replica-stream.js';
import { SharedKeys } from '#src/cluster/shard/replicated-hot-keys.js';
import type { Clocks, Outbox } from '#src/cluster/step.js';
import { always, type Mutants, mutant } from './define-mutant.js';

type Message = ReplicationMessage<unknown>;

/** By key: when its last push was written. */
const pushedMs = new Map<string, number>();

export const readLeaseMutants: Mutants = {
  'replies-before-confirmation': mutant(
    'the reply to a delete waits until clients have dropped the value',
    always(ReadLeases, 'waitFor', 0),
  ),
  'own-pushes-only': mutant(
    'the reply to a delete also waits for earlier pushes of its keys',
    class extends ReadLeases {
      override pushed(connection: number, key: string | undefined, number: number, nowMs: number) {
        if (key !== undefined) pushedMs.set(key, nowMs);
        return super.pushed(connection, key, number, nowMs);
      }

      override waitFor(keys: Iterable<string> | undefined, nowMs: number) {
        return super.waitFor(keys && [...keys].filter((key) => pushedMs.get(key) === nowMs), nowMs);
      }
    },
  ),
  'closed-clients-forgotten': mutant(
    'a client has its lease after its connection is closed',
    class extends ReadLeases {
      override closed(connection: number) {
        this.released(connection);
      }
    },
  ),
  'read-lease-without-drift': mutant(
    'a node counts longer than the lease lasts, since clocks drift',
    class extends ReadLeases {
      protected override untilMs(...args: Parameters<ReadLeases['untilMs']>) {
        return super.untilMs(...args) - READ_LEASE_GRACE_MS + READ_LEASE_MS;
      }
    },
  ),
  'no-silence-of-epoch': mutant(
    'a new primary acknowledges no delete until leases from the last one are over',
    always(ReadLeases, 'begin', undefined),
  ),
  'readers-leave-at-once': mutant(
    'writes wait for a replica that left the in-sync set while it may answer reads',
    class extends PrimaryStream<unknown> {
      override confirmedByReaders(offset: number) {
        return offset;
      }
    },
  ),
  'replica-reads-since-receipt': mutant(
    'the read lease of a replica counts from its question, not from the answer',
    class extends ReplicaStream<unknown> {
      override receive(from: NodeLife, message: Message, clocks: Clocks, outbox: Outbox<Message>) {
        const isGrant = message.kind === 'replication/batch' && message.number > 0 && message.askedMs >= 0;
        super.receive(from, isGrant ? { ...message, askedMs: clocks.holderMs } : message, clocks, outbox);
      }
    },
  ),
  'hot-writes-alone': mutant(
    'writes of a key that is read from replicas wait for these',
    always(SharedKeys, 'mustWait', false),
  ),
  'hot-before-replicated': mutant(
    'a hot key is read from replicas only when these have all earlier writes',
    always(SharedKeys, 'isReplicated', true),
  ),
  'cold-at-once': mutant(
    'writes of a key that has cooled down wait until all clients know it',
    always(SharedKeys, 'lingerMs', 0),
  ),
  'former-hot-keys-forgotten': mutant(
    'after a failover all writes wait for replicas, where clients may still read the former hot keys',
    always(SharedKeys, 'tookOver', undefined),
  ),
};
