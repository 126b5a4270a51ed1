// This file only has to compile: the store must match the types of Keyv 5 and Keyv 6.
import { Keyv, type KeyvStoreAdapter } from 'keyv';
import { Keyv as Keyv6 } from 'keyv6';
import { createCache } from 'nuthatch';
import { createKeyvStore } from 'nuthatch/keyv';

const store = createKeyvStore(createCache('localhost:6379').part('keyv:'));
export const adapter: KeyvStoreAdapter = store;
export const instances = [new Keyv(store), new Keyv({ store }), new Keyv6(store), new Keyv6({ store })];
