/**
 * Decides whether this node serves a command.
 *
 *   command ─┬─ keys in different slots ──────────────────────────────> -CROSSSLOT
 *            ├─ slot of another shard; replica without READONLY ──────> -MOVED slot host:port
 *            ├─ slot without a primary ───────────────────────────────> -CLUSTERDOWN
 *            ├─ write without a lease, or replicas do not answer ─────> -CLUSTERDOWN, nothing was written
 *            ├─ read of data older than maxStaleMs ───────────────────> -CLUSTERDOWN
 *            └─ executed ──> acknowledgements.ts
 *
 * One check of the write lease covers up to CHECKED_WRITES writes of an event. That is safe because they take about
 * 100 us, and the lease has a margin of 20 ms. The check is repeated after a command that may have been slow, and before
 * replies are sent.
 *
 * When the node's shard, epoch or role changes, the gate ends everything that depends on them: held replies, blocked
 * clients, WATCH, client-side caches and subscriptions to shard channels.
 */
import { type Block, keySlot } from '../../../base/index.js';
import type { TagChangeKind } from '../../../cluster/index.js';
import { CommandKeys, type Request } from '../../../resp/index.js';
import type { Ref, Store } from '../../../store/index.js';
import type { TopologyNode } from '../../../topology/index.js';
import type { Acknowledgements } from '../../acknowledgements/acknowledgements.js';
import type { HeldReplies } from '../../acknowledgements/held-replies.js';
import { type CommandTraits, Trait } from '../../command-facts/command-traits.js';
import { changesData, readsOnly, writes } from '../../command-facts/data-changes.js';
import type { Config } from '../../config/config.js';
import type { Clock } from '../../config/options.js';
import type { Session } from '../../connection/session.js';
import type { Waits } from '../../dispatch/blocked-clients.js';
import { hasWildcardToken } from '../../dispatch/lease-tokens.js';
import type { Pauses } from '../../dispatch/pauses.js';
import type { Leases } from '../../keyspace/lease-sessions.js';
import type { Tracking } from '../../keyspace/tracking.js';
import type { Watches } from '../../keyspace/watches.js';
import type { PubSub } from '../../pubsub/pubsub.js';
import type { ClusterMember, Follower, MemberListener } from '../cluster-member.js';
import { ReplicaWaits } from './blocked-in-wait.js';
import { type ClusterError, clusterErrors, movedError, tagInScriptError } from './cluster-errors.js';
import { ClusterReplies } from './cluster-replies.js';
import { CopyReads, type CopyReadsNode } from './hot-key-replica-reads.js';
import { MoveGuard } from './move-guard.js';
import { TopologySubscribers, type TopologySubscribersNode } from './topology-subscribers.js';
import { TopologyView } from './topology-view.js';

/** The number of writes in one event that share a check of the write lease. */
const CHECKED_WRITES = 64;
/** A new primary usually has its write lease, and answers from its replicas, within this time. */
const NEW_PRIMARY_MS = 300;
/** How often to check whether waiting clients can continue. */
const RETRY_MS = 5;

/**
 * Smaller writes on a shared connection are not delayed for a replica, because the reads of other callers would wait behind them.
 * Their callers wait for the acknowledgement instead.
 */
const LARGE_WRITE_BYTES = 1024 * 1024;

const NO_SLOT = -1;
const CROSS_SLOT = -2;

/** Some clients fail on an empty reply to these, but ask another node after an error. */
const discoveryCommands: ReadonlySet<string> = new Set(['cluster|slots', 'cluster|shards', 'cluster|nodes']);

/** These commands must reach every shard, because the values with a tag can be in any slot. */
const tagCommands: ReadonlySet<string> = new Set(['lease.deltag', 'lease.expiretag']);

export interface GateNode extends TopologySubscribersNode, CopyReadsNode {
  readonly acks: Acknowledgements;
  readonly clock: Clock;
  readonly config: Pick<Config, 'maxStaleMs'>;
  readonly leases: Pick<Leases, 'moved' | 'table'>;
  readonly pauses: Pick<Pauses, 'release'>;
  readonly pubsub: Pick<PubSub, 'leaveShardChannels'>;
  readonly store: Store;
  readonly tracking: Pick<Tracking, 'flushed'>;
  readonly waits: Waits;
  readonly watches: Pick<Watches, 'breakAll'>;
  beginEvent(session: undefined): void;
  endEvent(): void;
}

