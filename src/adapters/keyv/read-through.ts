/**
 * Implements `get` and `set` for a store with `readThrough`: a miss keeps its ticket, and a later `set` uses it.
 *
 * Keyv wraps each value in an envelope with an expiry time. If Keyv finds that this time has passed, it reports a miss
 * to its caller, and that miss would have no ticket. Two measures prevent this. Values expire on the server a little
 * before their envelopes do. If an expired envelope is read anyway, because clocks differ, it is deleted and read again.
 */
import { performance } from 'node:perf_hooks';
import type { Cache, Ticket, ValueOrTicket } from '../../client/index.js';
import { lifetime } from '../lifetimes.js';
import { MAX_LOAD_MS, OutstandingMisses } from './outstanding-misses.js';

/** A value expires on the server this much earlier than its envelope, but by at most a tenth of its lifetime. */
const EARLY_EXPIRY_MS = 250;
/** Keyv checks an envelope a moment after this file does, so one that expires within this time counts as expired. */
const EXPIRY_MARGIN_MS = 5;
/** Stands in for a ticket if the key has an expired envelope even after it was deleted. */
const voidTicket = { set: async () => false };

export class ReadThrough {
  readonly #cache: Cache;
  readonly #misses = new OutstandingMisses<Pick<Ticket, 'set'>>(warnOfOverflow);

  constructor(cache: Cache) {
    this.#cache = cache;
  }

  get(key: string): Promise<unknown> {
    return this.#cache.getOrTicket(key).then((read) => {
      if (read.ticket !== undefined) return this.#miss(key, read);
      return isExpired(read.value) ? this.#readAgain(key) : read.value;
    });
  }

  async set(key: string, value: unknown, ttl: number | undefined): Promise<boolean> {
    const earlyMs = ttl && ttl - Math.min(EARLY_EXPIRY_MS, Math.floor(ttl / 10));
    // With a unit, the cache does not suspect a number such as 900 of meaning seconds.
    const options =
      earlyMs && earlyMs > 0 && earlyMs < Number.MAX_SAFE_INTEGER
        ? { ttl: `${earlyMs}ms` as const }
        : lifetime(earlyMs);
    const action = this.#misses.claim(key, performance.now());
    if (action === 'write') return this.#cache.set(key, value, options).then(() => true);
    if (action === 'delete') return this.#cache.delete(key).then(() => false);
    const isStored = await action.set(value, options);
    if (isStored && ttl) this.#misses.forgetAt(key, performance.now() + ttl);
    return isStored;
  }

  async #readAgain(key: string): Promise<unknown> {
    // If the delete fails, the cache retries it and bypasses the key in the meantime.
    await this.#cache.delete(key).catch(() => {});
    const read = await this.#cache.getOrTicket(key);
    return read.ticket !== undefined || isExpired(read.value) ? this.#miss(key, read) : read.value;
  }

  #miss(key: string, { ticket }: ValueOrTicket): undefined {
    this.#misses.add(key, ticket ?? voidTicket, performance.now());
  }
}

const EXPIRES = '"expires":';
/** The digits of a time in milliseconds since 1970, for the years 2001 to 2286. */
const TIME_DIGITS = 13;

/** Understands an envelope that is an object, or JSON that ends with `"expires":TIME}`, as Keyv writes it. */
function isExpired(envelope: unknown): boolean {
  let expires: unknown = (envelope as { expires?: unknown } | undefined)?.expires;
  if (typeof envelope === 'string') {
    // A fractional ttl leads to a time with decimals.
    const at = envelope.indexOf(EXPIRES, envelope.length - EXPIRES.length - 2 * TIME_DIGITS);
    if (at >= 0) expires = Number(envelope.slice(at + EXPIRES.length, -1));
  }
  return typeof expires === 'number' && expires < Date.now() + EXPIRY_MARGIN_MS;
}

function warnOfOverflow(): void {
  process.emitWarning(
    `A Keyv store with readThrough stores nothing for ${MAX_LOAD_MS / 1000} s, because too many misses were not followed by a set. Use a store without readThrough for keys that are read but never stored.`,
    { type: 'NuthatchWarning', code: 'NUTHATCH_TOO_MANY_MISSES' },
  );
}
