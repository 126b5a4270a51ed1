/**
 * Sends calls to the primaries of a cluster, and stops waiting for a primary as soon as it is replaced. This class also
 * deletes a prefix in a Redis or Valkey cluster, where keys migrate one at a time. For Nuthatch, see shard-fan-out.ts.
 */
import { Rescans } from '../../drivers/redis/rescans.js';
import { ClientError } from '../../errors/errors.js';
import { allOrError } from '../../promises/all-or-error.js';
import type { ClusterMember } from './cluster-kind.js';
import type { ClusterNode, ClusterNodes } from './cluster-nodes.js';

export interface AllPrimariesOptions {
  readonly nodes: ClusterNodes;
  /**
   * Returns the primary of each shard, or undefined for a shard without a primary. Throws if the topology is unknown.
   */
  primaries(): readonly (number | undefined)[];
  /** Names the cluster in error messages. */
  description(): string;
  onError(node: number, error: unknown): void;
}

export class AllPrimaries {
  readonly #options: AllPrimariesOptions;
  readonly #callsInFlight = new Set<{ readonly primary: number; readonly onReplaced: () => void }>();
  /** For each `clear` in progress, the nodes to which keys may have migrated during its current scan. */
  readonly #destinations = new Set<Set<number>>();
  #moves = 0;

  constructor(options: AllPrimariesOptions) {
    this.#options = options;
  }

  /** Resolves to the number of deleted keys. */
  async clear(prefix: string, deadlineMs: number): Promise<number> {
    const destinations = new Set<number>();
    this.#destinations.add(destinations);
    let rescans: Rescans | undefined;
    let deleted = 0;
    try {
      for (;;) {
        const moves = this.#moves;
        const others = [...destinations];
        destinations.clear();
        const before: string[] = [];
        const counts = await this.#callAll(others, deadlineMs, (member) =>
          member.clear(prefix, deadlineMs, (view) => before.push(view)),
        );
        deleted += counts.reduce((sum, count) => sum + count, 0);
        if (this.#moves === moves) return deleted;
        rescans ??= new Rescans(before);
        const after = await this.#callAll(
          destinations,
          deadlineMs,
          async (member) => (await member.redis?.readView()) ?? '',
        );
        if (!rescans.needsAnother(after)) return deleted;
      }
    } finally {
      this.#destinations.delete(destinations);
    }
  }

  /** Calls one primary. Pass undefined for a shard that has none, in which case the call rejects. */
  async call<T>(
    primary: number | undefined,
    call: (node: ClusterNode, number: number) => Promise<T>,
  ): Promise<T> {
    const { nodes, onError } = this.#options;
    if (primary === undefined) throw this.#noPrimary();
    try {
      return await this.#untilReplaced(primary, call(nodes.get(primary), primary));
    } catch (error) {
      onError(primary, error);
      throw error;
    }
  }

  /** Called when the primary of a shard changes, or when keys migrate. `to` lists the nodes that may have received keys. */
  onKeysMoved(to: readonly number[] = []): void {
    this.#moves++;
    for (const destinations of this.#destinations) for (const node of to) destinations.add(node);
  }

  /** Called when these nodes are no longer primaries. */
  onPrimariesReplaced(nodes: readonly number[]): void {
    for (const call of this.#callsInFlight) if (nodes.includes(call.primary)) call.onReplaced();
  }

  /** Waits for all primaries and for `otherNodes`, and then rejects if one of them has failed. */
  #callAll<T>(
    otherNodes: Iterable<number>,
    deadlineMs: number,
    call: (member: ClusterMember) => Promise<T>,
  ): Promise<T[]> {
    const send = (node: ClusterNode): Promise<T> => node.send('always', deadlineMs, () => call(node.source));
    const nodes = new Set([...this.#options.primaries(), ...otherNodes]);
    return allOrError([...nodes].map((node) => this.call(node, send)));
  }

  /** Rejects as soon as the node is no longer a primary, because the node may hang while its successor is available. */
  #untilReplaced<T>(primary: number, call: Promise<T>): Promise<T> {
    return new Promise((resolve, reject) => {
      const inFlight = { primary, onReplaced: () => reject(this.#noPrimary()) };
      this.#callsInFlight.add(inFlight);
      call.then(resolve, reject).finally(() => this.#callsInFlight.delete(inFlight));
    });
  }

  #noPrimary(): ClientError {
    const message = `There is currently no primary for one of the shards in ${this.#options.description()}.`;
    return new ClientError('NODE_DOWN', message);
  }
}
