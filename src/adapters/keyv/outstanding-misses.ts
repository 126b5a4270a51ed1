/**
 * Decides which ticket a `set` must use. Keyv does not say which miss a `set` belongs to, and never reports that a load
 * has failed. This table therefore counts the misses of each key, and assumes the worst: a `set` may belong to any miss
 * of the last MAX_LOAD_MS, so it gets the ticket of the oldest one.
 *
 *   miss A ── delete ── miss B ── set ── set        Either set may be that of A, so both get the void ticket of A.
 *   open: 1                2       1      0         At 0, no load is running, and the next miss starts afresh.
 *
 * The count alone cannot expire. After a failed load, "miss, miss, set, miss, set" looks exactly like a series of
 * overlapping loads, in which each set belongs to the miss before the last. Instead, the tickets expire, and the count
 * is reset only when none is left. The misses that were still open are then forgotten. Their sets may yet arrive, and
 * delete the key, which is safe whether the value is stale or was set deliberately.
 *
 * A read that is still in flight needs no entry. Its load starts after it is added, so every ticket that the table holds
 * by then is old enough for it.
 */

/** A load that takes longer than this is assumed to have failed. It must be well below the lifetime of a ticket. */
export const MAX_LOAD_MS = 30_000;
/** Misses within this time share a ticket, so that a key has only a few tickets however often it is read. */
const SHARING_MS = 5_000;
/** How long after its key's last miss a forgotten miss keeps a `set` from becoming a plain write. */
export const FORGOTTEN_MS = 600_000;
/** The limit for keys in the table, each of which takes less than 1 KB in addition to the key itself. */
const MAX_KEYS = 50_000;

interface KeptTicket<T> {
  readonly ticket: T;
  /** Later misses share this ticket until this time. */
  sharedUntilMs: number;
  /** By this time, the loads of all misses that share the ticket have finished. */
  neededUntilMs: number;
}

interface KeyMisses<T> {
  /** The oldest ticket comes first. */
  tickets: KeptTicket<T>[];
  /** The number of misses minus the number of sets. */
  open: number;
  forgotten: number;
  lastMissMs: number;
}

export class OutstandingMisses<T extends object> {
  readonly #keys = new Map<string, KeyMisses<T>>();
  readonly #onOverflow: () => void;
  readonly #maxKeys: number;
  #nextSweepMs = 0;
  /** Until this time, loads may be running whose misses were dropped because the table was full. */
  #overflowUntilMs = 0;

  constructor(onOverflow: () => void, maxKeys = MAX_KEYS) {
    this.#onOverflow = onOverflow;
    this.#maxKeys = maxKeys;
  }

  get size(): number {
    return this.#keys.size;
  }

  /** Records a miss. Call it before the miss is reported. */
  add(key: string, ticket: T, nowMs: number): void {
    if (this.#keys.size >= this.#maxKeys || nowMs >= this.#nextSweepMs) this.#sweep(nowMs);
    const misses = this.#current(key, nowMs) ?? { tickets: [], open: 0, forgotten: 0, lastMissMs: nowMs };
    this.#keys.set(key, misses);
    misses.open++;
    misses.lastMissMs = nowMs;
    const newest = misses.tickets.at(-1);
    if (newest !== undefined && nowMs < newest.sharedUntilMs) newest.neededUntilMs = nowMs + MAX_LOAD_MS;
    else
      misses.tickets.push({ ticket, sharedUntilMs: nowMs + SHARING_MS, neededUntilMs: nowMs + MAX_LOAD_MS });
  }

  /** Records a `set`. Returns the ticket that it must use, or else whether it may write the key or must delete it. */
  claim(key: string, nowMs: number): T | 'write' | 'delete' {
    // This set may belong to a dropped miss, so it must not close a recorded one.
    if (nowMs < this.#overflowUntilMs) return 'delete';
    const misses = this.#current(key, nowMs);
    if (misses === undefined) return 'write';
    const action = misses.tickets.at(0)?.ticket ?? 'delete';
    if (action === 'delete') misses.forgotten--;
    else if (--misses.open === 0) misses.tickets = [];
    if (misses.open + misses.forgotten === 0) this.#keys.delete(key);
    return action;
  }

  /**
   * Forgets the present misses of a key when the value that was just stored expires. Otherwise, one failed load would
   * keep a busy key with a short lifetime waiting for MAX_LOAD_MS after each expiry, because its count never reaches 0.
   */
  forgetAt(key: string, expiresMs: number): void {
    for (const kept of this.#keys.get(key)?.tickets ?? []) {
      kept.sharedUntilMs = 0;
      kept.neededUntilMs = Math.min(kept.neededUntilMs, expiresMs);
    }
  }

  /** Returns the misses of a key, after removing what has expired. */
  #current(key: string, nowMs: number): KeyMisses<T> | undefined {
    const misses = this.#keys.get(key);
    if (misses === undefined) return undefined;
    if (nowMs >= misses.lastMissMs + FORGOTTEN_MS) return void this.#keys.delete(key);
    misses.tickets = misses.tickets.filter(({ neededUntilMs }) => nowMs < neededUntilMs);
    if (misses.tickets.length === 0) {
      misses.forgotten += misses.open;
      misses.open = 0;
    }
    return misses;
  }

  /** Removes expired keys. A full table first gives up its forgotten misses, and if that frees too little, all misses. */
  #sweep(nowMs: number): void {
    const isFull = this.#keys.size >= this.#maxKeys;
    this.#nextSweepMs = nowMs + MAX_LOAD_MS;
    for (const key of this.#keys.keys())
      if (this.#current(key, nowMs)?.open === 0 && isFull) this.#keys.delete(key);
    if (!isFull || this.#keys.size < 0.9 * this.#maxKeys) return;
    if (nowMs >= this.#overflowUntilMs) this.#onOverflow();
    this.#keys.clear();
    this.#overflowUntilMs = nowMs + MAX_LOAD_MS;
  }
}
