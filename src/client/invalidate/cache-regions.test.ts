/** Tests how `alsoInvalidate` forwards invalidations to the caches of other regions. */
import assert from 'node:assert/strict';
import { test } from 'vitest';
import { Random } from '../../base/index.js';
import { FakeServer } from '../../engines/connection/fake-server.testkit.js';
import type { EngineListener, EngineOptions } from '../../engines/drivers/engine.js';
import { CacheMemory } from '../../engines/drivers/memory/cache-memory.js';
import { MemoryDriver } from '../../engines/drivers/memory/memory-driver.js';
import { ClientOptionsError } from '../../engines/errors/errors.js';
import { fixedSource } from '../../engines/routing/engine-source.js';
import { Cache } from '../cache.js';
import { CacheCore } from '../cache-core.js';
import { CacheWorld, read, watch } from '../cache-world.testkit.js';
import { createCache } from '../create-cache.js';
import { resolveBehavior } from '../options/cache-options.js';

const REGION = 'redis://far';

/** Creates a cache in each of two regions. The cache `near` forwards its invalidations to the storage of `far`. */
function twoRegions() {
  const world = new CacheWorld();
  const { time } = world;
  const memory = new CacheMemory({ maxBytes: 2 ** 24, time, random: new Random(3) });
  const behavior = resolveBehavior({ prefix: 'p:', ttl: '1h' }, []);
  const engineOver = (where: CacheMemory) => (host: EngineListener, options: EngineOptions) =>
    fixedSource(new MemoryDriver(where, options, host));
  const region = { name: REGION, databaseLagMs: 2_000, startEngine: engineOver(memory) };
  const near = new Cache(new CacheCore(behavior, engineOver(world.memory), time, 1, {}, [region]));
  const far = new Cache(new CacheCore(behavior, engineOver(memory), time, 2));
  return { world, near, far };
}

for (const [name, change] of Object.entries<(cache: Cache) => Promise<unknown>>({
  delete: (cache) => cache.delete('k'),
  expire: (cache) => cache.expire('k'),
  set: (cache) => cache.set('k', 2),
  writeThrough: (cache) => cache.writeThrough('k', () => 2),
  'a writeThrough that fails': (cache) => cache.writeThrough('k', () => Promise.reject(new Error('lost'))),
  clear: (cache) => cache.clear(),
  deleteByPrefix: (cache) => cache.deleteByPrefix('k'),
  deleteByTag: (cache) => cache.deleteByTag('tag'),
})) {
  test(`${name} invalidates the other region immediately, and again after the database lag`, async () => {
    const { world, near, far } = twoRegions();
    const load = (row: string) => {
      const loaded = far.getOrLoad('k', () => row, { tags: ['tag'] });
      return read(world, loaded);
    };
    assert.equal(await load('old'), 'old');
    const changed = watch(change(near));
    await world.pass(2);
    assert.ok(changed.done);
    assert.equal(await load('from the replica'), 'from the replica');
    await world.pass(2_000);
    assert.equal(await load('new'), 'new');
    assert.deepEqual(near.stats().regions, { [REGION]: { pendingInvalidations: 0, oldestPendingMs: 0 } });
    assert.deepEqual(far.stats().regions, {});
  });
}

test('settled and close wait for the second invalidation', async () => {
  const { world, near } = twoRegions();
  for (const end of ['settled', 'close'] as const) {
    await read(world, near.delete('k'), 1);
    const ended = watch(near[end]());
    await world.pass(1_900);
    assert.equal(ended.done, false);
    await world.pass(200);
    assert.equal(ended.done, true);
  }
});

test('`alsoInvalidate` accepts URLs, and stats lists them without their passwords', async () => {
  const server = await FakeServer.start();
  const url = `redis://:secret@127.0.0.1:${server.port}`;
  const cache = createCache({
    memory: { maxBytes: '1mb' },
    alsoInvalidate: [url, { url: `${url}/2?password=secret&db=2`, databaseLag: 0 }],
  });
  const names = [`redis://127.0.0.1:${server.port}`, `redis://127.0.0.1:${server.port}/2?&db=2`];
  assert.deepEqual(Object.keys(cache.stats().regions), names);
  const [hello] = [await (await server.peer()).request()];
  assert.ok(hello.includes('secret'));
  await cache.close();
  await server.stop();
});

test('errors about invalid `alsoInvalidate` entries name the index of the entry', () => {
  const url = 'redis://127.0.0.1:1';
  for (const [alsoInvalidate, problem] of [
    [url, /^alsoInvalidate must be an array/],
    [[undefined], /^alsoInvalidate\[0\]: url is undefined\. If it comes from an environment variable/],
    [[null], /^alsoInvalidate\[0\] must be an object, but is null/],
    [['http://h'], /^alsoInvalidate\[0\]: The URL scheme http/],
    [[{ url, databaseLag: '1h' }], /^alsoInvalidate\[0\]\.databaseLag must be a duration .* is "1h"/],
    [[{ url, lag: 5 }], /^alsoInvalidate\[0\]\.lag is not an option/],
    [[{ url, connection: { user: 'a' } }], /^alsoInvalidate\[0\]\.connection\.user is not an option/],
    [[url, 'redis://:other@127.0.0.1:1'], /^alsoInvalidate\[1\] repeats redis:\/\/127\.0\.0\.1:1\. List/],
  ] as [never, RegExp][]) {
    assert.throws(
      () => createCache({ memory: { maxBytes: '1mb' }, alsoInvalidate }),
      (error) => error instanceof ClientOptionsError && problem.test(error.problems[0]),
      String(problem),
    );
  }
});
