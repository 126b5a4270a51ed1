/**
 * The copy of a shard on this node, in the role that the topology gives it:
 *
 *     none ── named as replica ──> replica ── promoted ──> primary ── another is primary ──> replica
 *
 * It holds the data up to a point in the history of the shard (replication/history.ts). A promoted replica continues
 * from there. A copy from before `beganEpoch`, when the shard began empty, is void and is cleared.
 */
import { assert } from '../../base/index.js';
import {
  gainsSlots,
  isAfterRecovery,
  isSameLife,
  type NodeId,
  type NodeLife,
  type Shard,
  type Topology,
  type TopologyChange,
} from '../../topology/index.js';
import { Backlog } from '../replication/backlog.js';
import type { History } from '../replication/history.js';
import type { ReplicationMessage } from '../replication/messages.js';
import { PrimaryStream, type SyncStats } from '../replication/primary-stream.js';
import { ReplicaStream } from '../replication/replica-stream.js';
import type { ReplicatedStore } from '../replication/store.js';
import type { Clocks, Outbox } from '../step.js';
import { InSyncSet } from './in-sync-set.js';

/** An empty store is the start of every history. */
const NOTHING: History = { epoch: 0, offset: 0 };

export interface ShardCopyOptions<W> {
  readonly self: NodeLife;
  readonly store: ReplicatedStore<W>;
  /** In bytes, on the wire. */
  readonly sizeOf: (write: W) => number;
  /** In bytes, in the backlog. Must not change. */
  readonly memoryOf: (write: W) => number;
  /** The backlog has dropped this write. */
  readonly dropped?: (write: W) => void;
  readonly backlogBytes: number;
  readonly windowBytes?: number;
  readonly stats?: SyncStats;
}

export interface ReplicaStatus {
  readonly node: NodeId;
  readonly isInSync: boolean;
  /** Everything up to here is confirmed; -1 without a complete copy. */
  readonly offset: number;
  readonly lagMs: number;
}

interface AsPrimary<W> {
  readonly kind: 'primary';
  shard: Shard;
  readonly stream: PrimaryStream<W>;
  readonly inSync: InSyncSet<W>;
  /** This node had all writes up to this time, on the holder's clock. */
  currentMs: number;
}

interface AsReplica<W> {
  readonly kind: 'replica';
  shard: Shard;
  readonly stream: ReplicaStream<W>;
}

type Role<W> = { readonly kind: 'none' } | AsPrimary<W> | AsReplica<W>;

type Attach<W> = Extract<ReplicationMessage<W>, { kind: 'replication/attach' }>;

export class ShardCopy<W> {
  readonly #options: ShardCopyOptions<W>;
  readonly #backlog: Backlog<W>;
  #role: Role<W> = { kind: 'none' };
  #topology: Topology | undefined;
  /** When this replica, while it was not in sync, saw its shard gain slots. This is on the holder's clock. */
  #gainedSlotsMs = Number.NEGATIVE_INFINITY;
  /** 0: no shard. */
  #shardId = 0;
  #held: History | undefined = NOTHING;
  /** This node is about to stop. */
  #isRetired = false;
  /** By replica: attach messages for an epoch that this node does not know yet. */
  readonly #early = new Map<NodeId, { readonly from: NodeLife; readonly message: Attach<W> }>();

  constructor(options: ShardCopyOptions<W>) {
    this.#options = options;
    this.#backlog = new Backlog(0, options.backlogBytes, options.memoryOf, options.dropped);
  }

  get role(): 'none' | 'primary' | 'replica' {
    return this.#role.kind;
  }

  get shard(): Shard | undefined {
    return this.#role.kind === 'none' ? undefined : this.#role.shard;
  }

  /** What the store holds; undefined during a full sync. */
  get held(): History | undefined {
    const role = this.#role;
    if (role.kind === 'primary') return role.stream.history;
    return role.kind === 'replica' ? role.stream.held : this.#held;
  }

