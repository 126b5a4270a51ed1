/** Starts and stops a node. After `drain` or `stop`, the node no longer keeps the process alive. */
import { setTimeout as sleep } from 'node:timers/promises';
import { BusSecurity, dialsTls } from './bus/bus-security.js';
import type { FirstPlan, ResizeOptions } from './cluster/cluster-admin.js';
import { busSettingsOf } from './cluster/cluster-options.js';
import { joinCluster } from './cluster/join-cluster.js';
import { handOverBeforeShutdown } from './cluster/run-hand-over.js';
import type { SendableExitNotice } from './cluster/send-exit-notice.js';
import type { ClusterStatus } from './cluster/serving/cluster-status.js';
import type { ShardHost } from './cluster/shard-host.js';
import { defaultMemoryBytes } from './config/available-memory.js';
import {
  type NodeOptions,
  OptionsError,
  optionRanges,
  type ResolvedNodeOptions,
  resolve,
} from './config/options.js';
import { type SecurityUpdate, withSecurityUpdate } from './config/security-update.js';
import { drain } from './connection/drain.js';
import { Listener } from './connection/listener.js';
import type { Session } from './connection/session.js';
import type { TlsOptions } from './connection/tls-options.js';
import type { HttpPort } from './http/http-port.js';
import { NodeRuntime } from './node-runtime.js';
import type { HostReport } from './observe/host-report.js';
import { limitedLog } from './observe/limited-log.js';
import { StopTime } from './shutdown-deadlines.js';

/** By default, a shutdown may take this long in addition to `drainTimeoutMs`. */
const BESIDES_DRAIN_MS = 25_000;
/** Most clients send a request within this time. */
const SENDS_AWAY_MS = 1_500;

/** The counters and the memory use of a node, as returned by `RunningNode.traffic`. */
export interface NodeTraffic {
  /** The number of commands that the node has executed. */
  readonly commands: number;
  /** The number of key lookups that found a value. */
  readonly hits: number;
  /** The number of key lookups that found no value. */
  readonly misses: number;
  /** The number of keys that were evicted to make room. */
  readonly evicted: number;
  /** The number of keys that were removed because they had expired. */
  readonly expired: number;
  /** The number of keys that the node holds now. */
  readonly keys: number;
  /** The current memory use that counts towards the memory limit, in bytes. */
  readonly usedBytes: number;
  /** The memory limit, in bytes. */
  readonly maxBytes: number;
  /** The number of open client connections. */
  readonly clients: number;
}

/** Manages the cluster that a node belongs to, like the `nuthatch cluster` command. */
export interface ClusterControl {
  /**
   * The port on which this node listens for other nodes. If you passed 0, this is the port that the system chose. Other
   * nodes use this port in their `join` option.
   */
  readonly busPort: number;
  /**
   * Creates a cluster from nodes that have found each other through `join`. A cluster can be created only once. To
   * prevent two clusters from forming, Nuthatch selects one of the planned nodes as the only node that may create it.
   * On any other node, this method resolves to a message with the address of the selected node.
   *
   * @param plan The nodes, and the number of shards and replicas.
   * @returns A promise that resolves to `undefined` once a majority of the voting nodes has accepted the initial
   *   topology. Otherwise, it resolves to a string that describes the problem.
   * @example
   * const addresses = ['10.0.0.1:6379', '10.0.0.2:6379', '10.0.0.3:6379'];
   * const problem = await node.cluster.begin({ shards: 1, replicas: 2, addresses });
   * if (problem !== undefined) throw new Error(problem);
   */
  begin(plan: FirstPlan): Promise<string | undefined>;
  /**
   * Looks up the primary for a key in this node's topology.
   *
   * @param key The key as the server sees it, including any prefix that a client adds.
   * @returns The primary's address as `HOST:PORT`, or `undefined` if this node knows of no primary for the key.
   */
  primaryOf(key: string): string | undefined;
  /** Returns the state of this node, and what it knows about the other nodes. */
  status(): Promise<ClusterStatus>;
  /**
   * Hands the primary role over from this node to one of its in-sync replicas.
   *
   * @param to The id of the node that should take over. By default, any in-sync replica can take over.
   * @returns A promise that resolves to `undefined` if the hand-over succeeded. Otherwise, it resolves to a string that
   *   says why the hand-over failed.
   */
  handOver(to?: string): Promise<string | undefined>;
  /**
   * Adds shards on free nodes. Their slots then move to them in the background, for as long as `status` reports
   * `isResizing`.
   *
   * @param count The number of new shards. Each needs a free node for its primary, and one for each replica.
   * @param options Pass `{ copy: false }` to move the slots without their keys.
   * @returns A promise that resolves to `undefined` once the cluster has agreed to the change. Otherwise, it resolves to
   *   a string that says why the change was refused.
   */
  addShards(count: number, options?: ResizeOptions): Promise<string | undefined>;
  /**
   * Moves the slots of shards to the other shards in the background, and then removes the shards. Unlike
   * `nuthatch cluster remove-shard`, this method does not check whether the other shards have enough memory.
   *
   * @param ids The ids of the shards to remove.
   * @param options Pass `{ copy: false }` to move the slots without their keys.
   * @returns A promise that resolves to `undefined` once the cluster has agreed to the change. Otherwise, it resolves to
   *   a string that says why the change was refused.
   */
  removeShards(ids: readonly number[], options?: ResizeOptions): Promise<string | undefined>;
}

