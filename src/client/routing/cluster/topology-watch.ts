/**
 * Keeps the topology current. It asks one node after another for a newer one:
 *
 *   normally                                     every CHECK_MS
 *   after a MOVED, a refusal or a broken node    every FAST_CHECK_MS, for FAST_CHECKS_FOR_MS
 *   a node redirected a call, or reported a      that node, at once
 *   newer topology
 *   no node is connected                         the seeds
 *   the cluster has been broken for a while      the seeds as well, every CHECK_MS
 *
 * Older topologies are ignored. The topology of another cluster is accepted after OTHER_CLUSTER_AFTER_MS: from any node if
 * none has confirmed the known topology in that time, and from a seed if the cluster has been broken for that long. When
 * a cluster is replaced, some of its old nodes may stay up and go on confirming a topology that no longer works.
 */

import { Connection } from '../../connection/connection.js';
import { connectionDefaults } from '../../connection/connection-options.js';
import { utf8Text } from '../../connection/string-decoders.js';
import { addressOf, type DriverServer } from '../../drivers/driver-connection.js';
import { ClientError } from '../../errors.js';
import type { Timer, TimeSource } from '../../time.js';
import type { AskedNode, TopologyReader } from './cluster-kind.js';
import type { ClusterRoutes, LearntTopology } from './cluster-routes.pure.js';

const CHECK_MS = 1_000;
const FAST_CHECK_MS = 100;
/** Longer than a failover. */
const FAST_CHECKS_FOR_MS = 5_000;
const ANSWER_MS = 1_000;
const OTHER_CLUSTER_AFTER_MS = 5_000;
/** The name of a seed may lead to another server by now, which only a new connection shows. */
const SEED_CONNECTION_MS = 2_000;
export const ANSWER = Object.freeze({ deadlineMs: ANSWER_MS, decode: utf8Text });

export interface TopologyWatchParts {
  readonly seeds: readonly DriverServer[];
  readonly time: TimeSource;
  readonly routes: ClusterRoutes;
  readonly reader: TopologyReader;
  /** Each call starts with another node. */
  connectedNodes(): readonly AskedNode[];
  learnt(learnt: LearntTopology): void;
  /** It may be the only connected node. */
  notAnswered(node: AskedNode): void;
  /** No seed knows a topology. */
  notFound(problem: ClientError): void;
  everySecond(): void;
}

export class TopologyWatch {
  readonly #parts: TopologyWatchParts;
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
  /** A node that should know a newer topology. */
  #newerAt: AskedNode | undefined;
  #isClosed = false;

