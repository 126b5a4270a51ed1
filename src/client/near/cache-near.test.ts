/** Tests when and how near-cache entries are renewed, so that readers of a busy key never have to wait. */
import assert from 'node:assert/strict';
import { test } from 'vitest';
import { ClientError } from '../../engines/errors/errors.js';
import { isTagName } from '../../engines/keys/tag-names.pure.js';
import { CacheWorld, Database, read, settle, watch } from '../cache-world.testkit.js';

/** Reads every 20 ms for the given time, and returns the number of reads that had to wait. */
async function waitsOf(world: CacheWorld, ms: number, ask: () => Promise<unknown>): Promise<number> {
  let waits = 0;
  for (let leftMs = ms; leftMs > 0; leftMs -= 20) {
    const one = watch(ask());
    await settle();
    if (!one.done) waits++;
    await world.pass(20);
  }
  return waits;
}

test('`get` renews a near-cache entry in the background if the value lives longer on the node', async () => {
  const world = new CacheWorld();
  const cache = world.cache({ near: { maxBytes: '1mb', ttl: '1s' } });
  world.answerMs = 5;
  await read(world, cache.set('k', 1));
  const waits = await waitsOf(world, 20_000, () => cache.get('k'));
  assert.equal(waits, 1, 'only the first read waits');
  const { hits } = cache.stats();
  assert.ok(hits > 20 && hits < 80, `the node was read ${hits} times in 20 s with a near-cache TTL of 1 s`);
  await read(world, cache.set('k', 2));
  assert.equal(await read(world, cache.get('k')), 2);
});

test('the `earlyRefresh` of a call still applies after its near-cache entry has been renewed', async () => {
  const world = new CacheWorld();
  const cache = world.cache({ earlyRefresh: false, near: { maxBytes: '1mb', ttl: '1s' } });
  const options = { earlyRefresh: true };
  world.answerMs = 5;
  await read(world, cache.setMany({ one: 1, many: 1 }));
  const one = await waitsOf(world, 5_000, () => cache.getOrLoad('one', () => 2, options));
  const many = await waitsOf(world, 5_000, () => cache.getOrLoadMany(['many'], () => ({}), options));
  assert.deepEqual({ one, many }, { one: 1, many: 1 }, 'only the first read waits');
});

test('`get` leaves a refresh that needs a loader to the next `getOrLoad`, and does not ask the node', async () => {
  const world = new CacheWorld();
  const cache = world.cache({ ttl: '2s', jitter: 0, near: { maxBytes: '1mb', ttl: '1m' } });
  const database = new Database(world, 20);
  world.answerMs = 5;
  await read(world, cache.getOrLoad('k', database.load), 100);
  const before = cache.stats().hits;
  const waits = await waitsOf(world, 1_800, () => cache.get('k'));
  assert.deepEqual([waits, cache.stats().hits], [0, before]);
  const last = watch(cache.getOrLoad('k', database.load));
  await world.pass(60);
  assert.ok(last.done);
  assert.deepEqual([database.queries, cache.stats().earlyRefreshes], [2, 1]);
});

test('a near-cache entry is removed when the node evicts its key, because a later delete would not be reported', async () => {
  const world = new CacheWorld();
  const [a, b] = [world.cache({ near: { maxBytes: '8mb' } }), world.cache()];
  await read(
    world,
    a.getOrLoad('k', () => 'old'),
    0,
  );
  for (let i = 0; i < 200; i++) await read(world, b.set(`other:${i}`, 'x'.repeat(100_000)), 0);
  await read(world, b.delete('k'), 0);
  assert.equal(await read(world, a.get('k'), 0), undefined);
});

test('`explain` does not affect the near cache', async () => {
  const world = new CacheWorld();
  const cache = world.cache({ near: { maxBytes: '1mb', ttl: '1s' } });
  await read(world, cache.set('k', 1), 0);
  assert.equal((await cache.explain('k')).isNear, false);
  await read(world, cache.get('k'), 990);
  const { near } = cache.stats();
  assert.equal((await cache.explain('k')).isNear, true);
  assert.deepEqual(cache.stats().near, near);
  const { hits } = cache.stats();
  assert.equal(await cache.get('k'), 1);
  await settle();
  assert.equal(cache.stats().hits, hits + 1, 'the next read still renews the entry');
});

test('rejects a key that is neither a well-formed string nor a safe integer', async () => {
  const cache = new CacheWorld().cache({ near: { maxBytes: '1mb' } });
  for (const key of [undefined, Number.NaN, 1.5, 2 ** 53, ['a', 'b'], 'half \ud83d'] as string[]) {
    const error = {
      code: 'ARGUMENT',
      message: /^The key (must be a string or a safe integer, but is|.* contains a lone surrogate)/,
    };
    await assert.rejects(
      cache.getOrLoad(key, () => 1),
      error,
    );
    for (const ask of ['get', 'has', 'getOrTicket', 'peek', 'delete', 'expire'] as const)
      await assert.rejects(cache[ask](key), error);
    await assert.rejects(cache.set(key, 1), error);
  }
});

