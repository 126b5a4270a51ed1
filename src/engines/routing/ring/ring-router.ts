/**
 * The router for several standalone servers. It distributes the keys among them by consistent hashing.
 *
 * - When a server is down, calls for its keys fail with a retryable error. The keys do not move to other servers. If
 *   they did, the failed server would miss deletes, and serve stale values when it came back.
 * - Nodes are numbered in the order of their sorted ids.
 * - `clear` and `invalidateTag` go to all nodes, and succeed only if they succeed on all of them.
 */
import { type Barriers, invalidateTagsBehind } from '../../drivers/barriers.js';
import type { EngineListener, ReadHandler, ReadMode } from '../../drivers/engine.js';
import type { InvalidationKind } from '../../drivers/invalidation-kind.pure.js';
import { ClientError, isTemporary } from '../../errors/errors.js';
import { allOrError } from '../../promises/all-or-error.js';
import { DelegatingEngine, type EngineCall } from '../delegating-engine.js';
import type { EngineSource } from '../engine-source.js';
import { ServerNode, type ServerNodeOptions } from '../server-node.js';
import { HashRing } from './hash-ring.pure.js';
import type { RingNode } from './ring-nodes.pure.js';

export interface RingRouterOptions extends ServerNodeOptions {
  /** The ids and weights of the servers. All clients must use the same ids and weights. */
  readonly nodes: readonly RingNode[];
  readonly barriers?: Barriers | undefined;
  /** Starts connecting to the server with this id and node number. */
  readonly connect: (id: string, node: number, listener: EngineListener) => EngineSource;
}

export class RingRouter extends DelegatingEngine {
  readonly description: string;
  readonly #ring: HashRing;
  readonly #barriers: Barriers | undefined;
  readonly #nodes: readonly ServerNode[];
  readonly #numberById: ReadonlyMap<string, number>;

  /** @throws {RingNodesError} If the ids or weights are invalid. */
  constructor(options: RingRouterOptions, listener: EngineListener) {
    super();
    this.#barriers = options.barriers;
    this.#ring = new HashRing(options.nodes);
    const { ids } = this.#ring;
    this.#nodes = ids.map(
      (id, node) => new ServerNode((inner) => options.connect(id, node, inner), listener, options),
    );
    this.#numberById = new Map(ids.map((id, node) => [id, node]));
    this.description = `${ids.length} nodes: ${ids.join(', ')}`;
  }

  nodeOf(key: string): number {
    return this.#numberById.get(this.#ring.pick(key)) as number;
  }

  homeOf(key: string): number {
    return this.nodeOf(key);
  }

  /** Resolves as soon as one node is ready. */
  async ready(): Promise<void> {
    try {
      await Promise.any(this.#nodes.map((node) => node.ready()));
    } catch (error) {
      const { errors } = error as AggregateError;
      const closed = errors.find((each) => each instanceof ClientError && each.code === 'CLOSED');
      if (closed !== undefined) throw closed;
      const message = `None of the servers is ready (${this.#ring.ids.join(', ')}). ${(errors[0] as Error).message}`;
      throw new ClientError('CONNECT_FAILED', message, { cause: error, retryable: errors.some(isTemporary) });
    }
  }

  read<R>(key: string, mode: ReadMode, deadlineMs: number, handler: ReadHandler<R>): Promise<R> {
    return this.#nodes[this.nodeOf(key)].read(key, mode, deadlineMs, handler);
  }

  override async clear(prefix: string, deadlineMs: number): Promise<number> {
    const deleted = await allOrError(this.#nodes.map((node) => node.clear(prefix, deadlineMs)));
    return deleted.reduce((sum, count) => sum + count, 0);
  }

  override invalidateTag(tag: string, kind: InvalidationKind, deadlineMs: number): Promise<void> {
    // A single server invalidates all values of a tag at the same moment.
    return invalidateTagsBehind(this.#nodes.length > 1 ? this.#barriers : undefined, [tag], () =>
      allOrError(this.#nodes.map((node) => node.invalidateTag(tag, kind, deadlineMs))),
    );
  }

  /**
   * On Redis, a value checks its tags on its own server, so it would not notice if the server of the key lost the mark in a restart
   * or an eviction. Every server that responds therefore gets the mark, and is asked for it.
   */
  override async mark(key: string, ms: number, deadlineMs: number): Promise<void> {
    await this.#onResponding(key, deadlineMs, (engine) => engine.mark(key, ms, deadlineMs));
  }

  override async isMarked(key: string, deadlineMs: number): Promise<boolean> {
    const marks = await this.#onResponding(key, deadlineMs, (engine) => engine.isMarked(key, deadlineMs));
    return marks.includes(true);
  }

  close(): void {
    for (const node of this.#nodes) node.close();
  }

  protected delegate<T>(key: string, deadlineMs: number, call: EngineCall<T>): Promise<T> {
    return call(this.#nodes[this.nodeOf(key)], deadlineMs);
  }

  /** Makes a call on all servers. It rejects only if the server of the key fails. */
  #onResponding<T>(key: string, deadlineMs: number, call: EngineCall<T>): Promise<(T | undefined)[]> {
    const own = this.#nodes[this.nodeOf(key)];
    const send = (node: ServerNode): Promise<T | undefined> =>
      node === own
        ? call(node, deadlineMs)
        : node
            .send('as a step', deadlineMs, () => call(node.source.engine, deadlineMs))
            .catch(() => undefined);
    return Promise.all(this.#nodes.map(send));
  }
}