/** The options of `RunningNode.drain`. */
export interface DrainOptions {
  /**
   * Whether a primary hands its role over to a replica first. Pass false when you stop the whole cluster. Default:
   * true.
   */
  readonly handsOver?: boolean;
  /** The time limit for the whole shutdown, in milliseconds. Default: `drainTimeoutMs` plus 25 seconds. */
  readonly withinMs?: number;
  /**
   * Called after the clients have been drained. A cluster node keeps voting until the returned promise resolves, or
   * until the time limit is near. When you stop several nodes at once, use this to keep all of them in the cluster until
   * each has handed its shard over.
   */
  readonly beforeLeaving?: () => Promise<void>;
}

/** A node that `startNode` has started. */
export interface RunningNode {
  /** The address on which the node listens. */
  readonly host: string;
  /** The port on which the node listens. If you passed port 0, this is the port that the system chose. */
  readonly port: number;
  /** The port that serves `/metrics`, `/healthz` and `/readyz`, or `undefined` without the option `httpPort`. */
  readonly httpPort: number | undefined;
  /** The object for managing the node's cluster, or `undefined` for a standalone node. */
  readonly cluster: ClusterControl | undefined;
  /** Returns the node's current counters and memory use. */
  traffic(): NodeTraffic;
  /**
   * Shuts the node down gracefully. It stops accepting connections, executes the requests that have arrived, sends the
   * replies, and closes all connections. Clients have `drainTimeoutMs` to read their replies.
   *
   * In a cluster, a primary first hands its role over to a replica. If its only replica does not have all the data yet,
   * the primary keeps serving until the replica has received it. Calling `drain` again is safe, and waits for the same
   * shutdown.
   *
   * @param options Whether a primary hands its role over to a replica, and the time limit for the whole shutdown.
   * @throws {OptionsError} If `withinMs` is not a number of 0 or more.
   * @example
   * process.once('SIGTERM', () => node.drain({ withinMs: 10_000 }));
   */
  drain(options?: DrainOptions): Promise<void>;
  /**
   * Replaces the TLS certificate for new connections. Open connections are not affected.
   *
   * @param tls The complete new TLS options.
   * @throws {OptionsError} If the options are invalid, or the node was started without TLS. The node then keeps its
   *   current certificate.
   * @example
   * node.renewTls({ cert: await readFile('cert.pem', 'utf8'), key: await readFile('key.pem', 'utf8') });
   */
  renewTls(tls: TlsOptions): void;
  /**
   * Changes the passwords, the certificate, the cluster secrets or the use of TLS between nodes, and reads the ACL file
   * again. It does what SIGHUP does for `nuthatch start`. Clients that have logged in stay connected, and connections
   * between nodes are replaced without losing a message. See docs/server/security.md for the steps of a rotation.
   *
   * @param update The options to change. All others keep their values.
   * @throws {OptionsError} If an option or the ACL file is invalid, or the update skips a pass of a rotation. Nothing
   *   changes in that case.
   * @example
   * node.updateSecurity({ password: newPassword, secondaryPassword: oldPassword });
   */
  updateSecurity(update?: SecurityUpdate): void;
  /** Stops the node immediately and closes all connections. Replies that have not been sent are lost. */
  stop(): Promise<void>;
}

