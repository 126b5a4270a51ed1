/** Tests the context that the function of `writeThrough` receives. */
import assert from 'node:assert/strict';
import { test } from 'vitest';
import type { ClientError } from '../../engines/errors/errors.js';
import { CacheWorld, read, watch } from '../cache-world.testkit.js';

test('the value gets the tags of the context in addition to those of the call', async () => {
  for (const tag of ['team:3', 'users']) {
    const cache = new CacheWorld().cache();
    await cache.writeThrough(
      'k',
      (ctx) => {
        ctx.tags = ['team:3'];
        return 'row';
      },
      { tags: ['users'] },
    );
    assert.equal(await cache.get('k'), 'row');
    await cache.deleteByTag(tag);
    assert.equal(await cache.get('k'), undefined, tag);
  }
});

test('a tag that is invalidated during the write keeps the value from being stored', async () => {
  for (const [method, tag, expected] of [
    ['deleteByTag', 'team:3', undefined],
    ['expireByTag', 'team:3', undefined],
    ['deleteByTag', 'team:4', 'row'],
  ] as const) {
    const world = new CacheWorld();
    const [cache, other] = [world.cache(), world.cache()];
    const result = await cache.writeThrough('k', async (ctx) => {
      await other[method](tag);
      ctx.tags = ['team:3'];
      return 'row';
    });
    assert.deepEqual([result, (await other.peek('k'))?.value], ['row', expected], `${method} ${tag}`);
  }
});

test('the context has the key, and sets the lifetime or stores that the row is gone', async () => {
  const users = new CacheWorld().cache({ prefix: 'app:', jitter: 0 }).part('user:', { ttl: 0 });
  await users.set(7, 'old', { ttl: '1m' });
  await users.writeThrough(7, (ctx) => {
    assert.deepEqual([ctx.key, ctx.stale, ctx.ttl], ['7', undefined, 0]);
    ctx.ttl = '1 week';
    return 'new';
  });
  assert.equal((await users.peek(7))?.ms, 7 * 86_400_000);
  await users.writeThrough(7, (ctx) => ctx.notFound({ ttl: '10s' }));
  assert.equal((await users.peek(7))?.ms, 10_000);
  assert.equal(await users.getOrLoad(7, () => 'loaded'), undefined);
});

test('invalid tags are reported, and the key stays deleted', async () => {
  const cache = new CacheWorld().cache();
  const messages: string[] = [];
  cache.on('cacheError', ({ error }) => messages.push(error.message));
  await cache.set('k', 'old');
  const result = await cache.writeThrough('k', (ctx) => {
    ctx.tags = [''];
    return 'new';
  });
  assert.deepEqual([result, await cache.get('k'), messages.length], ['new', undefined, 1]);
  assert.match(messages[0], /ctx\.tags must be/);
});

test('the signal aborts after hardTimeout, but the call waits for the write', async () => {
  const world = new CacheWorld();
  const cache = world.cache({ hardTimeout: '1s' });
  const signals: AbortSignal[] = [];
  const write = (ms: number): Promise<string> =>
    cache.writeThrough(`k${ms}`, ({ signal }) => {
      signals.push(signal);
      return world.after(ms, () => 'row');
    });
  const [quick, slow] = [watch(write(500)), watch(write(2_000))];
  await world.pass(1_500);
  const codes = signals.map(({ reason }) => (reason as ClientError | undefined)?.code);
  assert.deepEqual([codes, quick.done, slow.done], [[undefined, 'LOAD_TIMEOUT'], true, false]);
  await world.pass(500);
  assert.deepEqual([slow.value, await read(world, cache.get('k2000'))], ['row', 'row']);
});
