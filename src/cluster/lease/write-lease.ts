/**
 * The write lease of this node: whether it may write now, as the primary of its shard. L is the time of a lease. The
 * rules and their reasons are in docs/internals/cluster.md.
 *
 *            topology names it primary, at a new epoch      a majority of every voter set granted it within L
 *     none ──────────────────────────────────────────> asking <──────────────────────────> holding
 *      ^                                                 │                                   │
 *      └── topology names another ── released <── no lease for L ──┴───── hand-over ─────────┘
 */

import {
  isSameLife,
  type LeaseTerms,
  type NodeId,
  type NodeLife,
  type Topology,
} from '../../topology/index.js';
import { noteEvent } from '../agent-events.js';
import type { Clocks, Outbox } from '../step.js';
import type { LeaseAnswer, LeaseHeartbeat, LeaseRelease } from './messages.js';

/** Several, so that some may be lost: every 250 ms for a lease of 1.5 s. */
const HEARTBEATS_PER_LEASE = 6;
/**
 * A longer lease is renewed just as often, because the answers also show whether the primary is cut off (see
 * in-sync-set.ts), and whether its clock has stood still.
 */
const MAX_HEARTBEAT_MS = 250;
/** If a voter's clock advanced that much more than ours between two answers, ours stood still. */
const VOTER_AHEAD_MS = 200;

const NEVER = Number.NEGATIVE_INFINITY;

export interface WriteLeaseOptions {
  readonly self: NodeLife;
}

/** A committed topology that this node does not have yet. */
export interface NewerTopology {
  readonly from: NodeId;
  readonly term: number;
  readonly version: number;
}

export interface NewEpochWish {
  readonly shard: number;
  /** The epoch that was released. */
  readonly epoch: number;
}

interface OfShard {
  readonly shard: number;
  readonly epoch: number;
  readonly voterSets: readonly (readonly NodeId[])[];
  /** All members of the voter sets. */
  readonly voters: readonly NodeId[];
  readonly voterVersion: number;
  readonly terms: LeaseTerms;
}

interface Primary extends OfShard {
  readonly kind: 'primary';
  /** A primary without its lease may ask for grants from this time until L later. */
  askingSinceMs: number;
  /** Answers to heartbeats sent until then do not count. */
  droppedMs: number;
  hadLease: boolean;
  /** By voter: when the newest granted heartbeat was sent. */
  readonly grants: Map<NodeId, number>;
}

interface Released extends OfShard {
  readonly kind: 'released';
  readonly sinceMs: number;
  /**
   * It held the lease and lost it, so it wants a new epoch at once. Otherwise the leader gets time to choose another
   * primary.
   */
  readonly isLost: boolean;
}

type Role = { readonly kind: 'none' } | Primary | Released;

interface VoterClock {
  readonly sentAtMs: number;
  readonly voterClockMs: number;
}

export class WriteLease {
  /** The main thread hangs: no grant is asked for. */
  isHung = false;
  readonly #self: NodeLife;
  protected role: Role = { kind: 'none' };
  #version = 0;
  #untilMs = NEVER;
  #heartbeatDueMs = NEVER;
  #newer: NewerTopology | undefined;
  readonly #voterClocks = new Map<NodeId, VoterClock>();

  constructor({ self }: WriteLeaseOptions) {
    this.#self = self;
  }

  /** Whether a write may be executed or acknowledged now. The clocks must be read for this call. */
  mayWrite(clocks: Clocks): boolean {
    return clocks.holderMs < this.#untilMs;
  }

  /** The lease lasts until the holder's clock shows this; -Infinity without one. It can also end sooner. */
  get untilMs(): number {
    return this.#untilMs;
  }

  /** What `untilMs` applies to; undefined if this node is no primary or has released its epoch. */
  get shard(): { readonly shard: number; readonly epoch: number } | undefined {
    return this.role.kind === 'primary' ? this.role : undefined;
  }

  /** A newer committed topology, to be fetched from the voter that reported it. */
  get newerTopology(): NewerTopology | undefined {
    return this.#newer;
  }

  /** Set if this primary can go on only under a new epoch: it lost its lease, or a hand-over failed. */
  wantsNewEpoch({ holderMs }: Clocks): NewEpochWish | undefined {
    if (this.role.kind !== 'released') return undefined;
    const { shard, epoch, isLost, sinceMs, terms } = this.role;
    return isLost || holderMs - sinceMs >= terms.leaseMs ? { shard, epoch } : undefined;
  }

