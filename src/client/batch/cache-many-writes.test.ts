import assert from 'node:assert/strict';
import { test } from 'vitest';
import { ClientError } from '../../engines/errors/errors.js';
import { CacheWorld, read } from '../cache-world.testkit.js';
import { failure } from './many-keys.testkit.js';

const noAnswer = new ClientError('DEADLINE', 'no answer');

test('setMany and deleteMany process all keys and report the ones that failed', async () => {
  const world = new CacheWorld();
  const cache = world.cache({ jitter: 0, invalidationDeadline: '1s' });
  await read(
    world,
    cache.setMany(
      new Map([
        ['a', 'A'],
        ['b', 'B'],
      ]),
      { ttl: '10s' },
    ),
  );
  await read(world, cache.setMany({ c: 'C' }));
  assert.deepEqual(await cache.getMany(['a', 'b', 'c']), ['A', 'B', 'C']);
  assert.equal((await cache.peek('a'))?.ms, 8_000);
  assert.equal(await read(world, cache.deleteMany(['a', 'b', 'a', 'x'])), 2);
  assert.deepEqual(await cache.getMany(['a', 'b', 'c']), [undefined, undefined, 'C']);
  const unwritable = await failure(world, cache.setMany({ d: Symbol(), e: 'E' }));
  assert.deepEqual([...unwritable.errors.keys()], ['d']);
  assert.match(
    unwritable.message,
    /^The call failed for 'd': The structured serializer cannot encode the value of 'd'/,
  );
  assert.equal(await cache.get('e'), 'E');
  world.failure = noAnswer;
  const pending = await failure(world, cache.deleteMany(['c', 'e']), 3_000);
  assert.deepEqual([...pending.errors.keys()], ['c', 'e']);
  assert.ok(pending.retryable && pending.mayHaveRun);
  assert.equal(await read(world, cache.deleteMany(['c'], { allowPending: true }), 3_000), 1);
  world.failure = undefined;
  await world.pass(2_000);
  assert.deepEqual(await cache.getMany(['c', 'e']), [undefined, undefined]);
});

test('setMany and deleteMany reject invalid arguments immediately and emit cacheError', async () => {
  const cache = new CacheWorld().cache();
  const reported: string[] = [];
  cache.on('cacheError', ({ operation }) => reported.push(operation));
  await assert.rejects(
    cache.setMany([['a', 1]] as never),
    /The entries must be a Map or an object.* Received/,
  );
  await assert.rejects(
    cache.setMany({ a: 1 }, { ttl: 'soon' } as never),
    /ttl must be a duration, but is "soon"/,
  );
  await assert.rejects(cache.deleteMany('a' as never), /The keys must be an array\. Received "a"/);
  cache.setMany(undefined as never);
  assert.deepEqual(reported, ['put', 'put', 'delete', 'put']);
});