export class Gate implements MemberListener {
  readonly member: ClusterMember;
  readonly replicaWaits: ReplicaWaits;
  readonly subscribers: TopologySubscribers;
  readonly copyReads: CopyReads;
  replies: ClusterReplies;
  view: TopologyView | undefined;
  /** Incremented whenever the shard, the epoch or the role changes. */
  roleVersion = 0;
  /** How often this node has changed from replica to primary. */
  promotions = 0;
  readonly #node: GateNode;
  readonly #keys = new CommandKeys();
  readonly #moveGuard: MoveGuard;
  /** The role and the shard as of the last call of `changed`. */
  #role: ClusterMember['role'] = 'none';
  #shard: ClusterMember['shard'];
  /** The primary of the only shard serves every slot, so it need not compute the slots of keys. */
  #servesAll = false;

  /** The number of further writes in this event that the last check of the write lease covers. */
  #checkedWrites = 0;
  /** How stale the reads of this event may be. It is computed when it is first needed. */
  #staleMs: number | undefined;
  /** The value of `canRead` at the last tick. */
  #couldRead = true;
  /** Until this monotonic time, requests wait instead of getting a temporary error. */
  #changeExpectedUntilMs = 0;
  #retryTimer: NodeJS.Timeout | undefined;

  constructor(node: GateNode, member: ClusterMember) {
    this.#node = node;
    this.member = member;
    this.replicaWaits = new ReplicaWaits(node.waits, member);
    this.subscribers = new TopologySubscribers(node);
    this.copyReads = new CopyReads(node, member, this.subscribers);
    this.replies = new ClusterReplies(member.self, undefined);
    this.#moveGuard = new MoveGuard(member, node.clock, () => this.hasRoom());
    member.listener = this;
  }

  get held(): HeldReplies {
    return this.#node.acks.held;
  }

  get isReplica(): boolean {
    return this.#role === 'replica';
  }

  /** True if this node's data is fresh enough to be read, or if the node has no shard. */
  get canRead(): boolean {
    return this.#role === 'none' || this.#readError() === undefined;
  }

  /** True if this replica has recently had everything that its primary wrote. */
  get isCaughtUp(): boolean {
    return this.member.staleMs() <= (this.view?.topology.maxUnreplicatedMs ?? 0);
  }

