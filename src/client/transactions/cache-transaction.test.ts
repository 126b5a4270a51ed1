/** The edges of `cache.transaction`. test/model/transaction-model.ts checks its main rules. */
import assert from 'node:assert/strict';
import { test } from 'vitest';
import { ClientError, InvalidationPending } from '../../engines/errors/errors.js';
import { warningsOf } from '../../engines/errors/warnings.testkit.js';
import type { KeysFailed } from '../batch/keys-failed.js';
import { CacheWorld, read, watch } from '../cache-world.testkit.js';
import { openContexts } from '../limit/load-permit.js';

const outage = new ClientError('NOT_CONNECTED', 'no connection');

test('nothing reaches the server before the end, and nothing stays enabled after it', async () => {
  const world = new CacheWorld();
  const cache = world.cache({ prefix: 'p:' });
  const before = openContexts.count;
  await cache.transaction(async () => {
    await cache.getOrLoad('k', () => 1);
    const results = [
      cache.delete('k'),
      cache.deleteMany(['k', 'l', 'k']),
      cache.deleteByTag('t'),
      cache.clear(),
    ];
    assert.deepEqual(await Promise.all(results), [true, 2, undefined, 0]);
    assert.deepEqual(world.calls, []);
  });
  assert.deepEqual([openContexts.count, cache.stats().loading], [before, 0]);
  assert.equal(world.calls.filter((call) => call === 'remove').length, 2);
});

test('mistakes reject where they are made', async () => {
  const cache = new CacheWorld().cache();
  await assert.rejects(cache.transaction(Promise.resolve() as never), {
    code: 'ARGUMENT',
    message: /a promise/,
  });
  await cache.set('valid', 1);
  await cache.transaction(async () => {
    for (const call of [
      cache.delete('\ud800'),
      cache.deleteByTag(7 as never),
      cache.get('\ud800'),
      cache.getOrTicket('\ud800'),
    ])
      await assert.rejects(call, { code: 'ARGUMENT' });
    await assert.rejects(cache.deleteMany(['valid', '\ud800']), { code: 'KEYS_FAILED' });
  });
  assert.equal(await cache.get('valid'), undefined);
});

test('get still returns what the transaction has not invalidated, and increment counts at once', async () => {
  const cache = new CacheWorld().cache();
  await cache.set('session', 'mine', { tags: ['sessions'] });
  await cache.set('plain', 'too');
  await cache.transaction(async () => {
    await cache.deleteByTag('users');
    assert.deepEqual(await cache.getMany(['session', 'plain']), ['mine', 'too']);
    assert.deepEqual([await cache.increment('n'), await cache.increment('n')], [1, 2]);
  });
});

test('a set warns that it stores nothing, and a ticket from outside stores nothing either', async () => {
  const cache = new CacheWorld().cache();
  const { ticket } = await cache.getOrTicket('ticket');
  const work = async (): Promise<void> => {
    await cache.set('set', 1);
    assert.equal(await ticket?.set(1), false);
  };
  assert.equal((await warningsOf('SET_IN_TRANSACTION', () => cache.transaction(work))).length, 1);
  assert.deepEqual(await cache.getMany(['set', 'ticket']), [undefined, undefined]);
});

test('forceFresh makes the cached value stale at the end', async () => {
  const cache = new CacheWorld().cache();
  await cache.set('k', 'old');
  await cache.transaction(() => cache.getOrLoad('k', () => 'inside', { forceFresh: true }));
  assert.equal(await cache.getOrLoad('k', () => 'new'), 'new');
});

test('a batch calls its loader once, and reports the keys that fail', async () => {
  const cache = new CacheWorld().cache();
  const calls: unknown[] = [];
  const load = (keys: readonly number[]) => {
    calls.push(keys);
    return { 1: 'one', 2: new Error('two') };
  };
  const failed = await cache
    .transaction(() => cache.part('n:').getOrLoadMany([1, 2, 1], load))
    .catch((error) => error);
  const { values, errors } = failed as KeysFailed;
  assert.deepEqual([calls, values, [...errors.keys()]], [[[1, 2]], ['one', undefined, 'one'], ['2']]);
});

test('a loader does not wait for a full group, whose loaders may need the connection of the transaction', async () => {
  const world = new CacheWorld();
  const cache = world.cache({ groups: { default: { cap: 1 } } });
  watch(cache.getOrLoad('k', () => world.after(1_000, () => 'outside')));
  await world.pass(1);
  assert.equal(
    await read(
      world,
      cache.transaction(() => cache.getOrLoad('k', () => 'inside')),
      0,
    ),
    'inside',
  );
  await world.pass(1_000);
});

test('loaders that read each other are rejected', async () => {
  const cache = new CacheWorld().cache();
  const load = (key: string): Promise<unknown> => cache.getOrLoad(key, () => load(key === 'a' ? 'b' : 'a'));
  await assert.rejects(
    cache.transaction(() => load('a')),
    { code: 'LOAD_CYCLE' },
  );
});

test('a nested transaction or a writeThrough that outlives the outer one sends its own deletes', async () => {
  const world = new CacheWorld();
  const cache = world.cache();
  const slowly = () => world.after(100, () => 'written');
  await cache.transaction(() => {
    void cache.transaction(() => cache.delete('a').then(slowly));
    void cache.writeThrough('b', slowly);
  });
  await cache.setMany({ a: 'old', b: 'old' });
  await world.pass(100);
  assert.deepEqual(await cache.getMany(['a', 'b']), [undefined, undefined]);
});

test('in an outage, the error says that the database was written, and the invalidations are retried', async () => {
  for (const how of ['delete', 'deleteByTag', 'deleteByPrefix'] as const) {
    const world = new CacheWorld();
    const [cache, other] = [world.cache(), world.cache()];
    await other.set('k', 'old', { tags: ['k'] });
    world.failure = outage;
    const ended = watch(cache.transaction<unknown>(() => cache[how]('k')));
    await world.pass(6_000);
    assert.ok(ended.error instanceof InvalidationPending && ended.error.retryable, how);
    assert.match(ended.error.message, /^The database was written/);
    assert.equal(
      await read(
        world,
        cache.transaction(() => cache.delete('l', { allowPending: true })),
        0,
      ),
      true,
    );
    world.failure = undefined;
    await world.pass(2_000);
    assert.equal(await other.get('k'), undefined);
  }
});

test('close sends what a transaction has collected if that takes too long, and its end then rejects', async () => {
  const world = new CacheWorld();
  const [cache, other] = [world.cache({ invalidationDeadline: '1s' }), world.cache()];
  await other.set('k', 'old');
  const ended = watch(cache.transaction(() => cache.delete('k').then(() => world.after(2_000, () => {}))));
  await read(world, cache.close(), 1_010);
  assert.equal(await other.get('k'), undefined);
  await world.pass(1_000);
  assert.equal((ended.error as ClientError).code, 'CLOSED');
});
