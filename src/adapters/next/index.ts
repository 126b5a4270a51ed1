/** The public exports of `nuthatch/next`. */
export {
  type CacheHandlerOptions,
  createCacheHandler,
  type NextCacheHandler,
} from './create-cache-handler.js';