  /** Takes in a committed topology. Must be called before anything else is done. */
  learn(topology: Topology, clocks: Clocks, outbox: Outbox<LeaseHeartbeat | LeaseRelease>): void {
    if (topology.version <= this.#version) return;
    this.#version = topology.version;
    if (this.#newer && this.#newer.version <= topology.version) this.#newer = undefined;
    const before = this.role;
    const next = this.#shardIn(topology);
    if (next === undefined) {
      if (before.kind === 'primary')
        outbox.note(`This node is no longer the primary of shard ${before.shard}.`);
      this.#become({ kind: 'none' });
      return;
    }
    for (const voter of this.#voterClocks.keys()) {
      if (!next.voters.includes(voter)) this.#voterClocks.delete(voter);
    }
    const isSameEpoch = before.kind !== 'none' && before.shard === next.shard && before.epoch === next.epoch;
    if (isSameEpoch && (before.kind === 'released' || this.#hasSameTerms(before, next))) {
      this.#become({ ...before, ...next });
      return;
    }
    // With other voters or another L all grants are void. The primary may ask again only if it held the lease.
    const mayNotAsk = isSameEpoch && before.kind === 'primary' && !this.#holds(clocks.holderMs);
    const askingSinceMs = mayNotAsk ? before.askingSinceMs : clocks.holderMs;
    const hadLease = isSameEpoch && before.kind === 'primary' && before.hadLease;
    this.#become({ kind: 'primary', ...next, askingSinceMs, droppedMs: NEVER, hadLease, grants: new Map() });
    if (!isSameEpoch)
      outbox.note(`This node is now the primary of shard ${next.shard} at epoch ${next.epoch}.`);
    this.#sendHeartbeat(clocks, outbox);
  }

  tick(clocks: Clocks, outbox: Outbox<LeaseHeartbeat | LeaseRelease>): void {
    const role = this.role;
    if (role.kind === 'primary' && this.isLost(role, clocks.holderMs)) {
      outbox.note(
        `This node has had no write lease for ${role.terms.leaseMs} ms, so it is giving up shard ${role.shard} at epoch ${role.epoch}.`,
      );
      this.#release(role, role.hadLease, clocks, outbox);
    } else if (role.kind !== 'none' && clocks.holderMs >= this.#heartbeatDueMs) {
      this.#sendHeartbeat(clocks, outbox);
    }
  }

  receive(from: NodeId, answer: LeaseAnswer, clocks: Clocks, outbox: Outbox<never>): void {
    if (answer.incarnation !== this.#self.incarnation || answer.sentAtMs > clocks.holderMs) return;
    if (answer.committedVersion > Math.max(this.#version, this.#newer?.version ?? 0))
      this.#newer = { from, term: answer.committedTerm, version: answer.committedVersion };
    const role = this.role;
    if (role.kind === 'none' || !role.voters.includes(from)) return;
    this.#compareClocks(from, answer, role.terms, clocks, outbox);
    if (role.kind !== 'primary' || !this.#isGrantFor(answer, role)) return;
    const sinceMs = this.grantedSinceMs(answer);
    if (answer.sentAtMs <= role.droppedMs || sinceMs <= (role.grants.get(from) ?? NEVER)) return;
    role.grants.set(from, sinceMs);
    const had = this.#holds(clocks.holderMs);
    this.#untilMs = this.grantedMs(role) + role.terms.leaseMs;
    if (had || !this.#holds(clocks.holderMs)) return;
    role.hadLease = true;
    noteEvent(outbox, { kind: 'lease-acquired', shard: role.shard, epoch: role.epoch });
  }

  /** For a planned hand-over: nothing is written at this epoch any more, even if it fails. */
  release(clocks: Clocks, outbox: Outbox<LeaseRelease | LeaseHeartbeat>): void {
    const role = this.role;
    if (role.kind !== 'primary') return;
    outbox.note(
      `Releasing the write lease of shard ${role.shard} at epoch ${role.epoch} to hand over the shard or some of its slots.`,
    );
    this.#release(role, false, clocks, outbox);
  }

  /** The clocks of this machine are in doubt: all grants are void, and are asked for again. */
  drop(why: string, clocks: Clocks, outbox: Outbox<never>): void {
    const role = this.role;
    if (role.kind !== 'primary') return;
    outbox.note(`Discarding the grants for the write lease of shard ${role.shard} because ${why}.`);
    role.grants.clear();
    role.droppedMs = clocks.holderMs;
    if (this.#holds(clocks.holderMs)) role.askingSinceMs = clocks.holderMs;
    this.#untilMs = NEVER;
    this.#heartbeatDueMs = NEVER;
  }

  #become(role: Role): void {
    this.role = role;
    this.#untilMs = role.kind === 'primary' ? this.grantedMs(role) + role.terms.leaseMs : NEVER;
  }

  #shardIn({ shards, voters, previousVoters, voterVersion, lease }: Topology): OfShard | undefined {
    const place = shards.find(({ primary }) => isSameLife(primary, this.#self));
    return (
      place && {
        shard: place.id,
        epoch: place.epoch,
        voterSets: [voters, previousVoters],
        voters: [...new Set([...voters, ...previousVoters])],
        voterVersion,
        terms: lease,
      }
    );
  }

  #hasSameTerms(a: OfShard, b: OfShard): boolean {
    return a.voterVersion === b.voterVersion && a.terms.leaseMs === b.terms.leaseMs;
  }

  protected hasSameVoters(role: OfShard, answer: LeaseAnswer): boolean {
    return answer.voterVersion === role.voterVersion;
  }

  protected grantedSinceMs({ sentAtMs }: LeaseAnswer): number {
    return sentAtMs;
  }

  #isGrantFor(answer: LeaseAnswer, role: Primary): boolean {
    return (
      answer.isGranted &&
      answer.shard === role.shard &&
      answer.epoch === role.epoch &&
      answer.leaseMs === role.terms.leaseMs &&
      this.hasSameVoters(role, answer)
    );
  }

  /** The latest time since which a majority of every voter set has granted the lease. */
  protected grantedMs({ grants, voterSets }: Primary): number {
    let earliestMs = Number.POSITIVE_INFINITY;
    for (const voters of voterSets) {
      const sentMs = voters.map((id) => grants.get(id) ?? NEVER).sort((a, b) => (a < b ? 1 : -1));
      earliestMs = Math.min(earliestMs, sentMs[Math.floor(voters.length / 2)] ?? NEVER);
    }
    return earliestMs;
  }

  #holds(nowMs: number): boolean {
    return nowMs < this.#untilMs;
  }

  protected asksForGrant({ askingSinceMs, terms }: Primary, nowMs: number): boolean {
    if (this.isHung) return false;
    return this.#holds(nowMs) || nowMs - askingSinceMs < terms.leaseMs;
  }

  protected isLost({ askingSinceMs, terms }: Primary, nowMs: number): boolean {
    return nowMs - Math.max(askingSinceMs, this.#untilMs) >= terms.leaseMs;
  }

  #release(
    role: Primary,
    isLost: boolean,
    clocks: Clocks,
    outbox: Outbox<LeaseRelease | LeaseHeartbeat>,
  ): void {
    const { shard, epoch, voterSets, voters, voterVersion, terms } = role;
    const sinceMs = clocks.holderMs;
    this.#become({ kind: 'released', shard, epoch, voterSets, voters, voterVersion, terms, sinceMs, isLost });
    this.#sendHeartbeat(clocks, outbox);
  }

  #sendHeartbeat(clocks: Clocks, outbox: Outbox<LeaseHeartbeat | LeaseRelease>): void {
    const role = this.role;
    if (role.kind === 'none') return;
    this.#heartbeatDueMs =
      clocks.holderMs + Math.min(role.terms.leaseMs / HEARTBEATS_PER_LEASE, MAX_HEARTBEAT_MS);
    if (role.kind === 'released') this.sendRelease(role, outbox);
    const heartbeat: LeaseHeartbeat = {
      kind: 'lease/heartbeat',
      shard: role.shard,
      epoch: role.epoch,
      incarnation: this.#self.incarnation,
      voterVersion: role.voterVersion,
      leaseMs: role.terms.leaseMs,
      sentAtMs: clocks.holderMs,
      asksPromise: role.kind === 'primary' && this.asksForGrant(role, clocks.holderMs),
    };
    for (const voter of role.voters) outbox.send(voter, heartbeat);
  }

  protected sendRelease({ shard, epoch, voters }: OfShard, outbox: Outbox<LeaseRelease>): void {
    const { incarnation } = this.#self;
    for (const voter of voters) outbox.send(voter, { kind: 'lease/release', shard, epoch, incarnation });
  }

  /**
   * Between the answers to a message sent at s and to the one answered now, the voter's clock can have advanced at most
   * from s to now, on ours. If it ran more than clock rates explain, ours stood still.
   */
  #compareClocks(
    from: NodeId,
    { sentAtMs, voterClockMs }: LeaseAnswer,
    { driftPermille }: LeaseTerms,
    clocks: Clocks,
    outbox: Outbox<never>,
  ): void {
    const last = this.#voterClocks.get(from);
    if (last !== undefined && sentAtMs <= last.sentAtMs) return;
    this.#voterClocks.set(from, { sentAtMs, voterClockMs });
    if (last === undefined) return;
    const ranMs = voterClockMs - last.voterClockMs;
    const oursMs = ((clocks.holderMs - last.sentAtMs) * (1000 + driftPermille)) / (1000 - driftPermille);
    if (ranMs - oursMs > VOTER_AHEAD_MS)
      this.drop(
        `the clock of ${from} advanced ${Math.round(ranMs - oursMs)} ms more than the clock of this node`,
        clocks,
        outbox,
      );
  }
}
