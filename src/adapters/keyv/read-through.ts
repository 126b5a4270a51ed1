/**
 * Implements `get` and `set` for a store with `readThrough`: a miss keeps its ticket, and a later `set` uses it.
 *
 * Whatever the caller of Keyv takes for a miss must be a miss here too, or the `set` that follows would have no ticket. Keyv
 * wraps each value in an envelope, and returns `undefined` if that envelope is empty or has expired. Empty envelopes are
 * therefore never stored, and values expire on the server a little before their envelopes do. If such an envelope is read
 * anyway, because another store wrote it or because clocks differ, it is deleted and the key is read again.
 */
import { performance } from 'node:perf_hooks';
import { durationMs } from '../../base/index.js';
import type { Cache, LoadOptions, Ticket, ValueOrTicket } from '../../client/index.js';
import { warnOnce } from '../../engines/index.js';
import { digestOf, isEmpty, isMissForKeyv, isReadable } from '../fills/envelope.js';
import { MAX_LOAD_MS, OutstandingMisses, type Trouble } from '../fills/outstanding-misses.js';
import { lifetime, milliseconds } from '../lifetimes.js';

/** A value expires on the server this much earlier than its envelope, but by at most a tenth of its lifetime. */
const EARLY_EXPIRY_MS = 250;
/** Stands in for a ticket if the key has an empty or expired envelope even after it was deleted. */
const voidTicket = { set: async () => false };
const REMEDY = 'Use createCacheManager or cache.getOrLoad, which do not have this limit.';

export class ReadThrough {
  readonly #cache: Cache;
  readonly #misses = new OutstandingMisses<Pick<Ticket, 'set'>>(warnOfTrouble);

  constructor(cache: Cache) {
    this.#cache = cache;
  }

  get(key: string): Promise<unknown> {
    return this.#cache.getOrTicket(key).then((read) => {
      if (read.ticket !== undefined) return this.#miss(key, read);
      return isMissForKeyv(read.value) ? this.#readAgain(key) : read.value;
    });
  }

  async set(key: string, envelope: unknown, givenTtl: number | undefined): Promise<boolean> {
    if (!isReadable(envelope)) warnOfUnreadable();
    const ttl = milliseconds(givenTtl);
    const action = this.#misses.claim(key, performance.now(), () => digestOf(envelope));
    if (isEmpty(envelope)) {
      // A ticket that is given `undefined` is released.
      await (typeof action === 'string' ? this.#cache.delete(key) : action.set(undefined));
      return true;
    }
    if (action === 'write') return this.#cache.set(key, envelope, earlyLifetime(ttl)).then(() => true);
    if (action === 'delete') return this.#cache.delete(key).then(() => false);
    const isStored = await action.set(envelope, earlyLifetime(ttl));
    if (isStored)
      this.#misses.stored(key, performance.now() + (durationMs(ttl ?? 0) || Number.POSITIVE_INFINITY));
    return isStored;
  }

  async #readAgain(key: string): Promise<unknown> {
    // If the delete fails, the cache retries it and bypasses the key in the meantime.
    await this.#cache.delete(key).catch(() => {});
    const read = await this.#cache.getOrTicket(key);
    return read.ticket !== undefined || isMissForKeyv(read.value) ? this.#miss(key, read) : read.value;
  }

  #miss(key: string, { ticket }: ValueOrTicket): undefined {
    this.#misses.add(key, ticket ?? voidTicket, performance.now());
  }
}

function earlyLifetime(ttl: number | undefined): LoadOptions | undefined {
  if (typeof ttl !== 'number' || !(ttl > 0 && ttl < Number.MAX_SAFE_INTEGER)) return lifetime(ttl);
  // With a unit, the cache does not suspect a number such as 900 of meaning seconds.
  return { ttl: `${ttl - Math.min(EARLY_EXPIRY_MS, Math.floor(ttl / 10))}ms` };
}

function warnOfUnreadable(): void {
  warnOnce({
    code: 'KEYV_UNREADABLE',
    message: `A Keyv store with readThrough cannot read the values that Keyv passes to it, because of Keyv's serializer, compression or encryption. It can therefore store a deleted value after a load has returned undefined, or if clocks differ. ${REMEDY}`,
  });
}

function warnOfTrouble(trouble: Trouble): void {
  if (trouble.kind === 'overflow') {
    warnOnce({
      code: 'TOO_MANY_MISSES',
      message: `A Keyv store with readThrough has too many misses that were not followed by a set, so it does not store those keys for up to ${MAX_LOAD_MS / 1000} s. Use a store without readThrough for keys that are read but never stored.`,
    });
  } else {
    warnOnce({
      code: 'KEYV_UNCACHED',
      message: `A Keyv store with readThrough keeps refusing the values of '${trouble.key}', because they may belong to earlier misses that no set has followed yet. ${REMEDY}`,
    });
  }
}
