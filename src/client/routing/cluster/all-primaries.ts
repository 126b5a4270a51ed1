/**
 * Calls to all primaries of a cluster at once: for keys with a prefix, or with a tag. If a shard has got another primary
 * meanwhile, some keys may have been missed.
 */

import { type Engine, invalidateTag } from '../../drivers/engine.js';
import { ClientError } from '../../errors.js';
import type { InvalidationKind } from '../../invalidate/retry-queue.pure.js';
import { allOrError } from '../all-or-error.js';

export interface AllPrimariesParts {
  /** See `ClusterKind.movesKeys`. */
  readonly movesKeys: boolean;
  /** One for each shard, undefined if it has none. Throws while no shard is known. */
  primaries(): readonly (number | undefined)[];
  engineOf(node: number): Engine;
  failed(node: number, error: unknown): void;
  /** Names the cluster in errors. */
  description(): string;
}

export class AllPrimaries {
  readonly #parts: AllPrimariesParts;
  readonly #calls = new Set<{ readonly primary: number; readonly replaced: () => void }>();
  #moves = 0;

  constructor(parts: AllPrimariesParts) {
    this.#parts = parts;
  }

  /** Resolves to the number of deleted entries. */
  async clear(prefix: string, deadlineMs: number): Promise<number> {
    const moves = this.#moves;
    const deleted = await this.#clear(prefix, deadlineMs);
    if (this.#moves === moves) return deleted;
    // A key that has moved meanwhile may have been missed at both nodes. It rarely moves twice.
    if (this.#parts.movesKeys) return deleted + (await this.#clear(prefix, deadlineMs));
    throw movedMeanwhile(`keys that begin with '${prefix}' were deleted`);
  }

  /** Deletes or expires a tag. */
  async change(tag: string, kind: InvalidationKind, deadlineMs: number): Promise<void> {
    const moves = this.#moves;
    await this.#call((engine) => invalidateTag(engine, tag, kind, deadlineMs));
    if (this.#moves !== moves) throw movedMeanwhile('a tag was changed');
  }

  /** Called when a shard gets another primary, or when keys move. */
  moved(): void {
    this.#moves++;
  }

  /** Called when these nodes are no longer primaries. */
  replaced(nodes: readonly number[]): void {
    for (const call of this.#calls) if (nodes.includes(call.primary)) call.replaced();
  }

  async #clear(prefix: string, deadlineMs: number): Promise<number> {
    const deleted = await this.#call((engine) => engine.clear(prefix, deadlineMs));
    return deleted.reduce((sum, count) => sum + count, 0);
  }

  /** Waits for all of them, and then rejects if one has failed. */
  async #call<T>(call: (engine: Engine) => Promise<T>): Promise<T[]> {
    const { primaries, engineOf, failed, description } = this.#parts;
    const calls = primaries().map(async (primary) => {
      if (primary === undefined) throw noPrimary(description());
      try {
        return await this.#untilReplaced(primary, call(engineOf(primary)));
      } catch (error) {
        failed(primary, error);
        throw error;
      }
    });
    return allOrError(calls);
  }

  /** Rejects when the node loses its role, since it may hang while its successor answers. */
  #untilReplaced<T>(primary: number, call: Promise<T>): Promise<T> {
    return new Promise((resolve, reject) => {
      const waiter = { primary, replaced: () => reject(noPrimary(this.#parts.description())) };
      this.#calls.add(waiter);
      call.then(resolve, reject).finally(() => this.#calls.delete(waiter));
    });
  }
}

export function noPrimary(what: string): ClientError {
  return new ClientError('NODE_DOWN', `${what} has no primary at present`);
}

/** Redis and Valkey clusters may lack slots. */
export function noNode(slot: number, cluster: string): ClientError {
  const message = `no node of ${cluster} has slot ${slot}: redis-cli --cluster check lists such slots, and --cluster fix assigns them`;
  return new ClientError('NODE_DOWN', message);
}

function movedMeanwhile(what: string): ClientError {
  const message = `a shard has got another primary while ${what}; try again`;
  return new ClientError('NODE_DOWN', message, { mayHaveRun: true });
}
