// Prints the codes of the warnings that one use of a Keyv package causes, or that it is refused. Each warning is emitted once per process, so every
// use needs a process of its own: node keyv-warnings.mjs PACKAGE USE
import { createRequire } from 'node:module';
import { createCache } from 'nuthatch';
import { createKeyvStore } from 'nuthatch/keyv';

const [name, use] = process.argv.slice(2);
const exported = createRequire(import.meta.url)(name);
const Keyv = exported.default ?? exported;
const cache = createCache({ memory: { maxBytes: '1mb' } });
const store = createKeyvStore(cache, { readThrough: true });
process.on('warning', ({ code }) => console.log(code));

const uses = {
  async correct() {
    store.on('error', () => {});
    const keyv = new Keyv({ store, namespace: 'first' });
    keyv.namespace = 'renamed';
    await keyv.set('key', { id: 7 }, 1_000_000);
    const shared = createKeyvStore(cache);
    const [first, second] = ['same', 'same'].map((namespace) => new Keyv({ store: shared, namespace }));
    await first.set('key', 7);
    if ((await second.get('key')) !== 7) console.log('not shared');
  },
  twoNamespaces: () => ['orders', 'users'].map((namespace) => new Keyv({ store, namespace })),
  defaultFirst: () => [new Keyv({ store }), new Keyv({ store, namespace: 'users' })],
  // Keyv 6 assigns no default namespace, so the store can only refuse its first call.
  defaultLast: () => [new Keyv({ store, namespace: 'users' }), new Keyv({ store })][1].clear(),
  otherSerializer() {
    const serialize = (envelope) => btoa(JSON.stringify(envelope));
    return new Keyv({ store, serialize, serialization: { stringify: serialize } }).set('key', 7);
  },
};
try {
  await uses[use]();
} catch (error) {
  console.log(/Call createKeyvStore once/.test(error.message) ? 'refused' : error);
}
