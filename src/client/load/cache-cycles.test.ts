/** Tests the detection of cycles, in which a loader directly or indirectly reads its own key through the cache. */
import assert from 'node:assert/strict';
import { test } from 'vitest';
import { ClientError } from '../../engines/errors/errors.js';
import type { Cache } from '../cache.js';
import { CacheWorld, read, watch } from '../cache-world.testkit.js';
import { currentPermit, type LoadPermit } from '../limit/load-permit.js';

/** Slightly longer than the cache waits before it reports a cycle between several loaders. */
const CYCLE_MS = 2_050;

/** Reads the first key. The loader of each key reads the next one, and the last loader reads the first key again. */
function around(cache: Cache, [key, ...others]: readonly string[], first = key): Promise<unknown> {
  return cache.getOrLoad(key, () =>
    others.length > 0 ? around(cache, others, first) : cache.getOrLoad(first, () => 'never'),
  );
}

for (const keys of [['a'], ['a', 'b'], ['a', 'b', 'c']]) {
  for (const failure of [undefined, new ClientError('NOT_CONNECTED', 'no node')]) {
    const where = failure === undefined ? '' : ', even while the cache is unreachable';
    const when = keys.length === 1 ? 'immediately' : 'after a short wait';
    test(`the cycle ${keys.join(' -> ')} -> a fails with LOAD_CYCLE ${when}${where}`, async () => {
      const world = new CacheWorld();
      const cache = world.cache();
      world.failure = failure;
      const one = watch(around(cache, keys));
      await world.pass(keys.length === 1 ? 10 : CYCLE_MS);
      const error = one.error as ClientError;
      assert.equal(error.code, 'LOAD_CYCLE');
      const last = keys.at(-1);
      assert.ok(error.message.startsWith(`The loader of '${last}' reads 'a'`), error.message);
      assert.ok(error.message.includes(`(${[last, ...keys].join(' -> ')})`), error.message);
      assert.equal(cache.stats().loading, 0);
      assert.equal(cache.stats().groups['default']?.running, 0);
    });
  }
}

test('detects a cycle between loads that different callers have started', async () => {
  const world = new CacheWorld();
  const cache = world.cache();
  const reads = (key: string, other: string) =>
    cache.getOrLoad(key, async () => {
      await world.after(20, () => {});
      return cache.getOrLoad(other, () => 'never');
    });
  const both = [watch(reads('a', 'b')), watch(reads('b', 'a'))];
  await world.pass(CYCLE_MS);
  assert.deepEqual(
    both.map(({ error }) => (error as ClientError).code),
    ['LOAD_CYCLE', 'LOAD_CYCLE'],
  );
});

test('detects a cycle through another cache, and a background refresh that waits for its own load lease', async () => {
  const world = new CacheWorld();
  const [cache, other] = [world.cache(), world.cache({ prefix: 'other:' })];
  const across = watch(cache.getOrLoad('a', () => other.getOrLoad('b', () => cache.getOrLoad('a', () => 1))));
  await world.pass(CYCLE_MS);
  assert.equal((across.error as ClientError).code, 'LOAD_CYCLE');
  await read(world, cache.set('k', 'old', { ttl: '10s', jitter: 0, staleWhileRevalidate: '20s' }));
  await world.pass(11_000);
  const own = { staleWhileRevalidate: '20s' } as const;
  let inner: { error?: unknown } = {};
  const load = async () => {
    await world.after(500, () => {});
    // This read does not accept the stale value, so it has to wait for the refresh, which is this very loader.
    inner = watch(cache.getOrLoad('k', () => 'never', { staleWhileRevalidate: 0 }));
    await world.after(10, () => {});
    return 'new';
  };
  assert.equal(await read(world, cache.getOrLoad('k', load, own)), 'old');
  assert.equal((inner.error as ClientError).code, 'LOAD_CYCLE');
  assert.equal(await read(world, cache.get('k')), 'new');
});

test('a loader may read the stale value of its own key, and may prefetch other keys without awaiting them', async () => {
  const world = new CacheWorld();
  const cache = world.cache({ jitter: 0, ttl: '10s', staleWhileRevalidate: '1h' });
  await read(world, cache.set('k', 1));
  await world.pass(11_000);
  const next = async () => Number(await cache.getOrLoad('k', () => 0)) + 1;
  assert.equal(await read(world, cache.getOrLoad('k', next)), 1);
  assert.equal(await read(world, cache.get('k')), 2);
  const ahead = cache.getOrLoad('page:1', () => {
    void cache.getOrLoad('page:2', async () => {
      await world.after(10, () => {});
      void cache.getOrLoad('page:1', () => 'again');
      return 'two';
    });
    return world.after(50, () => 'one');
  });
  assert.equal(await read(world, ahead), 'one');
  assert.equal(await read(world, cache.get('page:2')), 'two');
});

