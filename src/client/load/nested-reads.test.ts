import assert from 'node:assert/strict';
import { AsyncResource } from 'node:async_hooks';
import { test, vi } from 'vitest';
import { BARRIER_MS, MAX_SEPARATE_BARRIERS } from '../../engines/drivers/barriers.js';
import { ClientError } from '../../engines/errors/errors.js';
import { warningsOf } from '../../engines/errors/warnings.testkit.js';
import { hostTime } from '../../engines/index.js';
import { currentInheritance } from '../adapter-api.js';
import type { Cache } from '../cache.js';
import { CacheWorld, Database, read, watch } from '../cache-world.testkit.js';
import { createCache } from '../create-cache.js';
import { mutants } from './nested-mutants.testkit.js';

/** Runs a scenario, and then checks that it fails with the mutant. */
function testRule(mutant: keyof typeof mutants, title: string, scenario: () => Promise<void>): void {
  test(title, async (t) => {
    await scenario();
    t.onTestFinished(mutants[mutant]());
    await assert.rejects(scenario, assert.AssertionError, `the mutant ${mutant} is detected`);
  });
}

/** The keys of adapters have no marks, so only barriers protect the values that are built from them. */
function withoutMarks(scenario: () => Promise<void>): () => Promise<void> {
  return () => {
    const restore = mutants.ignoresMarks();
    return scenario().finally(restore);
  };
}

/** A page whose loader reads the settings. Only the settings name the tag, and only in their loader. */
function site(world: CacheWorld, cache: Cache) {
  const database = new Database(world, 5);
  const renders = { count: 0 };
  const settings = () =>
    cache.getOrLoad('settings', (context) => {
      context.tags = ['tenant'];
      return database.load();
    });
  const page = (inner: () => Promise<unknown> = settings) =>
    cache.getOrLoad('page', async () => {
      renders.count++;
      return { settings: await inner() };
    });
  return { database, renders, settings, page };
}

/** Deletes the page at once, and the settings only when the returned function is called. */
function deleteSlowly(world: CacheWorld, cache = world.cache({ invalidationDeadline: '1m' })) {
  let isHeld = true;
  const { isDown } = world;
  // The reader needs the settings, so they are unreachable only while a delete is sent.
  world.isDown = (key) => isHeld && key === 'settings' && world.calls.at(-1) === 'remove' && isDown(key);
  world.failure = new ClientError('CONNECTION_LOST', 'The shard is slow.');
  cache.on('cacheError', () => {});
  const deleted = watch(cache.deleteMany(['page', 'settings']));
  const finish = async (): Promise<void> => {
    isHeld = false;
    await world.pass(2_000);
    assert.deepEqual([deleted.done, deleted.error], [true, undefined]);
  };
  return { cache, finish };
}

testRule(
  'inheritsNoTags',
  'a value inherits the tags of what its loader reads, whatever the method',
  async () => {
    const methods: Record<string, (cache: Cache, settings: () => Promise<unknown>) => Promise<unknown>> = {
      getOrLoad: (_cache, settings) => settings(),
      getOrLoadMany: async (cache) => (await cache.getOrLoadMany(['settings'], () => ({})))[0],
      get: (cache) => cache.get('settings'),
      getMany: async (cache) => (await cache.getMany(['settings']))[0],
      getOrTicket: async (cache) => (await cache.getOrTicket('settings')).value,
      'a part': (cache) => cache.part('part:').getOrLoad('outer', () => cache.get('settings')),
    };
    for (const [name, method] of Object.entries(methods)) {
      const world = new CacheWorld();
      const cache = world.cache({ near: { maxBytes: '1mb' } });
      const { settings, page } = site(world, cache);
      await read(world, settings());
      const frame = () => cache.getOrLoad('frame', () => page(() => method(cache, settings)));
      assert.deepEqual(await read(world, frame()), { settings: 1 }, name);
      await read(world, cache.deleteByTag('tenant'));
      assert.deepEqual(await read(world, cache.getMany(['page', 'frame'])), [undefined, undefined], name);
    }
  },
);

