/** Another program has stored a collection under a key of the cache. The library behaves on a node as it does on Redis. */
import assert from 'node:assert/strict';
import { afterAll, beforeAll, describe, test } from 'vitest';
import { type Cache, type CacheBehavior, createCache, type ReplyFailure } from '#layers/client';
import { RawConnection } from '../harness/connection.js';
import { eventually } from '../harness/eventually.js';
import { missingRedis, startNuthatch, startRedis, type TestServer } from '../harness/servers.js';
import { skipFor } from '../harness/skip.js';

type Call = (cache: Cache) => Promise<unknown>;

const TAG_KEY = '\0tag:t';
const BARRIER_KEY = '\0tag\0tag:\0barriers';
const tagged = { tags: ['t'] };
const near = { maxBytes: '1mb' } as const;

const callsOnKey: Record<string, Call> = {
  get: (cache) => cache.get('k'),
  has: (cache) => cache.has('k'),
  peek: (cache) => cache.peek('k'),
  getMany: (cache) => cache.getMany(['k', 'other']),
  getOrLoad: (cache) => cache.getOrLoad('k', () => 1),
  'forced getOrLoad': (cache) => cache.getOrLoad('k', () => 1, { forceFresh: true }),
  'nested getOrLoad': (cache) => cache.getOrLoad('outer', () => cache.getOrLoad('k', () => 1)),
  getOrLoadMany: (cache) =>
    cache.getOrLoadMany(['k', 'other'], (keys) => new Map(keys.map((key) => [key, 1]))),
  getOrTicket: async (cache) => (await cache.getOrTicket('k')).ticket?.set(1),
  set: (cache) => cache.set('k', 1),
  'set with a tag': (cache) => cache.set('k', 1, tagged),
  setMany: (cache) => cache.setMany({ k: 1, other: 2 }),
  writeThrough: (cache) => cache.writeThrough('k', () => 1),
  increment: (cache) => cache.increment('k'),
  expire: (cache) => cache.expire('k'),
  delete: (cache) => cache.delete('k'),
  deleteMany: (cache) => cache.deleteMany(['k', 'other']),
  clear: (cache) => cache.clear(),
};

const callsOnTag: Record<string, Call> = {
  getOrLoad: (cache) => cache.getOrLoad('k', () => 1, tagged),
  set: (cache) => cache.set('k', 1, tagged),
  writeThrough: (cache) => cache.writeThrough('k', () => 1, tagged),
  increment: (cache) => cache.increment('k', 1, tagged),
  deleteByTag: (cache) => cache.deleteByTag('t'),
};

