/**
 * Each read path passes its tags to the calling loader by itself, so this test combines all of them with every state of the
 * inner value. Add a new way to read a value to `readers`.
 *
 * A full run combines each pair with every outer load and every invalidation. Other runs use those in turn.
 */
import assert from 'node:assert/strict';
import { test } from 'vitest';
import type { Cache, LoadContext, LoadOptions, Schema } from '#layers/client';
import { createCacheManager, createKeyvStore } from '#src/adapters/keyv/index.js';
import { AdapterApi } from '#src/client/adapter-api.js';
import { CacheWorld, read } from '#src/client/cache-world.testkit.js';
import { isFullRun } from '../harness/test-size.js';

type Context = Pick<LoadContext, 'tags' | 'ttl' | 'notFound'>;
type Query = (context?: Context) => Promise<unknown>;
/** Reads the key 'inner'. After a miss, it runs the query and stores the result with the tags. */
type Reader = (cache: Cache, query: Query, tags: string[]) => Promise<unknown>;

interface Scene {
  readonly world: CacheWorld;
  /** These read the inner value outside a loader, in the process of the outer loader or in another one. */
  readonly readHere: (query?: Query) => Promise<unknown>;
  readonly readElsewhere: (query?: Query) => Promise<unknown>;
  readonly expire: () => Promise<void>;
}

interface State {
  readonly options?: LoadOptions;
  readonly query?: (context: Context | undefined, world: CacheWorld) => unknown;
  readonly prepare?: (scene: Scene) => Promise<unknown>;
  /** True if some readers return a stale value, so that the outer value is not stored. */
  readonly mayBeStale?: boolean;
}

const aNumber: Schema = {
  '~standard': { validate: (value) => (typeof value === 'number' ? { value } : { issues: [] }) },
};

const readers: Record<string, Reader> = {
  getOrLoad: (cache, query, tags) => cache.getOrLoad('inner', query, { tags }),
  'getOrLoad with ctx.tags': (cache, query, tags) => cache.getOrLoad('inner', tagging(query, tags)),
  'getOrLoad with inherited tags': (cache, query, tags) =>
    cache.getOrLoad('inner', async (context) => {
      await cache.getOrLoad('innermost', () => 1, { tags });
      return query(context);
    }),
  forceFresh: (cache, query, tags) => cache.getOrLoad('inner', tagging(query, tags), { forceFresh: true }),
  'a part with a schema': (cache, query, tags) =>
    cache.part('checked:', { schema: aNumber }).getOrLoad('inner', tagging(query, tags)),
  getOrLoadMany: (cache, query, tags) =>
    cache.getOrLoadMany(['inner'], async (_, context) => ({ inner: await tagging(query, tags)(context) })),
  wrap: (cache, query, tags) => cache.wrap(() => query(), { key: () => 'inner', tags })(),
  'get and set': async (cache, query, tags) =>
    (await cache.get('inner')) ?? cache.set('inner', await orNull(query), { tags }),
  'getMany and setMany': async (cache, query, tags) =>
    (await cache.getMany(['inner']))[0] ?? cache.setMany({ inner: await orNull(query) }, { tags }),
  'has and increment': async (cache, _, tags) =>
    (await cache.has('inner')) || cache.increment('inner', 1, { tags }),
  'get and writeThrough': async (cache, query, tags) =>
    (await cache.get('inner')) ?? cache.writeThrough('inner', tagging(query, tags)),
  getOrTicket: async (cache, query, tags) =>
    (await cache.getOrTicket('inner')).ticket?.set(await orNull(query), { tags }),
  'cache-manager': (cache, query, tags) =>
    createCacheManager(cache.part('tagged:', { tags })).wrap('inner', query),
  Keyv: keyvReader(false),
  'Keyv with readThrough': keyvReader(true),
};

const writers = new Set(
  Object.entries(readers).flatMap(([name, reader]) => (/ and |^Keyv$/.test(name) ? reader : [])),
);

