/** Starts and ends a node. After `drain` or `stop` it does not keep the process alive. */
import { setTimeout as sleep } from 'node:timers/promises';
import type { FirstPlan } from './cluster/cluster-admin.js';
import { handOverBeforeShutdown } from './cluster/hand-over.js';
import { joinCluster } from './cluster/join-cluster.js';
import type { ClusterStatus } from './cluster/serving/cluster-status.js';
import type { ShardHost } from './cluster/shard-host.js';
import { defaultMemoryBytes } from './config/memory-limit.js';
import { type NodeOptions, OptionsError, optionRanges, resolve } from './config/options.js';
import { drain } from './connection/drain.js';
import { Listener } from './connection/listener.js';
import type { Session } from './connection/session.js';
import { type TlsOptions, tlsProblems } from './connection/tls-options.js';
import { NodeRuntime } from './node-runtime.js';
import { StopTime } from './shutdown-deadlines.js';

/** Default time beyond `drainTimeoutMs`. */
const BESIDES_DRAIN_MS = 25_000;
/** Most clients send a request within this time. */
const SENDS_AWAY_MS = 1_500;

export interface NodeTraffic {
  readonly commands: number;
  readonly hits: number;
  readonly misses: number;
  readonly evicted: number;
  readonly expired: number;
  readonly keys: number;
  readonly usedBytes: number;
  readonly maxBytes: number;
  readonly clients: number;
}

/** Controls the node's cluster, as the command `nuthatch cluster` does. */
export interface ClusterControl {
  /** The port for other nodes, also when port 0 was given: `join: ['HOST:' + busPort]`. */
  readonly busPort: number;
  /** Begins a cluster of nodes that know each other; possible once. Resolves with the reason if it is refused. */
  begin(plan: FirstPlan): Promise<string | undefined>;
  /** HOST:PORT of the primary of a key; undefined if this node knows of none. */
  primaryOf(key: string): string | undefined;
  /** The state of this node, and of the others as far as it knows. */
  status(): Promise<ClusterStatus>;
  /** Hands the shard over to the given node, or to any replica in sync. Resolves with the reason if that failed. */
  handOver(to?: string): Promise<string | undefined>;
}

export interface DrainOptions {
  readonly handsOver?: boolean;
  readonly withinMs?: number;
}

export interface RunningNode {
  readonly host: string;
  /** The actual port, also when port 0 was given. */
  readonly port: number;
  /** Undefined: the node is in no cluster. */
  readonly cluster: ClusterControl | undefined;
  traffic(): NodeTraffic;
  /**
   * Accepts no more connections, executes the requests that have arrived, sends the replies, and closes all
   * connections, at the latest after `drainTimeoutMs`.
   * A primary first hands its shard over, and serves until its only replica has a full copy. Give `handsOver: false`
   * when the whole cluster ends.
   * All of that takes at most `withinMs`, by default `drainTimeoutMs` and 25 s. May be called again.
   */
  drain(options?: DrainOptions): Promise<void>;
  /**
   * Uses a renewed certificate for new connections. Throws an OptionsError, and keeps the current certificate, when
   * something is wrong or the node was started without TLS.
   */
  renewTls(tls: TlsOptions): void;
  /** Closes everything at once; unsent replies are lost. */
  stop(): Promise<void>;
}

/**
 * Rejects with an OptionsError that names all problems of the options, with the system's error (`EADDRINUSE`,
 * `EACCES`, `EADDRNOTAVAIL`) if the node cannot listen, or with a JoinError if it cannot join its cluster.
 */
export async function startNode(options: NodeOptions = {}): Promise<RunningNode> {
  const node = await startCacheNode(options);
  return node.running;
}

export async function startCacheNode(
  options: NodeOptions,
  prepare: (inside: NodeRuntime) => void = () => {},
): Promise<{ running: RunningNode; inside: NodeRuntime }> {
  const resolved = resolve(options);
  const { min, max } = optionRanges.maxMemoryBytes;
  const maxMemoryBytes = resolved.maxMemoryBytes || Math.min(max, Math.max(min, defaultMemoryBytes()));
  const inside = new NodeRuntime(resolved, maxMemoryBytes);
  prepare(inside);
  const listener = new Listener(inside);
  const { port, member } = await joinCluster(inside);
  try {
    inside.port = await listener.listen(port);
  } catch (error) {
    await member?.close();
    throw error;
  }
  // A node that had this port before may have granted read leases until it ended. A free port had none.
  if (member === undefined && resolved.port !== 0) inside.acks.begin();
  inside.cron.start();
  member?.start();
  const running = new Running(inside, listener, member);
  // Not within the command, since a drain sends the output of all sessions.
  inside.requestShutdown = () =>
    queueMicrotask(() => {
      // The command line drains with a time limit of its own, and only the first call counts.
      resolved.onShutdown();
      void running.drain();
    });
  return { running, inside };
}

class Running implements RunningNode {
  readonly host: string;
  readonly port: number;
  readonly cluster: ClusterControl | undefined;
  readonly #node: NodeRuntime;
  readonly #listener: Listener;
  readonly #member: ShardHost | undefined;
  #ended: Promise<void> | undefined;

  constructor(node: NodeRuntime, listener: Listener, member: ShardHost | undefined) {
    this.#node = node;
    this.#listener = listener;
    this.#member = member;
    this.host = node.options.host;
    this.port = node.port;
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
    const problems = tlsProblems(tls).map(({ field, problem }) => `tls.${field} ${problem}.`);
    if (this.#node.options.tls === undefined)
      problems.push('the node was started without tls: restart it with tls.');
    if (problems.length > 0) throw new OptionsError(problems);
    this.#listener.renewTls(tls);
  }

  drain({ handsOver = true, withinMs }: DrainOptions = {}): Promise<void> {
    const { clock, options } = this.#node;
    const ms = withinMs ?? options.drainTimeoutMs + BESIDES_DRAIN_MS;
    if (!(typeof ms === 'number' && ms >= 0))
      return Promise.reject(new OptionsError([`withinMs is ${String(ms)}: give milliseconds as a number.`]));
    this.#ended ??= this.#drain(handsOver, new StopTime(clock, ms));
    return this.#ended;
  }

  stop(): Promise<void> {
    this.#listener.close();
    this.#end();
    this.#ended ??= this.#member?.kill() ?? Promise.resolve();
    return this.#ended;
  }

  async #drain(handsOver: boolean, time: StopTime): Promise<void> {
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
    await this.#member?.close();
    this.#end();
  }

  /** False if the hand-over failed; undefined if the node is no primary. */
  async #handOver(time: StopTime): Promise<boolean | undefined> {
    const member = this.#member;
    if (member?.role !== 'primary') return undefined;
    const problem = await handOverBeforeShutdown(member, time.handOverMs);
    if (problem !== undefined) this.#node.log.warn(`the shard of this node was not handed over: ${problem}`);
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
  }
}