test('a value inherits the tags of a load that it starts or joins, and of an error that it catches', async () => {
  for (const how of ['starts', 'joins', 'waits for another process', 'catches']) {
    const world = new CacheWorld();
    const cache = world.cache();
    const { database, settings, page } = site(world, cache);
    if (how === 'joins') void settings();
    if (how === 'waits for another process') void site(world, world.cache()).settings();
    if (how === 'catches') database.failure = new Error('It is missing.');
    await world.pass(1);
    await read(
      world,
      page(() => settings().catch(() => 'default')),
    );
    assert.equal(database.queries, how === 'waits for another process' ? 0 : 1, how);
    assert.ok(await read(world, cache.has('page')), how);
    await read(world, cache.deleteByTag('tenant'));
    assert.equal(await read(world, cache.has('page')), false, how);
  }
});

test('a value inherits the tags of a key that its loader misses, whether or not that key is then stored', async () => {
  const tagged = { tags: ['tenant'] };
  const methods: Record<string, (cache: Cache) => Promise<unknown>> = {
    'get of a tagged part': (cache) => cache.part('part:', tagged).get('settings'),
    'get and set': (cache) => cache.get('settings').then(() => cache.set('settings', 1, tagged)),
    'getMany and setMany': (cache) =>
      cache.getMany(['settings']).then(() => cache.setMany({ settings: 1 }, tagged)),
    'an unused ticket': (cache) => cache.getOrTicket('settings', tagged),
    'a ticket': async (cache) => (await cache.getOrTicket('settings')).ticket?.set(1, tagged),
    'a missing row': async (cache) => (await cache.getOrTicket('settings')).ticket?.set(undefined, tagged),
  };
  for (const [name, method] of Object.entries(methods)) {
    for (const isLoadedElsewhere of [false, true]) {
      const world = new CacheWorld();
      const cache = world.cache();
      const slow = new Database(world, 500);
      if (isLoadedElsewhere) void world.cache().getOrLoad('settings', () => slow.load(), tagged);
      await world.pass(1);
      const page = site(world, cache).page(() => method(cache).then(() => 1));
      await read(world, page, 1_000);
      assert.ok(await read(world, cache.has('page')), name);
      await read(world, cache.deleteByTag('tenant'));
      assert.equal(await read(world, cache.has('page')), false, name);
    }
  }
});

test('a value does not inherit the tags of a key that its loader only writes', async () => {
  const world = new CacheWorld();
  const cache = world.cache();
  const page = site(world, cache).page(() => cache.set('settings', 1, { tags: ['tenant'] }));
  await read(world, page);
  await read(world, cache.deleteByTag('tenant'));
  assert.ok(await read(world, cache.has('page')));
});

test('a value inherits from a key of a large getMany that another caller has sent ahead', async () => {
  const world = new CacheWorld();
  const cache = world.cache();
  const { settings, page } = site(world, cache);
  await read(world, settings());
  const readOutside = AsyncResource.bind(() => cache.get('settings'));
  const keys = [...Array.from({ length: 2_000 }, (_, at) => `other:${at}`), 'settings'];
  const readAll = async () => (await Promise.all([cache.getMany(keys), readOutside()]))[0].at(-1);
  assert.deepEqual(await read(world, page(readAll)), { settings: 1 });
  await read(world, cache.deleteByTag('tenant'));
  assert.equal(await read(world, cache.has('page')), false);
});

test('a value does not inherit the ttl of a key', async () => {
  const world = new CacheWorld();
  const cache = world.cache({ ttl: '1h' });
  await read(
    world,
    cache.getOrLoad('page', () => cache.getOrLoad('inner', () => 1, { ttl: '1s' })),
    5_000,
  );
  assert.deepEqual(await read(world, cache.getMany(['inner', 'page'])), [undefined, 1]);
});

test('an in-memory cache and a cache with a server understand the deadlines of each other', async (t) => {
  const hourMs = 3_600_000;
  const inMemory = createCache({ memory: { maxBytes: '1mb' }, ttl: '10h' });
  const withServer = new CacheWorld().cache({ ttl: '10h' }, hostTime);
  t.onTestFinished(() => inMemory.close().then(() => withServer.close()));
  const load = (): number => {
    currentInheritance()?.limitAge(hourMs);
    return 1;
  };
  for (const [outer, inner] of [
    [inMemory, withServer],
    [withServer, inMemory],
  ]) {
    await outer.getOrLoad('page', () => inner.getOrLoad('count', load));
    await outer.settled();
    const freshMs = (await outer.peek('page'))?.ms ?? 0;
    assert.ok(freshMs > 0 && freshMs < 2 * hourMs, `The page is fresh for ${freshMs} ms.`);
  }
});