/**
 * Starts a Nuthatch node inside this process. The node runs on the application's thread, so anything that blocks that
 * thread also delays the node's clients.
 *
 * @param options The node's options. By default it is a standalone node on 127.0.0.1:6379.
 * @returns A promise that resolves once the node accepts connections.
 * @throws {OptionsError} If any option is invalid. The error lists all problems.
 * @throws {JoinError} If the node cannot start as a member of a cluster.
 * @throws {Error} The system's error (`EADDRINUSE`, `EACCES` or `EADDRNOTAVAIL`), if the node cannot listen on one
 *   of its ports.
 * @example
 * const node = await startNode({ port: 0, maxMemoryBytes: 64 * 2 ** 20 });
 * const cache = createCache(`redis://127.0.0.1:${node.port}`);
 * // Use the cache, and then shut both down.
 * await cache.close();
 * await node.drain();
 */
export async function startNode(options: NodeOptions = {}): Promise<RunningNode> {
  checkTimers();
  const node = await startCacheNode(options);
  return node.running;
}

/** With the timers of a browser, a node would start, and then throw uncaught errors on its first requests. */
function checkTimers(): void {
  const timer = setInterval(() => {}, 1);
  clearInterval(timer);
  if (typeof timer === 'object' && typeof setImmediate === 'function') return;
  throw new Error(
    'A node needs the timers of Node.js, but this environment has replaced them, as jsdom does. In Jest, add "@jest-environment node" to the first comment of the test file, or start the node in a global setup file.',
  );
}

export async function startCacheNode(
  options: NodeOptions,
  prepare: (inside: NodeRuntime) => void = () => {},
): Promise<{ running: RunningNode; inside: NodeRuntime }> {
  const checked = resolve(options);
  const resolved = Object.freeze({ ...checked, log: limitedLog(checked.log) });
  const { min, max } = optionRanges.maxMemoryBytes;
  const maxMemoryBytes = resolved.maxMemoryBytes || Math.min(max, Math.max(min, defaultMemoryBytes()));
  const inside = new NodeRuntime(resolved, maxMemoryBytes);
  prepare(inside);
  const listener = new Listener(inside);
  // This import is deferred so that other nodes do not load node:http.
  const http = resolved.httpPort < 0 ? undefined : new (await import('./http/http-port.js')).HttpPort(inside);
  const { port, member } = await joinCluster(inside);
  listener.streams = member?.streams.bus;
  try {
    await http?.listen();
    inside.port = await listener.listen(port);
  } catch (error) {
    http?.close();
    await member?.close();
    throw error;
  }
  // A node that had this port before may have granted read leases until it ended. A free port had none.
  if (member === undefined && resolved.port !== 0) inside.acks.begin();
  inside.cron.start();
  member?.start();
  const running = new Running(inside, listener, member, http);
  // Not within the command, since a drain sends the output of all sessions.
  inside.requestShutdown = () =>
    queueMicrotask(() => {
      // The command line drains with a time limit of its own, and only the first call counts.
      resolved.onShutdown();
      void running.drain();
    });
  return { running, inside };
}

/**
 * Calls `listener` with the notice that a supervisor should send if this node exits: once the node belongs to a
 * cluster, and again after each new topology and each change of its security options.
 */
export function followExitNotice(node: RunningNode, listener: (sendable: SendableExitNotice) => void): void {
  if (node instanceof Running) node.followExitNotice(listener);
}

/** Lets a node ask for the state of its surroundings, which it shows in INFO and in its metrics. */
export function setHostReport(node: RunningNode, report: () => HostReport): void {
  if (node instanceof Running) node.setHostReport(report);
}

class Running implements RunningNode {
  readonly host: string;
  readonly port: number;
  readonly httpPort: number | undefined;
  readonly cluster: ClusterControl | undefined;
  readonly #node: NodeRuntime;
  readonly #listener: Listener;
  readonly #member: ShardHost | undefined;
  readonly #http: HttpPort | undefined;
  #ended: Promise<void> | undefined;

  constructor(
    node: NodeRuntime,
    listener: Listener,
    member: ShardHost | undefined,
    http: HttpPort | undefined,
  ) {
    this.#node = node;
    this.#listener = listener;
    this.#member = member;
    this.#http = http;
    this.host = node.options.host;
    this.port = node.port;
    this.httpPort = http?.port;
    this.cluster = node.admin;
  }

  traffic(): NodeTraffic {
    const node = this.#node;
    const { hits, misses, evicted, expired } = node.store.stats;
    return {
      commands: node.commandCount,
      hits,
      misses,
      evicted,
      expired,
      keys: node.keyCount,
      usedBytes: node.store.usedBytes,
      maxBytes: node.store.maxBytes,
      clients: node.sessions.size,
    };
  }