test('cycle detection does not scan the nested reads of a loader once for every waiting read', async () => {
  const world = new CacheWorld();
  const cache = world.cache({ groups: { default: { cap: 10_000 } } });
  const ids = Array.from({ length: 500 }, (_, id) => id);
  let searches = 0;
  const config = () =>
    cache.getOrLoad('config', () => {
      const parts = Promise.all(
        ids.map((id) => cache.getOrLoad(`part${id}`, () => world.after(100, () => id))),
      );
      const { reads } = currentPermit() as LoadPermit;
      const iterator = reads[Symbol.iterator];
      const search = () => {
        searches++;
        return iterator.call(reads);
      };
      Object.defineProperty(reads, Symbol.iterator, { value: search });
      return parts;
    });
  const first = watch(config());
  await world.pass(10);
  const pages = ids.map((id) => watch(cache.getOrLoad(`page${id}`, config)));
  await world.pass(10);
  assert.ok(pages.every(({ done }) => !done));
  assert.equal(searches, 0);
  await world.pass(200);
  assert.ok(first.done && pages.every(({ value }) => value?.length === ids.length));
});

test('a cycle is detected even if one of its keys was deleted and loaded again in the meantime', async () => {
  const world = new CacheWorld();
  const cache = world.cache();
  const reads = (key: string, ms: number, other: string) =>
    watch(
      cache.getOrLoad(key, async () => {
        await world.after(ms, () => {});
        return cache.getOrLoad(other, () => 'never');
      }),
    );
  const both = [reads('a', 20, 'b'), reads('b', 5, 'a')];
  await world.pass(10);
  await read(world, cache.delete('a'), 0);
  const again = watch(cache.getOrLoad('a', () => world.after(5, () => 'again')));
  await world.pass(CYCLE_MS);
  assert.equal(again.value, 'again');
  assert.deepEqual(
    both.map(({ error }) => (error as ClientError | undefined)?.code),
    ['LOAD_CYCLE', 'LOAD_CYCLE'],
  );
});

test('a prefetch that is not awaited does not form a cycle, even if it reads the key of the outer loader', async () => {
  const world = new CacheWorld();
  const cache = world.cache();
  const user = cache.getOrLoad('user', () => {
    void cache.getOrLoad('posts', async () => `posts of ${await cache.getOrLoad('user', () => 'again')}`);
    return world.after(50, () => 'Ada');
  });
  assert.equal(await read(world, user), 'Ada');
  assert.equal(await read(world, cache.get('posts')), 'posts of Ada');
});

test('a prefetch causes no unhandled rejection if it comes from wrap, or if its signal has aborted', async () => {
  const world = new CacheWorld();
  const cache = world.cache();
  const prefetches: Promise<unknown>[] = [];
  const user = cache.wrap(
    (): Promise<string> => {
      prefetches.push(
        user(),
        cache.getOrLoad('posts', () => 1, { signal: AbortSignal.abort('gone') }),
      );
      return world.after(50, () => 'Ada');
    },
    { key: () => 'user' },
  );
  assert.equal(await read(world, user()), 'Ada');
  await new Promise(setImmediate);
  assert.deepEqual(await Promise.all(prefetches.map((each) => each.catch((error) => error))), [
    'Ada',
    'gone',
  ]);
});

test("loaders that prefetch each other's keys do not form a cycle, however the prefetch is written", async () => {
  const world = new CacheWorld();
  const cache = world.cache();
  const failures: unknown[] = [];
  const page = (n: number): Promise<number> =>
    cache.getOrLoad(`page:${n}`, () => {
      if (n < 3) void warm(n + 1);
      if (n > 1) page(n - 1).catch((error) => failures.push(error));
      return world.after(1_000, () => n);
    });
  const warm = async (n: number): Promise<void> => {
    await page(n).catch((error) => failures.push(error));
  };
  assert.equal(await read(world, page(1), 3_000), 1);
  assert.deepEqual(await read(world, cache.getMany(['page:1', 'page:2', 'page:3'])), [1, 2, 3]);
  assert.deepEqual(failures, []);
});
