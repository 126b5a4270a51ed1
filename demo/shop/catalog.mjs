/**
 * The catalogue: all reads of the shop, through Nuthatch. Start reading here.
 *
 *   what              kept for                                     after a change of its price
 *   product page      10 minutes                                   the new one, at once
 *   category page     1 minute, then shown while it is reloaded    deleted, so the next reader sees the new one
 *   search            30 seconds, then shown while it is reloaded  may show the old one for a while
 *
 * "At once" means that no read that begins after the change sees the old price. Copies in other processes (see `near`
 * in app.mjs) are removed a moment later.
 *
 * The loaders are the queries that the shop would run without a cache. For concurrent reads of a key, in all
 * processes, one loader runs. A loader that has read the old price cannot store it after the change.
 */
import { CATEGORY_PAGES } from './queries.mjs';

export class Catalog {
  #cache;
  #queries;

  /**
   * @param {import('nuthatch').Cache} cache
   * @param {import('./queries.mjs').Queries} queries
   */
  constructor(cache, queries) {
    this.#cache = cache;
    this.#queries = queries;
  }

  /** @param {number} id */
  product(id) {
    return this.#cache.getOrLoad(
      `product:${id}`,
      // A missing product is cached too.
      async (load) => (await this.#queries.product(id)) ?? load.notFound({ ttl: '1m' }),
      { ttl: '10m' },
    );
  }

  /** @param {string} slug @param {number} page */
  categoryPage(slug, page) {
    return this.#cache.getOrLoad(pageKey(slug, page), () => this.#queries.categoryPage(slug, page), {
      ttl: '1m',
      staleWhileRevalidate: '10m',
    });
  }

  /** @param {string} prefix */
  search(prefix) {
    return this.#cache.getOrLoad(`search:${prefix}`, () => this.#queries.search(prefix), {
      ttl: '30s',
      staleWhileRevalidate: '5m',
    });
  }

  categories() {
    return this.#cache.getOrLoad('categories', () => this.#queries.categories(), { ttl: '1h' });
  }

  /**
   * Sets the price in the database, and invalidates the cached copies.
   *
   * @param {number} id
   * @param {number} priceCents
   */
  async changePrice(id, priceCents) {
    /** @type {Promise<unknown>} */
    let lists = Promise.resolve();
    const write = async () => {
      const product = await this.#queries.changePrice(id, priceCents);
      // If the cache is away, the deletes are repeated until it acknowledges them.
      lists = Promise.all(listsWith(product).map((key) => this.#cache.delete(key)));
      lists.catch(() => {}); // the caller gets the error from `finally`
      return product;
    };
    return this.#cache.writeThrough(`product:${id}`, write, { ttl: '10m' }).finally(() => lists);
  }
}

/** @param {import('./queries.mjs').Product | undefined} product */
function listsWith(product) {
  if (product === undefined) return [];
  return Array.from({ length: CATEGORY_PAGES }, (_, index) => pageKey(product.category.slug, index + 1));
}

/** @param {string} slug @param {number} page */
function pageKey(slug, page) {
  return `category:${slug}:${page}`;
}
