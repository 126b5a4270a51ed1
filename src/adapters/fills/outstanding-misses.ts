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
 * A failed load would thus keep its void ticket in force until it expires. The values themselves end that sooner. If n
 * misses were open when a ticket arrived, and n + 1 later sets have the same value, then at least one of them comes from a
 * load that started after that ticket. The ticket, which is called the candidate, may then store this value.
 *
 *   miss A ── delete ── miss B ── set x ── miss C ── set x        At most one set is that of A, so x is fresh. The second
 *   open: 1                2        1        2         1          set gets the ticket of B.
 *
 * A read that is still in flight needs no entry. Its load starts after it is added, so every ticket that the table holds
 * by then is old enough for it.
 */
import { DroppedKeys } from './dropped-keys.js';

/** A load that takes longer than this is assumed to have failed. It must be well below the lifetime of a ticket. */
export const MAX_LOAD_MS = 30_000;
/** Misses within this time share a ticket, so that a key has only a few tickets however often it is read. */
const SHARING_MS = 5_000;
/** A key that has this many tickets shares the newest one until the oldest has expired. */
const MAX_TICKETS = 16;
/** How long after its key's last miss a forgotten miss keeps a `set` from becoming a plain write. */
export const FORGOTTEN_MS = 600_000;
/** The limit for keys in the table, each of which takes less than 1 KB in addition to the key itself. */
const MAX_KEYS = 50_000;
/** The table reports a key after this many sets in a row that had to use the ticket of an earlier set. */
const MAX_REUSES = 20;

/** What the table has to give up: the misses of some keys because it is full, or the values of one key. */
export type Trouble = { readonly kind: 'overflow' } | { readonly kind: 'uncached'; readonly key: string };

interface KeptTicket<T> {
  readonly ticket: T;
  /** Later misses share this ticket until this time. */
  sharedUntilMs: number;
  /** By this time, the loads of all misses that share the ticket have finished. */
  neededUntilMs: number;
  /** The number of misses that share the ticket. */
  misses: number;
  isClaimed: boolean;
}

interface Candidate<T> {
  readonly ticket: T;
  readonly expiresMs: number;
  /** At most this many loads that started before the ticket arrived can still be running. */
  readonly earlierLoads: number;
  /** The digest of the latest set, and the number of sets in a row that have had this digest. */
  digest: string | undefined;
  equalSets: number;
}

interface KeyMisses<T> {
  /** The oldest ticket comes first. */
  tickets: KeptTicket<T>[];
  candidate: Candidate<T> | undefined;
  /** The number of sets in a row that got a ticket which had already been claimed. */
  reuses: number;
  /** The number of misses minus the number of sets. */
  open: number;
  forgotten: number;
  lastMissMs: number;
}

export class OutstandingMisses<T extends object> {
  readonly #keys = new Map<string, KeyMisses<T>>();
  readonly #dropped = new DroppedKeys();
  readonly #onTrouble: (trouble: Trouble) => void;
  readonly #maxKeys: number;
  #nextSweepMs = 0;

  constructor(onTrouble: (trouble: Trouble) => void, maxKeys = MAX_KEYS) {
    this.#onTrouble = onTrouble;
    this.#maxKeys = maxKeys;
  }

  get size(): number {
    return this.#keys.size;
  }

  has(key: string): boolean {
    return this.#keys.has(key);
  }

  /** Records a miss. Call it before the miss is reported. */
  add(key: string, ticket: T, nowMs: number): void {
    if (this.#keys.size >= this.#maxKeys || nowMs >= this.#nextSweepMs) this.#sweep(nowMs);
    const misses = this.#current(key, nowMs) ?? {
      tickets: [],
      candidate: undefined,
      reuses: 0,
      open: 0,
      forgotten: 0,
      lastMissMs: nowMs,
    };
    this.#keys.set(key, misses);
    const neededUntilMs = nowMs + MAX_LOAD_MS;
    if (misses.open > 0 && misses.candidate === undefined) {
      const recentMisses = misses.tickets.reduce((sum, kept) => sum + kept.misses, 0);
      const earlierLoads = Math.min(misses.open, recentMisses);
      misses.candidate = { ticket, expiresMs: neededUntilMs, earlierLoads, digest: undefined, equalSets: 0 };
    }
    misses.open++;
    misses.lastMissMs = nowMs;
    const newest = misses.tickets.at(-1);
    if (newest !== undefined && (nowMs < newest.sharedUntilMs || misses.tickets.length >= MAX_TICKETS)) {
      newest.neededUntilMs = neededUntilMs;
      newest.misses++;
    } else {
      misses.tickets.push({
        ticket,
        sharedUntilMs: nowMs + SHARING_MS,
        neededUntilMs,
        misses: 1,
        isClaimed: false,
      });
    }
  }