  /** Whether an entry is in a slot that this node does not serve. Such entries exist only while slots move. */
  isForeign(ref: Ref): boolean {
    return this.view?.hasSlot(this.#node.store.slotOf(ref)) !== true;
  }

  /** Returns the replicas of this primary, with their addresses. */
  followers(): (Follower & Pick<TopologyNode, 'host' | 'port'>)[] {
    const nodes = this.view?.own?.replicas ?? [];
    return this.member.followers.flatMap((follower) => {
      const node = nodes.find((one) => one.node === follower.node);
      return node === undefined ? [] : [{ ...follower, host: node.host, port: node.port }];
    });
  }

  /**
   * Announces that the role or the write lease will change soon. Until then, requests wait instead of getting a
   * temporary error, which most clients would pass on to the application.
   */
  expectChange(withinMs: number): void {
    const untilMs = this.#node.clock.monotonicMs() + withinMs;
    this.#changeExpectedUntilMs = Math.max(this.#changeExpectedUntilMs, untilMs);
  }

  /**
   * Returns whether the request waits instead of getting this error. A client that subscribes to the topology does not
   * wait for an expected change, because it knows when to retry.
   */
  shouldWait(session: Session, error: ClusterError): boolean {
    // The replicas answer, but are slow. They will soon have caught up or have left the in-sync set.
    if (error === clusterErrors.silentReplicas && this.member.isFull && !isShared(session)) return true;
    if (this.#moveGuard.delays(error, this.subscribers.has(session))) return true;
    if (this.#node.clock.monotonicMs() >= this.#changeExpectedUntilMs) return false;
    if (error.isTemporary !== true || this.subscribers.has(session)) return false;
    this.#retryTimer ??= setInterval(() => this.#retryWaiting(), RETRY_MS).unref();
    return true;
  }

  /**
   * Returns whether a transaction with WATCH ends as if a watched key had changed, instead of getting this error. After
   * CLUSTERDOWN or MOVED, ioredis sends the transaction again without its WATCH, and would overwrite concurrent changes.
   */
  abortsTransaction({ transaction, watched }: Session, error: ClusterError): boolean {
    if (transaction === undefined || watched === undefined || error === clusterErrors.crossSlot) return false;
    // A failover or a move breaks all watches. Otherwise, the key has never been here, and no retry would succeed.
    return error.movedSlot === undefined || watched.broken;
  }

  #retryWaiting(): void {
    const isPrimary = this.#role === 'primary';
    const isSettled = this.view !== undefined && !(isPrimary && this.member.writeProblem() !== undefined);
    if (!isSettled && this.#node.clock.monotonicMs() < this.#changeExpectedUntilMs) return;
    this.#changeExpectedUntilMs = 0;
    clearInterval(this.#retryTimer);
    this.#retryTimer = undefined;
    this.hasRoom();
  }

  /** Retries the requests that are waiting. */
  hasRoom(): void {
    this.#node.beginEvent(undefined);
    this.#node.pauses.release();
    this.#node.endEvent();
  }

  beginEvent(): void {
    this.#checkedWrites = 0;
    this.#staleMs = undefined;
    this.replicaWaits.beginEvent();
    this.member.setInEvent(true);
  }

  endEvent(): void {
    this.member.setInEvent(false);
  }

  /** Called after a command that may have been slow, so that the write lease is checked again. */
  recheckLease(): void {
    this.#checkedWrites = 0;
    this.#staleMs = undefined;
  }

  /** Returns an error, such as MOVED, if this node cannot serve the command. */
  routingError(session: Session, command: CommandTraits, request: Request): ClusterError | undefined {
    const { flags, keyAt } = command;
    if (keyAt === 0 || (flags & Trait.MAY_TAKE_AWAY) !== 0)
      return this.#unusualRoutingError(session, command, request);
    const slot = this.#servesAll ? 0 : keySlot(request.block, request.starts[keyAt], request.lengths[keyAt]);
    const changes = (flags & Trait.CHANGES) !== 0;
    const error = this.#errorFor(session, slot, flags, changes);
    // An unconditional store must not be skipped, so the client is told to try again.
    return error === clusterErrors.fillRefused && hasWildcardToken(request) ? clusterErrors.noLease : error;
  }

  #unusualRoutingError(session: Session, command: CommandTraits, request: Request): ClusterError | undefined {
    const { flags } = command;
    if ((flags & Trait.EXECUTES) !== 0) return this.#transactionError(session);
    if (this.view === undefined && discoveryCommands.has(command.name)) return clusterErrors.noTopology;
    if (command.name === 'scan' && this.#moveGuard.refusesScans()) return clusterErrors.scanDuringMove;
    return this.#errorFor(session, this.#slotOf(command, request), flags, changesData(command, request));
  }

  /**
   * Returns the error reply if a script may not execute this command here. The script was admitted as a whole, so only
   * its keys and tags are checked, which it need not have declared.
   */
  scriptError(session: Session, command: CommandTraits, request: Request): string | undefined {
    if (command.name === 'scan' && this.#moveGuard.refusesScans()) return clusterErrors.scanDuringMove.text;
    if (this.#servesAll) return undefined;
    const shards = this.view?.routes.length ?? 0;
    if (shards > 1 && tagCommands.has(command.name)) return tagInScriptError(command.name, shards);
    const { block, starts, lengths } = request;
    const servesKeys = this.#role === 'primary' || (this.#role === 'replica' && session.readOnly);
    const count = this.#keys.locate(command.spec, request, 'keys-and-channels');
    for (let k = 0; k < count; k++) {
      const i = this.#keys.arguments[k];
      if (!servesKeys || this.view?.hasSlot(keySlot(block, starts[i], lengths[i])) !== true)
        return clusterErrors.keyOfOtherShard.text;
    }
    return undefined;
  }

  /** Called after a command has changed the tags in its arguments. Returns an error if the client has to repeat it. */
  tagsChanged(session: Session, request: Request, kind: TagChangeKind): ClusterError | undefined {
    const isChecked = this.subscribers.checksFanOuts(session);
    for (let i = 1; i < request.count; i++) this.member.tagChanged({ tag: request.text(i), kind, isChecked });
    const mayMissShard = this.#moveGuard.hasJustFilledNewShard() && !this.subscribers.has(session);
    return mayMissShard ? clusterErrors.tagAfterMove : undefined;
  }

  /** A replica executes no writes, not even those without keys. */
  readOnlyError(session: Session, command: CommandTraits, request: Request): ClusterError | undefined {
    return this.#role === 'replica' && writes(session, command, request)
      ? clusterErrors.readOnlyReplica
      : undefined;
  }

  /** Whether this write waits until replicas have caught up. */
  mustWaitForReplicas(session: Session, command: CommandTraits, request: Request): boolean {
    if (!this.member.isFull || !writes(session, command, request)) return false;
    const last = request.count - 1;
    const bytes = request.starts[last] + request.lengths[last] - request.starts[0];
    return !isShared(session) || bytes >= LARGE_WRITE_BYTES;
  }

  #transactionError(session: Session): ClusterError | undefined {
    const { transaction } = session;
    if (transaction === undefined) return undefined;
    let slot = NO_SLOT;
    let changes = false;
    let onlyReads = true;
    let flags: number = Trait.MEASURED;
    for (let i = 0; i < transaction.commands.length; i++) {
      const command = transaction.commands[i];
      const request = transaction.request(i);
      const own = this.#slotOf(command, request);
      if (own !== NO_SLOT) slot = slot === NO_SLOT || slot === own ? own : CROSS_SLOT;
      const changesToo = changesData(command, request);
      changes ||= changesToo;
      flags |= command.flags & Trait.READONLY;
      onlyReads &&= readsOnly(command.flags, changesToo);
    }
    return this.#errorFor(session, slot, flags, changes, onlyReads);
  }

  #slotOf(command: CommandTraits, request: Request): number {
    if (command.spec.keys === undefined) return NO_SLOT;
    const count = this.#keys.locate(command.spec, request, 'keys-and-channels');
    let slot = NO_SLOT;
    for (let k = 0; k < count; k++) {
      const i = this.#keys.arguments[k];
      const own = keySlot(request.block, request.starts[i], request.lengths[i]);
      if (slot !== NO_SLOT && slot !== own) return CROSS_SLOT;
      slot = own;
    }
    return slot;
  }

  #errorFor(
    session: Session,
    slot: number,
    flags: number,
    changes: boolean,
    onlyReads?: boolean,
  ): ClusterError | undefined {
    if (slot < 0) {
      if (slot === CROSS_SLOT) return clusterErrors.crossSlot;
      if (changes) return this.#role === 'replica' ? undefined : this.#writeError(flags);
      // A command without keys, such as SCAN, may still read this node's data.
      return (flags & Trait.READONLY) !== 0 && this.#role !== 'none' ? this.#readError() : undefined;
    }
    const { view } = this;
    if (view === undefined) return clusterErrors.noTopology;
    const route = view.routeOf(slot);
    // Shard channels need no write lease. Clients subscribe on the node that is listed for the slot, and are
    // unsubscribed when the slot moves.
    if ((flags & Trait.SHARD_CHANNEL) !== 0 && route.listed.node === view.self.node) return undefined;
    if (route === view.own) {
      if (this.#role === 'primary') return changes ? this.#writeError(flags) : this.#readError();
      const canBeHere = onlyReads ?? readsOnly(flags, changes);
      if (this.#role === 'replica' && session.readOnly && canBeHere) return this.#readError();
    }
    const { primary } = route;
    // Clients cannot be sent to a former incarnation of this node.
    if (primary === undefined || primary.node === view.self.node) return clusterErrors.notServed;
    return movedError(slot, primary);
  }

  #writeError(flags: number): ClusterError | undefined {
    if (this.#checkedWrites > 0) {
      this.#checkedWrites--;
      return undefined;
    }
    if (this.#role !== 'primary')
      return this.view === undefined ? clusterErrors.noTopology : clusterErrors.noShard;
    const problem = this.member.writeProblem();
    if (problem !== undefined) {
      if ((flags & Trait.ADDS) !== 0) return clusterErrors.fillRefused;
      return problem === 'lease' ? clusterErrors.noLease : clusterErrors.silentReplicas;
    }
    this.#checkedWrites = (flags & Trait.MEASURED) === 0 ? CHECKED_WRITES - 1 : 0;
    return undefined;
  }

  #readError(): ClusterError | undefined {
    this.#staleMs ??= this.member.staleMs();
    if (!Number.isFinite(this.#staleMs)) return clusterErrors.incompleteCopy;
    return this.#staleMs <= this.#node.config.maxStaleMs ? undefined : clusterErrors.stale;
  }

  /**
   * Returns how stale a read may be now, in whole milliseconds, or undefined if it is current. A read is current on a
   * primary that holds its write lease. It is also current on a replica with a read lease if `isAwaited` is true, which
   * means that writes of the key wait for the replicas.
   */
  possibleStalenessMs(isAwaited: boolean): number | undefined {
    if (isAwaited && this.#role === 'replica' && this.member.hasReadLease()) return undefined;
    this.#staleMs ??= this.member.staleMs();
    if (this.#staleMs === 0 && this.#role === 'primary') return undefined;
    return Number.isFinite(this.#staleMs) ? Math.ceil(this.#staleMs) : Number.MAX_SAFE_INTEGER;
  }

  confirmed(): void {
    const node = this.#node;
    node.beginEvent(undefined);
    this.held.release();
    this.replicaWaits.askAgain();
    node.endEvent();
  }

  changed(): void {
    const node = this.#node;
    const { role, shard, topology, self, deadNodes } = this.member;
    const before = this.view;
    node.beginEvent(undefined);
    if (topology !== undefined && (topology !== before?.topology || deadNodes !== before.deadNodes)) {
      this.view = new TopologyView(topology, self, deadNodes);
      this.replies = new ClusterReplies(self, this.view);
      if (topology !== before?.topology) this.subscribers.push(topology.version);
    }
    const hadOwnKeys = this.#role === 'primary' && shard?.id === this.#shard?.id;
    const gainsKeys = !hadOwnKeys || (before !== undefined && this.view?.losesSlotsTo(before) === true);
    if (role === 'primary' && gainsKeys && topology?.version !== 1) node.leases.table.marks.lose();
    const hasNewRole =
      role !== this.#role || shard?.id !== this.#shard?.id || shard?.epoch !== this.#shard?.epoch;
    if (role === 'primary' && this.#role === 'replica') this.promotions++;
    this.#role = role;
    this.#servesAll = role === 'primary' && this.view?.own !== undefined && this.view.routes.length === 1;
    this.#shard = shard === undefined ? undefined : { id: shard.id, epoch: shard.epoch };
    if (hasNewRole) {
      this.roleVersion++;
      node.leases.moved(shard?.id ?? 0, shard?.epoch ?? 0);
      this.replicaWaits.askAgain();
      if (role === 'primary') {
        this.expectChange(NEW_PRIMARY_MS);
        // The first primary of a cluster has no predecessor whose values could still be read.
        if (topology?.version !== 1) {
          node.acks.begin();
          this.copyReads.tookOver();
        }
      }
    }
    const hasLostSlots = this.view !== undefined && before?.losesSlotsTo(this.view) === true;
    if (role === 'primary' && before?.own !== undefined) {
      // Near caches may still hold the keys of new slots under read leases from the source, as after a failover.
      if (this.view?.losesSlotsTo(before) === true) node.acks.begin();
      if (hasLostSlots && topology !== undefined) this.#moveGuard.slotsLeft(before.topology, topology);
    }
    if (hasNewRole || hasLostSlots) {
      // Keys may change elsewhere from now on.
      node.tracking.flushed();
      node.watches.breakAll();
    }
    if (hasNewRole || this.view !== before)
      node.pubsub.leaveShardChannels((channel) => this.#hasChannel(channel));
    // This comes last, because released sessions continue immediately and must see the new state.
    if (hasNewRole) this.held.fail();
    else this.held.check();
    node.endEvent();
  }

  /**
   * Called regularly. When this node stops serving reads, it invalidates the values that clients have cached from it.
   */
  tick(): void {
    this.held.check();
    const { canRead } = this;
    if (this.#couldRead && !canRead) this.#node.tracking.flushed();
    this.#couldRead = canRead;
    this.copyReads.update();
  }

  /** Called when the session is closed or reset. */
  forget(session: Session): void {
    this.subscribers.forget(session);
    this.replicaWaits.forget(session);
  }

  #hasChannel(channel: Block): boolean {
    const { view } = this;
    return view?.routeOf(keySlot(channel, 0, channel.bytes.length)).listed.node === view?.self.node;
  }
}

/** A client asks for pushed acknowledgements because many callers share its connection, as those of the library do. */
function isShared({ pushedAcks }: Session): boolean {
  return pushedAcks !== undefined;
}
