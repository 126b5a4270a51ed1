/**
 * Keeps loaded values in memory for a short time while a primary cannot store them. Otherwise, the loader would have to run
 * for every read.
 *
 * A primary that has lost its write lease still grants load leases, but refuses every fill. It acknowledges no deletes either,
 * and its answers say for how long that has been so. If it has no fresh value, the read returns the value that this process
 * has loaded within that time, and within the last RETENTION_MS.
 *
 * After a miss at a replica, the value must be loaded again, because a slow primary still acknowledges deletes:
 *
 *   this process      gets no reply from the primary in time, misses at the replica, and loads the value
 *   another process   deletes the key, and the primary acknowledges that
 *   this process      misses at the replica again, and must not use the value that it has loaded
 *
 * A value is not remembered if its key or a tag was invalidated after `begin`. The values use at most MAX_BYTES, and the least
 * recently read ones are evicted first. A value that is larger than an eighth of MAX_BYTES is loaded every time. No
 * memory is allocated until `begin` is first called.
 */
import { NearCache } from '../near/near-cache.pure.js';
import type { Stamp } from '../near/near-race-guard.pure.js';

export const RETENTION_MS = 1_000;
const MAX_BYTES = 4 * 2 ** 20;
const NO_NODE = 0;

export interface LoadStart {
  readonly startMs: number;
  readonly stamp: Stamp;
}

interface UnstoredValue<V> {
  readonly value: V;
  readonly startMs: number;
}

export class UnstoredValues<V extends {}> {
  #cache: NearCache<UnstoredValue<V>> | undefined;

  begin(nowMs: number): LoadStart {
    this.#cache ??= new NearCache<UnstoredValue<V>>(MAX_BYTES);
    return { startMs: nowMs, stamp: this.#cache.stamp() };
  }

  remember(
    key: string,
    value: V,
    valueBytes: number,
    { startMs, stamp }: LoadStart,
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
    this.#cache?.enter(key, entry, stamp, nowMs);
  }

  /**
   * Returns the remembered value if its load started within the last `behindMs` milliseconds.
   *
   * @param behindMs How long the node has been without its write lease, as reported in its answer to the read.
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