const slowly: State['query'] = (_, world) => world.after(20, () => 1);
const fail = (): Promise<never> => Promise.reject(new Error('The query has failed.'));
const makeStale = ({ readElsewhere, expire }: Scene): Promise<void> =>
  readElsewhere(async () => 1).then(expire);
const loadHere = ({ readHere, world }: Scene): Promise<unknown> =>
  Promise.race([readHere(), world.after(2, () => {})]);
const loadElsewhere = ({ readElsewhere, world }: Scene): Promise<unknown> =>
  Promise.race([readElsewhere(), world.after(2, () => {})]);

const states: Record<string, State> = {
  'a miss': {},
  'a hit': { prepare: ({ readElsewhere }) => readElsewhere() },
  'a near hit': { prepare: ({ readHere }) => readHere().then(() => readHere()) },
  'a load in this process': { query: slowly, prepare: loadHere },
  'a load in another process': { query: slowly, prepare: loadElsewhere },
  'a bypass': { options: { waitTimeout: '1ms' }, query: slowly, prepare: loadElsewhere },
  'a new notFound': { query: (context) => context?.notFound() },
  'a cached notFound': { query: (context) => context?.notFound(), prepare: (scene) => scene.readElsewhere() },
  undefined: { query: () => undefined },
  'a shared undefined': { query: (_, world) => world.after(20, () => undefined), prepare: loadHere },
  'an error': { query: fail },
  'a cached error': { query: fail, prepare: ({ readElsewhere }) => readElsewhere() },
  'an error in another process': {
    query: (_, world) => world.after(20, () => {}).then(fail),
    prepare: loadElsewhere,
  },
  'an unencodable value': { query: () => Symbol('unencodable') },
  'a ttl of 0': { query: withTtl(0) },
  'an invalid ttl': { query: withTtl(Number.NaN) },
  staleWhileRevalidate: { options: { staleWhileRevalidate: '1h' }, prepare: makeStale, mayBeStale: true },
  staleIfError: { options: { staleIfError: '1h' }, query: fail, prepare: makeStale, mayBeStale: true },
  softTimeout: {
    options: { staleIfError: '1h', softTimeout: '2ms' },
    query: slowly,
    prepare: makeStale,
    mayBeStale: true,
  },
};

const outerLoads: Record<string, (cache: Cache, build: () => Promise<string>) => Promise<unknown>> = {
  'a single load': (cache, build) => cache.getOrLoad('outer', build),
  'a batch': (cache, build) =>
    cache.getOrLoadMany(['first', 'outer'], async () => ({ first: 1, outer: await build() })),
  'a revalidation': async (cache, build) => {
    await cache.set('outer', 'previous', { staleWhileRevalidate: '1h' });
    await cache.expire('outer');
    await cache.getOrLoad('outer', build, { staleWhileRevalidate: '1h' });
  },
  'an early refresh': async (cache, build) => {
    await cache.set('outer', 'previous');
    await new AdapterApi(cache).refresh('outer', build, Number.POSITIVE_INFINITY);
  },
  forceFresh: async (cache, build) => {
    await cache.set('outer', 'previous');
    await cache.getOrLoad('outer', build, { forceFresh: true });
  },
};

const variants = Object.keys(outerLoads).flatMap((outer) =>
  (['deleteByTag', 'expireByTag'] as const).flatMap((method) =>
    (['after', 'during'] as const).map((moment) => ({ outer, method, moment })),
  ),
);

