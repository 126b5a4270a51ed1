/**
 * A planned hand-over of a shard by its primary. Writes usually pause for a few round trips:
 *
 *   no more writes ──> no reply is held ──> the in-sync set has everything, ──> release the lease, and propose
 *                                           and a replica has answered since    that replica as the primary
 *                                            └── timeout, or a new epoch: refused
 *
 * No acknowledged write is lost, because the new primary is in sync and a release is final. A reply that is still held at
 * the release would become an error. The new primary must have answered after the wait for those replies. Otherwise, a
 * dead replica could become the primary, and this node would clear the last copy to follow it. If the change is refused
 * after the release, this node continues in a new epoch.
 */
import type { Change, NodeId, NodeLife, Refusal, Replica, Shard } from '../../topology/index.js';
import { READ_LEASE_GRACE_MS } from '../lease/near-cache-read-leases.js';
import type { History } from '../replication/history.js';
import type { Clocks } from '../step.js';

/** A member that has just died is removed from the in-sync set after 500 ms. */
const CATCH_UP_MS = 1_000;
/** No near cache can delay a reply this long. A reply that is held for another reason must not prevent the hand-over. */
const HELD_REPLIES_MS = READ_LEASE_GRACE_MS + 100;

/** The parts of `ShardCopy` that a hand-over uses. */
export interface HandedOver {
  readonly role: 'none' | 'primary' | 'replica';
  readonly shard: Shard | undefined;
  readonly held: History | undefined;
  readonly confirmed: number;
  /** Asks all replicas for an answer. */
  requestAnswers(): void;
  /** Whether the replica has confirmed everything that existed at that monotonic time. */
  hadEverythingAt(replica: NodeLife, sinceMs: number): boolean;
}

export class HandOver {
  readonly #from: NodeLife;
  readonly #shard: Shard;
  /** One of these becomes primary. */
  protected readonly successors: readonly Replica[];
  /** The last write. */
  readonly #offset: number;
  readonly #sinceMs: number;
  /** When the replicas were last asked for an answer. It is infinite while replies are held, so that no answer counts. */
  #askedMs: number;

  protected constructor(
    from: NodeLife,
    shard: Shard,
    successors: readonly Replica[],
    offset: number,
    sinceMs: number,
  ) {
    this.#from = from;
    this.#shard = shard;
    this.successors = successors;
    this.#offset = offset;
    this.#sinceMs = sinceMs;
    this.#askedMs = sinceMs;
  }

  /** `to`: a node; by default any replica in sync. */
  static begin(
    { node, incarnation }: NodeLife,
    copy: HandedOver,
    to: NodeId | undefined,
    { monotonicMs }: Clocks,
  ): HandOver | Refusal {
    const { role, shard, held } = copy;
    if (role !== 'primary' || shard === undefined) return { refused: 'this node is not a primary' };
    const successors = shard.replicas.filter((one) => one.isInSync && (to === undefined || one.node === to));
    if (successors.length > 0) {
      copy.requestAnswers();
      return new HandOver({ node, incarnation }, shard, successors, held?.offset ?? 0, monotonicMs);
    }
    const { id } = shard;
    return {
      refused:
        to === undefined
          ? `shard ${id} has no replica in sync`
          : `${to} is not an in-sync replica of shard ${id}`,
    };
  }

  /**
   * Returns undefined if the caller has to try again soon. If it returns a change, the caller must release the lease and
   * propose that change in one step.
   *
   * @param hasHeldReplies True while the reply to a write waits for replicas or near caches.
   */
  outcome(
    copy: HandedOver,
    { monotonicMs }: Clocks,
    hasHeldReplies: boolean,
  ): Change<'hand-over'> | Refusal | undefined {
    const { role, shard } = copy;
    const { id, epoch } = this.#shard;
    if (role !== 'primary' || shard?.epoch !== epoch) return { refused: `shard ${id} has a new epoch` };
    if (hasHeldReplies && monotonicMs < this.#sinceMs + HELD_REPLIES_MS) {
      this.#askedMs = Number.POSITIVE_INFINITY;
    } else if (this.#askedMs === Number.POSITIVE_INFINITY) {
      this.#askedMs = monotonicMs;
      copy.requestAnswers();
    }
    const successor = this.successor(copy);
    if (!this.isConfirmed(copy) || successor === undefined) {
      if (monotonicMs < this.#sinceMs + CATCH_UP_MS) return undefined;
      return { refused: `the replicas of shard ${id} did not catch up within ${CATCH_UP_MS} ms` };
    }
    const { node, incarnation } = successor;
    const reason = `${this.#from.node} was asked to hand it over`;
    return { kind: 'hand-over', shard: id, epoch, from: this.#from, to: { node, incarnation }, reason };
  }

  protected isConfirmed({ confirmed }: HandedOver): boolean {
    return confirmed >= this.#offset;
  }

  /** Returns a replica that has answered since it was last asked. */
  protected successor(copy: HandedOver): Replica | undefined {
    return this.successors.find((one) => copy.hadEverythingAt(one, this.#askedMs));
  }
}
