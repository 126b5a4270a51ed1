/**
 * Creates and connects the parts of one node. Only this file and node.ts know all of them.
 *
 *   listener --> sessions --> intake --> dispatch --> commands --> store
 *                                                        |           | evicted, expired
 *                   outbox <-- limits                    +--> keyspace --> watches, tracking, leases --> outbox
 *                                                        +--> pubsub, monitors ----------------> outbox
 *
 * Each event, such as received bytes or a tick, is enclosed in `beginEvent`, which reads the clock, and `endEvent`, which
 * sends the event's output. As in Redis, replies to requests are sent at the end of the event loop iteration, because
 * waking a client once for many replies is cheaper than waking it for each.
 */

import { randomBytes, randomInt } from 'node:crypto';
import type { Socket } from 'node:net';
import { KeyHash, Random, readableBytes } from '../base/index.js';
import { ReadLeases } from '../cluster/index.js';
import { isSet } from '../collections/index.js';
import { BlockPool, type RequestReader } from '../resp/index.js';
import { DATABASE_COUNT, Store } from '../store/index.js';
import { Acknowledgements } from './acknowledgements/acknowledgements.js';
import { DeleteDelays } from './acknowledgements/delete-delays.js';
import { AclLog } from './acl/acl-log.js';
import { UserTable } from './acl/user-table.js';
import type { ClusterAdmin } from './cluster/cluster-admin.js';
import type { ClusterMember } from './cluster/cluster-member.js';
import type { ShardStore } from './cluster/replication/shard-store.js';
import { Gate } from './cluster/serving/gate.js';
import { collectGarbage } from './collect-garbage.js';
import { pushValue } from './commands/data/push-value.js';
import { handlers } from './commands/handlers.js';
import { AddressSpace } from './config/address-space.js';
import { Config, trackingBudget } from './config/config.js';
import { type Clock, type Log, OptionsError, type ResolvedNodeOptions } from './config/options.js';
import { Limits } from './connection/limits.js';
import { Outbox } from './connection/outbox.js';
import { NodeMode, Session } from './connection/session.js';
import { SessionTable } from './connection/session-table.js';
import type { Wire } from './connection/wire.js';
import { Cron } from './cron.js';
import { Waits } from './dispatch/blocked-clients.js';
import { buildCommands } from './dispatch/command.js';
import type { CommandNode, CommandSession } from './dispatch/command-node.js';
import { Intake } from './dispatch/intake.js';
import { Pauses } from './dispatch/pauses.js';
import { UnsupportedCalls } from './dispatch/unsupported-calls.js';
import { pushBusyKey } from './keyspace/busy-key.js';
import { HotKeys } from './keyspace/hot-key-sampler.js';
import { Keyspace } from './keyspace/keyspace.js';
import { Leases } from './keyspace/lease-sessions.js';
import { NextValues } from './keyspace/next-values.js';
import { OpenCollections } from './keyspace/open-collections.js';
import { Tracking } from './keyspace/tracking.js';
import { ALL_DATABASES, Watches } from './keyspace/watches.js';
import { MemoryReturn, MIN_CHUNK_BYTES } from './memory-return.js';
import { EMPTY_HOST_REPORT, type HostReport } from './observe/host-report.js';
import { Latency } from './observe/latency.js';
import { Monitors } from './observe/monitors.js';
import { RefusedWrites } from './observe/refused-writes.js';
import { Slowlog } from './observe/slowlog.js';
import { Stats } from './observe/stats.js';
import { PubSub } from './pubsub/pubsub.js';
import { Scripts } from './scripts/scripts.js';

/** If the threshold of the slow log or of LATENCY is below this, every command is timed. */
const MEASURE_ALL_BELOW_US = 1000;

/** The most calls of `store.reclaim` after memory outside the store has grown. The cron reclaims the rest. */
const EXTERNAL_SLICES = 4;

export class NodeRuntime implements CommandNode {
  readonly options: ResolvedNodeOptions;
  currentOptions: ResolvedNodeOptions;
  readonly clock: Clock;
  readonly log: Log;
  readonly runId = randomBytes(20).toString('hex');
  readonly nodeId = randomBytes(20).toString('hex');
  readonly shardId = randomBytes(20).toString('hex');
  readonly startedWallMs: number;
  readonly startedMs: number;