  /**
   * For how long the copy may have missed writes; Infinity if it was never complete. Without the lease, another primary
   * may have been writing.
   */
  staleMs(clocks: Clocks): number {
    const role = this.#role;
    if (role.kind === 'none' || this.held === undefined) return Number.POSITIVE_INFINITY;
    // Deletes are acknowledged without it.
    if (role.kind === 'replica' && this.#isRetired) return Number.POSITIVE_INFINITY;
    if (role.kind === 'primary') return clocks.holderMs - role.currentMs;
    const staleMs = role.stream.staleMs(clocks);
    // What it had of the new slots before they moved here may be of any age.
    return staleMs > clocks.holderMs - this.#gainedSlotsMs ? Number.POSITIVE_INFINITY : staleMs;
  }

  /** This primary holds its lease for `leftMs` more. Must be called at each tick, and before `learn`. */
  learnLease(leftMs: number, clocks: Clocks): void {
    const role = this.#role;
    if (role.kind !== 'primary') return;
    role.currentMs = clocks.holderMs;
    role.inSync.learnLease(leftMs, clocks.holderMs);
    role.stream.leaseHeld(role.inSync.readers(clocks));
  }

  /**
   * Whether this replica may answer reads as if it were the primary: no delete that it lacks is acknowledged. To be
   * asked at each read.
   */
  hasReadLease(clocks: Clocks): boolean {
    return this.#role.kind === 'replica' && !this.#isRetired && this.#role.stream.hasReadLease(clocks);
  }

  /** False if a member of the in-sync set has been silent for too long. */
  mayWrite(clocks: Clocks): boolean {
    return this.#role.kind === 'primary' && this.#role.inSync.mayWrite(clocks);
  }

  /** Whether writes must wait for replicas. `wasFull`: whether they are waiting already. */
  isFull(clocks: Clocks, wasFull: boolean): boolean {
    const role = this.#role;
    if (role.kind !== 'primary') return false;
    return role.stream.isFull(clocks, wasFull, (life) => role.inSync.isLagging(life, clocks));
  }

  get backlog(): Pick<Backlog<W>, 'last' | 'count' | 'bytes' | 'maxBytes' | 'maxExtraBytes'> {
    return this.#backlog;
  }

  /** Adds a write that the primary has executed. Returns its offset. */
  append(write: W): number {
    assert(this.#role.kind === 'primary', 'a primary writes');
    return this.#role.stream.append(write);
  }

  /** The whole in-sync set has everything up to this offset. */
  get confirmed(): number {
    return this.#role.kind === 'primary' ? this.#role.inSync.confirmed : -1;
  }

  /**
   * This node is about to stop: it follows no primary any more. Returns changes to ask the register for, so that it is
   * not promoted.
   */
  retire(): TopologyChange[] {
    this.#isRetired = true;
    const { node, incarnation } = this.#options.self;
    const { shard } = this;
    if (this.role !== 'replica' || shard === undefined) return [];
    const { id, epoch, replicas } = shard;
    if (!replicas.some((one) => one.isInSync && isSameLife(one, this.#options.self))) return [];
    const replica = { node, incarnation };
    return [{ kind: 'replica-out-of-sync', shard: id, epoch, replica, reason: `${node} is shutting down` }];
  }

  requestAnswers(): void {
    if (this.#role.kind === 'primary') this.#role.stream.requestAnswers();
  }

  hadEverythingAt(replica: NodeLife, sinceMs: number): boolean {
    return this.#role.kind === 'primary' && this.#role.stream.completeUntilMs(replica) >= sinceMs;
  }

  /** The replicas of this primary. */
  followers(clocks: Clocks): ReplicaStatus[] {
    const role = this.#role;
    if (role.kind !== 'primary') return [];
    return role.shard.replicas.map((replica) => ({
      node: replica.node,
      isInSync: replica.isInSync,
      offset: role.stream.confirmed([replica]),
      lagMs: role.stream.lagMs(replica, clocks),
    }));
  }

  /** Takes in a committed topology. */
  learn(topology: Topology, clocks: Clocks): void {
    const before = this.#topology;
    if (topology.version <= (before?.version ?? 0)) return;
    this.#topology = topology;
    if (before !== undefined && this.startsOver(before, topology)) this.#startShard(0);
    const { self } = this.#options;
    const mine = topology.shards.find(({ primary, replicas }) =>
      [primary, ...replicas].some((life) => isSameLife(life, self)),
    );
    if (mine === undefined) {
      this.#held = this.held;
      this.#role = { kind: 'none' };
      this.#backlog.keptBehind = Number.POSITIVE_INFINITY;
      // The keys of a shard that has been removed are of no further use.
      if (this.#shardId !== 0 && !topology.shards.some(({ id }) => id === this.#shardId)) this.#startShard(0);
      return;
    }
    const isBehind = mine.replicas.some((replica) => !replica.isInSync && isSameLife(replica, self));
    if (isBehind && before !== undefined && gainsSlots(before, topology, mine.id))
      this.#gainedSlotsMs = clocks.holderMs;
    if (mine.id !== this.#shardId) this.#startShard(mine.id);
    const role = this.#role;
    if (isSameLife(mine.primary, self)) {
      if (role.kind === 'primary' && role.shard.epoch === mine.epoch) {
        role.shard = mine;
        role.inSync.agreed(mine, topology);
      } else {
        this.#role = this.#asPrimary(mine, topology, clocks);
      }
    } else if (
      role.kind !== 'replica' ||
      role.shard.epoch !== mine.epoch ||
      !isSameLife(role.shard.primary, mine.primary)
    ) {
      this.#role = this.#asReplica(mine, clocks);
    } else {
      role.shard = mine;
    }
  }

  /** The lost nodes may have acknowledged deletes without this copy, so no data outlives a recovery. */
  protected startsOver(before: Topology, next: Topology): boolean {
    return isAfterRecovery(next.version, before.version);
  }

  receive(
    from: NodeLife,
    message: ReplicationMessage<W>,
    clocks: Clocks,
    outbox: Outbox<ReplicationMessage<W>>,
  ): void {
    const role = this.#role;
    if (message.kind === 'replication/attach' && message.epoch > (this.shard?.epoch ?? 0)) {
      this.#early.set(from.node, { from, message });
      return;
    }
    // An attach message from an earlier incarnation must not start a full sync of the present one, which may be the
    // last complete copy.
    if (role.kind === 'primary' && this.isReplica(from))
      role.stream.receive(from, message, role.inSync.members, clocks, outbox);
    else if (role.kind === 'replica' && !this.#isRetired) role.stream.receive(from, message, clocks, outbox);
  }

  protected isReplica(from: NodeLife): boolean {
    return this.shard?.replicas.some((replica) => isSameLife(replica, from)) === true;
  }

  /** Part of a large message has arrived. */
  arriving(from: NodeLife, clocks: Clocks): void {
    if (this.#role.kind === 'replica') this.#role.stream.arriving(from, clocks);
  }

  /** A message could not be read. If it came from this replica's primary, returns the time until the next attempt. */
  refuse(from: NodeLife, clocks: Clocks): number | undefined {
    return this.#role.kind === 'replica' ? this.#role.stream.refuse(from, clocks) : undefined;
  }

  /** Returns changes to ask the register for. */
  tick(clocks: Clocks, outbox: Outbox<ReplicationMessage<W>>): TopologyChange[] {
    const role = this.#role;
    if (this.#early.size > 0) this.#retryEarly(clocks, outbox);
    if (role.kind === 'replica' && this.#isRetired) role.stream.release(clocks, outbox);
    else if (role.kind === 'replica') role.stream.tick(clocks, outbox);
    if (role.kind !== 'primary') return [];
    role.stream.tick(role.shard.replicas, clocks, outbox);
    return role.inSync.tick(clocks);
  }

  #retryEarly(clocks: Clocks, outbox: Outbox<ReplicationMessage<W>>): void {
    const early = [...this.#early.values()];
    this.#early.clear();
    for (const { from, message } of early) this.receive(from, message, clocks, outbox);
  }

  #asPrimary(shard: Shard, topology: Topology, clocks: Clocks): AsPrimary<W> {
    const { store, sizeOf, windowBytes, stats } = this.#options;
    // Another primary may have written since this topology was committed, so the copy stays as stale as it was until
    // the lease is held.
    const currentMs = clocks.holderMs - this.staleMs(clocks);
    let from = this.held;
    const isOfThisHistory = this.isOfHistory(shard, from);
    assert(
      isOfThisHistory || shard.beganEpoch === shard.epoch || from?.offset === 0,
      'a promoted node has a complete copy of this history',
    );
    if (!isOfThisHistory) {
      // The shard begins empty.
      store.clear();
      from = NOTHING;
    }
    from ??= NOTHING;
    if (this.#backlog.last !== from.offset) this.#backlog.restart(from.offset);
    const { isPart } = store;
    store.isPart = false;
    const stream = new PrimaryStream<W>(
      {
        shard: shard.id,
        takeover: { epoch: shard.epoch, from, isPart },
        store,
        backlog: this.#backlog,
        sizeOf,
        stats,
        ...(windowBytes !== undefined && { windowBytes }),
      },
      clocks,
    );
    const inSync = new InSyncSet({ stream, shard, topology });
    return { kind: 'primary', shard, stream, inSync, currentMs };
  }

  protected isOfHistory({ beganEpoch }: Shard, held: History | undefined): boolean {
    return held !== undefined && held.epoch >= beganEpoch;
  }

  #asReplica(shard: Shard, clocks: Clocks): Role<W> {
    const held = this.held;
    const currentMs = clocks.holderMs - this.staleMs(clocks);
    const { store } = this.#options;
    const { id, epoch, primary } = shard;
    this.#held = held;
    this.#backlog.keptBehind = Number.POSITIVE_INFINITY;
    if (primary === undefined) return { kind: 'none' };
    const stream = new ReplicaStream<W>(
      { shard: id, epoch, primary, store, backlog: this.#backlog, held, currentMs },
      clocks,
    );
    return { kind: 'replica', shard, stream };
  }

  #startShard(shardId: number): void {
    this.#options.store.clear();
    this.#backlog.restart(0);
    this.#held = NOTHING;
    this.#role = { kind: 'none' };
    this.#shardId = shardId;
  }
}
