/** Tests that a result which is never stored, or an error, does not outlive an invalidation either. */
import assert from 'node:assert/strict';
import { test } from 'vitest';
import type { Cache } from '../cache.js';
import { CacheWorld, read } from '../cache-world.testkit.js';
import type { LoadContext } from './load-request.js';

const failWith = (fields: object) => (): never => {
  throw Object.assign(new Error('no such row'), fields);
};

const results: Record<string, (context: LoadContext) => unknown> = {
  undefined: () => undefined,
  'a value with a ttl of 0': (context) => {
    context.ttl = 0;
    return 'old';
  },
  'a value with too many tags': (context) => {
    context.tags = Array.from({ length: 501 }, (_, i) => `row:${i}`);
    return 'old';
  },
  'a value that cannot be encoded': () => 1n,
  'a 404 error': failWith({ status: 404 }),
  'a shared error': failWith({}),
};

const invalidations: Record<string, (cache: Cache) => Promise<unknown>> = {
  delete: (cache) => cache.delete('k'),
  deleteByTag: (cache) => cache.deleteByTag('rows'),
};

for (const [result, finish] of Object.entries(results)) {
  for (const [method, invalidate] of Object.entries(invalidations)) {
    test(`a read that begins after ${method} in another process does not get ${result} from an earlier load`, async () => {
      const world = new CacheWorld();
      const [cache, other] = [world.cache(), world.cache()];
      cache.on('cacheError', () => {});
      const load = (context: LoadContext): Promise<unknown> => {
        context.tags = ['rows'];
        return world.after(50, () => finish(context));
      };
      cache.getOrLoad('k', load).catch(() => {});
      await world.pass(10);
      await invalidate(other);
      assert.equal(
        await read(
          world,
          cache.getOrLoad('k', () => 'new'),
        ),
        'new',
      );
    });
  }
}

test('deleting a tag ends the sharing of an error', async () => {
  const world = new CacheWorld();
  const [cache, other] = [world.cache({ tags: ['rows'], errorTtl: '1s' }), world.cache({ errorTtl: '1s' })];
  await assert.rejects(read(world, cache.getOrLoad('k', failWith({})), 0));
  await assert.rejects(
    other.getOrLoad('k', () => 'new'),
    { code: 'LOAD_FAILED' },
  );
  await other.deleteByTag('rows');
  assert.equal(await other.getOrLoad('k', () => 'new'), 'new');
});

for (const result of ['undefined', 'a value with a ttl of 0', 'a 404 error']) {
  test(`a read that joins a load gets ${result} without another query if its tags are unchanged`, async () => {
    const world = new CacheWorld();
    const cache = world.cache({ tags: ['rows'] });
    let queries = 0;
    const load = (context: LoadContext): Promise<unknown> => {
      queries++;
      return world.after(50, () => results[result](context));
    };
    const first = cache.getOrLoad('k', load).catch((error) => error);
    await world.pass(10);
    const later = cache.getOrLoad('k', load).catch((error) => error);
    assert.deepEqual([await read(world, later), queries], [await first, 1]);
  });
}

test('a read that joins the load of a stale key gets an empty result without another query', async () => {
  const world = new CacheWorld();
  const cache = world.cache({ staleIfError: '1h' });
  await cache.set('k', 'old');
  await cache.expire('k');
  let queries = 0;
  const load = (): Promise<undefined> => {
    queries++;
    return world.after(50, () => undefined);
  };
  void cache.getOrLoad('k', load);
  await world.pass(10);
  assert.deepEqual([await read(world, cache.getOrLoad('k', load), 200), queries], [undefined, 1]);
});

for (const [method, invalidate] of Object.entries(invalidations)) {
  test(`a read that begins after ${method} does not get the empty result of an earlier load of a stale key`, async () => {
    const world = new CacheWorld();
    const [cache, other] = [world.cache({ staleIfError: '1h' }), world.cache()];
    await cache.set('k', 'old');
    await cache.expire('k');
    const tags = method === 'delete' ? [] : ['rows'];
    void cache.getOrLoad('k', () => world.after(50, () => undefined), { tags });
    await world.pass(10);
    await invalidate(other);
    const later = cache.getOrLoad('k', () => 'new');
    assert.equal(await read(world, later), 'new');
  });
}
