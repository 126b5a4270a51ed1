/** What the adapters share with `nuthatch/postgres`. Each adapter has its own index.ts with its public exports. */
export { checkFramework } from './check-framework.js';
export { checkCache, checkOptions, type OptionRule, shown } from './check-options.js';
export { inChunks } from './in-chunks.js';
