/**
 * The engine for several independent nodes, among which a ring distributes the keys.
 *
 * - Keys of a node that is down are not given to others: the node would come back with values that were deleted
 *   meanwhile. Their calls fail with a retryable error.
 * - Nodes are numbered in the order of their sorted ids.
 * - `clear` and `invalidateTag` succeed only if all nodes have done it.
 */
import type { RandomSource } from '../../../base/index.js';
import type { Engine, EngineListener, ReadHandler, ReadMode } from '../../drivers/engine.js';
import { ClientError } from '../../errors.js';
import type { InvalidationKind } from '../../invalidate/retry-queue.pure.js';
import type { TimeSource } from '../../time.js';
import { allOrError } from '../all-or-error.js';
import type { CircuitOptions } from '../circuit-breaker.pure.js';
import { DelegatingEngine, type EngineCall } from '../delegating-engine.js';
import { ServerNode } from '../server-node.js';
import { HashRing } from './hash-ring.pure.js';
import type { RingNode } from './ring-nodes.pure.js';

export interface RingRouterOptions {
  /** Ids and weights. All clients must use the same. */
  readonly nodes: readonly RingNode[];
  readonly make: (id: string, node: number, host: EngineListener) => Engine;
  readonly time: TimeSource;
  readonly random: RandomSource;
  readonly circuit?: CircuitOptions;
}

export class RingRouter extends DelegatingEngine {
  readonly description: string;
  readonly #ring: HashRing;
  readonly #engines: readonly ServerNode[];
  readonly #engineOf: ReadonlyMap<string, ServerNode>;
  readonly #nodeOf: ReadonlyMap<string, number>;

  /** Throws a RingNodesError. */
  constructor(options: RingRouterOptions, host: EngineListener) {
    super();
    this.#ring = new HashRing(options.nodes);
    const { ids } = this.#ring;
    this.#engines = ids.map(
      (id, node) => new ServerNode((inner) => options.make(id, node, inner), host, options),
    );
    this.#engineOf = new Map(this.#engines.map((engine, node) => [ids[node], engine]));
    this.#nodeOf = new Map(ids.map((id, node) => [id, node]));
    this.description = `${ids.length} nodes: ${ids.join(', ')}`;
  }

  nodeOf(key: string): number {
    return this.#nodeOf.get(this.#ring.pick(key)) as number;
  }

  homeOf(key: string): number {
    return this.nodeOf(key);
  }

  /** One ready node is enough. */
  async ready(): Promise<void> {
    try {
      await Promise.any(this.#engines.map((engine) => engine.ready()));
    } catch (error) {
      const { errors } = error as AggregateError;
      const closed = errors.find((each) => each instanceof ClientError && each.code === 'CLOSED');
      if (closed !== undefined) throw closed;
      const message = `none of ${this.description} is ready: ${(errors[0] as Error).message}`;
      const isRetryable = errors.some((each) => !(each instanceof ClientError) || each.retryable);
      throw new ClientError('CONNECT_FAILED', message, { cause: error, retryable: isRetryable });
    }
  }

  read<R>(key: string, mode: ReadMode, deadlineMs: number, reading: ReadHandler<R>): Promise<R> {
    return this.#of(key).read(key, mode, deadlineMs, reading);
  }

  protected pass<T>(key: string, deadlineMs: number, call: EngineCall<T>): Promise<T> {
    return call(this.#of(key), deadlineMs);
  }

  override async clear(prefix: string, deadlineMs: number): Promise<number> {
    const deleted = await allOrError(this.#engines.map((engine) => engine.clear(prefix, deadlineMs)));
    return deleted.reduce((sum, count) => sum + count, 0);
  }

  override async invalidateTag(tag: string, kind: InvalidationKind, deadlineMs: number): Promise<void> {
    await allOrError(this.#engines.map((engine) => engine.invalidateTag(tag, kind, deadlineMs)));
  }

  close(): void {
    for (const engine of this.#engines) engine.close();
  }

  #of(key: string): ServerNode {
    return this.#engineOf.get(this.#ring.pick(key)) as ServerNode;
  }
}