/** Reads 'page' inside 'site', and returns which of them are cached. */
async function storedOf(
  world: CacheWorld,
  cache: Cache,
  load: () => unknown,
  tags: string[] = [],
): Promise<unknown> {
  await read(
    world,
    cache.getOrLoad('site', () => cache.getOrLoad('page', load, { tags })),
    2_000,
  );
  return read(world, Promise.all(['page', 'site'].map((key) => cache.has(key))));
}
const NEITHER = [false, false];
const BOTH = [true, true];

const manyTags = (count: number) => Array.from({ length: count }, (_, at) => `t${at}`);

test('a value that cannot inherit all tags causes a warning', async () => {
  const world = new CacheWorld();
  const [cache, other] = [world.cache(), world.cache({ prefix: 'other:' })];
  const pageOf = (key: string, from: Cache, tags: string[], own: string[] = []) =>
    read(
      world,
      cache.getOrLoad(key, () => from.getOrLoad(`in ${key}`, () => 1, { tags }), { tags: own }),
    );
  const [tooMany] = await warningsOf('TOO_MANY_INHERITED_TAGS', () =>
    pageOf('large', cache, ['in'], manyTags(500)),
  );
  assert.match(tooMany, /'large' would have \d+ tags .* at most 500. It is therefore not cached/);
  const [tag] = await warningsOf('TAGS_NOT_INHERITED', () => pageOf('mixed', other, ['t0']));
  assert.match(tag, /'mixed' has read a value with the tag 't0' from a cache with another prefix/);
  const [key] = await warningsOf('TAGS_NOT_INHERITED', () => pageOf('plain', other, []));
  assert.match(key, /'plain' has read 'other:in plain' from a cache with another prefix/);
});

testRule(
  'ignoresLostTags',
  'a value that lacks a dependency is not stored, and neither are those built from it',
  async () => {
    const cases: [string, unknown, (cache: Cache, other: Cache) => unknown][] = [
      ['a key of another prefix', NEITHER, (_, other) => other.getOrLoad('k', () => 1)],
      ['its own key with another prefix', BOTH, (_, other) => other.getOrLoad('page', () => 1)],
      ['a tag of another prefix', NEITHER, (_, other) => other.getOrLoad('page', () => 1, { tags: ['t'] })],
      ['such a tag that it has too', BOTH, (_, other) => other.getOrLoad('page', () => 1, { tags: ['own'] })],
      [
        'an inner value with too many tags',
        NEITHER,
        (cache) => cache.getOrLoad('list', (context) => (context.tags = manyTags(501))),
      ],
      [
        'a cached error without tags',
        BOTH,
        (cache) => cache.getOrLoad('failed', () => 1).catch(() => 'fallback'),
      ],
    ];
    for (const [name, expected, load] of cases) {
      const world = new CacheWorld();
      const [cache, other] = [world.cache({ errorTtl: '1s' }), world.cache({ prefix: 'other:' })];
      cache.on('cacheError', () => {});
      await assert.rejects(
        read(
          world,
          cache.getOrLoad('failed', () => Promise.reject(new Error('down'))),
          0,
        ),
      );
      assert.deepEqual(await storedOf(world, cache, () => load(cache, other), ['own']), expected, name);
    }
  },
);

test('a value inherits the tags of one that its loader peeks at', async () => {
  const world = new CacheWorld();
  const cache = world.cache();
  await read(world, cache.set('inner', 1, { tags: ['t'] }));
  assert.deepEqual(await storedOf(world, cache, () => cache.peek('inner')), BOTH);
  await read(world, cache.deleteByTag('t'));
  assert.equal(await read(world, cache.has('site')), false);
});

