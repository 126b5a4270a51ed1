/** The rules of replication. */
import type { NodeLife, Replica } from '#layers/topology';
import { type History, isWithin } from '#src/cluster/replication/history.js';
import type { ReplicationMessage } from '#src/cluster/replication/messages.js';
import { PrimaryStream } from '#src/cluster/replication/primary-stream.js';
import { ReplicaStream } from '#src/cluster/replication/replica-stream.js';
import { HandOver } from '#src/cluster/shard/hand-over.js';
import { InSyncSet } from '#src/cluster/shard/in-sync-set.js';
import { ShardCopy } from '#src/cluster/shard/shard-copy.js';
import type { Clocks, Outbox } from '#src/cluster/step.js';
import { always, type Mutants, mutant } from './define-mutant.js';

type Message = ReplicationMessage<unknown>;

export const replicationMutants: Mutants = {
  'continue-beyond-takeover': mutant(
    'a replica with writes that the new primary lacks needs a full sync',
    always(PrimaryStream, 'isWithinHistory', true),
  ),
  'full-sync-in-set': mutant(
    'a replica leaves the in-sync set before a full sync',
    class extends PrimaryStream<unknown> {
      override receive(
        from: NodeLife,
        message: Message,
        _members: readonly NodeLife[],
        clocks: Clocks,
        outbox: Outbox<Message>,
      ) {
        super.receive(from, message, [], clocks, outbox);
      }
    },
  ),
  'apply-over-gap': mutant(
    'nothing is applied after a missing batch',
    always(ReplicaStream, 'isBehindGap', false),
  ),
  'keep-before-full-sync': mutant(
    'a full sync clears the store first',
    class extends ReplicaStream<unknown> {
      protected override clearStore() {}
    },
  ),
  'ack-of-one': mutant(
    'the whole in-sync set must confirm a write',
    class extends PrimaryStream<unknown> {
      override confirmed(members: readonly NodeLife[]) {
        return super.confirmed(members.slice(0, 1));
      }
    },
  ),
  'attach-chases': mutant(
    'a replica waits longer than a round trip before it attaches again',
    class extends ReplicaStream<unknown> {
      protected override measure() {}
    },
  ),
  'current-when-received': mutant(
    'a replica that gets a delayed batch knows how old its data is',
    class extends ReplicaStream<unknown> {
      override receive(from: NodeLife, message: Message, clocks: Clocks, outbox: Outbox<Message>) {
        const isBatch = message.kind === 'replication/batch';
        super.receive(from, isBatch ? { ...message, heardMs: clocks.holderMs } : message, clocks, outbox);
      }
    },
  ),
  'current-without-lease': mutant(
    'a replica is only as current as its primary was under its lease',
    class extends PrimaryStream<unknown> {
      override tick(replicas: readonly NodeLife[], clocks: Clocks, outbox: Outbox<Message>) {
        this.leaseHeld([]);
        super.tick(replicas, clocks, outbox);
      }
    },
  ),
  'deaf-counts-out': mutant(
    'a primary that is cut off removes no replica from the set',
    always(InSyncSet, 'cutOffForMs', 0),
  ),
  'any-life-attaches': mutant(
    'messages from an earlier incarnation of a replica are ignored',
    always(ShardCopy, 'isReplica', true),
  ),
  'part-goes-on': mutant(
    'after the promotion of an incomplete copy all replicas need a full sync',
    class extends PrimaryStream<unknown> {
      protected override isWithinHistory(held: History) {
        return isWithin(held, { ...this.options.takeover, isPart: false });
      }
    },
  ),
  'stale-copy-promoted': mutant(
    'a copy of an earlier history is cleared before a promotion',
    always(ShardCopy, 'isOfHistory', true),
  ),
  'counts-before-begun': mutant(
    'a replica counts as caught up only after an answer in its session',
    always(PrimaryStream, 'hasBegun', true),
  ),
  'unheard-in-epoch': mutant(
    'a primary writes only if all members had everything in its epoch',
    class extends InSyncSet<unknown> {
      protected override missingMs(replica: Replica, clocks: Clocks) {
        return this.stream.lagMs(replica, clocks);
      }
    },
  ),
  'join-before-counted': mutant(
    'a replica that is being added to the set counts already',
    class extends InSyncSet<unknown> {
      protected override isMember({ isInSync }: Replica) {
        return isInSync;
      }
    },
  ),
  'hand-over-at-once': mutant(
    'a hand-over waits for the whole in-sync set',
    always(HandOver, 'isConfirmed', true),
  ),
  'hand-over-to-the-dead': mutant(
    'a hand-over waits for an answer of the next primary',
    class extends HandOver {
      protected override successor() {
        return this.successors[0];
      }
    },
  ),
};
