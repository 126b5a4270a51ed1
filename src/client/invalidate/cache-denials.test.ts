/** Invalidations that the server's access control list denies. */
import assert from 'node:assert/strict';
import { test } from 'vitest';
import { ClientError, InvalidationPending, isDenied, ReplyFailure } from '../../engines/errors/errors.js';
import type { Cache } from '../cache.js';
import { CacheWorld, read, settle, watch } from '../cache-world.testkit.js';

const denial = new ReplyFailure(
  'UNLINK',
  "NOPERM this user has no permissions to run the 'unlink' command",
  'NOPERM',
);
const outage = new ClientError('DEADLINE', 'no answer');

const invalidations: Readonly<Record<string, (cache: Cache) => Promise<unknown>>> = {
  delete: (cache) => cache.delete('k'),
  expire: (cache) => cache.expire('k'),
  deleteByTag: (cache) => cache.deleteByTag('red'),
  expireByTag: (cache) => cache.expireByTag('red'),
  deleteByPrefix: (cache) => cache.deleteByPrefix('k'),
  clear: (cache) => cache.clear(),
  set: (cache) => cache.set('k', 2),
};

for (const [name, invalidate] of Object.entries(invalidations)) {
  for (const allowPending of [false, true]) {
    test(`a denied ${name} rejects at once and is not retried (allowPending: ${allowPending})`, async () => {
      const world = new CacheWorld();
      const cache = world.cache({ prefix: 'p:', allowPending });
      cache.on('cacheError', () => {});
      await read(world, cache.set('other', 1));
      world.failure = denial;
      const call = watch(invalidate(cache));
      await settle();
      assert.ok(isDenied(call.error), String(call.error));
      assert.match(call.error.message, /'unlink' command\. Allow the command/);
      const sent = world.calls.length;
      await world.pass(60_000);
      assert.deepEqual([world.calls.slice(sent), cache.stats().pendingInvalidations], [[], 0]);
      world.isDown = (key) => key !== 'p:other';
      assert.equal(await read(world, cache.get('other')), 1);
    });
  }
}

test('writeThrough says that the database was written if its invalidation is denied', async () => {
  const world = new CacheWorld();
  const cache = world.cache({ allowPending: true });
  cache.on('cacheError', () => {});
  world.failure = denial;
  const call = watch(cache.writeThrough('k', () => 2));
  await world.pass(0);
  assert.ok(call.error instanceof InvalidationPending);
  assert.match(call.error.message, /^The database was written.* 'k' was denied and will not be retried/);
  assert.deepEqual([call.error.key, call.error.retryable, isDenied(call.error.cause)], ['k', false, true]);
  assert.equal(cache.stats().pendingInvalidations, 0);
});

test('a pending invalidation is given up and reported when a retry is denied', async () => {
  const world = new CacheWorld();
  const cache = world.cache();
  const denied: unknown[] = [];
  cache.on('cacheError', ({ key, error }) => isDenied(error) && denied.push(key));
  await read(world, cache.set('other', 1));
  world.failure = outage;
  const waiting = watch(cache.delete('k'));
  await read(world, cache.deleteByTag('red', { allowPending: true }), 10);
  world.failure = denial;
  await world.pass(1_000);
  assert.ok(isDenied(waiting.error));
  assert.match(waiting.error.message, /^The invalidation of 'k' was denied/);
  assert.deepEqual([denied.sort(), cache.stats().pendingInvalidations], [['k', 'red'], 0]);
  world.isDown = (key) => key !== 'other';
  assert.equal(await read(world, cache.get('other')), 1);
});

test('a prefix that stands for too many pending keys is given up and reported when its deletion is denied', async () => {
  const world = new CacheWorld();
  const cache = world.cache({ prefix: 'p:', allowPending: true });
  const denied: string[] = [];
  cache.on('cacheError', ({ error }) => isDenied(error) && denied.push(error.message));
  world.failure = outage;
  // The second key does not fit into the retry queue, so the queue stores their common prefix instead.
  for (const letter of 'ab') await read(world, cache.delete(`user:${letter.repeat(13_000_000)}`), 1);
  world.failure = denial;
  await world.pass(10_000);
  assert.equal(cache.stats().pendingInvalidations, 0);
  assert.equal(denied.length, 1);
  assert.match(denied[0], /^The invalidation of 'user:\*' was denied/);
});

test('a denial inside a script is recognized in the wording of each version of Redis', () => {
  for (const reply of [
    "ERR Error running script (call to f_1): @user_script:1: @user_script: 1: The user executing the script can't run this command or subcommand",
    "ERR The user executing the script can't run this command or subcommand script: 1, on @user_script:1.",
    "ERR ACL failure in script: User app has no permissions to run the 'unlink' command script: 1, on @user_script:1.",
  ]) {
    const error = new ReplyFailure('EVAL', reply, 'ERR');
    assert.deepEqual([error.replyCode, error.retryable, error.mayHaveRun], ['NOPERM', false, true]);
    assert.match(error.message, /Allow the command/);
  }
});
