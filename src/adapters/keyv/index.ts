/** The public exports of `nuthatch/keyv`. */
export { createKeyvStore, type KeyvStore, type KeyvStoreOptions } from './keyv-store.js';
