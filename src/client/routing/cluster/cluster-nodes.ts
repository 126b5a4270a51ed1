/** One engine for each node, with a circuit breaker of its own. A node is connected when it is first needed. */
import { isIP } from 'node:net';
import { checkServerIdentity } from 'node:tls';
import type { RandomSource } from '../../../base/index.js';
import type { DriverServer } from '../../drivers/driver-connection.js';
import type { Engine, EngineListener, EngineOptions } from '../../drivers/engine.js';
import type { TagKeys } from '../../drivers/redis/tags/tag-keys.js';
import type { TimeSource } from '../../time.js';
import type { CircuitOptions } from '../circuit-breaker.pure.js';
import { ServerNode } from '../server-node.js';
import type { AskedNode, ClusterDriver, ClusterKind, NodePlace } from './cluster-kind.js';
import type { ClusterRoutes } from './cluster-routes.pure.js';

const PING_DEADLINE_MS = 1_000;

export interface ClusterNodesOptions extends EngineOptions {
  /** All nodes use the options of the first. */
  readonly seeds: readonly DriverServer[];
  readonly time: TimeSource;
  readonly random: RandomSource;
  readonly circuit?: CircuitOptions;
}

interface ConnectedNode {
  readonly guarded: ServerNode;
  readonly inner: ClusterDriver;
}

export class ClusterNodes {
  readonly #kind: ClusterKind;
  readonly #options: ClusterNodesOptions;
  readonly #routes: ClusterRoutes;
  readonly #host: EngineListener;
  readonly #placeOf: (node: number) => NodePlace;
  readonly #nodes = new Map<number, ConnectedNode>();
  #turn = 0;

  constructor(
    kind: ClusterKind,
    options: ClusterNodesOptions,
    routes: ClusterRoutes,
    host: EngineListener,
    placeOf: (node: number) => NodePlace,
  ) {
    this.#kind = kind;
    this.#options = options;
    this.#routes = routes;
    this.#host = host;
    this.#placeOf = placeOf;
  }

  engineOf(number: number): Engine {
    return this.#connected(number).guarded;
  }

  /** See `Connection.hurry`. */
  hurry(number: number): void {
    this.#connected(number).inner.hurry();
  }

  /** False while the node is being connected, which this call begins if necessary. */
  isReady(number: number): boolean {
    return this.#connected(number).inner.caller !== undefined;
  }

  /** Undefined while the node is not connected. */
  connectedNode(number: number): AskedNode | undefined {
    const caller = this.#nodes.get(number)?.inner.caller;
    const host = this.#routes.node(number)?.host;
    return caller === undefined || host === undefined ? undefined : { number, host, caller };
  }

  /** Each call starts with another node. */
  connectedNodes(): AskedNode[] {
    const nodes = [...this.#nodes.keys()].flatMap((number) => this.connectedNode(number) ?? []);
    const at = this.#turn++ % Math.max(1, nodes.length);
    return [...nodes.slice(at), ...nodes.slice(0, at)];
  }

  /** See `ClusterDriver.imports`. */
  imports(number: number, slot: number): void {
    this.#connected(number).inner.imports?.(slot);
  }

  /** The topology has changed. */
  endImports(): void {
    for (const { inner } of this.#nodes.values()) inner.imports?.(undefined);
  }

  /** See `ClusterDriver.takeFills`. */
  takeFills(number: number): ReadonlyMap<string, string> {
    return this.#nodes.get(number)?.inner.takeFills?.() ?? new Map();
  }

  async removeBytes(number: number, key: Uint8Array, deadlineMs: number): Promise<boolean> {
    return (await this.#connected(number).inner.removeBytes?.(key, deadlineMs)) === true;
  }

  /** Calls a node about the key of a tag. */
  callTag<R>(
    number: number,
    deadlineMs: number,
    call: (keys: TagKeys) => Promise<R>,
    isAdmitted?: boolean,
  ): Promise<R> {
    const { guarded, inner } = this.#connected(number);
    return guarded.guard(deadlineMs, () => call(inner.tagKeys as TagKeys), isAdmitted);
  }

  serverOf(number: number): DriverServer {
    const [first] = this.#options.seeds;
    const node = this.#routes.node(number);
    if (node === undefined) return { ...first };
    const tls = tlsAt(node.host, first);
    return { ...first, host: node.host, port: node.port, ...(tls !== undefined && { tls }) };
  }

  leave(numbers: Iterable<number>): void {
    for (const number of numbers) {
      this.#nodes.get(number)?.guarded.close();
      this.#nodes.delete(number);
    }
  }

  measure(): void {
    const { time } = this.#options;
    for (const [number, { inner }] of this.#nodes) {
      const sentMs = time.now();
      const take = (): void => this.#routes.tookMs(number, time.now() - sentMs);
      inner.caller?.call(['PING'], { deadlineMs: PING_DEADLINE_MS, take }).catch(() => {});
    }
  }

  close(): void {
    for (const { guarded } of this.#nodes.values()) guarded.close();
  }

  #connected(number: number): ConnectedNode {
    const known = this.#nodes.get(number);
    if (known !== undefined) return known;
    const options = { ...this.#options, node: number };
    const server = this.serverOf(number);
    const made: { inner?: ClusterDriver } = {};
    const make = (host: EngineListener): Engine => {
      made.inner = this.#kind.newNode(server, options, host, this.#placeOf(number));
      return made.inner;
    };
    const guarded = new ServerNode(make, this.#host, this.#options);
    const connected = { guarded, inner: made.inner as ClusterDriver };
    this.#nodes.set(number, connected);
    return connected;
  }
}

/**
 * Some clusters announce their nodes by address, but have a certificate for the name that the application connects to.
 * So a certificate for either of them is accepted.
 */
function tlsAt(host: string, { tls, host: name = host }: DriverServer): DriverServer['tls'] {
  if (!tls || isIP(host) === 0 || isIP(name) !== 0) return tls;
  const given = tls === true ? {} : tls;
  if (given.servername !== undefined || given.checkServerIdentity !== undefined) return tls;
  return {
    ...given,
    servername: name,
    checkServerIdentity: (_, certificate) =>
      checkServerIdentity(host, certificate) && checkServerIdentity(name, certificate),
  };
}
