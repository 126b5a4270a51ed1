/**
 * A change stream keeps the near cache current for one connection. It delivers the server's invalidations in order, and proves that
 * the process has caught up with them. A value may be served with any of three proofs:
 *
 *   a read lease     Until a certain time, the node acknowledges no write before this process has dropped the key.
 *   a confirmation   The server has answered a command that was written after the read began (hit-confirmer.ts).
 *   pushes alone     The server has answered a recent heartbeat. A value can be briefly stale, so the user has to choose this.
 *
 * A Nuthatch node gives the first two (nuthatch-stream.ts), and Redis and Valkey the last two (../drivers/redis/redis-stream.ts).
 * An in-memory cache reports each change at once.
 */
import type { Reply } from '../../resp/index.js';
import type { ClientError } from '../errors/errors.js';

/** The events of a connection that its stream needs. */
export interface ChangeStream {
  /** Called when the connection is ready, before the first read. */
  connected(): void;
  /** Called when a connection that was ready has broken or has been closed. */
  disconnected(): void;
  /** Called for an `invalidate` push. */
  pushed(items: readonly Reply<string>[]): void;
}

/** What an engine needs to know about the values that the near cache keeps. */
export interface Interest {
  /** True if pushes alone are proof enough. A server without read leases then tracks every key from the start. */
  readonly trustsPushes: boolean;
  /** The length of the read leases to ask for. */
  readonly leaseMs: number;
  /** The `deadline` option of the cache. */
  readonly deadlineMs: number;
  /** Counts a read that goes to a server that can confirm hits, and returns true if its key should be tracked. */
  readonly wants: (key: string, offersLeases: boolean) => boolean;
  /** Returns true if the key's value is always kept. It must then be read from the primary, and with its tags. */
  readonly insistsOn: (key: string) => boolean;
}

/** Receives what the streams report. All methods are called synchronously, in the order of the server's replies and pushes. */
export interface ChangeSink {
  /** Called when another client has changed a key or a tag. If `key` is undefined, any key of the node may have changed. */
  onInvalidated(key: string | undefined, node: number): void;
  /** Called before `onInvalidated`, while the process holds a read lease. Returns true if the node should push the key's next value. */
  awaitsNext(key: string): boolean;
  /** Called when a server will not report the next change of a key or a tag, although it may not have changed yet. */
  onUntracked(key: string): void;
  /** Called when invalidations from a node may have been lost. Its values must be dropped, and its read lease ends. */
  onUntrusted(node: number): void;
  /**
   * Called when a node has reported all of its changes up to a certain time.
   *
   * @param sinceMs That time, on the engine's clock.
   * @param leasedUntilMs The end of the read lease, on the `leaseClock`. Without it, the proof is pushes alone, and lasts until
   *   `onUntrusted` is called.
   */
  onTrusted(sinceMs: number, node: number, leasedUntilMs?: number): void;
  /** Called when a server refuses to report changes, although the user has set `near`. None of its values enter the near cache. */
  onTrackingRefused?(error: ClientError, node: number): void;
  /**
   * Called at the moment when an answer is read. It returns a stamp, which the near cache later uses to check whether
   * the key has been invalidated since.
   */
  stamp(node: number): number;
  /** Returns the hits on a node's values since the previous call. */
  takeUsage(node: number): Usage;
}

/** A server does not see the hits of a near cache. Without these reports, it would evict the most popular keys as unused. */
export interface Usage {
  /** The hottest keys with their hits, starting with the one that has the most. */
  readonly hotKeys: readonly (readonly [key: string, hits: number])[];
  /** The number of hits on keys that are not hot. */
  readonly otherHits: number;
  /** The keys that are due to be reported as used (see client/near/table/used-keys.pure.ts). */
  readonly usedKeys: readonly UsedKey[];
}

export interface UsedKey {
  readonly key: string;
  readonly tags: readonly string[] | undefined;
  /** The number of hits since the key was last reported. */
  readonly hits: number;
}

export const NO_USAGE: Usage = { hotKeys: [], otherHits: 0, usedKeys: [] };

/**
 * Calls `onKey` for each key of an `invalidate` push. A push that names no keys means that all keys have changed. In
 * that case, `onKey` is called once with undefined.
 */
export function forEachInvalidatedKey(keys: Reply<string> | undefined, onKey: (key?: string) => void): void {
  if (!Array.isArray(keys)) onKey(undefined);
  else for (const key of keys) onKey(String(key));
}
