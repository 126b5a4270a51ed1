/** Tests loads on a server that has room for fewer load leases than are wanted. */
import assert from 'node:assert/strict';
import { test } from 'vitest';
import { CacheWorld, Database, read } from '../cache-world.testkit.js';
import type { ValueOrTicket } from './tickets.js';

const KEYS = Array.from({ length: 300 }, (_, i) => `key:${i}`);

/** The server has room for about 90 load leases. */
function smallWorld(): CacheWorld {
  const world = new CacheWorld();
  world.memory.leases.records.maxBytes = 64 * 1024;
  return world;
}

test('the oldest unused tickets give way to loads, writes and newer tickets', async () => {
  const world = smallWorld();
  const [careless, a, b] = [world.cache(), world.cache(), world.cache()];
  const tickets = (await Promise.all(KEYS.map((key) => careless.getOrTicket(key)))).map(
    ({ ticket }) => ticket,
  );
  const database = new Database(world);
  await read(world, Promise.all([a, b].map((cache) => cache.getOrLoad('k', database.load))));
  await a.writeThrough('written', () => 2);
  assert.deepEqual([await b.getMany(['k', 'written']), database.queries], [[1, 2], 1]);
  assert.deepEqual([await tickets[0]?.set(1), await tickets.at(-1)?.set(1)], [false, true]);
});

test('shared errors give way too', async () => {
  const world = smallWorld();
  const cache = world.cache({ errorTtl: '1m' });
  for (const key of KEYS) await cache.getOrLoad(key, () => Promise.reject(new Error('down'))).catch(() => {});
  await read(
    world,
    cache.getOrLoad('k', () => 1),
    0,
  );
  assert.equal(await cache.get('k'), 1);
});

test('a ticket waits for room', async () => {
  const world = smallWorld();
  const cache = world.cache();
  void cache.getOrLoadMany(KEYS.slice(0, 100), () => world.after(30, () => ({})));
  await world.pass(0);
  const { ticket } = (await read(world, cache.getOrTicket('k'))) as ValueOrTicket;
  assert.equal(await ticket?.set(1), true);
});

for (const state of ['missing', 'stale']) {
  test(`two batches of ${state} keys wait for room, so that each key is loaded once and stored`, async () => {
    const world = smallWorld();
    const caches = [world.cache(), world.cache()];
    for (const key of state === 'stale' ? KEYS : [])
      await caches[0].set(key, 0).then(() => caches[0].expire(key));
    const calls: (readonly string[])[] = [];
    const load = (keys: readonly string[]) => {
      calls.push(keys);
      return world.after(100, () => new Map(keys.map((key) => [key, 1])));
    };
    await read(world, Promise.all(caches.map((cache) => cache.getOrLoadMany(KEYS, load))), 4_000);
    assert.deepEqual(calls.flat().sort(), KEYS.toSorted());
    assert.ok(calls.length <= 8, `the keys that wait together share a query, but there were ${calls.length}`);
    assert.deepEqual(new Set(await caches[1].getMany(KEYS)), new Set([1]));
  });
}

test('a read that finds no room in time, or that a loader waits for, loads anyway and reports the cause', async () => {
  const world = smallWorld();
  const cache = world.cache({ waitTimeout: '1s' });
  const reported = new Map<string | undefined, string>();
  cache.on('cacheError', ({ key, error }) => reported.set(key, error.message));
  await cache.set('stale', 0).then(() => cache.expire('stale'));
  const nested: unknown[] = [];
  void cache.getOrLoadMany(KEYS, async () => {
    nested.push(await cache.getOrLoad('nested', () => 1), await cache.getOrLoad('stale', () => 1));
    return world.after(10_000, () => ({}));
  });
  await world.pass(0);
  assert.deepEqual(nested, [1, 1]);
  assert.equal(
    await read(
      world,
      cache.getOrLoad('k', () => 2),
      1_100,
    ),
    2,
  );
  for (const key of ['nested', 'stale', 'k'])
    assert.match(String(reported.get(key)), /Too many loads are in flight/);
});

test('a batch inside a loader waits for the room that its own keys take', async () => {
  const world = smallWorld();
  const cache = world.cache();
  const loaded: string[] = [];
  const load = (keys: readonly string[]) => {
    loaded.push(...keys);
    return world.after(100, () => new Map(keys.map((key) => [key, 1])));
  };
  const page = cache.getOrLoad('page', () => cache.getOrLoadMany(KEYS, load));
  await read(world, page, 4_000);
  assert.deepEqual(loaded.sort(), KEYS.toSorted());
  assert.deepEqual(new Set(await cache.getMany(KEYS)), new Set([1]));
});

test('a value that is too large does not void the other tickets of its key', async () => {
  const world = new CacheWorld();
  const caches = [world.cache(), world.cache()];
  const [first, second] = await Promise.all(caches.map((cache) => cache.getOrTicket('k', { wait: 0 })));
  caches[0].on('cacheError', () => {});
  assert.equal(await first.ticket?.set('x'.repeat(world.memory.store.maxBytes)), false);
  assert.equal(await second.ticket?.set('small'), true);
});