test('a batch that reads the previous values of its own keys causes a warning, and is not stored', async () => {
  const world = new CacheWorld();
  const cache = world.cache({ ttl: '10s', jitter: 0 });
  const single = () =>
    read(
      world,
      cache.getOrLoad('single', () => cache.has('single')),
    );
  assert.deepEqual(await warningsOf('TAGS_NOT_INHERITED', single), []);
  const readBatch = () =>
    cache.getOrLoadMany(['a', 'b'], async (keys, context) => {
      for (const key of keys) context.for(key).tags = [key];
      const previous = await cache.getMany(keys);
      assert.deepEqual(
        keys.map((key) => context.for(key).stale),
        previous,
        'the advice of the warning',
      );
      return world.after(2_000, () => new Map(keys.map((key, at) => [key, Number(previous[at] ?? 0) + 1])));
    });
  assert.deepEqual(await warningsOf('TAGS_NOT_INHERITED', () => read(world, readBatch(), 11_950)), []);
  // The values are about to expire, so they are refreshed early, and the loader hits them.
  const [warning] = await warningsOf('TAGS_NOT_INHERITED', () => read(world, readBatch(), 2_000));
  assert.match(warning, /has read 'a', which it is loading itself/);
  assert.deepEqual(await read(world, cache.getMany(['a', 'b'])), [undefined, undefined]);
});

test('a batch is not stored either if it reads its own keys with getOrLoadMany', async () => {
  const world = new CacheWorld();
  const cache = world.cache({ ttl: '10s', jitter: 0 });
  const loadAll = (value: number) => (keys: readonly string[]) =>
    world.after(2_000, () => new Map(keys.map((key) => [key, value])));
  await read(world, cache.getOrLoadMany(['a', 'b'], loadAll(1)), 11_950);
  // The values are about to expire, so they are refreshed early, and the loader hits them.
  const refresh = cache.getOrLoadMany(['a', 'b'], async (keys) => {
    const [previous] = await cache.getOrLoadMany(['a'], loadAll(0), { earlyRefresh: false });
    return loadAll(Number(previous) + 1)(keys);
  });
  await read(world, refresh, 2_000);
  assert.deepEqual(await read(world, cache.getMany(['a', 'b'])), [undefined, undefined]);
});

testRule(
  'readsAsUsual',
  'a loader waits for a fresh value instead of using staleWhileRevalidate',
  async () => {
    const world = new CacheWorld();
    const cache = world.cache({ staleWhileRevalidate: '1h' });
    const { database, renders, settings, page } = site(world, cache);
    await read(world, settings());
    database.value = 2;
    await read(world, cache.expireByTag('tenant'));
    assert.deepEqual(await read(world, page()), { settings: 2 });
    assert.deepEqual([await read(world, page()), renders.count], [{ settings: 2 }, 1]);
  },
);

testRule('readsAsUsual', 'a loader does not read from the near cache', async () => {
  const world = new CacheWorld();
  const cache = world.cache({ near: { maxBytes: '1mb' } });
  const { settings, page } = site(world, cache);
  await read(world, settings().then(settings));
  await read(world, settings());
  const { nearHits, hits } = cache.stats();
  assert.ok(nearHits > 0);
  await read(world, page());
  assert.deepEqual([cache.stats().nearHits, cache.stats().hits], [nearHits, hits + 1]);
});

// This comes before the other tests in which `get` returns a stale value, because a warning is emitted only once.
test('a stale result of get warns that the value is not cached, and the advice restores the caching', async () => {
  const world = new CacheWorld();
  const cache = world.cache({ staleWhileRevalidate: '1h' });
  const { page } = site(world, cache);
  await read(world, cache.set('flags', 1, { ttl: '1s' }), 2_000);
  const warningsWith = (call: () => Promise<unknown>) =>
    warningsOf('STALE_INNER_VALUE', () => read(world, call()));
  const flags = () => cache.get('flags');
  assert.deepEqual(await warningsWith(flags), []);
  assert.match((await warningsWith(() => page(flags))).join(), /'flags' with get.*Read it with getOrLoad/);
  assert.equal(await cache.peek('page'), undefined);
  await warningsWith(() => page(() => cache.getOrLoad('flags', () => 2)));
  assert.equal((await cache.peek('page'))?.state, 'fresh');
});

test('a key with the same name in another cache is not the key of the loader', async () => {
  const world = new CacheWorld();
  const first = world.cache();
  const second = new CacheWorld().cache({ staleWhileRevalidate: '1h' });
  let row = 1;
  const inner = () => second.getOrLoad('user', () => row, { tags: ['users'] });
  await inner();
  row = 2;
  await second.expire('user');
  assert.equal(await read(world, first.getOrLoad('user', inner)), 2);
  await read(world, first.deleteByTag('users'));
  assert.equal(await read(world, first.has('user')), false);
});

