/**
 * Decides when a fan-out is complete. A fan-out is a call that must reach the keys of all slots, such as the deletion
 * of a tag or a prefix. Slots may move while it runs, so it proceeds in rounds. Each round goes to the primaries that
 * own the slots that are left. A reply counts for the slots of its shard only if the primary served them during the
 * whole call:
 *
 * - The primary must have known of its slots before it started. A primary that has not yet learned of a move hides the
 *   keys that it has received, so a scan would miss them.
 * - The shard must still be in the same epoch afterwards, according to a topology that is at least as new as the
 *   primary's. Every move raises the epoch of its source. Without this rule, a client that has missed a move would
 *   never call the new owner, and a scan would miss the keys that leave while it runs.
 *
 * Shards without slots are never called. A slot that is done stays done when it moves later, because the source passes
 * its deletes and its changes of tags on to the target, and load leases do not move.
 */
import { SLOT_COUNT } from '../../../base/index.js';
import type { SlotRange } from '../../../topology/index.js';
import type { ClusterTopology } from './cluster-routes.pure.js';

type Slots = Pick<SlotRange, 'first' | 'last'>;

/** Says that the primary of a shard has acknowledged the call. */
export interface FanOutReply {
  readonly shard: number;
  /** The version of the primary's topology before it executed the first command, or any earlier version. */
  readonly versionBefore: number;
  /** The version of the primary's topology after it executed the last command, or any later version. */
  readonly versionAfter: number;
}

export interface FanOutRound {
  /** The topology in which the primaries were looked up. */
  readonly used: ClusterTopology;
  /** A version since which no slot has moved, up to `used`. The version of `used` itself always qualifies. */
  readonly slotsVersion: number;
  /** Primaries that have failed are left out. */
  readonly replies: readonly FanOutReply[];
}

export class FanOut {
  #slotsLeft: readonly Slots[] = [{ first: 0, last: SLOT_COUNT - 1 }];

  get isComplete(): boolean {
    return this.#slotsLeft.length === 0;
  }

  /** Returns the ids of the shards whose primaries the next round must call. */
  shardsToCall({ shards, slots }: ClusterTopology): number[] {
    const owners = new Set(slots.filter((range) => this.#leftOf(range).length > 0).map(({ shard }) => shard));
    return shards.map(({ id }) => id).filter((id) => owners.has(id));
  }

  /**
   * Records the replies of a round.
   *
   * @param latest The client's topology now. If a reply has a higher `versionAfter`, fetch the topology from that
   *   primary first. Otherwise, that reply does not count.
   */
  finishRound(round: FanOutRound, latest: ClusterTopology): void {
    const counted = round.replies.filter((reply) => this.counts(reply, round, latest));
    const done = new Set(counted.map(({ shard }) => shard));
    this.#slotsLeft = round.used.slots.flatMap((range) => (done.has(range.shard) ? [] : this.#leftOf(range)));
  }

  /** Returns whether the primary has served the slots of its shard during the whole call. */
  counts(reply: FanOutReply, { used, slotsVersion }: FanOutRound, latest: ClusterTopology): boolean {
    const { shard, versionBefore, versionAfter } = reply;
    return (
      versionBefore >= slotsVersion && versionAfter <= latest.version && isSameEpoch(shard, used, latest)
    );
  }

  #leftOf({ first, last }: Slots): Slots[] {
    return this.#slotsLeft
      .filter((left) => left.first <= last && first <= left.last)
      .map((left) => ({ first: Math.max(first, left.first), last: Math.min(last, left.last) }));
  }
}

/** Returns whether a shard has kept its primary and all of its slots between two topologies. */
export function isSameEpoch(shard: number, earlier: ClusterTopology, later: ClusterTopology): boolean {
  const epochIn = ({ shards }: ClusterTopology): number | undefined =>
    shards.find(({ id }) => id === shard)?.epoch;
  return earlier === later || (earlier.clusterId === later.clusterId && epochIn(earlier) === epochIn(later));
}
