// This file only has to compile: the store must match the types of Keyv 5 and Keyv 6, and the manager those of cache-manager.
import type { Cache as Manager } from 'cache-manager';
import { Keyv, type KeyvStoreAdapter } from 'keyv';
import { Keyv as Keyv6 } from 'keyv6';
import { createCache } from 'nuthatch';
import { createCacheManager, createKeyvStore } from 'nuthatch/keyv';

const store = createKeyvStore(createCache('localhost:6379').part('keyv:'));
export const adapter: KeyvStoreAdapter = store;
export const manager: Manager = createCacheManager(createCache('localhost:6379'));
export const instances = [new Keyv(store), new Keyv({ store }), new Keyv6(store), new Keyv6({ store })];
