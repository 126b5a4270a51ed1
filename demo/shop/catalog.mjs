/**
 * The catalog makes all reads of the shop, through Nuthatch. Start reading here.
 *
 * Each definition names one kind of value, and its loader is the query that the shop would run without a cache. Concurrent reads of
 * a value run one query, in all processes together. After a price has changed, no page shows the old one, even if its query was
 * running at that moment.
 */

/** A list is tagged with the products on it, so nobody has to know which lists show a price. */
const tagOf = (/** @type {{ id: number }} */ { id }) => `listed:${id}`;

/**
 * @typedef {ReturnType<typeof createCatalog>} Catalog
 * @param {import('nuthatch').Cache} cache
 * @param {import('./queries.mjs').Queries} queries
 */
export function createCatalog(cache, queries) {
  const products = cache.define('product:', {
    // A missing product is cached too.
    load: async (/** @type {number} */ id, load) =>
      (await queries.product(id)) ?? load.notFound({ ttl: '1m' }),
    ttl: '10m',
  });
  const categoryPages = cache.define('category:', {
    load: (/** @type {[slug: string, page: number]} */ [slug, page]) => queries.categoryPage(slug, page),
    tags: (page) => page.products.map(tagOf),
    ttl: '10m',
  });
  const searches = cache.define('search:', {
    load: (/** @type {string} */ prefix) => queries.search(prefix),
    tags: (found) => found.map(tagOf),
    ttl: '10m',
  });
  return {
    products,
    categoryPages,
    searches,
    categories: () => cache.getOrLoad('categories', () => queries.categories(), { ttl: '1h' }),

    /** @param {number} id @param {number} priceCents */
    async changePrice(id, priceCents) {
      try {
        return await queries.changePrice(id, priceCents);
      } finally {
        // An update that has timed out may still have been committed.
        await Promise.all([products.delete(id), cache.deleteByTag(tagOf({ id }))]);
      }
    },
  };
}
