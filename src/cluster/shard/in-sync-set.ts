/**
 * Which replicas a primary counts as in sync. A write is acknowledged as replicated when all of them have it, and only
 * they can be promoted. The register decides on the set; the primary asks it to add or remove a replica.
 * docs/internals/cluster.md says when.
 *
 * A replica counts as in sync here before the register has added it, so that writes need not pause meanwhile.
 * `syncVersion` shows when that request is decided or void. A primary that is cut off from the voters removes no
 * replica, since it probably hears none either. After a pause or a cut it first gives replicas time to answer.
 */
import {
  isSameLife,
  lifeOf,
  type NodeId,
  type NodeLife,
  type Replica,
  type Shard,
  type Topology,
  type TopologyChange,
} from '../../topology/index.js';
import type { PrimaryStream } from '../replication/primary-stream.js';
import type { Clocks } from '../step.js';

const ASK_AGAIN_MS = 500;
/** The usual time between two ticks. If it took more than twice as long, this node was stopped. */
const TICK_MS = 50;
/** How much uptime replicas get to answer after this node was stopped. Uptime is the time in which it ticked. */
const ANSWER_MS = 100;
/** Voters answer at least every 250 ms. Without an answer for this time, the node was cut off. */
const MIN_CUT_OFF_MS = 400;
/** After a cut, connections to replicas may need this long to come back. */
const RECONNECT_MS = 900;

export interface InSyncSetOptions<W> {
  readonly stream: PrimaryStream<W>;
  readonly shard: Shard;
  readonly topology: Topology;
}

interface LateReplica {
  /** When it was found to be late. It has confirmed nothing that was sent since. */
  readonly atMs: number;
  /** The uptime since which it could have answered. */
  readonly uptimeMs: number;
}

interface JoiningReplica {
  readonly life: NodeLife;
  /** Writes up to here may have been acknowledged without it. */
  readonly fromOffset: number;
  /** That of the request to the register. Undefined if none was made, so that the replica can still be dropped. */
  syncVersion: number | undefined;
}

export class InSyncSet<W> {
  protected readonly stream: PrimaryStream<W>;
  #shard: Shard;
  #maxUnreplicatedMs: number;
  #leaseMs: number;
  /** On the holder's clock: when the last messages were sent that a majority of voters has answered. */
  #answeredMs = Number.NEGATIVE_INFINITY;
  /** In uptime: when voters were heard again after a cut. */
  #heardAgainMs = Number.NEGATIVE_INFINITY;
  /** Replicas that count as in sync here, before the register agrees. */
  readonly #joining = new Map<NodeId, JoiningReplica>();
  /** Removed replicas, and the first tick after that: they must answer after it before they are added again. */
  readonly #removed = new Map<NodeId, number | undefined>();
  #confirmed = -1;
  /** By request: when it was last made. */
  readonly #askedMs = new Map<string, number>();
  #uptimeMs = 0;
  #tickedMs = Number.POSITIVE_INFINITY;
  /** In uptime: when this node was last stopped. */
  #stoppedMs = Number.NEGATIVE_INFINITY;
  #lastTick: Pick<Clocks, 'monotonicMs'> = { monotonicMs: Number.NEGATIVE_INFINITY };
  readonly #late = new Map<NodeId, LateReplica>();

  constructor({ stream, shard, topology }: InSyncSetOptions<W>) {
    this.stream = stream;
    this.#shard = shard;
    this.#maxUnreplicatedMs = topology.maxUnreplicatedMs;
    this.#leaseMs = topology.lease.leaseMs;
  }

  /** The replicas that count as in sync, including those that are being added. */
  get members(): NodeLife[] {
    return this.#shard.replicas.filter((replica) => this.isMember(replica));
  }

  /** Up to this offset the whole set has everything, and so have replicas that left it but may still answer reads. */
  get confirmed(): number {
    const offset = this.stream.confirmed(this.members);
    this.#confirmed = Math.max(this.#confirmed, this.stream.confirmedByReaders(offset, this.#lastTick));
    return this.#confirmed;
  }

