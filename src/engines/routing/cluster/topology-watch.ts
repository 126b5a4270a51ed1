/**
 * Keeps the topology up to date by polling the nodes in turn for a newer topology.
 *
 *   when                                                   it asks
 *   normally                                               the next node, every CHECK_MS
 *   after a MOVED, a refusal or a broken connection        the next node, every FAST_CHECK_MS for FAST_CHECKS_FOR_MS
 *   a node has redirected a call or reported a change      that node, as soon as possible
 *   no node is connected                                   the seeds
 *   the cluster has been broken for a while                the seeds as well, every CHECK_MS
 *
 * Older topologies are ignored. The topology of a different cluster is accepted in two cases:
 *
 * - It comes from any node, and no node has confirmed the known topology for OTHER_CLUSTER_AFTER_MS.
 * - It comes from a seed, and the known cluster has been broken for OTHER_CLUSTER_AFTER_MS.
 *
 * The second rule is needed when a cluster is replaced. Some of the old nodes may stay up and keep confirming a
 * topology that no longer works.
 */

import { assert } from '../../../base/index.js';
import { Connection } from '../../connection/connection.js';
import { connectionDefaults } from '../../connection/connection-options.js';
import { utf8Text } from '../../connection/string-decoders.js';
import { addressOf, type DriverServer } from '../../drivers/driver-connection.js';
import { ClientError, isWithheld } from '../../errors/errors.js';
import type { Timer, TimeSource } from '../../time/time-source.js';
import { parseServerInfo, type ServerKind, serverKindOf } from '../server-kind.js';
import type { AskedNode, TopologyReader } from './cluster-kind.js';
import type { ClusterRoutes, TopologyChanges } from './cluster-routes.pure.js';

const CHECK_MS = 1_000;
const FAST_CHECK_MS = 100;
/** This is longer than a failover takes. */
const FAST_CHECKS_FOR_MS = 5_000;
const CALL_DEADLINE_MS = 1_000;
const OTHER_CLUSTER_AFTER_MS = 5_000;
/** A connection to a seed is closed after this time, because its host name may resolve to another server by then. */
const SEED_CONNECTION_MS = 2_000;
export const TOPOLOGY_CALL = Object.freeze({ deadlineMs: CALL_DEADLINE_MS, decode: utf8Text });

export interface TopologyWatchOptions {
  readonly seeds: readonly DriverServer[];
  readonly time: TimeSource;
  readonly routes: ClusterRoutes;
  readonly reader: TopologyReader;
  /** Returns the connected nodes, in an order that rotates with each call. */
  connectedNodes(): readonly AskedNode[];
  onTopology(learnt: TopologyChanges): void;
  /** Called when a node has not replied. It may be the only connected node, so the router should connect to others. */
  onNoAnswer(node: AskedNode): void;
  /** Called when none of the seeds can provide a first topology. */
  onNoTopology(problem: ClientError): void;
  /** `onReplaced` is called if no node confirms the topology any more, and a seed is no longer of this `kind`. */
  readonly expected?: { readonly kind: ServerKind; onReplaced(): void } | undefined;
  onEverySecond(): void;
}

export class TopologyWatch {
  readonly #options: TopologyWatchOptions;
  readonly #seeds: readonly Seed[];
  #timer: Timer | undefined;
  #isAsking = false;
  #fastUntilMs = 0;
  #askedMs = Number.NEGATIVE_INFINITY;
  #lastSecondMs = 0;
  #seedTurn = 0;
  #confirmedMs = 0;
  /** The nodes that did not confirm the known topology when they were last asked. */
  readonly #unconfirming = new Set<number>();
  #brokenSinceMs: number | undefined;
  #seedAskedMs = Number.NEGATIVE_INFINITY;
  /** A node that probably has a newer topology. */
  #informedNode: AskedNode | undefined;
  /** The request that `fetchFrom` has sent, while it is in flight. */
  #fetch: Promise<void> | undefined;
  #isClosed = false;

