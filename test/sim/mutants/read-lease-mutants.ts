/** The rules of read leases. docs/internals/cluster.md says what happens without each. */
import type { NodeLife } from '#layers/topology';
import { Confirmations } from '#src/cluster/lease/confirmations.js';
import { ReadLeases } from '#src/cluster/lease/near-cache-read-leases.js';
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
      protected override endOf(leaseMs: number, nowMs: number) {
        return nowMs + leaseMs;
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

/** These rules matter only if clients choose the length of their read leases, as they do in the world `leases`. */
export const shortLeaseMutants: Mutants = {
  'short-grant-shortens': mutant(
    'a short read lease does not end an earlier, longer one',
    always(ReadLeases, 'replaces', true),
  ),
  'plain-writes-at-once': mutant(
    'a new primary acknowledges no write at all until default leases from the last one are over',
    class extends ReadLeases {
      override waitFor(keys: Iterable<string> | undefined, nowMs: number, isBrief?: boolean) {
        // A write without keys has to wait only for the leases of the former primary.
        return isBrief && super.waitFor([], nowMs, true) !== 0 ? 0 : super.waitFor(keys, nowMs, isBrief);
      }
    },
  ),
  'confirmation-ends-lease': mutant(
    'a read lease runs on if a later request is granted none',
    class extends ReadLeases {
      override heartbeat(connection: number, pushes: number, leaseMs: number, nowMs: number) {
        super.heartbeat(connection, pushes, leaseMs, nowMs);
        if (leaseMs === 0) this.released(connection);
      }
    },
  ),
  'nolease-during-lease': mutant(
    'a client that holds a read lease is asked to confirm each push',
    class extends Confirmations {
      override pushed(number: number, isAwaited: boolean, nowMs: number) {
        // A client that sends heartbeats is asked to confirm even the pushes that nothing waits for.
        super.pushed(number, isAwaited, nowMs);
        return super.pushed(number, false, nowMs);
      }
    },
  ),
  'lapsed-readers-awaited': mutant(
    'a reply stops waiting for a frozen client when its own read lease ends, even if other readers have longer ones',
    always(ReadLeases, 'forgetLapsed', undefined),
  ),
};