  readonly config: Config;
  readonly addressSpace: AddressSpace;
  readonly users = new UserTable(this);
  readonly aclLog = new AclLog(this);
  readonly stats = new Stats();
  readonly unsupportedCalls = new UnsupportedCalls();
  readonly refusedWrites = new RefusedWrites(this);
  hostReport = (): HostReport => EMPTY_HOST_REPORT;
  readonly store: Store;
  readonly watches = new Watches();
  /** Assumes that no earlier read leases exist, until `Acknowledgements.begin` says otherwise. */
  readonly readLeases = new ReadLeases(Number.NEGATIVE_INFINITY);
  readonly deleteDelays = new DeleteDelays(this);
  readonly tracking: Tracking;
  readonly leases: Leases;
  readonly nextValues = new NextValues(pushValue);
  readonly keyspace: Keyspace;
  readonly hotKeys: HotKeys;
  readonly pubsub: PubSub;
  readonly scripts: Scripts;
  readonly commands = buildCommands(handlers);
  readonly blocks = new BlockPool();
  readonly sessions: SessionTable<CommandSession>;
  readonly limits = new Limits(this);
  readonly outbox = new Outbox(this.limits, this.blocks);
  readonly intake = new Intake(this);
  readonly monitors = new Monitors(this);
  readonly pauses = new Pauses(this);
  readonly waits = new Waits(this);
  readonly slowlog = new Slowlog(this);
  readonly latency: Latency;
  readonly collections: OpenCollections;
  readonly memoryReturn: MemoryReturn;
  readonly cron = new Cron(this);

  modes = 0;
  acks = new Acknowledgements(this);
  /** `shardStore`, `gate` and `admin` are undefined on a standalone node. */
  shardStore: ShardStore | undefined;
  gate: Gate | undefined = undefined;
  admin: ClusterAdmin | undefined = undefined;
  current: Session | undefined = undefined;
  markMs = 0;
  measuredMs = 0;
  /** The monotonic time of the last tick. Use it where reading the clock would cost too much. */
  tickMs: number;
  port = 0;
  /** Set by `startNode`. */
  requestShutdown: () => void = () => {};
  logLevel = 'notice';
  readonly #resumable: CommandSession[] = [];
  #isResuming = false;
  #turnEnd: NodeJS.Immediate | undefined = undefined;

  constructor(options: ResolvedNodeOptions, maxMemoryBytes: number) {
    this.options = options;
    this.currentOptions = options;
    this.clock = options.clock;
    this.log = options.log;
    this.startedWallMs = this.clock.wallMs();
    this.startedMs = this.clock.monotonicMs();
    this.tickMs = this.startedMs;
    const random = new Random(randomInt(2 ** 32));
    this.config = new Config(options, maxMemoryBytes);
    this.addressSpace = new AddressSpace(options.cluster !== undefined);
    this.#fitIntoAddressSpace(maxMemoryBytes);
    const hash = new KeyHash(randomInt(2 ** 32) | 0, randomInt(2 ** 32) | 0);
    this.store = new Store({
      maxBytes: maxMemoryBytes,
      hash,
      random,
      eviction: options.eviction,
      estimatesMisses: true,
      minChunkBytes: MIN_CHUNK_BYTES,
    });
    this.collections = new OpenCollections(this.store, new Random(randomInt(2 ** 32)));
    this.memoryReturn = new MemoryReturn(this.store, collectGarbage);
    this.store.now = this.startedWallMs;
    const trackingBytes = trackingBudget(options.trackingTableBytes, maxMemoryBytes);
    this.tracking = new Tracking(this, trackingBytes, random);
    this.leases = new Leases(this, maxMemoryBytes);
    this.keyspace = new Keyspace(this.store, this.watches, this.tracking, this.leases.table);
    this.keyspace.events.parse(options.notifyKeyspaceEvents)?.();
    this.keyspace.onCollectionEvicted = (ref) => this.stats.countEviction(this.collections.kindOf(ref));
    this.store.isSet = (ref) => isSet(this.collections.kindOf(ref));
    this.hotKeys = new HotKeys(this, hash, random);
    this.hotKeys.busyKey.onWarning = (found) => pushBusyKey(found, this.sessions.all(), this.outbox);
    this.keyspace.onFlushing = (db) => this.hotKeys.forget(db === ALL_DATABASES ? undefined : db);
    this.pubsub = new PubSub(this);
    this.scripts = new Scripts(this, maxMemoryBytes);
    this.sessions = new SessionTable(this);
    this.latency = new Latency(options.latencyThresholdMs, () => this.clock.wallMs());
    this.refreshMeasuring();
    const { password, secondaryPassword, aclFile } = options;
    const problems = this.users.configure({ password, secondaryPassword, aclFile });
    if (problems.length > 0) throw new OptionsError(problems);
  }

