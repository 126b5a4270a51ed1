/**
 * Sends calls to the primaries of a cluster, and stops waiting for a primary as soon as it is replaced. This class also
 * deletes a prefix in a Redis or Valkey cluster, where keys migrate one at a time. For Nuthatch, see shard-fan-out.ts.
 */
import { ClientError } from '../../errors/errors.js';
import { allOrError } from '../../promises/all-or-error.js';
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
  /** For each `clear` in progress, the nodes to which keys may have migrated during its first scan. */
  readonly #destinations = new Set<Set<number>>();
  #moves = 0;

  constructor(options: AllPrimariesOptions) {
    this.#options = options;
  }

  /** Resolves to the number of deleted keys. */
  async clear(prefix: string, deadlineMs: number): Promise<number> {
    const moves = this.#moves;
    const destinations = new Set<number>();
    this.#destinations.add(destinations);
    const deleted = await this.#clear(prefix, deadlineMs).finally(() =>
      this.#destinations.delete(destinations),
    );
    if (this.#moves === moves) return deleted;
    // Scan again, because a key that migrated during the scan may have been missed on both nodes. The key is unlikely
    // to migrate twice.
    return deleted + (await this.#clear(prefix, deadlineMs, destinations));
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
  async #clear(prefix: string, deadlineMs: number, otherNodes: Iterable<number> = []): Promise<number> {
    const clear = (node: ClusterNode): Promise<number> =>
      node.send('always', deadlineMs, () => node.source.clear(prefix, deadlineMs));
    const nodes = new Set([...this.#options.primaries(), ...otherNodes]);
    const deleted = await allOrError([...nodes].map((node) => this.call(node, clear)));
    return deleted.reduce((sum, count) => sum + count, 0);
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
