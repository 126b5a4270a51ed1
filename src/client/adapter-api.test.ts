import assert from 'node:assert/strict';
import { test } from 'vitest';
import { ClientError, ReplyFailure } from '../engines/index.js';
import { AdapterApi, type WatchedCalls } from './adapter-api.js';
import { CacheWorld, read } from './cache-world.testkit.js';

const timeout = new ClientError('DEADLINE', 'The server has not replied.');

/** Creates a part in which only the requests for the key `broken` can fail. */
function setUp(failure: Error | undefined) {
  const world = new CacheWorld();
  const cache = world.cache({ prefix: 'shop:' });
  cache.on('cacheError', () => {});
  world.failure = failure;
  world.isDown = (name) => name === 'shop:part:broken';
  return { world, api: new AdapterApi(cache.part('part:')) };
}

const methods: Record<string, (calls: WatchedCalls, key: string) => Promise<unknown>> = {
  get: (calls, key) => calls.get(key),
  getMany: (calls, key) => calls.getMany(['first', key]),
  peek: (calls, key) => calls.peek(key),
  getOrTicket: (calls, key) => calls.getOrTicket(key, {}),
  set: (calls, key) => calls.set(key, 1, {}),
  writeThrough: (calls, key) => calls.writeThrough(key, async () => {}),
  delete: (calls, key) => calls.delete(key),
  expire: (calls, key) => calls.expire(key),
};

for (const [name, call] of Object.entries(methods)) {
  test(`a watched ${name} reports its own failure, and not that of another key`, async () => {
    const { world, api } = setUp(timeout);
    const [healthy, failing] = [api.watchCalls(), api.watchCalls()];
    world.answerMs = 10;
    await read(world, Promise.allSettled([call(healthy, 'healthy'), call(failing, 'broken')]), 10_000);
    assert.deepEqual([healthy.hasFailed, failing.hasFailed], [false, true]);
  });
}

test('a watched fill reports its failure', async () => {
  const { world, api } = setUp(undefined);
  const calls = api.watchCalls();
  const { ticket = assert.fail('a hit') } = await calls.getOrTicket('broken', {});
  assert.equal(calls.hasFailed, false);
  world.failure = new ReplyFailure('SET', 'ERR no', 'ERR');
  assert.equal(await read(world, calls.fill('broken', ticket, 1)), false);
  assert.equal(calls.hasFailed, true);
});

test('a failure of the same key does not count once the call has ended', async () => {
  const { world, api } = setUp(undefined);
  const [earlier, later] = [api.watchCalls(), api.watchCalls()];
  await earlier.get('broken');
  world.failure = timeout;
  await later.get('broken');
  assert.deepEqual([earlier.hasFailed, later.hasFailed], [false, true]);
});