  constructor(options: TopologyWatchOptions) {
    this.#options = options;
    this.#seeds = options.seeds.map((server) => new Seed(server, options.time, this.#onSeedChanged));
    this.#schedule();
    for (const seed of this.#seeds) seed.open();
  }

  /**
   * Checks more often for a while, because a newer topology may solve a problem.
   *
   * @param informed A node that probably has the newer topology.
   */
  checkSoon(informed?: AskedNode): void {
    const now = this.#options.time.now();
    const isScheduled = now < this.#fastUntilMs && this.#timer !== undefined;
    this.#fastUntilMs = now + FAST_CHECKS_FOR_MS;
    this.#informedNode = informed ?? this.#informedNode;
    // This method runs for each failed call, so it must not reset the timer every time.
    if (!isScheduled) this.#schedule();
  }

  onVersionReported(version: number, informed: AskedNode | undefined): void {
    const known = this.#options.routes.topology?.version ?? 0;
    if (version <= known || this.#informedNode !== undefined) return;
    this.#informedNode = informed;
    this.#schedule();
  }

  /** Asks a node for its newer topology immediately. Concurrent callers share one request. It never rejects. */
  fetchFrom(informed: AskedNode): Promise<void> {
    this.#fetch ??= this.#askNode(informed, { expectsNewer: true }).finally(() => {
      this.#fetch = undefined;
    });
    return this.#fetch;
  }

  close(): void {
    this.#isClosed = true;
    this.#timer?.cancel();
    for (const seed of this.#seeds) seed.close();
  }

  readonly #onSeedChanged = (problem: ClientError | undefined): void => {
    if (problem !== undefined) {
      this.#onSeedFailed(problem);
      return;
    }
    this.#askedMs = Number.NEGATIVE_INFINITY;
    this.checkSoon();
    this.#schedule();
  };

  #onSeedFailed(problem: ClientError): void {
    const isKnown = this.#options.routes.topology !== undefined;
    if (!isKnown && this.#seeds.every((seed) => seed.problem !== undefined))
      this.#options.onNoTopology(problem);
  }

  #schedule(): void {
    if (this.#isClosed || this.#isAsking) return;
    const { time, routes } = this.#options;
    const now = time.now();
    const isFast =
      routes.topology === undefined || now < this.#fastUntilMs || this.#informedNode !== undefined;
    const dueMs = this.#askedMs + (isFast ? FAST_CHECK_MS : CHECK_MS);
    this.#timer?.cancel();
    const ask = (): void => {
      this.#timer = undefined;
      void this.#ask();
    };
    this.#timer = time.later(ask, Math.max(0, Math.min(dueMs - now, CHECK_MS)), false);
  }