for (const [readerAt, [readerName, reader]] of Object.entries(readers).entries()) {
  test(`a value is invalidated with the tags of what its loader reads through ${readerName}`, async () => {
    const world = new CacheWorld();
    const caches = [0, 1].map(() => world.cache({ ttl: '1h', near: { maxBytes: '1mb' } }));
    for (const cache of caches) cache.on('cacheError', () => {});
    const faults: string[] = [];
    for (const [stateAt, [stateName, state]] of Object.entries(states).entries()) {
      for (const variant of variants.filter((_, at) => isFullRun || (readerAt + stateAt + at) % 7 === 0)) {
        const name = `${stateName}, ${variant.method} ${variant.moment} ${variant.outer}`;
        const parts = caches.map((cache) => cache.part(`${name}:`));
        const fault = await read(world, findFault(world, parts, reader, state, variant), 200);
        if (fault !== undefined) faults.push(`${name}: ${fault}`);
      }
    }
    await read(world, Promise.all(caches.map((cache) => cache.close())));
    assert.deepEqual(faults, []);
  });
}

test('a delete through an adapter reaches the values that were built from its key', async () => {
  const world = new CacheWorld();
  const cache = world.cache();
  const [manager, store] = [createCacheManager(cache), createKeyvStore(cache)];
  let row = 1;
  const inStore = async () => (await store.get('inner')) ?? store.set('inner', `${row}`).then(() => `${row}`);
  const page = () =>
    manager.wrap('outer', async () => [await manager.wrap('inner', () => row), await inStore()]);
  assert.deepEqual(await read(world, page()), [1, '1']);
  row = 2;
  await read(world, manager.del('inner'));
  assert.deepEqual(await read(world, page()), [2, '1']);
  await read(world, store.delete('inner'));
  assert.deepEqual(await read(world, page()), [2, '2']);
});

async function findFault(
  world: CacheWorld,
  [here, elsewhere]: Cache[],
  reader: Reader,
  state: State,
  { outer, method, moment }: (typeof variants)[number],
): Promise<string | undefined> {
  const tag = here.prefix;
  const usualQuery: Query = async (context) => (state.query === undefined ? 1 : state.query(context, world));
  const readInner = (cache: Cache, query = usualQuery): Promise<unknown> =>
    reader(cache.part('inner:', state.options), query, [tag]).catch(() => 'default');
  await state.prepare?.({
    world,
    readHere: (query) => readInner(here, query),
    readElsewhere: (query) => readInner(elsewhere, query),
    expire: () => elsewhere.expireByTag(tag),
  });
  let builds = 0;
  const build = async (): Promise<string> => {
    await readInner(here);
    if (moment === 'during') await elsewhere[method](tag);
    builds++;
    return 'built';
  };
  await outerLoads[outer](here, build);
  await here.settled();
  if (builds !== 1) return `built ${builds} times`;
  const isCached = async (): Promise<boolean> =>
    [await here.get('outer'), await elsewhere.get('outer')].includes('built');
  if (moment === 'after') {
    // A write of the inner key invalidates the value that is being built from it. The next load finds that key, if it has a value.
    if (!(await isCached()) && writers.has(reader))
      await here.getOrLoad('outer', build, { forceFresh: true });
    const mayWriteAgain = writers.has(reader) && state.query !== undefined;
    if (!(await isCached()) && !state.mayBeStale && !mayWriteAgain) return 'not stored';
    await elsewhere[method](tag);
  }
  return (await isCached()) ? 'stale' : undefined;
}

function tagging(query: Query, tags: string[]): (context: Context) => Promise<unknown> {
  return (context) => {
    context.tags = tags;
    return query(context);
  };
}

function withTtl(ttl: number): (context: Context | undefined) => number {
  return (context) => {
    if (context !== undefined) context.ttl = ttl;
    return 1;
  };
}

/** Code that names its tags only in the write has to store something, whatever the query does. */
async function orNull(query: Query): Promise<unknown> {
  return (await query().catch(() => null)) ?? null;
}

function keyvReader(readThrough: boolean): Reader {
  return async (cache, query, tags) => {
    const store = createKeyvStore(cache.part('tagged:', { tags }), { readThrough });
    return (await store.get('inner')) ?? store.set('inner', JSON.stringify({ value: await query() }));
  };
}
