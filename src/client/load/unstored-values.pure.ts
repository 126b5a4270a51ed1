/**
 * Keeps loaded values in memory for a short time if the responsible node cannot store them. Otherwise, the loader would
 * have to run for every read.
 *
 * A replica cannot store anything while it is disconnected from its primary. Such a replica grants a load lease with
 * each read and reports how stale its data may be, but it refuses every fill. Reads still go to the replica first. If
 * the replica has no fresh value, the read returns the value that this process loaded within the last RETENTION_MS.
 * However, a remembered value is not used if it could be older than the replica's own data:
 *
 *   replica of a dead primary    no value, 200 ms behind     the client loads the value and remembers it
 *   new primary                  another process deletes the key; the delete is acknowledged
 *   replica of the new primary   no value, 10 ms behind      the load began 400 ms ago, so the client loads again
 *
 * A value is not remembered if its key or a tag was invalidated after `begin`. The values use at most MAX_BYTES, and the least
 * recently read ones are evicted first. A value that is larger than an eighth of MAX_BYTES is loaded every time. No
 * memory is allocated until `begin` is first called.
 */
import { NearCache } from '../near/near-cache.pure.js';
import type { Ticket } from '../near/near-race-guard.pure.js';

export const RETENTION_MS = 1_000;
const MAX_BYTES = 4 * 2 ** 20;
const NO_NODE = 0;

export interface LoadStart {
  readonly startMs: number;
  readonly ticket: Ticket;
}

interface UnstoredValue<V> {
  readonly value: V;
  readonly startMs: number;
}

export class UnstoredValues<V extends {}> {
  #cache: NearCache<UnstoredValue<V>> | undefined;

  begin(nowMs: number): LoadStart {
    this.#cache ??= new NearCache<UnstoredValue<V>>(MAX_BYTES);
    return { startMs: nowMs, ticket: this.#cache.drawTicket() };
  }

  remember(
    key: string,
    value: V,
    valueBytes: number,
    { startMs, ticket }: LoadStart,
    nowMs: number,
    tags?: readonly string[],
  ): void {
    const entry = {
      handle: { value, startMs },
      valueBytes,
      node: NO_NODE,
      tags,
      freshUntilMs: startMs + RETENTION_MS,
    };
    this.#cache?.enter(key, entry, ticket, nowMs);
  }

  /**
   * Returns the remembered value if its load started within the last `behindMs` milliseconds.
   *
   * @param behindMs How stale the node's data may be, as reported in its answer to the read.
   */
  get(key: string, behindMs: number, nowMs: number): V | undefined {
    const unstored = this.#cache?.get(key, nowMs);
    return unstored !== undefined && nowMs - unstored.startMs <= behindMs ? unstored.value : undefined;
  }

  /** Forgets the values that have this key or this tag. */
  invalidate(name: string): void {
    this.#cache?.invalidate(name);
  }

  invalidateAll(): void {
    this.#cache?.invalidateAll();
  }
}
