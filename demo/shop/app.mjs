/** Connects the parts of the shop: database, cache, pages, and the load. */
import { randomBytes } from 'node:crypto';
import { colornames } from 'color-name-list/bestof';
import { createCache } from 'nuthatch';
import { createCatalog } from './catalog.mjs';
import { Comparisons } from './comparisons.mjs';
import { openDatabase } from './database.mjs';
import { Failovers } from './failovers.mjs';
import { figuresOf } from './figures.mjs';
import { startLoad } from './load.mjs';
import { Queries } from './queries.mjs';
import { seed } from './seed.mjs';
import { withoutPassword } from './settings.mjs';
import { startShop } from './shop.mjs';

/**
 * @param {import('./settings.mjs').Settings} settings
 * @param {(text: string) => void} say prints a line
 * @param {(settings: import('./settings.mjs').Settings) => import('nuthatch').Cache} open another cache, to compare with
 */
export async function startApp(settings, say, open = openCache) {
  const database = await openDatabase(settings.databaseUrl);
  try {
    await seed(database, colornames, say);
  } catch (error) {
    await database.close();
    throw error;
  }
  const cache = open(settings);
  const stopTelling = tellOfCache(cache, say);
  const queries = new Queries(database);
  const catalog = createCatalog(cache, queries);
  const comparisons = new Comparisons(settings.cacheUrls, database);
  /** @type {Awaited<ReturnType<typeof startShop>> | undefined} */
  let shop;
  /** @type {import('./load.mjs').Load | undefined} */
  let load;
  /** @type {Failovers | undefined} */
  let failovers;
  const figures = () =>
    figuresOf({
      cacheUrls: settings.cacheUrls.map(withoutPassword),
      dashboardUrl: settings.dashboardUrl,
      database: database.description,
      products: colornames.length,
      cache: cache.stats(),
      queries,
      shop,
      load,
      failover: failovers?.latest,
    });
  const stop = async () => {
    stopTelling();
    load?.stop();
    await Promise.all([comparisons.stop(), shop?.stop()]);
    cache.close();
    await database.close();
  };
  try {
    shop = await startShop(catalog, comparisons, figures, settings);
  } catch (error) {
    await stop();
    throw error;
  }
  if (settings.load > 0) {
    load = startLoad({ url: shop.url, rate: settings.load, colors: colornames });
    shop.stalePrices.onSeen = load.countStale;
    failovers = new Failovers(load);
  }
  return { url: shop.url, figures, failovers, stop };
}

/**
 * One URL is of a server, of a node of a cluster, or of Sentinels. Several are nodes of one cluster, or independent
 * servers. The library finds out what they are, so nothing else depends on it.
 *
 * @param {import('./settings.mjs').Settings} settings
 */
function openCache(settings) {
  const [first = '', ...others] = settings.cacheUrls;
  return createCache({
    ...(others.length === 0 ? { url: first } : { nodes: settings.cacheUrls }),
    // The data of PGlite ends with this process, so its cached copies need names of their own.
    prefix:
      settings.databaseUrl === undefined ? `paint-shop-${randomBytes(3).toString('hex')}:` : 'paint-shop:',
    // If the database fails, prices of the last hour are shown.
    staleIfError: '1h',
  });
}

/** Prints when the connection to the cache is lost and restored. Meanwhile the shop reads from the database. */
function tellOfCache(
  /** @type {import('nuthatch').Cache} */ cache,
  /** @type {(text: string) => void} */ say,
) {
  return cache.on('reachable', ({ node, problem }) => {
    // In a cluster a replica answers instead.
    if (cache.stats().cluster !== undefined && node !== undefined) return;
    say(
      problem
        ? `The cache is unreachable, so the shop reads from the database. ${problem.message}`
        : 'The cache is reachable again.',
    );
  });
}