test('rejects options that are not an object', async () => {
  const cache = new CacheWorld().cache();
  for (const wrong of [null, 5_000, '5m', ['5m']]) {
    const ask = cache.getOrLoad('k', () => 1, wrong as unknown as { ttl: '5m' });
    await assert.rejects(ask, { code: 'OPTIONS', message: /must be an object such as \{ ttl: '5m' \}/ });
  }
});

test('invalid options reject the promise of a call that uses them, and never throw synchronously', async () => {
  const world = new CacheWorld();
  const cache = world.cache({ near: { maxBytes: '1mb', ttl: '1s' } });
  const wrong = { ttl: 'soon' } as unknown as { ttl: '1s' };
  const ask = () => watch(cache.getOrLoad('k', () => 1, wrong));
  const miss = ask();
  await settle();
  assert.equal((miss.error as { code?: string }).code, 'OPTIONS');
  await read(world, cache.set('k', 1), 0);
  await read(world, cache.get('k'), 100);
  const hit = ask();
  await world.pass(890);
  assert.equal(hit.value, 1, 'a near-cache hit does not look at the options');
  const due = ask();
  await settle();
  assert.equal(due.value, 1, 'neither does one that reads the key again in the background');
  assert.equal(
    await read(
      world,
      cache.getOrLoad('k', () => 2),
    ),
    1,
    'the cached value is unaffected',
  );
});

test('a closed cache does not serve from its near cache, because it no longer receives invalidations', async () => {
  const world = new CacheWorld();
  const cache = world.cache({ near: { maxBytes: '1mb', ttl: '1h' }, ttl: '1h' });
  const database = new Database(world, 20);
  await read(world, cache.getOrLoad('k', database.load), 100);
  cache.close();
  database.value = 2;
  assert.equal(await read(world, cache.getOrLoad('k', database.load), 1_000), 2);
});

test('a value that its node marks as possibly stale does not enter the near cache', async () => {
  const world = new CacheWorld();
  await read(world, world.cache().set('k', 1));
  const cache = world.cache({ near: { maxBytes: '1mb' } });
  for (const staleMs of [100, undefined]) {
    world.staleMs = staleMs;
    assert.equal(await read(world, cache.get('k')), 1);
    assert.equal(
      await read(
        world,
        cache.getOrLoad('k', () => 2),
      ),
      1,
    );
    assert.equal(cache.stats().nearHits, staleMs === undefined ? 1 : 0);
  }
});

test('callers keep sharing a load while tags are deleted, and a later caller never gets its stale result', async () => {
  const world = new CacheWorld();
  const cache = world.cache({ near: { maxBytes: '1mb' }, tags: ['mine'] });
  for (const [tag, expected] of [
    ['unrelated', 1],
    ['mine', 2],
  ] as const) {
    const database = new Database(world);
    const first = cache.getOrLoad(tag, database.load);
    await world.pass(10);
    database.value = 2;
    await cache.deleteByTag(tag);
    const later = cache.getOrLoad(tag, database.load);
    await settle();
    assert.equal(cache.stats().loading, 1);
    assert.deepEqual(
      [await read(world, first), await read(world, later), database.queries],
      [1, expected, expected],
    );
  }
});

test('while the delete of a tag is pending, only the values without that tag are served', async () => {
  const world = new CacheWorld();
  const cache = world.cache({ near: { maxBytes: '1mb' }, allowPending: true });
  cache.on('cacheError', () => {});
  const database = new Database(world);
  for (const key of ['a', 'b']) await read(world, cache.getOrLoad(key, database.load, { tags: [key] }));
  const inFlight = cache.getOrLoad('c', database.load, { tags: ['a'] });
  await world.pass(10);
  database.value = 2;
  world.failure = new ClientError('NODE_DOWN', 'The node is down.');
  world.isDown = isTagName;
  await cache.deleteByTag('a');
  const reads = ['a', 'b', 'c'].map((key) => cache.getOrLoad(key, database.load));
  assert.deepEqual(await read(world, Promise.all([inFlight, ...reads])), [1, 2, 1, 2]);
  assert.equal(await read(world, cache.getOrLoad('c', database.load)), 2);
});

test('with `copy`, a value that is not cloned directly is decoded from the text that was stored', async () => {
  const world = new CacheWorld();
  const asText = { name: 'text', reads: 'text', encode: String, decode: String } as const;
  await world.cache({ serializer: asText }).set('k', '{"1":1e999,"2":-0}');
  const cache = world.cache({ near: { maxBytes: '1mb', copy: true } });
  for (const _ of [1, 2]) assert.deepEqual(await cache.get('k'), { 1: Number.POSITIVE_INFINITY, 2: -0 });
  assert.equal(cache.stats().nearHits, 1);
});
