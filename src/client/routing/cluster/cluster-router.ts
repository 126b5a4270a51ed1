/**
 * The engine for a cluster: of Nuthatch nodes, or of Redis or Valkey servers. cluster-kind.ts shows how they differ.
 *
 *   read                 the copies of the key's shard, in order, until one answers: cluster-read.ts
 *   clear                all primaries
 *   everything else      the primary, or the node that MOVED or ASK names
 *
 * Topologies come from topology-watch.ts, and routes from cluster-routes.pure.ts. Each node has a circuit, and is
 * connected from the start if it is a primary, and otherwise when a read needs it.
 *
 * - Calls that were certainly not executed (MOVED, CLUSTERDOWN) are repeated within the deadline. Those that may have
 *   been (UNCERTAIN, a broken connection) are not; invalidations are repeated by the cache, since a delete may be done
 *   twice.
 * - When a shard gets another primary or epoch, near values of its old and new primary are dropped, waiting reads are
 *   woken, and pending invalidations tried again.
 * - A node without a write lease says so with each answer and heartbeat, and its values are not kept near. So a near
 *   value belongs to the (shard, epoch) under which it was read.
 */

import { textSlot } from '../../../base/index.js';
import { isOverloaded } from '../../batch/backpressure.js';
import { connectionDefaults } from '../../connection/connection-options.js';
import { addressOf } from '../../drivers/driver-connection.js';
import type { Engine, EngineCluster, EngineListener, ReadHandler, ReadMode } from '../../drivers/engine.js';
import { forwardingListener, handleRead, mayUseNearCache } from '../../drivers/engine.js';
import { leftMs } from '../../drivers/left-ms.js';
import { PAUSE_MS } from '../../drivers/nuthatch/retry-refused.js';
import type { TagTracker } from '../../drivers/redis/tags/tag-tracker.js';
import { ClientError, ReplyFailure } from '../../errors.js';
import type { InvalidationKind } from '../../invalidate/retry-queue.pure.js';
import { SharedWait } from '../../shared-wait.js';
import { pause, type TimeSource } from '../../time.js';
import type { EngineCall } from '../delegating-engine.js';
import type { FeedServers } from '../feed-servers.js';
import { StartingEngine } from '../starting-engine.js';
import { AllPrimaries, noNode, noPrimary } from './all-primaries.js';
import type { AskedNode, ClusterKind, NodePlace } from './cluster-kind.js';
import { ClusterNodes, type ClusterNodesOptions } from './cluster-nodes.js';
import { ClusterRead, MAX_HOPS, type ReadContext, readToken } from './cluster-read.js';
import { clusterStats, keyPlace } from './cluster-report.js';
import { ClusterRoutes, type LearntTopology, type ReadsFrom } from './cluster-routes.pure.js';
import { Demotions } from './demotions.js';
import { HotKeyReplicaReads } from './hot-key-replica-reads.js';
import { nuthatchCluster } from './nuthatch-cluster.js';
import { redirectionOf } from './redirection.js';
import { slotOf } from './slot-of.js';
import { TopologyWatch } from './topology-watch.js';

const GIVE_BACK_MS = 1_000;

export interface ClusterRouterOptions extends ClusterNodesOptions {
  readonly reads: ReadsFrom;
  /** Gets the primaries of each new topology. */
  readonly feedServers?: FeedServers;
  /** @deprecated The earlier name of `feedServers`. */
  readonly news?: FeedServers;
  /** Default: a Nuthatch cluster. */
  readonly kind?: ClusterKind;
}

export class ClusterRouter extends StartingEngine {
  readonly #options: ClusterRouterOptions;
  readonly #kind: ClusterKind;
  readonly #host: EngineListener;
  readonly #routes: ClusterRoutes;
  readonly #watch: TopologyWatch;
  readonly #nodes: ClusterNodes;
  readonly #context: ReadContext;
  readonly #counts = { changes: 0, redirections: 0, unleasedHits: 0, largestStaleMs: 0 };
  readonly #topologyKnown: SharedWait;
  /** The error of calls while no topology is known. */
  #absence: ClientError;
  readonly #all: AllPrimaries;
  readonly #tags: TagTracker | undefined;
  readonly #nodeHost: EngineListener;
  readonly #demotions = new Demotions();
  readonly #copyReads: HotKeyReplicaReads;
  #primaries: ReadonlySet<number> = new Set();
  #isKnown = false;
  #isClosed = false;