  constructor(parts: TopologyWatchParts) {
    this.#parts = parts;
    this.#seeds = parts.seeds.map((server) => new Seed(server, parts.time, this.#seedChanged));
    this.#schedule();
    for (const seed of this.#seeds) seed.open();
  }

  /** A newer topology may solve a problem. `knowing`: a node that should know it. */
  checkSoon(knowing?: AskedNode): void {
    const now = this.#parts.time.now();
    const isScheduled = now < this.#fastUntilMs && this.#timer !== undefined;
    this.#fastUntilMs = now + FAST_CHECKS_FOR_MS;
    this.#newerAt = knowing ?? this.#newerAt;
    // Called for each failed call, so this must be cheap.
    if (!isScheduled) this.#schedule();
  }

  versionReported(version: number, knowing: AskedNode | undefined): void {
    const known = this.#parts.routes.topology?.version ?? 0;
    if (version <= known || this.#newerAt !== undefined) return;
    this.#newerAt = knowing;
    this.#schedule();
  }

  close(): void {
    this.#isClosed = true;
    this.#timer?.cancel();
    for (const seed of this.#seeds) seed.close();
  }

  readonly #seedChanged = (problem: ClientError | undefined): void => {
    if (problem !== undefined) {
      this.#seedFailed(problem);
      return;
    }
    this.#askedMs = Number.NEGATIVE_INFINITY;
    this.checkSoon();
    this.#schedule();
  };

  #seedFailed(problem: ClientError): void {
    const isKnown = this.#parts.routes.topology !== undefined;
    if (!isKnown && this.#seeds.every((seed) => seed.problem !== undefined)) this.#parts.notFound(problem);
  }

  #schedule(): void {
    if (this.#isClosed || this.#isAsking) return;
    const { time, routes } = this.#parts;
    const now = time.now();
    const isFast = routes.topology === undefined || now < this.#fastUntilMs || this.#newerAt !== undefined;
    const dueMs = this.#askedMs + (isFast ? FAST_CHECK_MS : CHECK_MS);
    this.#timer?.cancel();
    const ask = (): void => {
      this.#timer = undefined;
      void this.#ask();
    };
    this.#timer = time.later(ask, Math.max(0, Math.min(dueMs - now, CHECK_MS)), false);
  }

  async #ask(): Promise<void> {
    const { time } = this.#parts;
    const now = time.now();
    this.#askedMs = now;
    this.#isAsking = true;
    if (now - this.#lastSecondMs >= 1_000) {
      this.#lastSecondMs = now;
      this.#parts.everySecond();
    }
    const knowing = this.#newerAt;
    this.#newerAt = undefined;
    const [first] = this.#parts.connectedNodes();
    const node = knowing ?? first;
    if (node !== undefined) await this.#askNode(node, knowing !== undefined);
    this.#brokenSinceMs = this.#isBroken() ? (this.#brokenSinceMs ?? now) : undefined;
    const mayBeReplaced = now - (this.#brokenSinceMs ?? now) >= OTHER_CLUSTER_AFTER_MS;
    if (node === undefined || (mayBeReplaced && now - this.#seedAskedMs >= CHECK_MS)) {
      await this.#askSeed(mayBeReplaced);
    } else if (first !== undefined && !mayBeReplaced) {
      for (const seed of this.#seeds) seed.close();
    }
    this.#isAsking = false;
    this.#schedule();
  }

  /** True if a shard has no working primary, or if half of the nodes are lost, so that the rest may have no quorum. */
  #isBroken(): boolean {
    const { routes } = this.#parts;
    const isLost = (node: number | undefined): boolean =>
      node === undefined || routes.isAway(node) || this.#unconfirming.has(node);
    const shards = [...routes.shards];
    const nodes = shards.flatMap(({ copies }) => copies);
    const lost = nodes.filter(isLost).length;
    return shards.some(({ primary }) => isLost(primary)) || (lost > 0 && 2 * lost >= nodes.length);
  }

  async #askNode(node: AskedNode, expectsNewer: boolean): Promise<void> {
    let isConfirmed = false;
    try {
      isConfirmed = await this.#askOf(node, expectsNewer, false);
    } catch {
      if (!this.#isClosed) this.#parts.notAnswered(node);
    }
    if (node.number === undefined) return;
    if (isConfirmed) this.#unconfirming.delete(node.number);
    else this.#unconfirming.add(node.number);
  }

  async #askSeed(mayBeReplaced: boolean): Promise<void> {
    if (this.#isClosed) return;
    for (const seed of this.#seeds) seed.open();
    const ready = this.#seeds.filter(({ node }) => node !== undefined);
    // In turn, since one of them may know no topology.
    const seed = ready[this.#seedTurn++ % Math.max(1, ready.length)];
    if (seed?.node === undefined) return;
    this.#seedAskedMs = this.#parts.time.now();
    try {
      await this.#askOf(seed.node, true, mayBeReplaced);
      seed.problem = undefined;
    } catch (error) {
      seed.problem = error as ClientError;
      this.#seedFailed(seed.problem);
    }
    seed.closeIfOld();
  }

  /** Resolves to whether the node belongs to the cluster that the client uses from now on. */
  async #askOf(node: AskedNode, expectsNewer: boolean, acceptsOtherCluster: boolean): Promise<boolean> {
    const { routes, time, reader } = this.#parts;
    const known = routes.topology;
    const acceptsAny = time.now() - this.#confirmedMs >= OTHER_CLUSTER_AFTER_MS;
    const topology = await reader.read(node, known, expectsNewer, acceptsAny);
    if (this.#isClosed || topology === undefined) return false;
    if (known === undefined || known.clusterId === topology.clusterId) this.#confirmedMs = time.now();
    const learnt = topology === known ? undefined : routes.learn(topology, acceptsAny || acceptsOtherCluster);
    if (learnt !== undefined) {
      this.#confirmedMs = time.now();
      this.#unconfirming.clear();
      this.#brokenSinceMs = undefined;
      this.#parts.learnt(learnt);
    }
    return routes.topology?.clusterId === topology.clusterId;
  }
}

/** An address that the application has configured. It is connected only while the nodes of the topology do not suffice. */
class Seed {
  problem: ClientError | undefined;
  readonly #server: DriverServer;
  readonly #changed: (problem: ClientError | undefined) => void;
  readonly #time: TimeSource;
  #connection: Connection | undefined;
  #readySinceMs = 0;

  constructor(server: DriverServer, time: TimeSource, changed: (problem: ClientError | undefined) => void) {
    this.#server = server;
    this.#time = time;
    this.#changed = changed;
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
        this.#changed(this.problem);
      },
    });
    this.#connection.connect();
  }

  close(): void {
    this.#connection?.close();
    this.#connection = undefined;
  }

  closeIfOld(): void {
    if (this.node !== undefined && this.#time.now() - this.#readySinceMs >= SEED_CONNECTION_MS) this.close();
  }

  #problemOf(mode: string): ClientError | undefined {
    if (mode === 'cluster') return undefined;
    const message = `${addressOf(this.#server)} is not in a cluster, but the client expects a node of one there`;
    return new ClientError('UNSUPPORTED_SERVER', message);
  }
}
