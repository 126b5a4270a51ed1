import assert from 'node:assert/strict';
import { test, vi } from 'vitest';
import { MemoryDriver } from '../../engines/drivers/memory/memory-driver.js';
import { shortLivedTag } from '../../engines/index.js';
import { CacheWorld } from '../cache-world.testkit.js';
import { highestAgeMs, refreshLeadMs } from '../freshness/early-refresh.pure.js';
import { deadlineTag } from './deadline-tags.pure.js';

test('explain lists the own and the inherited tags, marks those of the library, and omits deadlines', async () => {
  const cache = new CacheWorld().cache({ prefix: 'shop:' });
  const tags = ['z', shortLivedTag('pg:all'), deadlineTag(Number.MAX_SAFE_INTEGER)];
  await cache.getOrLoad('page', () => cache.getOrLoad('inner', () => 1, { tags }), { tags: ['a'] });
  await cache.set('plain', 1);
  assert.deepEqual((await cache.explain('page')).tags, ['(internal) pg:all', 'a', 'z']);
  assert.deepEqual((await cache.explain('plain')).tags, []);
  assert.equal((await cache.explain('missing')).tags, undefined);
});

test('explain lists the keys from which a value was built, at any depth', async () => {
  const cache = new CacheWorld().cache({ prefix: 'shop:' });
  await cache.getOrLoad('page', () => cache.getOrLoad('list', () => cache.getOrLoad('a}', () => 1)));
  await cache.getOrLoad('all', () => cache.getMany(Array.from({ length: 600 }, (_, id) => `user:${id}`)));
  assert.deepEqual((await cache.explain('page')).builtFrom, ['a}', 'list']);
  assert.equal((await cache.explain('all')).builtFrom, 'many');
  assert.equal((await cache.explain('a}')).builtFrom, undefined);
});

test('explain shows the age of a fresh value, and says what it cannot know', async () => {
  const world = new CacheWorld();
  const cache = world.cache();
  await cache.set('k', 1, { ttl: '1h', tags: ['a'], staleIfError: '1h' });
  await cache.increment('counter', 1, { ttl: '1h' });
  await world.pass(90_000);
  const { ageMs = 0 } = await cache.explain('k');
  assert.ok(ageMs >= 90_000 && ageMs <= 90_040, `The age is ${ageMs} ms.`);
  assert.equal((await cache.explain('counter')).ageMs, undefined);
  await cache.expire('k');
  const stale = await cache.explain('k');
  assert.deepEqual([stale.tags, stale.ageMs], ['unknown', undefined]);
});

test('explain knows the age of a value that was stored after the request had been sent', async () => {
  const world = new CacheWorld();
  const cache = world.cache();
  await cache.set('k', 1, { ttl: '1h' });
  const answer = await world.cache().peek('k');
  assert.ok(answer !== undefined);
  const hit = { status: 'hit', isThere: true, value: 1, ms: answer.ms + 50, loadMs: answer.leadMs };
  using _ = vi.spyOn(MemoryDriver.prototype, 'read').mockImplementation(async (_key, _mode, _ms, handler) => {
    await new Promise<void>((resolve) => world.time.later(resolve, 50));
    return handler.onAnswer(hit as never);
  });
  const explained = cache.explain('k');
  await world.pass(60);
  const { ageMs } = await explained;
  assert.ok(ageMs !== undefined && ageMs <= 50, `The age is ${ageMs} ms.`);
});

test('the age is never too low, and too high by no more than documented', () => {
  for (const ttlMs of [1, 7, 999, 60_001, 366 * 86_400_000])
    for (const loadMs of [0, 0.3, 5, 1_000, 60_000])
      for (const ageMs of [0, Math.floor(ttlMs / 3), ttlMs - 1]) {
        const leadMs = Math.max(1, Math.ceil(refreshLeadMs(loadMs, ttlMs)));
        const excessMs = Number(highestAgeMs(ttlMs - ageMs, leadMs)) - ageMs;
        assert.ok(excessMs >= 0 && excessMs <= 40 + 40 * loadMs, `${[ttlMs, loadMs, ageMs, excessMs]}`);
      }
  assert.equal(highestAgeMs(Number.POSITIVE_INFINITY, 25), undefined);
  assert.equal(highestAgeMs(0, 0), undefined);
});
