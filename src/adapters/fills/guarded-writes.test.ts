/** Tests a `set` that finds the value of another process. test/model/guarded-writes-model.ts covers the calls that do not overlap. */
import assert from 'node:assert/strict';
import { test } from 'vitest';
import { CacheWorld, read } from '../../client/cache-world.testkit.js';
import { createCacheManager } from '../keyv/index.js';

const ANSWER_MS = 2;

async function afterTwoMisses() {
  const world = new CacheWorld();
  const [slow, fast, other] = [0, 1, 2].map(() => createCacheManager(world.cache()));
  await read(world, Promise.all([slow.get('row'), fast.get('row')]));
  await read(world, fast.set('row', 'first'));
  return { world, slow, other };
}

test('no read gets the value of a set that a delete has overtaken at any of its steps', async () => {
  for (let deleteMs = 0; deleteMs < 8 * ANSWER_MS; deleteMs++) {
    const { world, slow, other } = await afterTwoMisses();
    world.answerMs = ANSWER_MS;
    const stored = slow.set('row', 'stale');
    await world.pass(deleteMs);
    // The server executes a call at once, and only its answer takes time.
    world.answerMs = 0;
    await other.del('row');
    for (let ms = 0; ms < 8 * ANSWER_MS; ms++) {
      world.answerMs = 0;
      assert.equal(await other.ttl('row'), undefined, `${ms} ms after a delete at ${deleteMs} ms`);
      world.answerMs = ANSWER_MS;
      await world.pass(1);
    }
    await read(world, stored);
  }
});

test('a set that replaces the value of another process reaches the values that were built from it', async () => {
  const { world, slow, other } = await afterTwoMisses();
  const page = () => other.wrap('page', async () => [await other.get('row')]);
  assert.deepEqual(await read(world, page()), ['first']);
  await read(world, slow.set('row', 'second'));
  assert.deepEqual(await read(world, page()), ['second']);
});
