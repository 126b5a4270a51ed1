/** The public exports of `nuthatch/keyv`. */
export { type CacheManager, type CacheManagerOptions, createCacheManager } from '../nestjs/cache-manager.js';
export { createKeyvStore, type KeyvStore, type KeyvStoreOptions } from './keyv-store.js';
