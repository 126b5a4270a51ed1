/**
 * Keeps what this process has loaded while its node cannot store anything, so that not every read loads.
 *
 * A replica that is cut off from its primary grants a lease with each read, says how far its data may be behind, and
 * refuses each fill. Reads still ask it first. If it has nothing fresh, they get the value that was loaded here within
 * KEPT_MS, unless that may be older than the replica's data:
 *
 *   replica of a dead primary    no value, 200 ms behind     load, keep
 *   new primary                  another process deletes the key, acknowledged
 *   replica of the new primary   no value, 10 ms behind      the load began 400 ms ago: load again
 *
 * Values invalidated after `begin` are not kept. Bounds: KEPT_BYTES, with eviction of the least recently read; values
 * larger than an eighth of that are loaded each time. The memory is taken with the first `begin`.
 */
import { NearCache } from '../near/near-cache.pure.js';
import type { Ticket } from '../near/near-tickets.pure.js';

export const KEPT_MS = 1_000;
const KEPT_BYTES = 4 * 2 ** 20;
const NO_NODE = 0;

export interface LoadStart {
  readonly startMs: number;
  readonly ticket: Ticket;
}

interface Kept<V> {
  readonly value: V;
  readonly startMs: number;
}

export class UnstoredValues<V extends {}> {
  #cache: NearCache<Kept<V>> | undefined;

  begin(nowMs: number): LoadStart {
    this.#cache ??= new NearCache<Kept<V>>(KEPT_BYTES);
    return { startMs: nowMs, ticket: this.#cache.drawTicket() };
  }

  keep(key: string, value: V, valueBytes: number, { startMs, ticket }: LoadStart, nowMs: number): void {
    const entry = { handle: { value, startMs }, valueBytes, node: NO_NODE, freshUntilMs: startMs + KEPT_MS };
    this.#cache?.enter(key, entry, ticket, nowMs);
  }

  /** `behindMs`: how old the data of the answering node may be. */
  get(key: string, behindMs: number, nowMs: number): V | undefined {
    const kept = this.#cache?.get(key, nowMs);
    return kept !== undefined && nowMs - kept.startMs <= behindMs ? kept.value : undefined;
  }

  invalidate(key: string): void {
    this.#cache?.invalidate(key);
  }

  invalidateAll(): void {
    this.#cache?.invalidateAll();
  }
}