  /** The members that get a read lease: those that keep up, so that writes do not wait long for one that does not. */
  readers(clocks: Clocks): NodeLife[] {
    return this.members.filter((life) => this.stream.lagMs(life, clocks) < this.#maxUnreplicatedMs / 4);
  }

  /** A committed change within the epoch. */
  agreed(shard: Shard, { maxUnreplicatedMs, lease }: Topology): void {
    for (const { node, isInSync } of this.#shard.replicas)
      if (isInSync && !shard.replicas.some((one) => one.node === node && one.isInSync))
        this.#removed.set(node, undefined);
    this.#shard = shard;
    this.#maxUnreplicatedMs = maxUnreplicatedMs;
    this.#leaseMs = lease.leaseMs;
    for (const [node, { syncVersion }] of this.#joining) {
      if (syncVersion !== undefined && shard.syncVersion > syncVersion) this.#joining.delete(node);
    }
  }

  /** This node holds its lease for `leftMs` more. */
  learnLease(leftMs: number, holderMs: number): void {
    const answeredMs = holderMs + leftMs - this.#leaseMs;
    const unheardMs = answeredMs - this.#answeredMs;
    if (Number.isFinite(unheardMs) && unheardMs >= MIN_CUT_OFF_MS) this.#heardAgainMs = this.#uptimeMs;
    this.#answeredMs = answeredMs;
  }

  /**
   * Whether all members had everything recently, and in this epoch. Otherwise a replica that is cut off for several
   * epochs could lack all their writes and still be promoted.
   */
  mayWrite(clocks: Clocks): boolean {
    // Called for each write, so it allocates nothing.
    return !this.#shard.replicas.some(
      (replica) => this.isMember(replica) && this.missingMs(replica, clocks) >= this.#maxUnreplicatedMs,
    );
  }

  protected missingMs(replica: Replica, clocks: Clocks): number {
    return this.stream.missingMs(replica, clocks);
  }

  /**
   * Whether this replica is a member that answers but is far behind. Writes should then wait, so that it need not be removed. A member that
   * has every write only seems to lag, because round trips are slow, and waiting would never change that.
   */
  isLagging(life: NodeLife, clocks: Clocks): boolean {
    return (
      this.stream.lagMs(life, clocks) >= (this.#maxUnreplicatedMs * 3) / 8 &&
      !this.#isSilent(life, clocks) &&
      !this.stream.isCaughtUp(life, this.stream.offset) &&
      this.members.some((member) => isSameLife(member, life))
    );
  }

  /** Returns changes to ask the register for. */
  tick(clocks: Clocks): TopologyChange[] {
    this.#lastTick = clocks;
    this.#measureUptime(clocks);
    this.#updateJoining(clocks);
    return [...this.#removals(clocks), ...this.#additions(clocks)];
  }

  #measureUptime({ monotonicMs }: Clocks): void {
    const sinceMs = Math.max(monotonicMs - this.#tickedMs, 0);
    this.#tickedMs = monotonicMs;
    this.#uptimeMs += Math.min(sinceMs, TICK_MS);
    if (sinceMs > 2 * TICK_MS) this.#stoppedMs = this.#uptimeMs;
  }

  #removals(clocks: Clocks): TopologyChange[] {
    const { id, epoch } = this.#shard;
    const changes: TopologyChange[] = [];
    const cutOffForMs = this.cutOffForMs(clocks);
    if (cutOffForMs >= this.#leaseMs) return changes;
    const out = (life: NodeLife, reason: string): void => {
      if (this.#isTimeToAsk(`out ${life.node}`, clocks)) {
        changes.push({ kind: 'replica-out-of-sync', shard: id, epoch, replica: lifeOf(life), reason });
      }
    };
    const { members } = this;
    for (const life of this.stream.needsFullSync) {
      if (members.some((member) => isSameLife(member, life)))
        out(life, `${life.node} needs a full sync of shard ${id}`);
    }
    for (const replica of this.#shard.replicas) {
      if (this.#isLate(replica, cutOffForMs, clocks) && this.isMember(replica)) {
        const lagMs = Math.round(this.stream.lagMs(replica, clocks));
        out(replica, `${replica.node} has been missing writes of shard ${id} for ${lagMs} ms`);
      }
    }
    return changes;
  }

  /** For how long no majority of voters has answered. */
  protected cutOffForMs({ holderMs }: Clocks): number {
    return holderMs - this.#answeredMs;
  }

  #isLate(life: NodeLife, cutOffForMs: number, clocks: Clocks): boolean {
    // While no voter is heard either, the silence of a replica means nothing.
    const isSilent = this.stream.silentMs(life, clocks) - cutOffForMs >= this.#maxUnreplicatedMs / 4;
    const allowedMs = (this.#maxUnreplicatedMs * (isSilent ? 2 : 3)) / 4;
    const lagMs = this.stream.lagMs(life, clocks);
    if (lagMs - cutOffForMs < allowedMs || this.#uptimeMs - this.#heardAgainMs < RECONNECT_MS) return false;
    let late = this.#late.get(life.node);
    // A replica that answers gets time after each pause of this node, a silent one only once.
    if (late === undefined || clocks.monotonicMs - lagMs >= late.atMs) {
      late = { atMs: clocks.monotonicMs, uptimeMs: this.#stoppedMs };
      this.#late.set(life.node, late);
    }
    return this.#uptimeMs - late.uptimeMs >= ANSWER_MS;
  }

  #additions(clocks: Clocks): TopologyChange[] {
    const { id, epoch, syncVersion, replicas } = this.#shard;
    const changes: TopologyChange[] = [];
    for (const { node, isInSync } of replicas) {
      const one = this.#joining.get(node);
      if (isInSync || one === undefined || !this.stream.isCaughtUp(one.life, one.fromOffset)) continue;
      if (!this.#isNearlyComplete(one.life, clocks) || !this.#isTimeToAsk(`in ${node}`, clocks)) continue;
      one.syncVersion = syncVersion;
      const reason = `${node} has all writes of shard ${id}`;
      changes.push({
        kind: 'replica-in-sync',
        shard: id,
        epoch,
        replica: lifeOf(one.life),
        syncVersion,
        reason,
      });
    }
    return changes;
  }

  /** Adds replicas that are nearly up to date, and drops those that fell behind before they were asked for. */
  #updateJoining(clocks: Clocks): void {
    const { replicas } = this.#shard;
    for (const [node, { life, syncVersion }] of this.#joining) {
      const isReplica = replicas.some((replica) => isSameLife(replica, life));
      if (!isReplica || (syncVersion === undefined && !this.#isNearlyComplete(life, clocks)))
        this.#joining.delete(node);
    }
    for (const replica of replicas) {
      if (replica.isInSync || this.#joining.has(replica.node) || !this.#isNearlyComplete(replica, clocks))
        continue;
      if (this.#isRemoved(replica, clocks)) continue;
      const fromOffset = Math.max(this.stream.takeoverOffset, this.confirmed);
      this.#joining.set(replica.node, { life: lifeOf(replica), fromOffset, syncVersion: undefined });
    }
  }

  #isRemoved(replica: Replica, { monotonicMs }: Clocks): boolean {
    if (!this.#removed.has(replica.node)) return false;
    const sinceMs = this.#removed.get(replica.node) ?? monotonicMs;
    this.#removed.set(replica.node, sinceMs);
    if (this.stream.completeUntilMs(replica) <= sinceMs) return true;
    this.#removed.delete(replica.node);
    return false;
  }

  /** Replicas answer every 100 ms, even under load. */
  #isSilent(life: NodeLife, clocks: Clocks): boolean {
    return this.stream.silentMs(life, clocks) >= this.#maxUnreplicatedMs / 4;
  }

  /** Whether a replica outside the set is complete and only a moment behind. */
  #isNearlyComplete(life: NodeLife, clocks: Clocks): boolean {
    return (
      this.stream.isCaughtUp(life, 0) && this.stream.missingMs(life, clocks) < this.#maxUnreplicatedMs / 2
    );
  }

  protected isMember(replica: Replica): boolean {
    if (replica.isInSync) return true;
    return isSameLife(this.#joining.get(replica.node)?.life, replica);
  }

  #isTimeToAsk(what: string, { monotonicMs }: Clocks): boolean {
    if (monotonicMs - (this.#askedMs.get(what) ?? Number.NEGATIVE_INFINITY) < ASK_AGAIN_MS) return false;
    this.#askedMs.set(what, monotonicMs);
    return true;
  }
}
