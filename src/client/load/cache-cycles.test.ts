/** Loaders that read other keys through the cache, and in the end their own. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Cache } from '../cache.js';
import { CacheWorld, read, watch } from '../cache-world.testkit.js';
import { ClientError } from '../errors.js';
import { currentPermit, type LoadPermit } from '../limit/load-permit.js';

/** More than loaders that read each other's keys have to end. */
const CYCLE_MS = 2_050;

/** Reads a key whose loader reads the next one, and the last one the first. */
function around(cache: Cache, [key, ...others]: readonly string[], first = key): Promise<unknown> {
  return cache.getOrLoad(key, () =>
    others.length > 0 ? around(cache, others, first) : cache.getOrLoad(first, () => 'never'),
  );
}

for (const keys of [['a'], ['a', 'b'], ['a', 'b', 'c']]) {
  for (const failure of [undefined, new ClientError('NOT_CONNECTED', 'no node')]) {
    const where = failure === undefined ? '' : ', also without the cache';
    const told = keys.length === 1 ? 'at once' : 'soon';
    test(`${keys.join(' -> ')} -> a is told ${told}${where}`, async () => {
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

test('loads of other callers that wait for each other are a cycle, too', async () => {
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

test('a loader of another cache counts, and so does one that waits for a lease of its own process', async () => {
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
    // By now the stale value may be served no more, and its refresh is this loader.
    inner = watch(cache.getOrLoad('k', () => 'never', { staleWhileRevalidate: 0 }));
    await world.after(10, () => {});
    return 'new';
  };
  assert.equal(await read(world, cache.getOrLoad('k', load, own)), 'old');
  assert.equal((inner.error as ClientError).code, 'LOAD_CYCLE');
  assert.equal(await read(world, cache.get('k')), 'new');
});

test('a loader may read the old value of its own key, and may read ahead without waiting', async () => {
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

test('many waiting reads do not each search a loader with thousands of reads', async () => {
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

test('a cycle is reported although one of its keys was deleted and loaded again meanwhile', async () => {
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

test('a loader that reads ahead without waiting is in no cycle with loaders that read its key', async () => {
  const world = new CacheWorld();
  const cache = world.cache();
  const user = cache.getOrLoad('user', () => {
    void cache.getOrLoad('posts', async () => `posts of ${await cache.getOrLoad('user', () => 'again')}`);
    return world.after(50, () => 'Ada');
  });
  assert.equal(await read(world, user), 'Ada');
  assert.equal(await read(world, cache.get('posts')), 'posts of Ada');
});

test("loaders that read each other's keys ahead are in no cycle, in whatever form the reads are written", async () => {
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
