import assert from 'node:assert/strict';
import { AsyncResource } from 'node:async_hooks';
import { test } from 'vitest';
import { createCache } from '../../client/index.js';
import { fakeFollowPostgres } from './fake-follow-postgres.js';
import type { FollowedCache } from './followed-cache.js';

const memory = { maxBytes: '1mb' } as const;

test('every read sees the latest data, through parts, batches and nested reads', async () => {
  await using cache = createCache({ memory, near: { maxBytes: '1mb' } });
  const followed: FollowedCache = fakeFollowPostgres(cache);
  const names = new Map([[1, 'Ada']]);
  const users = followed.part<string>('user:', { ttl: '1d' });
  const user = (id: number) =>
    users.getOrLoad(id, (ctx) => names.get(id) ?? ctx.notFound(), { dependsOn: { users: { id } } });
  const page = () =>
    followed.getOrLoad('page', async (ctx) => {
      ctx.dependsOn({ settings: true });
      return `${await user(1)} and ${await user(2)}`;
    });
  const both = () =>
    users.getOrLoadMany(
      [1, 2],
      (ids, ctx) => {
        ctx.dependsOn({ settings: true });
        for (const id of ids) ctx.for(id).dependsOn({ teams: { id } });
        return names;
      },
      { dependsOn: (id) => ({ users: { id } }) },
    );
  assert.deepEqual([await page(), await both()], ['Ada and undefined', ['Ada', undefined]]);
  names.set(1, 'Eve').set(2, 'Bob');
  assert.deepEqual([await page(), await both()], ['Eve and Bob', ['Eve', 'Bob']]);
  await assert.rejects(
    users.getOrLoad(1, () => Promise.reject(new Error('The query failed.'))),
    /query failed/,
  );
  assert.equal(await user(1), 'Eve');
});

test('malformed arguments are rejected', async () => {
  await using cache = createCache({ memory });
  const followed = fakeFollowPostgres(cache);
  const dependsOn = { users: 7 } as never;
  for (const read of [
    () => followed.getOrLoad('k', () => 1, { dependsOn }),
    () => followed.getOrLoad('k', (ctx) => ctx.dependsOn(dependsOn)),
    () => followed.getOrLoadMany(['k'], () => ({}), { dependsOn }),
  ])
    await assert.rejects(read, /dependsOn.users must be true or name a column/);
  await assert.rejects(
    followed.getOrLoad('k', () => 1, { ttl: 'soon' as never }),
    { code: 'OPTIONS' },
  );
  assert.throws(() => fakeFollowPostgres(undefined as never), { code: 'ARGUMENT' });
});

test('track checks its options, and returns any pool unchanged', async () => {
  await using cache = createCache({ memory });
  const followed = fakeFollowPostgres(cache);
  const pool = Object.freeze({}) as never;
  assert.equal(followed.track(pool), pool);
  assert.equal(followed.part('user:').track(pool, { functions: { total: { items: true } } }), pool);
  assert.throws(() => followed.track(pool, { functions: { total: 7 as never } }), { code: 'OPTIONS' });
  assert.equal(followed.stats().cachedQueries, undefined);
  assert.equal(followed.part('user:').track(pool, { cache: true }), pool);
  assert.equal(followed.stats().cachedQueries?.served, 0);
});

test('maxAge is accepted and checked', async () => {
  await using cache = createCache({ memory });
  const followed = fakeFollowPostgres(cache);
  assert.equal(await followed.getOrLoad('count', () => 7, { maxAge: '5s' }), 7);
  await assert.rejects(
    followed.getOrLoad('count', () => 7, { maxAge: 5 }),
    /maxAge must be/,
  );
});

test('it is current until it is closed, which a part cannot do', async () => {
  await using cache = createCache({ memory });
  const followed = fakeFollowPostgres(cache, { url: undefined });
  const part = followed.part('user:');
  await part.close();
  await Promise.all([followed.ready(), part.caughtUp()]);
  await followed.close();
  await assert.rejects(part.caughtUp(), { code: 'CLOSED' });
  assert.equal(followed.stats().current, false);
});

test('loaders may prefetch each other, and a failed prefetch is not an unhandled rejection', async () => {
  await using cache = createCache({ memory });
  const followed = fakeFollowPostgres(cache);
  const prefetches: Promise<unknown>[] = [];
  const fail = () => Promise.reject(new Error('The query has failed.'));
  const user = (): Promise<unknown> =>
    followed.getOrLoad('user', () => {
      void followed.getOrLoad('a', fail);
      void followed.getOrLoadMany(['b'], fail);
      if (prefetches.length < 5) prefetches.push(followed.getOrLoad('team', user));
      return 'Ada';
    });
  assert.deepEqual([await user(), await prefetches[0], prefetches.length], ['Ada', 'Ada', 1]);
  const cycle = (): Promise<unknown> => followed.getOrLoad('cycle', cycle);
  await assert.rejects(cycle(), { code: 'LOAD_CYCLE' });
});

test('a key is loaded again through another fake, and by a task that outlives its loader', async () => {
  await using cache = createCache({ memory });
  await using otherCache = createCache({ memory });
  const [followed, other] = [fakeFollowPostgres(cache), fakeFollowPostgres(otherCache)];
  await other.getOrLoad('key', () => 1);
  let task = (): unknown => undefined;
  const value = await followed.getOrLoad('key', () => {
    task = AsyncResource.bind(() => followed.getOrLoad('key', () => 3));
    return other.getOrLoad('key', () => 2);
  });
  assert.deepEqual([value, await task()], [2, 3]);
});
