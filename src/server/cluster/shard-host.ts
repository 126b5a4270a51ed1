/**
 * A node's copy of a shard: connects the agent, the replication protocol (ShardCopy) and the store. The simulator
 * drives the same parts in test/sim/cluster/simulated-node.ts.
 *
 *   AgentClient <──topology, proposals──> ShardCopy ──role, writes to apply──> ShardStore
 *   DataStreams <──messages─────────────>    │    <──captured changes────────
 *                                            └──confirmed, changed──> gate
 *
 * While slots move between shards, move/move-host.ts sends and receives their keys on the same streams.
 *
 * - All changes since the last flush are one write of the stream.
 * - Changes are flushed before ShardCopy learns a new epoch, so that no change counts in a later epoch than its own.
 * - The permission to write is never remembered: each use checks the lease.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import {
  type Clocks,
  type MoveMessage,
  type MoveStatus,
  type Outbox,
  PrimaryBalancer,
  type ReplicationMessage,
  ShardCopy,
  type TagChange,
} from '../../cluster/index.js';
import type { NodeId, NodeLife, SlotSpan, Topology, TopologyNode } from '../../topology/index.js';
import { BusError } from '../bus/bus-error.js';
import { TICK_MS as NODE_TICK_MS } from '../cron.js';
import type { Publication } from '../pubsub/publication-codec.js';
import { Publications, type PublicationsNode } from '../pubsub/publications.js';
import type { AgentClient } from './agent/main/agent-client.js';
import type { ClusterMember, Follower, MemberListener } from './cluster-member.js';
import type { DataStreams } from './data-streams.js';
import { decodeMove, isMoveMessage } from './move/move-codec.js';
import { MoveHost, type MoveHostNode } from './move/move-host.js';
import { type EffectGroup, groupBytes, groupMemory, releaseGroup } from './replication/effects.js';
import { FlushScheduler } from './replication/flush-scheduler.js';
import { RefusalLog } from './replication/refusal-log.js';
import { encodeToSend, ReplicationDecoder } from './replication/replication-codec.js';
import { backlogBudget, ShardStore, type ShardStoreNode } from './replication/shard-store.js';
import { SlowReplicas } from './replication/slow-replicas.js';
import { handOver, waitForHeldReplies } from './run-hand-over.js';

const TICK_MS = 50;
/** A copy that is healthy, and has had no write for this long, has no timer of its own. It ticks with the node instead. */
const CALM_AFTER_MS = 1_000;
/** With ticks of the node, a healthy replica lags by less than this. */
const CALM_LAG_MS = 240;
/** This thread has stalled if a tick is this late. */
const STALL_MS = TICK_MS;
/** How long writes wait after a stall. Removing a failed replica from the in-sync set can then take over a second. */
const CATCH_UP_MS = 2_000;
/** A hand-over succeeds or fails within this time. */
const HAND_OVER_MS = 1_000;
/** How long a node that shuts down waits for the register. */
const RETIRE_MS = 2 * HAND_OVER_MS;
/** All nodes know a committed change within this time. */
const COMMIT_MS = 250;

type Message = ReplicationMessage<EffectGroup>;
export type ShardAgent = Pick<AgentClient, keyof AgentClient>;
export type ShardStreams = Pick<DataStreams, keyof DataStreams>;

const noListener: MemberListener = { confirmed() {}, hasRoom() {}, changed() {} };

export interface ShardHostNode extends ShardStoreNode, PublicationsNode, MoveHostNode {
  readonly gate: MoveHostNode['gate'];
}

export class ShardHost implements ClusterMember {
  readonly self: TopologyNode;
  readonly agent: ShardAgent;
  readonly streams: ShardStreams;
  readonly copy: ShardCopy<EffectGroup>;
  listener: MemberListener = noListener;
  deadNodes: ReadonlySet<string> = new Set();
  isFull = false;
  readonly #node: ShardHostNode;
  readonly #store: ShardStore;
  readonly #moves: MoveHost;
  readonly #balancer: PrimaryBalancer;
  readonly #decoder = new ReplicationDecoder();
  readonly #refusals: RefusalLog;
  readonly #slowReplicas: SlowReplicas;
  readonly #publications: Publications;
  readonly #outbox: Outbox<Message>;
  /** Attach requests to be answered in the next turn of the loop. */
  readonly #attaches = new Map<NodeId, { readonly from: NodeLife; readonly message: Message }>();
  #isRunning = false;
  #timer: NodeJS.Timeout | undefined;
  #calmAtMs = 0;
  #tickedOffset = 0;
  #tickedMs = Number.POSITIVE_INFINITY;
  /** The time of the last tick that followed a stall. */
  #stalledMs = Number.NEGATIVE_INFINITY;
  readonly #flushes = new FlushScheduler(() => this.flush());
  /** A copy of `copy.confirmed`, which takes too long to compute for each reply. */
  #confirmed = -1;
  #heldLease = false;
  #handOver: Promise<string | undefined> | undefined;
  /** Writes are blocked until the lease is released. */
  #isHandingOver = false;