  renewTls(tls: TlsOptions): void {
    this.#apply(withSecurityUpdate(this.#node.currentOptions, { tls }));
  }

  updateSecurity(update: SecurityUpdate = {}): void {
    const options = withSecurityUpdate(this.#node.currentOptions, update);
    const { password, secondaryPassword, aclFile } = options;
    const problems = this.#node.users.configure({ password, secondaryPassword, aclFile });
    if (problems.length > 0) throw new OptionsError(problems);
    this.#apply(options);
  }

  setHostReport(report: () => HostReport): void {
    this.#node.hostReport = report;
  }

  followExitNotice(listener: (sendable: SendableExitNotice) => void): void {
    const agent = this.#member?.agent;
    if (agent === undefined) return;
    agent.onExitNotice = () => {
      const { cluster, tls } = this.#node.currentOptions;
      if (agent.exitNotice === undefined || cluster === undefined) return;
      listener({
        ...agent.exitNotice,
        secret: cluster.secret,
        ca: dialsTls(cluster.busTls) ? tls?.ca : undefined,
      });
    };
    agent.onExitNotice();
  }

  drain({ handsOver = true, withinMs, beforeLeaving }: DrainOptions = {}): Promise<void> {
    const { clock, options } = this.#node;
    const ms = withinMs ?? options.drainTimeoutMs + BESIDES_DRAIN_MS;
    if (!(typeof ms === 'number' && ms >= 0))
      return Promise.reject(
        new OptionsError([`withinMs must be a number of 0 or more, but is ${String(ms)}.`]),
      );
    this.#ended ??= this.#drain(handsOver, new StopTime(clock, ms), beforeLeaving);
    return this.#ended;
  }

  stop(): Promise<void> {
    this.#listener.close();
    this.#end();
    this.#ended ??= this.#member?.kill() ?? Promise.resolve();
    return this.#ended;
  }

  #apply(options: ResolvedNodeOptions): void {
    const { tls, cluster } = options;
    this.#node.currentOptions = options;
    if (tls !== undefined) this.#listener.renewTls(tls);
    if (cluster === undefined) return;
    const settings = busSettingsOf(cluster, tls);
    this.#member?.agent.setSecurity(settings);
    this.#member?.streams.bus.setSecurity(new BusSecurity(settings));
    this.#member?.agent.onExitNotice?.();
  }

  async #drain(handsOver: boolean, time: StopTime, beforeLeaving?: () => Promise<void>): Promise<void> {
    if (this.#http !== undefined) this.#http.isDraining = true;
    if (handsOver && this.#member !== undefined) {
      let isHandedOver = await this.#handOver(time);
      if (isHandedOver !== false) {
        await Promise.race([this.#member.retire(), sleep(time.handOverMs, undefined, { ref: false })]);
        // Another node may have handed its shard over to this one meanwhile.
        isHandedOver = (await this.#handOver(time)) ?? isHandedOver;
      }
      if (isHandedOver) await this.#sendAway(time);
    }
    this.#listener.close();
    await drain(this.#node, time.drainMs);
    await Promise.race([beforeLeaving?.(), sleep(time.drainMs, undefined, { ref: false })]);
    await this.#member?.close();
    this.#end();
  }

  /** Returns whether the hand-over succeeded, or undefined if this node is not a primary. */
  async #handOver(time: StopTime): Promise<boolean | undefined> {
    const member = this.#member;
    if (member?.role !== 'primary') return undefined;
    const problem = await handOverBeforeShutdown(member, time.handOverMs);
    if (problem !== undefined) this.#node.log.warn(`The shard of this node was not handed over: ${problem}.`);
    return problem === undefined;
  }

  /**
   * Clients that do not subscribe to the topology learn the new primary from the reply to their next request. If they
   * found this port closed, they would retry it for seconds.
   */
  async #sendAway(time: StopTime): Promise<void> {
    const { sessions, gate } = this.#node;
    const learnsByAsking = (session: Session): boolean => gate?.subscribers.has(session) !== true;
    if ([...sessions.all()].some(learnsByAsking)) await sleep(Math.min(SENDS_AWAY_MS, time.handOverMs));
  }

  #end(): void {
    this.#node.cron.stop();
    this.#node.sessions.closeAll();
    this.#listener.closeHandshakes();
    this.#http?.close();
  }
}
