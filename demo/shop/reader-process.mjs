/**
 * One of the application processes of a comparison. It has its own connections to the cache, and does what the shop
 * orders through readers.mjs. Its loaders send their queries to the shop, which has the database and counts them.
 */
import { createCache } from 'nuthatch';
import { withGetAndSet, withNuthatch } from './cache-aside.mjs';
import { Calls } from './calls.mjs';
import { connectPlain } from './plain-client.mjs';

/** Both ways wait this long for the cache server. It is generous, because the whole demo shares one machine. */
const DEADLINE_MS = 2_000;

/**
 * @typedef {import('./cache-aside.mjs').WayName} WayName
 * @typedef {{ kind: 'connect', urls: readonly string[] }
 *   | { kind: 'read', way: WayName, key: string, times: number, ttlMs: number }
 *   | { kind: 'delete', way: WayName, key: string }} Order
 * @typedef {{ prices: number[], wasDisturbed: boolean }} Reads
 */

/** @type {import('nuthatch').Cache} */
let cache;
/** @type {Record<WayName, import('./cache-aside.mjs').Way>} */
let ways;

const shop = new Calls(process, (/** @type {Order} */ order) => {
  if (order.kind === 'connect') return connect(order.urls);
  if (order.kind === 'delete') return ways[order.way].delete(order.key);
  return read(order);
});
process.on('disconnect', () => process.exit());

/** The shop calls this again if it fails. @param {readonly string[]} urls */
async function connect(urls) {
  const [url = ''] = urls;
  cache ??= createCache({ ...(urls.length === 1 ? { url } : { nodes: urls }), deadline: DEADLINE_MS });
  const nuthatch = withNuthatch(cache);
  await cache.ready();
  const redis = connectPlain(url, cache.stats().cluster?.nodes, DEADLINE_MS);
  ways = { plain: withGetAndSet(redis), nuthatch };
}

/** Starts all reads at once. @param {Extract<Order, { kind: 'read' }>} order @returns {Promise<Reads>} */
async function read({ way, key, times, ttlMs }) {
  const { read, disturbances } = ways[way];
  const before = disturbances();
  const load = () => shop.call(key);
  const products = await Promise.all(Array.from({ length: times }, () => read(key, load, ttlMs)));
  // The next step of a comparison must not overtake the attempt to store the value.
  await cache.settled();
  return {
    prices: products.map(({ priceCents }) => priceCents),
    wasDisturbed: disturbances() > before,
  };
}