testRule(
  'storesStaleParts',
  'a value that is built from a stale one is returned, but not stored',
  async () => {
    for (const how of ['staleIfError', 'get', 'a replica']) {
      const world = new CacheWorld();
      const cache = world.cache({ staleIfError: '1h', staleWhileRevalidate: how === 'get' ? '1h' : 0 });
      const { database, settings, page } = site(world, cache);
      await read(world, settings());
      if (how !== 'a replica') await read(world, cache.expire('settings'));
      database.failure = new Error('The database is down.');
      const inner = () => {
        if (how === 'a replica') world.staleMs = 100;
        return how === 'get' ? cache.get('settings') : settings();
      };
      const frame = cache.getOrLoad('frame', () => page(inner));
      assert.deepEqual(await read(world, frame), { settings: 1 }, how);
      world.staleMs = undefined;
      assert.deepEqual(
        await read(world, Promise.all([cache.peek('page'), cache.peek('frame')])),
        [undefined, undefined],
        how,
      );
    }
  },
);

test('a loader may also read its own stale value if the name of its key is escaped', async () => {
  const world = new CacheWorld();
  const cache = world.cache({ staleWhileRevalidate: '1h' });
  const key = 'page\0tag:';
  await read(world, cache.set(key, 1));
  await read(world, cache.expire(key));
  await read(
    world,
    cache.getOrLoad(key, async () => Number(await cache.get(key)) + 1),
  );
  assert.equal((await cache.peek(key))?.value, 2);
});

test('a stale part leaves the previous value in place, and a loader may read its own stale value', async () => {
  const world = new CacheWorld();
  const cache = world.cache({ staleIfError: '1h', staleWhileRevalidate: '1h' });
  const { database, page } = site(world, cache);
  await read(world, page());
  await read(world, cache.expireByTag('tenant'));
  database.failure = new Error('The database is down.');
  await read(world, page());
  assert.equal((await cache.peek('page'))?.state, 'stale');
  await read(
    world,
    page(() => cache.get('page')),
  );
  assert.equal((await cache.peek('page'))?.state, 'fresh');
});

for (const mutant of ['raisesNoBarrier', 'ignoresBarriers'] as const) {
  testRule(
    mutant,
    `a loader waits for an invalidation that has reached its key (${mutant})`,
    withoutMarks(async () => {
      const world = new CacheWorld();
      const { database, renders, page } = site(world, world.cache());
      await read(world, page());
      database.value = 2;
      const { finish } = deleteSlowly(world);
      await world.pass(1);
      void page();
      await world.pass(10);
      await finish();
      assert.deepEqual([await read(world, page()), renders.count], [{ settings: 2 }, 2]);
    }),
  );
}

test('during a long invalidation, a value is built without waiting, and is not stored', async () => {
  const world = new CacheWorld();
  const cache = world.cache();
  const { database, page } = site(world, cache);
  const errors: string[] = [];
  cache.on('cacheError', ({ error }) => errors.push((error as Error).message));
  await read(world, page());
  database.value = 2;
  const { finish } = deleteSlowly(world);
  await world.pass(3 * BARRIER_MS);
  assert.deepEqual(await read(world, page(), 0), { settings: 1 });
  assert.match(errors.join(), /'page' is not stored, because .* has been running for 4500 ms/);
  await finish();
  assert.deepEqual(await read(world, page()), { settings: 2 });
});

test('a loader outlasts the barrier of a process that has died, and ignores later barriers and other prefixes', async () => {
  const world = new CacheWorld();
  const { barriers } = world.memory.leases;
  const { renders, page } = site(world, world.cache());
  barriers.set(0, 'other', 'scan', 60_000, world.time.now());
  barriers.set(0, '', 'dead', BARRIER_MS, world.time.now());
  const loaded = watch(page());
  await world.pass(500);
  barriers.set(0, '', 'later', 60_000, world.time.now());
  await world.pass(BARRIER_MS - 600);
  assert.equal(loaded.done, false);
  await world.pass(200);
  assert.deepEqual(
    [loaded.value, await read(world, page()), renders.count],
    [{ settings: 1 }, { settings: 1 }, 1],
  );
});

