/**
 * The two buttons of the home page. Each puts plain GET and SET, and then Nuthatch, into the same situation, and counts
 * what happens. cache-aside.mjs has the code that is compared.
 *
 * A comparison uses the shop's cache server and database, but its own processes, its own keys and its own copy of a
 * price. It therefore cannot make the shop's data wrong, even if it is interrupted.
 */
import { randomUUID } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import { Queries } from './queries.mjs';
import { PROCESSES, Readers } from './readers.mjs';

export const STAMPEDE_REQUESTS = 1_000;
const LATER_REQUESTS = 100;
const PRODUCT_ID = 12;
const PRICE_RISE_CENTS = 500;
/** The keys of a comparison are never read again, and are left to expire. */
const TTL_MS = 60_000;
/** The TTL of the value that has expired when the stampede begins. */
const SHORT_TTL_MS = 100;
/** A comparison that takes longer is stopped. */
const TIMEOUT_MS = 60_000;

/**
 * @typedef {import('./queries.mjs').Product} Product
 * @typedef {{ readers: Readers, queries: Queries, product: Product, way: import('./cache-aside.mjs').WayName, key: string }} Trial
 * @typedef {Awaited<ReturnType<typeof stampede>>} StampedeCounts
 * @typedef {Awaited<ReturnType<typeof priceChange>>} PriceCounts
 * @typedef {keyof typeof situations} ComparisonName
 */
/** @template Counts @typedef {{ product: string, processes: number, plain: Counts, nuthatch: Counts }} Comparison */

const situations = { stampede, price: priceChange };

/** @param {string} name @returns {name is ComparisonName} */
export function isComparison(name) {
  return Object.hasOwn(situations, name);
}

export class Comparisons {
  #cacheUrls;
  #queries;
  /** The comparisons that are running or waiting. @type {Map<ComparisonName, Promise<Comparison<any>>>} */
  #pending = new Map();
  /** @type {AbortController | undefined} */
  #running;
  #isStopped = false;

  /** @param {readonly string[]} cacheUrls @param {import('./database.mjs').Database} database */
  constructor(cacheUrls, database) {
    this.#cacheUrls = cacheUrls;
    // These queries stay out of the shop's statistics.
    this.#queries = new Queries(database);
  }

  /**
   * Only one comparison runs at a time. Callers that ask for the same one share its result, so at most one waits.
   *
   * @param {ComparisonName} name
   */
  run(name) {
    const result =
      this.#pending.get(name) ??
      Promise.allSettled(this.#pending.values())
        .then(() => this.#compare(name))
        .finally(() => this.#pending.delete(name));
    this.#pending.set(name, result);
    return result;
  }

  async stop() {
    this.#isStopped = true;
    this.#running?.abort(new Error('The shop is stopping.'));
    await Promise.allSettled(this.#pending.values());
  }

  /** @param {ComparisonName} name */
  async #compare(name) {
    if (this.#isStopped) throw new Error('The shop is stopping.');
    const running = (this.#running = new AbortController());
    const timer = setTimeout(
      () => running.abort(new Error(`It took longer than ${TIMEOUT_MS / 1000} seconds.`)),
      TIMEOUT_MS,
    );
    try {
      const queries = this.#queries;
      const product = await queries.product(PRODUCT_ID);
      if (product === undefined) throw new Error(`There is no product ${PRODUCT_ID}.`);
      const readers = new Readers(running.signal);
      await readers.connect(this.#cacheUrls);
      // The braces put both keys on the same shard of a cluster.
      const prefix = `paint-shop-comparison:{${randomUUID()}}:`;
      /** @param {Trial['way']} way */
      const tryWay = (way) => situations[name]({ readers, queries, product, way, key: prefix + way });
      const [plain, nuthatch] = [await tryWay('plain'), await tryWay('nuthatch')];
      return { product: product.name, processes: PROCESSES, plain, nuthatch };
    } finally {
      clearTimeout(timer);
      running.abort();
    }
  }
}

/** All processes request a product at once, just after it has expired. @param {Trial} trial */
async function stampede(trial) {
  const { readers, queries, product, way, key } = trial;
  await cacheAndExpire(trial);
  let count = 0;
  readers.loaders.set(key, () => {
    count++;
    return queries.product(product.id);
  });
  const startMs = performance.now();
  const times = STAMPEDE_REQUESTS / PROCESSES;
  const { prices, wasDisturbed } = await readers.all({ kind: 'read', way, key, times, ttlMs: TTL_MS });
  const elapsedMs = Math.round(performance.now() - startMs);
  return { requests: prices.length, queries: count, elapsedMs, wasDisturbed };
}

/**
 * The price changes while a load is in flight.
 *
 *   process 0       misses, and its query reads the old price ........................ tries to store it
 *   the database                                  gets the new price
 *   process 1                                                        deletes the key
 *   all processes                                                                                        read
 *
 * @param {Trial} trial
 */
async function priceChange(trial) {
  const { readers, queries, product, way, key } = trial;
  const [oldCents, newCents] = [product.priceCents, product.priceCents + PRICE_RISE_CENTS];
  await cacheAndExpire(trial);
  await queries.setTrialPrice(key, oldCents);
  try {
    const load = async () => ({ ...product, priceCents: await queries.trialPrice(key) });
    // The result of the first query is held back until the change has been acknowledged, as if that query were slow.
    readers.loaders.set(key, async () => {
      readers.loaders.set(key, load);
      const old = await load();
      await queries.setTrialPrice(key, newCents);
      await readers.retry(() => readers.one(1, { kind: 'delete', way, key }));
      return old;
    });
    const slow = await readers.one(0, { kind: 'read', way, key, times: 1, ttlMs: TTL_MS });
    const times = LATER_REQUESTS / PROCESSES;
    const later = await readers.all({ kind: 'read', way, key, times, ttlMs: TTL_MS });
    return {
      oldCents: /** @type {number} */ (slow.prices[0]),
      newCents: await queries.trialPrice(key),
      requests: later.prices.length,
      stale: later.prices.filter((cents) => cents !== newCents).length,
      wasDisturbed: Boolean(slow.wasDisturbed || later.wasDisturbed),
    };
  } finally {
    await queries.deleteTrialPrice(key);
  }
}

/** Caches the product, and waits until it has expired. During a failover, this waits for the new primary. @param {Trial} trial */
async function cacheAndExpire({ readers, product, way, key }) {
  readers.loaders.set(key, async () => product);
  await readers.retry(async () => {
    const { wasDisturbed } = await readers.all({ kind: 'read', way, key, times: 1, ttlMs: SHORT_TTL_MS });
    if (wasDisturbed) throw new Error('The cache server does not answer.');
  });
  await sleep(2 * SHORT_TTL_MS);
}
