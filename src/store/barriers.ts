/**
 * The barriers of one node. A client raises a barrier for a prefix while it runs an invalidation that reaches its keys one
 * after another, and a loader waits for that barrier before it reads other cached values. See
 * docs/internals/decisions/0056-values-built-from-other-values.md.
 *
 * Barriers are not replicated. A client finds out that its barrier is lost when it renews it. An invalidation that takes
 * less than UNCHECKED_MS does not renew it, so a node that takes over keys assumes a barrier for that long.
 */

/** Clients do not check a barrier that they have needed for less than this time. It is part of the protocol. */
export const UNCHECKED_MS = 50;
/** How long a server assumes a barrier if it may have missed one. This allows for clocks whose rates differ. */
export const TAKEOVER_MS = 1.2 * UNCHECKED_MS;
/** Further barriers are merged into one for all keys, which cannot be lowered and has to expire. */
export const MAX_BARRIERS = 1_024;
/** A longer prefix is cut off, which only makes the barrier apply to more keys. */
export const MAX_BARRIER_PREFIX_LENGTH = 128;
const FOR_ALL_KEYS = '';

interface Barrier {
  /** The number of the database, followed by the prefix of the keys. */
  readonly scope: string;
  readonly sinceMs: number;
  untilMs: number;
}

export class Barriers {
  /** True once a loader has read from this node. It says nothing about other nodes that have served the same keys. */
  hasLoaders = false;
  /** The oldest barrier comes first. */
  readonly #barriers = new Map<string, Barrier>();

  /** Raises a barrier or renews it, or lowers it if `ms` is 0. Returns whether it was up. */
  set(db: number, prefix: string, id: string, ms: number, nowMs: number): boolean {
    const scope = scopeOf(db, prefix);
    const name = `${id.length} ${id}${scope}`;
    if (ms === 0) {
      const wasUp = (this.#barriers.get(name)?.untilMs ?? nowMs) > nowMs;
      this.#barriers.delete(name);
      return wasUp;
    }
    const hasRoom = this.#barriers.has(name) || this.#makeRoom(nowMs);
    return hasRoom ? this.#raise(name, scope, ms, nowMs) : this.#raise(FOR_ALL_KEYS, FOR_ALL_KEYS, ms, nowMs);
  }

  /** Returns the age of the oldest barrier that applies to any key with this prefix, or undefined if there is none. */
  oldestAgeMs(db: number, prefix: string, nowMs: number): number | undefined {
    const wanted = scopeOf(db, prefix);
    this.hasLoaders = true;
    for (const [name, { scope, sinceMs, untilMs }] of this.#barriers) {
      if (untilMs <= nowMs) this.#barriers.delete(name);
      else if (wanted.startsWith(scope) || scope.startsWith(wanted)) return Math.ceil(nowMs - sinceMs);
    }
    return undefined;
  }

  /** Call this when the node starts to serve keys that another node or process has served. */
  takeOver(nowMs: number): void {
    this.#raise(FOR_ALL_KEYS, FOR_ALL_KEYS, TAKEOVER_MS, nowMs);
  }

  /** Call this when the node stops serving some of its keys, so that the clients notice that their barriers lack them. */
  clear(): void {
    for (const name of this.#barriers.keys()) if (name !== FOR_ALL_KEYS) this.#barriers.delete(name);
  }

  #raise(name: string, scope: string, ms: number, nowMs: number): boolean {
    const barrier = this.#barriers.get(name);
    if (barrier !== undefined && barrier.untilMs > nowMs) {
      barrier.untilMs = Math.max(barrier.untilMs, nowMs + ms);
      return true;
    }
    this.#barriers.delete(name);
    this.#barriers.set(name, { scope, sinceMs: nowMs, untilMs: nowMs + ms });
    return false;
  }

  #makeRoom(nowMs: number): boolean {
    if (this.#barriers.size < MAX_BARRIERS) return true;
    for (const [name, { untilMs }] of this.#barriers) if (untilMs <= nowMs) this.#barriers.delete(name);
    return this.#barriers.size < MAX_BARRIERS;
  }
}

function scopeOf(db: number, prefix: string): string {
  return `${db} ${prefix.slice(0, MAX_BARRIER_PREFIX_LENGTH)}`;
}