test('loaders that wait for a barrier still count against the concurrency limit', async () => {
  const world = new CacheWorld();
  const cache = world.cache({ groups: { default: { cap: 2 } } });
  world.memory.leases.barriers.set(0, '', 'dead', BARRIER_MS, world.time.now());
  const render = vi.fn(() => cache.getOrLoad('settings', () => 1));
  const pages = Promise.all(['a', 'b', 'c', 'd'].map((key) => cache.getOrLoad(key, render)));
  await world.pass(500);
  assert.equal(render.mock.calls.length, 2);
  assert.deepEqual(await read(world, pages, BARRIER_MS), [1, 1, 1, 1]);
});

test('a signal ends the wait for a barrier', async () => {
  const world = new CacheWorld();
  const cache = world.cache();
  world.memory.leases.barriers.set(0, '', 'dead', BARRIER_MS, world.time.now());
  const controller = new AbortController();
  const options = { signal: controller.signal };
  const loaded = watch(
    cache.getOrLoad('page', async () => {
      const reads = [cache.getOrLoad('a', () => 1, options), cache.getOrLoadMany(['b'], () => ({}), options)];
      return (await Promise.allSettled(reads)).map(({ status }) => status);
    }),
  );
  await world.pass(100);
  controller.abort();
  await world.pass(1);
  assert.deepEqual(loaded.value, ['rejected', 'rejected']);
});

test('a burst of invalidations raises few barriers, which still cover all of its keys', async () => {
  const world = new CacheWorld();
  const cache = world.cache();
  const { barriers } = world.memory.leases;
  const set = vi.spyOn(barriers, 'set');
  world.answerMs = 90;
  const calls: Promise<number>[] = [];
  for (let tenant = 0; tenant < 80; tenant++) {
    calls.push(cache.part(`tenant:${tenant}:`).deleteMany(['page', 'settings']));
    await world.pass(1);
  }
  await read(world, Promise.all(calls), 1_000);
  const prefixOfId = new Map(set.mock.calls.map(([, prefix, id]) => [id, prefix]));
  assert.equal(prefixOfId.size, MAX_SEPARATE_BARRIERS + 1);
  assert.equal([...prefixOfId.values()].at(-1), '');
  assert.equal(barriers.oldestAgeMs(0, '', world.time.now()), undefined);
});

testRule(
  'ignoresLostBarrier',
  'an invalidation runs again if its barrier was lost',
  withoutMarks(async () => {
    const world = new CacheWorld();
    const { database, page } = site(world, world.cache());
    await read(world, page());
    database.value = 2;
    const { finish } = deleteSlowly(world);
    await world.pass(100);
    world.memory.leases.barriers.clear();
    assert.deepEqual(await read(world, page(), 10), { settings: 1 });
    await finish();
    assert.deepEqual(await read(world, page()), { settings: 2 });
  }),
);

test('a delete that runs again spares what its cache has stored since, and does not run again without loaders', async () => {
  for (const hasLoaders of [true, false]) {
    const world = new CacheWorld();
    world.memory.leases.barriers.hasLoaders = hasLoaders;
    const { cache, finish } = deleteSlowly(world);
    await read(world, cache.set('page', 'later'), 100);
    world.memory.leases.barriers.clear();
    await finish();
    assert.equal(await read(world, cache.get('page')), 'later');
    assert.equal(cache.stats().invalidations, hasLoaders ? 3 : 2);
  }
});

test('a delete that runs again spares a later increment that is still waiting', async () => {
  const world = new CacheWorld();
  world.memory.leases.barriers.hasLoaders = true;
  const { cache, finish } = deleteSlowly(world);
  await world.pass(100);
  const counted = cache.increment('page', 1, { combineWithin: '1s' });
  world.memory.leases.barriers.clear();
  await finish();
  assert.equal(await read(world, counted), 1);
  assert.equal(await read(world, cache.get('page')), 1);
});

test('a delete that runs again does not spare a key because of an earlier increment', async () => {
  const world = new CacheWorld();
  world.memory.leases.barriers.hasLoaders = true;
  const [cache, other] = [world.cache({ invalidationDeadline: '1m' }), world.cache()];
  void cache.increment('page', 1, { combineWithin: '1s' });
  const { finish } = deleteSlowly(world, cache);
  await world.pass(100);
  world.memory.leases.barriers.clear();
  await read(
    world,
    other.getOrLoad('page', () => 'rebuilt'),
    10,
  );
  await finish();
  assert.equal(await read(world, other.get('page')), undefined);
});