  /**
   * Records a `set`. Returns the ticket that it must use, or else whether it may write the key or must delete it.
   *
   * @param digestOfValue Returns a string that only equal values have, or undefined if the value cannot be compared.
   */
  claim(key: string, nowMs: number, digestOfValue: () => string | undefined): T | 'write' | 'delete' {
    // This set may belong to a dropped miss, so it must not close a recorded one.
    if (this.#dropped.mayHave(key, nowMs)) return 'delete';
    const misses = this.#current(key, nowMs);
    if (misses === undefined) return 'write';
    const action =
      misses.open === 0 ? 'delete' : (provenCandidate(misses, digestOfValue) ?? this.#oldest(key, misses));
    if (action === 'delete') misses.forgotten--;
    else if (--misses.open === 0) forgetTickets(misses);
    if (misses.open + misses.forgotten === 0) this.#keys.delete(key);
    return action;
  }

  /**
   * Records that a ticket has stored a value, which voids the candidate. The present misses of the key are forgotten when
   * that value expires. Otherwise, one failed load would keep a busy key whose values all differ waiting for MAX_LOAD_MS
   * after each expiry, because its count never reaches 0.
   */
  stored(key: string, expiresMs: number): void {
    const misses = this.#keys.get(key);
    if (misses === undefined) return;
    misses.candidate = undefined;
    misses.reuses = 0;
    for (const kept of misses.tickets) {
      if (expiresMs >= kept.neededUntilMs) continue;
      kept.sharedUntilMs = 0;
      kept.neededUntilMs = expiresMs;
    }
  }

  #oldest(key: string, misses: KeyMisses<T>): T {
    const [oldest] = misses.tickets;
    if (oldest.isClaimed && ++misses.reuses === MAX_REUSES) this.#onTrouble({ kind: 'uncached', key });
    oldest.isClaimed = true;
    return oldest.ticket;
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
      forgetTickets(misses);
    } else if (misses.candidate !== undefined && nowMs >= misses.candidate.expiresMs)
      misses.candidate = undefined;
    return misses;
  }

  /** Removes expired keys. A full table first gives up its forgotten misses, and if that frees too little, all misses. */
  #sweep(nowMs: number): void {
    const isFull = this.#keys.size >= this.#maxKeys;
    this.#nextSweepMs = nowMs + MAX_LOAD_MS;
    for (const key of this.#keys.keys())
      if (this.#current(key, nowMs)?.open === 0 && isFull) this.#keys.delete(key);
    if (!isFull || this.#keys.size < 0.9 * this.#maxKeys) return;
    this.#onTrouble({ kind: 'overflow' });
    for (const [key, { lastMissMs }] of this.#keys) this.#dropped.add(key, lastMissMs + MAX_LOAD_MS);
    this.#keys.clear();
  }
}

/** Counts a set, and gives out the candidate if enough sets in a row have had the same value. */
function provenCandidate<T>(misses: KeyMisses<T>, digestOfValue: () => string | undefined): T | undefined {
  const { candidate } = misses;
  if (candidate === undefined) return undefined;
  const digest = digestOfValue();
  candidate.equalSets = digest !== undefined && digest === candidate.digest ? candidate.equalSets + 1 : 1;
  candidate.digest = digest;
  if (candidate.equalSets <= candidate.earlierLoads) return undefined;
  misses.candidate = undefined;
  return candidate.ticket;
}

function forgetTickets<T>(misses: KeyMisses<T>): void {
  misses.tickets = [];
  misses.candidate = undefined;
}