  async #ask(): Promise<void> {
    const { time } = this.#options;
    const now = time.now();
    this.#askedMs = now;
    this.#isAsking = true;
    if (now - this.#lastSecondMs >= 1_000) {
      this.#lastSecondMs = now;
      this.#options.onEverySecond();
    }
    const informed = this.#informedNode;
    this.#informedNode = undefined;
    const [first] = this.#options.connectedNodes();
    const node = informed ?? first;
    if (node !== undefined) await this.#askNode(node, { expectsNewer: informed !== undefined });
    this.#brokenSinceMs = this.#isBroken() ? (this.#brokenSinceMs ?? now) : undefined;
    const mayBeReplaced = now - (this.#brokenSinceMs ?? now) >= OTHER_CLUSTER_AFTER_MS;
    if (node === undefined || (mayBeReplaced && now - this.#seedAskedMs >= CHECK_MS)) {
      await this.#askSeed({ mayBeReplaced });
    } else if (first !== undefined && !mayBeReplaced) {
      for (const seed of this.#seeds) seed.close();
    }
    this.#isAsking = false;
    this.#schedule();
  }

  /**
   * Returns true if a shard has no working primary, or if at least half of the nodes are unreachable. In the second
   * case, the remaining nodes may have no quorum.
   */
  #isBroken(): boolean {
    const { routes } = this.#options;
    const isLost = (node: number | undefined): boolean =>
      node === undefined || routes.isUnreachable(node) || this.#unconfirming.has(node);
    const shards = [...routes.shards];
    const nodes = shards.flatMap(({ copies }) => copies);
    const lost = nodes.filter(isLost).length;
    return shards.some(({ primary }) => isLost(primary)) || (lost > 0 && 2 * lost >= nodes.length);
  }

  async #askNode(node: AskedNode, { expectsNewer }: { expectsNewer: boolean }): Promise<void> {
    let isConfirmed = false;
    try {
      isConfirmed = await this.#readTopology(node, { expectsNewer, mayBeReplaced: false });
    } catch {
      if (!this.#isClosed) this.#options.onNoAnswer(node);
    }
    if (node.number === undefined) return;
    if (isConfirmed) this.#unconfirming.delete(node.number);
    else this.#unconfirming.add(node.number);
  }

  async #askSeed({ mayBeReplaced }: { mayBeReplaced: boolean }): Promise<void> {
    if (this.#isClosed) return;
    for (const seed of this.#seeds) seed.open();
    const ready = this.#seeds.filter(({ node }) => node !== undefined);
    // Query the seeds round-robin, because a seed may have no topology.
    const seed = ready[this.#seedTurn++ % Math.max(1, ready.length)];
    const node = seed?.node;
    if (node === undefined) return;
    this.#seedAskedMs = this.#options.time.now();
    try {
      if (await this.#checkKind(seed)) await this.#readTopology(node, { expectsNewer: true, mayBeReplaced });
      seed.problem = undefined;
    } catch (error) {
      seed.problem = error as ClientError;
      this.#onSeedFailed(seed.problem);
    }
    seed.closeIfOld();
  }

  /** Resolves to false if the seed has become another kind of server. A Nuthatch node would pass for a Redis Cluster. */
  async #checkKind(seed: Seed): Promise<boolean> {
    const { time, routes, expected } = this.#options;
    if (expected === undefined || routes.topology === undefined) return true;
    if ((await seed.readKind()) === expected.kind) return true;
    if (!this.#isClosed && time.now() - this.#confirmedMs >= OTHER_CLUSTER_AFTER_MS) expected.onReplaced();
    return false;
  }

  /**
   * Reads a node's topology and applies it if appropriate. Resolves to true if the node belongs to the cluster that the
   * client is now using.
   */
  async #readTopology(
    node: AskedNode,
    { expectsNewer, mayBeReplaced }: { expectsNewer: boolean; mayBeReplaced: boolean },
  ): Promise<boolean> {
    const { routes, time, reader } = this.#options;
    const known = routes.topology;
    const acceptsAny = time.now() - this.#confirmedMs >= OTHER_CLUSTER_AFTER_MS;
    const topology = await reader.read(node, { known, expectsNewer, acceptsAny });
    if (this.#isClosed || topology === undefined) return false;
    if (known === undefined || known.clusterId === topology.clusterId) this.#confirmedMs = time.now();
    const learnt = topology === known ? undefined : routes.learn(topology, acceptsAny || mayBeReplaced);
    if (learnt !== undefined) {
      this.#confirmedMs = time.now();
      this.#unconfirming.clear();
      this.#brokenSinceMs = undefined;
      this.#options.onTopology(learnt);
    }
    return routes.topology?.clusterId === topology.clusterId;
  }
}

/**
 * An address that the application has configured. The client connects to it only while no known node is connected, or
 * while the cluster is broken.
 */
class Seed {
  problem: ClientError | undefined;
  readonly #server: DriverServer;
  readonly #onChange: (problem: ClientError | undefined) => void;
  readonly #time: TimeSource;
  #connection: Connection | undefined;
  #readySinceMs = 0;

  constructor(server: DriverServer, time: TimeSource, onChange: (problem: ClientError | undefined) => void) {
    this.#server = server;
    this.#time = time;
    this.#onChange = onChange;
  }

  get node(): AskedNode | undefined {
    const { host = connectionDefaults.host } = this.#server;
    const caller = this.#connection;
    return caller?.state === 'ready' ? { number: undefined, host, caller } : undefined;
  }

  open(): void {
    if (this.#connection !== undefined) return;
    this.#connection = new Connection({
      ...this.#server,
      onEvent: (event) => {
        if (event.kind === 'closed') return;
        if (event.kind === 'ready') this.#readySinceMs = this.#time.now();
        this.problem = event.kind === 'ready' ? this.#problemOf(event.server.mode) : event.error;
        this.#onChange(this.problem);
      },
    });
    this.#connection.connect();
  }

  close(): void {
    this.#connection?.close();
    this.#connection = undefined;
  }

  /** The seed must be connected. A server that refuses INFO counts as Redis, because a Nuthatch node never does. */
  async readKind(): Promise<ServerKind> {
    const connection = this.#connection;
    assert(connection?.server !== undefined, 'a seed is asked only while it is connected');
    const { mode } = connection.server;
    const info = await connection.call(['INFO', 'server'], TOPOLOGY_CALL).catch((error) => {
      if (!isWithheld(error)) throw error;
      return '';
    });
    return serverKindOf(parseServerInfo(info, mode));
  }

  closeIfOld(): void {
    if (this.node !== undefined && this.#time.now() - this.#readySinceMs >= SEED_CONNECTION_MS) this.close();
  }

  #problemOf(mode: string): ClientError | undefined {
    if (mode === 'cluster') return undefined;
    const message = `The server at ${addressOf(this.#server)} is a standalone server, but a node of a cluster is expected there.`;
    return new ClientError('UNSUPPORTED_SERVER', message);
  }
}