  enterCluster(member: ClusterMember, admin?: ClusterAdmin): void {
    this.admin = admin;
    this.acks = new Acknowledgements(this, member);
    this.gate = new Gate(this, member);
    this.keyspace.isForeign = (ref) => this.gate?.isForeign(ref) === true;
    if (this.store.prefixes) this.store.prefixes.isForeign = this.keyspace.isForeign;
    this.modes |= NodeMode.HOLDS_REPLIES;
    this.gate.changed();
  }

  /** `session` is undefined for the node's own work. */
  beginEvent(session: Session | undefined): void {
    this.store.now = this.clock.wallMs();
    this.markMs = this.store.now;
    this.measuredMs = 0;
    this.current = session;
    this.gate?.beginEvent();
  }

  endEvent(): void {
    this.#notify();
    this.flush();
    this.gate?.endEvent();
  }

  /** Replaces `endEvent` for received bytes, so that other clients are served before the output is sent. */
  endRead(session: Session): void {
    this.#notify();
    if (this.outbox.gathers(session)) this.#turnEnd ??= setImmediate(this.#endTurn);
    else this.flush();
    this.gate?.endEvent();
  }

  /** Sends all output, and resumes the sessions that were passed to `resumeLater`. */
  flush(): void {
    this.outbox.flush();
    if (this.#resumable.length > 0 && !this.#isResuming) this.#resumeAll();
  }

  /** Resumes the session's requests after the current event. */
  resumeLater(session: CommandSession): void {
    this.#resumable.push(session);
  }

  /** Charges the tracking table, the load leases, the scripts and the backlog to the memory budget. */
  accountExternalBytes(): void {
    const { shardStore } = this;
    // A replica needs the same room for keys as its primary, whatever its own clients track.
    const clientBytes =
      shardStore?.isPrimary === false
        ? 0
        : this.tracking.usedBytes + this.leases.accountedBytes + this.scripts.cache.usedBytes;
    const bytes = clientBytes + (shardStore?.accountedBytes ?? 0);
    if (bytes === this.store.externalBytes) return;
    this.store.setExternalBytes(bytes);
    // Freeing one page may require the eviction of many entries.
    for (let slice = 0; slice < EXTERNAL_SLICES && this.store.reclaim(); slice++);
  }

  setMaxMemory(bytes: number): void {
    this.store.setMaxBytes(bytes);
    this.config.budgetChanged(bytes);
    const { table } = this.tracking;
    table.setMaxBytes(trackingBudget(table.maxBytes, bytes));
    this.leases.budgetChanged(bytes);
    this.scripts.cache.budgetChanged(bytes);
    this.shardStore?.budgetChanged(bytes);
    this.accountExternalBytes();
  }

  refreshMeasuring(): void {
    const { slowlogThresholdUs } = this.config;
    const isSlowlogFine = slowlogThresholdUs >= 0 && slowlogThresholdUs < MEASURE_ALL_BELOW_US;
    const isLatencyFine =
      this.latency.thresholdMs > 0 && this.latency.thresholdMs * 1000 < MEASURE_ALL_BELOW_US;
    const isMeasured = this.hotKeys.session?.isActive === true;
    if (isSlowlogFine || isLatencyFine || isMeasured) this.modes |= NodeMode.MEASURE_ALL;
    else this.modes &= ~NodeMode.MEASURE_ALL;
  }

  get commandCount(): number {
    let count = 0;
    for (const command of this.commands.list) {
      count += command.calls;
      for (const child of command.children) count += child.calls;
    }
    return count;
  }

  get keyCount(): number {
    let count = 0;
    for (let db = 0; db < DATABASE_COUNT; db++) count += this.store.count(db);
    return count;
  }

  createSession(id: number, socket: Socket, wire: Wire, reader: RequestReader): CommandSession {
    const { outbox, sessions, tickMs, users } = this;
    const session: CommandSession = new Session(
      this,
      tickMs,
      id,
      socket,
      wire,
      reader,
      outbox.idle,
      users.default,
    );
    wire.onSent = (error) => {
      if (error) sessions.close(session);
      else outbox.sent(session);
    };
    return session;
  }

  forgetSession(session: Session): void {
    const { pubsub, watches, tracking, leases, monitors, pauses, waits, limits } = this;
    for (const part of [pubsub, watches, tracking, leases, monitors, pauses, waits, limits])
      part.forget(session);
    this.deleteDelays.forget(session);
    session.transaction = undefined;
    session.postponed = undefined;
    session.marks?.clear();
    this.gate?.forget(session);
    this.outbox.drop(session);
  }

  endWaits(nowMs: number): void {
    this.pauses.check(nowMs);
    this.waits.check(nowMs);
  }

  everyTick(nowMs: number): void {
    const { stats, store } = this;
    this.gate?.tick();
    this.tracking.forgetHolders(nowMs);
    this.nextValues.forgetExpired(nowMs);
    this.acks.tick();
    this.deleteDelays.tick(nowMs);
    this.hotKeys.tick(nowMs);
    this.leases.table.records.advance(nowMs);
    // Leases also end without a command, for example when a client is gone.
    this.accountExternalBytes();
    stats.commandRate.sample(this.commandCount, nowMs);
    stats.inputRate.sample(stats.bytesIn, nowMs);
    stats.outputRate.sample(this.outbox.bytesOut, nowMs);
    stats.evictionRate.sample(store.stats.evicted, nowMs);
    stats.expiryRate.sample(store.stats.expired, nowMs);
    stats.peakMemoryBytes = Math.max(stats.peakMemoryBytes, store.usedBytes);
  }

  resetStatistics(): void {
    this.stats.reset();
    this.deleteDelays.reset();
    this.outbox.bytesOut = 0;
    this.store.resetStats();
    for (const command of this.commands.list) command.resetStatistics();
  }

  #fitIntoAddressSpace(maxMemoryBytes: number): void {
    const settings = { maxMemoryBytes, maxClientsBytes: this.options.maxClientsBytes };
    const problem = this.addressSpace.startProblem(settings);
    if (problem !== undefined) throw new OptionsError([problem]);
    const reducedBytes = this.addressSpace.reducedClientsBytes(settings);
    if (reducedBytes === undefined) return;
    this.config.boundClients(reducedBytes);
    this.log.warn(
      `maxmemory-clients was lowered to ${readableBytes(reducedBytes)}, because the address space of this process is limited. To give clients more, raise that limit (ulimit -v, or LimitAS in systemd).`,
    );
  }

  /** Notifies other sessions of what the event has changed. */
  #notify(): void {
    this.current = undefined;
    if (this.nextValues.hasDue) this.nextValues.sendDue();
    if (this.leases.hasWoken) this.leases.answerWoken();
    if (this.tracking.hasBroadcasts) this.tracking.broadcast();
    if (this.acks.isDue) this.acks.release();
  }

  readonly #endTurn = (): void => {
    this.#turnEnd = undefined;
    this.flush();
  };

  #resumeAll(): void {
    this.#isResuming = true;
    for (let session = this.#resumable.shift(); session !== undefined; session = this.#resumable.shift()) {
      this.intake.resume(session);
    }
    this.#isResuming = false;
  }
}
