import { createCache } from 'nuthatch';
import { query } from './database.js';

/** Reads a row through a cache of the application's own, as docs/integrations/nextjs.md advises. */
export function readDirectly(row, options) {
  globalThis.dataCache ??= createCache({
    url: process.env.CACHE_URL,
    prefix: 'shop:data:',
    deadline: process.env.CACHE_DEADLINE,
  });
  return globalThis.dataCache.getOrLoad(row, () => query(row), options);
}
