/**
 * For how long each shard has had its epoch, and for how long no node could become its primary.
 *
 * A new epoch starts without grants, so its primary gets the time of a lease to ask for them. All nodes note when an
 * epoch began, so that a new leader need not wait again. The time without a possible primary is counted only while
 * this node leads. It goes on if the same primary gets a new epoch: a primary that reaches the leader but no majority
 * asks for epochs again and again.
 */
import { isSameLife, type NodeLife, type Shard, type Topology } from '../../topology/index.js';

/** A leader updates it every 100 ms. After a longer gap, it starts to count again. */
const MAX_GAP_MS = 2_000;

interface Seen {
  readonly epoch: number;
  readonly primary: NodeLife | undefined;
  readonly sinceMs: number;
  hasExpired: boolean;
  lostSinceMs: number | undefined;
}

export class ShardWatch {
  readonly #seen = new Map<number, Seen>();
  #updatedMs = Number.NEGATIVE_INFINITY;

  /** Takes in a committed topology. */
  learn({ shards }: Topology, nowMs: number): void {
    for (const { id, epoch, primary } of shards) {
      const before = this.#seen.get(id);
      if (before?.epoch === epoch) continue;
      const lostSinceMs = isSameLife(before?.primary, primary) ? before?.lostSinceMs : undefined;
      this.#seen.set(id, { epoch, primary, sinceMs: nowMs, hasExpired: false, lostSinceMs });
    }
    if (this.#seen.size > shards.length) {
      const ids = new Set(shards.map(({ id }) => id));
      for (const id of this.#seen.keys()) if (!ids.has(id)) this.#seen.delete(id);
    }
  }

  /** `hasSuccessor` is called only for shards without a working primary. */
  update(
    { shards, lease }: Topology,
    nowMs: number,
    hasExpired: (shard: Shard) => boolean,
    hasSuccessor: (shard: Shard) => boolean,
  ): void {
    const isNew = nowMs - this.#updatedMs > MAX_GAP_MS;
    this.#updatedMs = nowMs;
    for (const shard of shards) {
      const seen = this.#seen.get(shard.id);
      if (seen?.epoch !== shard.epoch) continue;
      seen.hasExpired = shard.primary === undefined || hasExpired(shard);
      if (isNew) seen.lostSinceMs = undefined;
      // Voters have not reported on the new epoch yet.
      if (!seen.hasExpired && nowMs - seen.sinceMs < lease.leaseMs) continue;
      const isLost = seen.hasExpired && !hasSuccessor(shard);
      seen.lostSinceMs = isLost ? (seen.lostSinceMs ?? nowMs) : undefined;
    }
  }

  /** A quorum of voters reports no grant, although the primary has had `askMs` to ask for one. */
  hasExpired({ id, epoch }: Shard, askMs: number, nowMs: number): boolean {
    const seen = this.#seen.get(id);
    return seen?.epoch === epoch && seen.hasExpired && nowMs - seen.sinceMs >= askMs;
  }

  lostForMs({ id }: Shard, nowMs: number): number {
    const since = this.#seen.get(id)?.lostSinceMs;
    return since === undefined ? 0 : nowMs - since;
  }
}