describe('a collection under a key of the cache', skipFor(missingRedis()), () => {
  const servers: TestServer[] = [];
  let caches = 0;

  beforeAll(async () => {
    servers.push(await startNuthatch());
    servers.push((await startRedis()) as TestServer);
  });
  afterAll(() => Promise.all(servers.map((server) => server.stop())));

  /** Returns the results on the node and on Redis. */
  async function onBoth<T>(
    create: typeof createCache,
    behavior: CacheBehavior,
    body: (cache: Cache, plain: RawConnection) => Promise<T>,
  ): Promise<T[]> {
    const results: T[] = [];
    for (const { port } of servers) {
      const plain = await RawConnection.open(port);
      const url = `redis://127.0.0.1:${port}`;
      const cache = create({ url, prefix: `${caches++}:`, ttl: '1h', deadline: '10s', ...behavior });
      try {
        await cache.ready();
        results.push(await body(cache, plain));
      } finally {
        plain.close();
        await cache.close();
      }
    }
    return results;
  }

  async function compare(create: typeof createCache, behavior: CacheBehavior): Promise<void> {
    const [onNode, onRedis]: Record<string, unknown>[] = [{}, {}];
    for (const [key, calls] of Object.entries({ k: callsOnKey, [TAG_KEY]: callsOnTag })) {
      for (const [name, call] of Object.entries(calls)) {
        const title = `${name} on ${JSON.stringify(key)}`;
        [onNode[title], onRedis[title]] = await onBoth(create, behavior, (cache, plain) =>
          observe(cache, plain, key, call),
        );
      }
    }
    assert.deepEqual(onNode, onRedis);
  }

  test('each method has the same outcome on a node and on Redis', () =>
    compare(createCache, { near: false }));

  test('the outcomes are also the same with a near cache', () => compare(createCache, { near }));

  /** Asserts that `body` has this result on the node and on Redis, with and without a near cache. */
  async function expectOnBoth<T>(
    expected: T,
    body: (cache: Cache, plain: RawConnection) => Promise<T>,
  ): Promise<void> {
    for (const behavior of [{ near: false }, { near }] as const)
      assert.deepEqual(await onBoth(createCache, behavior, body), [expected, expected]);
  }

  for (const method of ['deleteByTag', 'expireByTag'] as const) {
    test(`${method} succeeds for a tag whose key is a collection, and for the tags that are sent with it`, () =>
      expectOnBoth({ values: [undefined, undefined, 3], pending: 0 }, async (cache, plain) => {
        await cache.set('k', 1, tagged);
        await cache.set('sibling', 2, { tags: ['u'] });
        await cache.set('other', 3, { tags: ['v'] });
        await replaceWithSet(plain, cache.prefix + TAG_KEY);
        await Promise.all([cache[method]('t'), cache[method]('u')]);
        const values = await Promise.all(['k', 'sibling', 'other'].map((key) => cache.get(key)));
        return { values, pending: cache.stats().pendingInvalidations };
      }));

    test(`${method} makes the tag usable again, whatever its key held`, () =>
      expectOnBoth([1, 1], async (cache, plain) => {
        const values: unknown[] = [];
        for (const command of ['SADD', 'SET']) {
          await plain.call(command, cache.prefix + TAG_KEY, 'foreign');
          await cache[method]('t');
          await cache.set(command, 1, tagged);
          values.push(await cache.get(command));
        }
        return values;
      }));

    test(`${method} voids a load in flight, even if the collection is gone when the load finishes`, () =>
      expectOnBoth(undefined, async (cache, plain) => {
        const tagKey = cache.prefix + TAG_KEY;
        await replaceWithSet(plain, tagKey);
        const { ticket } = await cache.getOrTicket('k', tagged);
        assert.ok(ticket);
        await cache[method]('t');
        // This changes nothing if the invalidation has already removed the set.
        await plain.call('SREM', tagKey, 'member');
        await ticket.set('stale');
        return cache.get('k');
      }));
  }

  test('a value counts as deleted when a collection replaces its tag, so its key can be used again', async () => {
    const results = await onBoth(createCache, { near: false }, async (cache, plain) => {
      const errors: unknown[] = [];
      cache.on('cacheError', ({ error }) => errors.push(codeOf(error)));
      await cache.set('k', 1, tagged);
      await cache.increment('count', 5, tagged);
      await replaceWithSet(plain, cache.prefix + TAG_KEY);
      const deleted = await cache.get('k');
      await cache.getOrLoad('k', () => 2);
      await cache.settled();
      return [deleted, await cache.get('k'), await cache.increment('count').catch(codeOf), errors];
    });
    for (const result of results) assert.deepEqual(result, [undefined, 2, 1, []]);
  });

  test('a collection under the key of the barriers does not keep nested loads from being stored', () =>
    expectOnBoth(1, async (cache, plain) => {
      await cache.set('k', 1);
      await replaceWithSet(plain, cache.prefix + BARRIER_KEY);
      await eventually(async () => {
        await cache.getOrLoad('outer', () => cache.getOrLoad('k', () => 2));
        return cache.has('outer');
      }, 'the outer value is stored');
      return cache.get('outer');
    }));

  test('a value leaves the near cache when a collection replaces it or its tag', async () => {
    for (const key of ['k', TAG_KEY]) {
      await onBoth(createCache, { near }, async (cache, plain) => {
        cache.on('cacheError', () => {});
        await cache.set('k', 1, tagged);
        await eventually(
          async () => (await cache.get('k')) === 1 && cache.stats().nearHits > 0,
          'the value is in the near cache',
        );
        await replaceWithSet(plain, cache.prefix + key);
        await eventually(async () => (await cache.get('k')) === undefined, 'the value is gone');
      });
    }
  });
});

/** Makes a call while `key` holds a hash, and describes all that the application and the other program can see. */
async function observe(cache: Cache, plain: RawConnection, key: string, call: Call) {
  const reported = new Set<string>();
  cache.on('cacheError', ({ operation, error }) => reported.add(`${operation}: ${codeOf(error)}`));
  await cache.set('other', 0);
  await plain.call('HSET', cache.prefix + key, 'field', 'value');
  const result = await call(cache).catch((error) => `rejected with ${codeOf(error)}`);
  await cache.settled();
  return {
    result,
    reported: [...reported].sort(),
    pending: cache.stats().pendingInvalidations,
    isHashKept: String(await plain.call('HGET', cache.prefix + key, 'field')) === 'value',
    values: await cache.getMany(['k', 'other', 'outer']),
  };
}

async function replaceWithSet(plain: RawConnection, key: string): Promise<void> {
  await plain.call('SADD', 'source', 'member');
  await plain.call('SUNIONSTORE', key, 'source');
}

function codeOf(error: unknown): string {
  const { replyCode, code } = error as ReplyFailure;
  return replyCode ?? code;
}
