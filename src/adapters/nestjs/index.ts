/** The public exports of `nuthatch/nestjs`. */
export { CACHE_MANAGER, type CacheManager } from './cache-manager.js';
export { Cached, type CachedOptions } from './cached.js';
export { NuthatchModule, type NuthatchModuleAsyncOptions, type NuthatchModuleOptions } from './module.js';