  constructor(node: ShardHostNode, agent: ShardAgent, streams: ShardStreams) {
    this.#node = node;
    this.agent = agent;
    this.streams = streams;
    this.self = agent.self;
    this.#refusals = new RefusalLog(agent.log);
    this.#slowReplicas = new SlowReplicas(agent.log);
    const backlogBytes = backlogBudget(node.store.maxBytes);
    this.#store = new ShardStore(node, backlogBytes);
    this.#store.onChanged = () => this.#flushes.wrote(this.#store.changeCount);
    this.#store.takesReads = () => this.isActive();
    this.copy = new ShardCopy<EffectGroup>({
      self: agent.self,
      store: this.#store,
      sizeOf: groupBytes,
      memoryOf: groupMemory,
      dropped: releaseGroup,
      backlogBytes,
      stats: node.stats,
    });
    this.#store.backlog = this.copy.backlog;
    this.#moves = new MoveHost(node, this, this.#store);
    this.#balancer = new PrimaryBalancer(agent.self);
    this.#outbox = {
      send: (to, message) => streams.sendReplication(to, encodeToSend(message, streams.room)),
      persist() {},
      sendAfterPersist() {},
      note: (text) => agent.log.info(text),
    };
    agent.onTopology = (topology) => this.#learn(topology);
    streams.onReplication = (from, bytes) => this.#receive(from, bytes);
    streams.onReplicationProgress = (from) => this.copy.arriving(from, this.#clocks());
    this.#publications = new Publications(node, agent.log, (to, batch) =>
      streams.sendPublications(to, batch),
    );
    streams.onPublications = (from, batch) => {
      const deliver = this.#publications.receive(from, batch);
      return () => this.#event(deliver);
    };
    streams.onPublicationsDropped = (count) => void (node.stats.publicationsDropped += count);
    agent.onDeadNodes = (nodes) => {
      this.deadNodes = new Set(nodes);
      this.#updateReceivers();
      this.listener.changed();
    };
  }

  start(): void {
    if (this.agent.topology !== undefined) this.#learn(this.agent.topology);
    this.#isRunning = true;
    this.#stayAlert();
  }

  onNodeTick(): void {
    if (this.#isRunning && this.#timer === undefined) this.#tick();
  }

  get topology(): Topology | undefined {
    return this.agent.topology;
  }

  get role(): 'none' | 'primary' | 'replica' {
    return this.copy.role;
  }

  get shard(): { readonly id: number; readonly epoch: number } | undefined {
    return this.copy.shard;
  }

  setInEvent(isInEvent: boolean): void {
    this.agent.setInEvent(isInEvent);
  }

  holdsLease(): boolean {
    const { role, shard } = this.copy;
    return role === 'primary' && shard !== undefined && this.agent.lease.mayWrite(shard.id, shard.epoch);
  }

  /** Returns whether this node holds the write lease, and is not handing its shard over. */
  isActive(): boolean {
    return !this.#isHandingOver && this.holdsLease();
  }

  /** True while the reply to a write waits for replicas or near caches. */
  get hasHeldReplies(): boolean {
    return this.#node.gate?.held.isWaiting === true;
  }

  writeProblem(): 'lease' | 'replicas' | undefined {
    if (!this.holdsLease()) return 'lease';
    if (this.#isHandingOver || this.#moves.mover.pausesWrites) return 'replicas';
    if (this.copy.mayWrite(this.agent.lease)) return undefined;
    // A stalled primary cannot hear its replicas, so healthy ones seem to be silent. Writes then wait instead of failing.
    const nowMs = this.agent.lease.monotonicMs;
    this.#node.gate?.expectChange(this.#lastStallMs(nowMs) + CATCH_UP_MS - nowMs);
    return 'replicas';
  }

  staleMs(): number {
    return this.holdsLease() ? 0 : this.copy.staleMs(this.#clocks());
  }

  hasReadLease(): boolean {
    return this.copy.hasReadLease(this.#clocks());
  }

  arrivingSlots(): readonly SlotSpan[] | undefined {
    return this.#moves.mover.arrivingSlots(this.#clocks());
  }

  get isGivingSlots(): boolean {
    return this.#moves.mover.pausesWrites;
  }

  tagChanged(change: TagChange): void {
    this.#moves.mover.tagChanged(change, this.#clocks());
  }

  /** The step of a resize that is in progress, if this node is the primary of its source. */
  get moveStatus(): MoveStatus | undefined {
    return this.#moves.mover.status(this.#clocks());
  }

  get lacksRoomForMove(): boolean {
    return this.#moves.mover.lacksRoom;
  }

  get offset(): number {
    return this.#store.isPrimary ? this.#store.offset : (this.copy.held?.offset ?? 0);
  }

  get confirmed(): number {
    return this.#confirmed;
  }

  get followers(): readonly Follower[] {
    return this.copy.followers(this.#clocks());
  }

  forward(publication: Publication): void {
    this.#publications.forward(publication);
  }

  /** Hands the shard over to `to`, or to any in-sync replica. Resolves with the reason if it fails. */
  async handOver(to?: NodeId, reason?: string): Promise<string | undefined> {
    if (this.#handOver !== undefined) return 'a hand-over is in progress already';
    this.#handOver = this.#blockWrites().then(() => handOver(this, to, reason));
    try {
      return await this.#handOver;
    } finally {
      this.#handOver = undefined;
      this.#isHandingOver = false;
    }
  }

  async #blockWrites(): Promise<void> {
    if (this.hasHeldReplies) await waitForHeldReplies(this);
    this.#isHandingOver = true;
    this.#node.gate?.expectChange(HAND_OVER_MS);
  }

  /** From now on the lease decides about writes: a new one may come before the outcome of the hand-over. */
  released(): void {
    this.#isHandingOver = false;
  }

  /**
   * Leaves the in-sync set before a shutdown, so that no primary waits for this replica or hands its shard over to it.
   * It may have become primary before that.
   */
  async retire(): Promise<void> {
    const changes = this.copy.retire();
    if (changes.length === 0) return;
    const late = sleep(RETIRE_MS, undefined, { ref: false });
    const outcome = await Promise.race([this.agent.propose(changes), late]);
    // Refused because the shard has a new epoch, of which this node will hear soon.
    if (outcome?.kind !== 'done') await sleep(COMMIT_MS);
  }

  close(): Promise<void> {
    this.#stop();
    return this.agent.close();
  }

  kill(): Promise<void> {
    this.#stop();
    return this.agent.kill();
  }

  #stop(): void {
    this.#isRunning = false;
    clearInterval(this.#timer);
    this.#flushes.stop();
    this.#moves.stop();
    void this.streams.close();
  }

  #tick(): void {
    this.agent.alive();
    const nowMs = this.#clocks().monotonicMs;
    this.streams.tick(nowMs);
    this.#stalledMs = this.#lastStallMs(nowMs);
    this.#tickedMs = nowMs;
    const holdsLease = this.#updateLease();
    const isLost = this.#heldLease && !holdsLease;
    this.#heldLease = holdsLease;
    if (isLost) this.listener.changed();
    this.flush();
    this.#slowReplicas.tick(this.followers, this.offset, nowMs, this.#stalledMs);
    const successor = this.#balancer.tick(this.topology, this.#clocks());
    if (successor !== undefined) void this.#balance(successor);
    if (!this.#isQuiet()) this.#stayAlert();
    else if (nowMs >= this.#calmAtMs) {
      clearInterval(this.#timer);
      this.#timer = undefined;
    }
    this.#tickedOffset = this.offset;
  }

  #isQuiet(): boolean {
    if (this.offset !== this.#tickedOffset || this.#moves.mover.isMoving) return false;
    if (this.role !== 'primary') return this.role === 'none' || this.staleMs() < 2 * CALM_LAG_MS;
    return this.#heldLease && this.followers.every(({ isInSync, lagMs }) => isInSync && lagMs < CALM_LAG_MS);
  }

  #stayAlert(): void {
    const nowMs = this.#clocks().monotonicMs;
    this.#calmAtMs = nowMs + CALM_AFTER_MS;
    if (this.#isRunning) this.#timer ??= setInterval(() => this.#tick(), TICK_MS);
  }

  /** Returns the last time at which this thread was stalled, which is now if a tick is overdue. */
  #lastStallMs(nowMs: number): number {
    const intervalMs = this.#timer === undefined ? NODE_TICK_MS : TICK_MS;
    return nowMs - this.#tickedMs > intervalMs + STALL_MS ? nowMs : this.#stalledMs;
  }

  async #balance(successor: NodeId): Promise<void> {
    const problem = await this.handOver(
      successor,
      'this spreads the primaries more evenly over the machines',
    );
    if (problem !== undefined)
      this.agent.log.info(`A hand-over to spread the primaries has failed, and will be retried: ${problem}.`);
  }

  /** Tells the copy how long the lease lasts, by the clocks that were read for it. */
  #updateLease(): boolean {
    const { lease } = this.agent;
    const holdsLease = this.holdsLease();
    if (holdsLease) this.copy.learnLease(lease.leftMs, lease);
    return holdsLease;
  }

  #learn(topology: Topology): void {
    this.#stayAlert();
    this.#updateReceivers();
    this.#event(() => {
      this.#updateLease();
      this.#store.flush();
      const { role, shard: before } = this.copy;
      this.copy.learn(topology, this.#clocks());
      const { shard } = this.copy;
      if (this.copy.role !== role || shard?.id !== before?.id || shard?.epoch !== before?.epoch)
        this.#takeRole();
      this.#moves.learn(topology);
      this.listener.changed();
    });
    this.flush();
  }

  /** Publications go to all other live nodes that hold data. */
  #updateReceivers(): void {
    const nodes = this.topology?.nodes ?? [];
    this.#publications.nodes = nodes
      .filter(({ node, holdsData }) => holdsData && node !== this.self.node && !this.deadNodes.has(node))
      .map(({ node }) => node);
  }

  #takeRole(): void {
    this.#confirmed = -1;
    this.#heldLease = false;
    this.#store.setRole(this.copy.role === 'primary' ? (group) => this.#append(group) : undefined);
  }

  #append(group: EffectGroup): number {
    this.#moves.mover.wrote(group);
    const offset = this.copy.append(group);
    if (!this.isFull && this.copy.isFull(this.#clocks(), false)) {
      this.isFull = true;
      this.flushSoon();
    }
    return offset;
  }

  /** Never called within a command, since waiting clients continue at once. */
  #updateIsFull(): void {
    const wasFull = this.isFull;
    this.isFull = this.copy.isFull(this.#clocks(), wasFull);
    if (wasFull && !this.isFull) this.listener.hasRoom();
  }

  #receive(from: NodeLife, bytes: Uint8Array): void {
    let message: Message | MoveMessage<EffectGroup>;
    // Validating a large collection can take seconds, which outside of an event would count as a hang.
    this.setInEvent(true);
    try {
      message = isMoveMessage(bytes) ? decodeMove(bytes) : this.#decoder.decode(bytes);
    } catch (error) {
      if (!(error instanceof BusError)) throw error;
      const clocks = this.#clocks();
      this.#refusals.refused(from.node, error, this.copy.refuse(from, clocks), clocks.monotonicMs);
      return;
    } finally {
      this.setInEvent(false);
    }
    if (message.kind === 'replication/attach') this.#queueAttach(from, message);
    else if (message.kind === 'replication/batch' || message.kind === 'replication/done')
      this.#handle(from, message);
    else this.#event(() => this.#moves.receive(from, message));
  }

  #handle(from: NodeLife, message: Message): void {
    this.#event(() => {
      // The message may cut a slice of a full sync. All changes that the slice shows must be in the stream before it,
      // or the replica would report a lower offset than its data has, and continue from there if promoted.
      if (this.#store.isSyncing || message.kind === 'replication/attach') this.#store.flush();
      this.copy.receive(from, message, this.#clocks(), this.#outbox);
      if (this.copy.role === 'primary') this.#reportConfirmed();
    });
    this.#updateIsFull();
    // A move may be waiting for this replica.
    if (this.#moves.mover.isMoving) this.flushSoon();
  }

  /**
   * Answers the last attach request of each node, in the next turn. A replica repeats its request while this thread is
   * busy, for example with a very large value; answering each with that value would keep it busy.
   */
  #queueAttach(from: NodeLife, message: Message): void {
    if (this.#attaches.size === 0) {
      setImmediate(() => {
        const attaches = [...this.#attaches.values()];
        this.#attaches.clear();
        for (const attach of attaches) this.#handle(attach.from, attach.message);
      });
    }
    this.#attaches.set(from.node, { from, message });
  }

  flushSoon(): void {
    this.#flushes.flushSoon();
  }

  /** Sends all changes to replicas, and proposes the topology changes that the copy asks for. */
  flush(): void {
    this.#store.flush();
    this.#moves.advance();
    this.#advance();
    this.#updateIsFull();
  }

  #advance(): void {
    for (const change of this.copy.tick(this.#clocks(), this.#outbox)) void this.agent.propose([change]);
    if (this.copy.role === 'primary' && this.copy.confirmed !== this.#confirmed) this.#reportConfirmed();
  }

  #reportConfirmed(): void {
    this.#confirmed = this.copy.confirmed;
    this.listener.confirmed();
  }

  #event<T>(work: () => T): T {
    this.#node.beginEvent(undefined);
    const result = work();
    this.#node.endEvent();
    return result;
  }

  #clocks(): Clocks {
    return this.agent.lease.readClocks();
  }
}
