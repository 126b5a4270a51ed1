/**
 * The figures at /stats and on the terminal.
 *
 * Without a cache each read of the catalogue would be a query, so reads minus queries is what the cache saved.
 */
import { failoverSentence } from './status.mjs';

/**
 * @typedef {ReturnType<typeof figuresOf>} Figures
 * @param {object} parts
 * @param {readonly string[]} parts.cacheUrls
 * @param {string | undefined} parts.dashboardUrl
 * @param {string} parts.database
 * @param {number} parts.products
 * @param {import('nuthatch').CacheStats} parts.cache
 * @param {import('./queries.mjs').Queries} parts.queries
 * @param {import('./shop.mjs').ShopCounts | undefined} parts.shop
 * @param {import('./load.mjs').LoadCounts | undefined} parts.load
 * @param {import('./failovers.mjs').Failover | null | undefined} parts.failover
 */
export function figuresOf({
  cacheUrls,
  dashboardUrl,
  database,
  products,
  cache,
  queries,
  shop,
  load,
  failover,
}) {
  const reads = shop?.reads ?? 0;
  const saved = Math.max(0, reads - queries.reads);
  const hits = cache.nearHits + cache.hits + cache.staleHits;
  const famous = load?.famous ?? null;
  const hot = cache.hot.find(({ key }) => key === `product:${famous?.id}`);
  return {
    shop: shop?.url ?? '',
    dashboard: dashboardUrl ?? null,
    cacheUrls,
    database,
    products,
    requests: shop?.requests ?? 0,
    failures: shop?.failures ?? 0,
    answerMs: shop?.latencies.figures() ?? null,
    reads,
    /** Null before the first read. */
    hitRatio: hits + cache.misses === 0 ? null : hits / (hits + cache.misses),
    queries: {
      run: queries.reads,
      saved,
      ms: queries.latencies.figures(),
    },
    /** A product that most customers want to see. Once it is hot, this process answers most of its reads itself. */
    famous: famous && {
      ...famous,
      isHot: hot !== undefined,
      nearPerSecond: Math.round(hot?.nearPerSecond ?? 0),
      remotePerSecond: Math.round(hot?.remotePerSecond ?? 0),
    },
    load:
      load === undefined
        ? null
        : {
            rate: load.rate,
            isWarm: load.isWarm,
            slowestMs: load.slowestMs,
            sent: load.sent,
            skipped: load.skipped,
            failed: load.failed,
            problem: load.problem,
          },
    /** `checked` counts the changes that the load has read back, and `oldSeen` the stale prices in all answers. */
    prices: {
      changed: shop?.priceChanges ?? 0,
      checked: load?.checked ?? 0,
      oldSeen: shop?.stalePrices.seen ?? 0,
    },
    /** What the load has measured since `npm start` last killed a primary. */
    failover: failover ? { ...failover, text: failoverSentence(failover) } : null,
    cache,
  };
}