  constructor(options: ClusterRouterOptions, host: EngineListener) {
    super(options.time);
    this.#options = options;
    this.#kind = options.kind ?? nuthatchCluster;
    this.#host = host;
    this.#routes = new ClusterRoutes(options.reads);
    this.#copyReads = new HotKeyReplicaReads(options, (node) => this.#nodes.isReady(node));
    // The servers answered before this engine was created.
    this.startup.reached();
    this.#context = this.#contextOf(options.time);
    const ms = options.seeds[0]?.connectDeadlineMs ?? connectionDefaults.connectDeadlineMs;
    const late = (): Error => {
      const message = `${this.description} was not known within ${ms} ms; ${this.#absence.message}`;
      return new ClientError('CONNECT_FAILED', message, { cause: this.#absence });
    };
    this.#topologyKnown = new SharedWait({ time: options.time, ms, late });
    this.#tags = this.#kind.newTags?.({
      time: options.time,
      pending: options.pendingTags,
      at: (tag, ms, call, isChange) =>
        this.#write(textSlot(tag), ms, (_engine, left, node) =>
          this.#nodes.callTag(node, left, (keys) => call(keys, left), isChange),
        ),
      changed: (tag) => {
        if (options.tracks) host.onInvalidated(tag, this.homeOf());
      },
    });
    const nodeHost = forwardingListener(host, (problem, node, server) =>
      this.#reached(node, problem, server),
    );
    this.#nodeHost = this.#tags?.hostOf(nodeHost) ?? nodeHost;
    const placeOf = (node: number): NodePlace => this.#placeOf(node);
    this.#nodes = new ClusterNodes(this.#kind, options, this.#routes, this.#nodeHost, placeOf);
    this.#all = new AllPrimaries({
      movesKeys: this.#kind.movesKeys,
      primaries: () => {
        if (this.#routes.topology === undefined) throw this.#absence;
        return [...this.#routes.shards].map(({ primary }) => primary);
      },
      engineOf: (node) => this.#nodes.engineOf(node),
      failed: (node, error) => this.#failed(node, error),
      description: () => this.description,
    });
    this.#absence = new ClientError(
      'NOT_CONNECTED',
      `no node of ${this.description} has sent its topology yet`,
    );
    this.#watch = new TopologyWatch({
      seeds: options.seeds,
      time: options.time,
      routes: this.#routes,
      reader: this.#kind.newReader(),
      connectedNodes: () => this.#nodes.connectedNodes(),
      learnt: (learnt) => this.#learnt(learnt),
      notAnswered: ({ number }) => {
        if (number !== undefined) this.#checkNode(number);
      },
      notFound: (problem) => this.#topologyNotFound(problem),
      everySecond: () => {
        if (options.reads === 'nearest') this.#nodes.measure();
      },
    });
  }

  get description(): string {
    const { topology } = this.#routes;
    if (topology === undefined) return `the cluster of ${this.#options.seeds.map(addressOf).join(', ')}`;
    const nodes = [...this.#routes.nodes].map(addressOf);
    return `a ${this.#kind.name} cluster of ${topology.shards.length} shards at ${nodes.join(', ')}`;
  }

  nodeOf(key: string): number {
    const shard = this.#routes.shardOf(textSlot(key));
    return shard?.primary ?? shard?.copies[0] ?? 0;
  }

  homeOf(): number {
    return this.#options.node ?? 0;
  }

  readonly cluster: EngineCluster = {
    stats: () => clusterStats(this.#routes, this.#counts),
    placeOf: (key) => keyPlace(this.#routes, key),
  };

  async ready(): Promise<void> {
    if (this.#isClosed) throw this.#absence;
    if (this.#routes.topology === undefined) await this.#topologyKnown.promise;
    const primaries = [...this.#routes.shards].flatMap(({ primary }) => primary ?? []);
    const outcomes = await Promise.allSettled(primaries.map((node) => this.#nodes.engineOf(node).ready()));
    if (outcomes.some(({ status }) => status === 'fulfilled')) return;
    const [first] = outcomes;
    throw first?.status === 'rejected' ? first.reason : noPrimary(this.description);
  }

  protected readNow<R>(key: string, mode: ReadMode, deadlineMs: number, reading: ReadHandler<R>): Promise<R> {
    const slot = textSlot(key);
    const drawn = this.#options.reads === 'any' ? this.#options.random.uint32() / 2 ** 32 : 0;
    const order = mode === 'early' ? this.#primaryOnly(slot) : this.#routes.readersOf(slot, drawn);
    if (order.length === 0) return handleRead(Promise.reject(this.#unserved(slot)), reading);
    const plan = this.#copyReads.plan(key, order, reading) ?? { order, reading, isShared: false };
    return new ClusterRead(this.#context, key, slot, mode, deadlineMs, plan).begin(deadlineMs);
  }

  override beginWrite(key: string, deadlineMs: number): Promise<string | undefined> {
    const begin = async (engine: Engine, ms: number, node: number): Promise<string | undefined> => {
      const token = await engine.beginWrite(key, ms);
      return token === undefined ? undefined : `${node}:${token}`;
    };
    return this.started(deadlineMs, () => this.#write(textSlot(key), deadlineMs, begin));
  }

  override clear(prefix: string, deadlineMs: number): Promise<number> {
    return this.started(deadlineMs, () => this.#all.clear(prefix, deadlineMs));
  }

  override invalidateTag(tag: string, kind: InvalidationKind, deadlineMs: number): Promise<void> {
    const holder = this.#tags ?? this.#all;
    return this.started(deadlineMs, () => holder.change(tag, kind, deadlineMs));
  }

  close(): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.#absence = new ClientError('CLOSED', `the connections to ${this.description} were closed`);
    this.#watch.close();
    this.#nodes.close();
    this.startup.over();
    this.#topologyKnown.end(this.#absence);
  }

  // -- calls

  protected passNow<T>(key: string, deadlineMs: number, call: EngineCall<T>, token?: string): Promise<T> {
    const { granter = -1, own } = token === undefined ? {} : readToken(token);
    const first = this.#kind.movesKeys ? undefined : this.#routes.node(granter)?.number;
    return this.#write(textSlot(key), deadlineMs, (engine, ms) => call(engine, ms, own), first);
  }

  #contextOf(time: TimeSource): ReadContext {
    const counts = this.#counts;
    return {
      time,
      engineOf: (node) => this.#nodes.engineOf(node),
      knows: (node) => this.#routes.node(node) !== undefined,
      demoted: (node, isReplica) => {
        this.#checkNode(node, isReplica ? this.#nodes.connectedNode(node) : undefined);
        return this.#options.reads === 'primary' && this.#demotions.isRecent(node, time.now());
      },
      leased: (node) => this.#demotions.end(node),
      primaryOf: (slot) => this.#routes.primaryOf(slot),
      failed: (node, error, slot) => {
        const next = this.#failed(node, error, slot);
        const isFromClosedNode = error.code === 'CLOSED' && !this.#isClosed;
        return {
          mayTryNext: error.retryable || redirectionOf(error, '') !== undefined || isFromClosedNode,
          next,
        };
      },
      isRetried: (error) => this.#kind.movesKeys && this.#kind.isRefusedForNow(error),
      unleasedHit: (staleMs) => {
        counts.unleasedHits++;
        counts.largestStaleMs = Math.max(counts.largestStaleMs, staleMs);
      },
    };
  }

  /** `first`: the node to try first, if not the primary. */
  async #write<T>(
    slot: number,
    deadlineMs: number,
    send: (engine: Engine, deadlineMs: number, node: number) => Promise<T>,
    first?: number,
  ): Promise<T> {
    const { time } = this.#options;
    const endMs = time.now() + deadlineMs;
    let node = first ?? this.#routes.primaryOf(slot);
    for (let hops = 0; ; ) {
      if (node === undefined) throw this.#unserved(slot);
      try {
        return await send(this.#nodes.engineOf(node), leftMs(endMs, time), node);
      } catch (error) {
        const next = this.#failed(node, error, slot);
        const isRedirected = next !== undefined && hops++ < MAX_HOPS;
        if (!isRedirected && !this.#kind.isRefusedForNow(error)) throw error;
        const pauseMs = isRedirected ? 0 : PAUSE_MS;
        if (time.now() + pauseMs >= endMs || this.#isClosed) throw error;
        if (pauseMs > 0) await pause(time, pauseMs);
        node = isRedirected ? next : this.#routes.primaryOf(slot);
      }
    }
  }

  /** Returns the node that the failed one has named for the slot instead, if any. */
  #failed(node: number | undefined, error: unknown, slot?: number): number | undefined {
    if (!(error instanceof ClientError) || isOverloaded(error) || node === undefined) return undefined;
    const named = redirectionOf(error, this.#routes.node(node)?.host ?? '');
    if (named === undefined) {
      if (error.retryable || isUncertain(error)) this.#checkNode(node);
      return undefined;
    }
    const { host, port, isForNow } = named;
    this.#counts.redirections++;
    if (!isForNow) this.#watch.checkSoon(this.#nodes.connectedNode(node));
    if (host === undefined) return undefined;
    if (!this.#kind.movesKeys) return this.#routes.nodeAt(host, port)?.number;
    const next = this.#routes.numberAt(host, port);
    if (isForNow && slot !== undefined) this.#nodes.imports(next, slot);
    return next;
  }

  #primaryOnly(slot: number): readonly number[] {
    const primary = this.#routes.primaryOf(slot);
    return primary === undefined ? [] : [primary];
  }

  #unserved(slot: number): ClientError {
    if (this.#routes.topology === undefined) return this.#absence;
    this.#watch.checkSoon();
    if (this.#routes.shardOf(slot) === undefined) return noNode(slot, this.description);
    return noPrimary(`slot ${slot} of ${this.description}`);
  }

  // -- nodes

  #placeOf(node: number): NodePlace {
    return {
      tags: this.#tags,
      isReplica: () => this.#routes.isReplica(node),
      slots: () => this.#routes.slotsOf(node),
      topologyChanged: (version) => this.#watch.versionReported(version, this.#nodes.connectedNode(node)),
      hotKeysChanged: (keys) => this.#copyReads.learn(node, keys),
      keysMove: () => {
        this.#all.moved();
        this.#watch.checkSoon();
      },
      remove: (key, deadlineMs) =>
        this.#write(slotOf(key), deadlineMs, (_engine, ms, at) => this.#nodes.removeBytes(at, key, ms)),
    };
  }

  #reached(number: number, problem: Error | undefined, server: string | undefined): void {
    this.#routes.setAway(number, problem !== undefined);
    if (problem !== undefined) {
      this.#copyReads.learn(number, []);
      this.#checkNode(number);
    }
    this.#host.onReachability(problem, this.homeOf(), server);
  }

  /** A node has a problem. The other copies of its shard may know the new primary; `knowing` certainly does. */
  #checkNode(number: number, knowing?: AskedNode): void {
    this.#watch.checkSoon(knowing);
    for (const { primary, copies } of this.#routes.shards)
      if (primary === number) for (const copy of copies) this.#nodes.engineOf(copy);
  }

  // -- topology

  #learnt({ moved, gone }: LearntTopology): void {
    const isFirst = !this.#isKnown;
    this.#isKnown = true;
    const primaries = new Set([...this.#routes.shards].flatMap(({ primary }) => primary ?? []));
    const replaced = [...this.#primaries].filter((one) => gone.includes(one) || !primaries.has(one));
    const fills = replaced.flatMap((number) => [...this.#nodes.takeFills(number)]);
    this.#primaries = primaries;
    this.#nodes.leave(gone);
    this.#nodes.endImports();
    if (mayUseNearCache(this.#options)) for (const number of moved) this.#nodeHost.onUntrusted(number);
    this.#tags?.left(gone);
    for (const { primary, copies } of this.#routes.shards) {
      if (primary !== undefined) this.#nodes.hurry(primary);
      if (this.#options.reads !== 'primary') for (const copy of copies) this.#nodes.hurry(copy);
    }
    this.#follow();
    this.startup.over();
    this.#topologyKnown.end();
    if (!isFirst) this.#counts.changes++;
    if (moved.length > 0) this.#all.moved();
    this.#all.replaced(replaced);
    for (const [token, key] of fills) this.#giveBack(key, token);
    // Calls that wait at the old primary would not be woken, and pending invalidations may succeed now.
    if (isFirst || moved.length > 0) this.#host.onReachability(undefined, this.homeOf());
  }

  /** The successor of a primary may have a lease that has ended with a value. */
  #giveBack(key: string, token: string): void {
    const given = this.#write(textSlot(key), GIVE_BACK_MS, (engine, ms) =>
      engine.fail(key, token, '', 0, ms),
    );
    given.catch(() => {
      // The lease expires.
    });
  }

  #follow(): void {
    const primaries = [...this.#routes.shards].flatMap(({ primary }) => primary ?? []);
    const { feedServers = this.#options.news } = this.#options;
    feedServers?.follow(
      primaries.map((number) => this.#nodes.serverOf(number)),
      (channel) => {
        const holder = this.#routes.primaryOf(textSlot(channel));
        return holder === undefined ? undefined : this.#nodes.serverOf(holder);
      },
    );
  }

  #topologyNotFound(problem: ClientError): void {
    const message = `${this.description} is not known: ${problem.message}`;
    const isNewProblem = message !== this.#absence.message;
    this.#absence = new ClientError('NOT_CONNECTED', message, { cause: problem });
    if (isNewProblem) this.#host.onReachability(problem, this.homeOf());
    this.#topologyKnown.end(problem);
  }
}

function isUncertain(error: ClientError): boolean {
  return error instanceof ReplyFailure && error.replyCode === 'UNCERTAIN';
}
