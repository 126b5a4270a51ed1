/**
 * Tests the work that continues in the background after a call has returned, and what `close` and `settled` do with it.
 */

import assert from 'node:assert/strict';
import { test } from 'vitest';
import {
  EARLY_LEASE_MS,
  type Engine,
  type EngineListener,
  type EngineOptions,
  returnAnswer,
  silentListener,
} from '../engines/drivers/engine.js';
import { MemoryDriver } from '../engines/drivers/memory/memory-driver.js';
import { ClientError } from '../engines/errors/errors.js';
import { warningsOf } from '../engines/errors/warnings.testkit.js';
import { fixedSource } from '../engines/routing/engine-source.js';
import { jsonSerializer } from '../engines/values/serializer.js';
import { Cache } from './cache.js';
import { CacheCore } from './cache-core.js';
import { CacheWorld, Database, read, settle, watch } from './cache-world.testkit.js';
import { resolveBehavior } from './options/cache-options.js';

test('close waits for fills, sets and deletes that are in flight', async () => {
  const world = new CacheWorld();
  const [cache, other] = [world.cache(), world.cache()];
  await read(world, other.set('deleted', 'old'), 0);
  world.answerMs = 50;
  const loaded = watch(cache.getOrLoad('loaded', () => 1));
  await world.pass(51);
  assert.equal(loaded.value, 1, 'the caller does not wait for the fill');
  const calls = [watch(cache.set('set', 2)), watch(cache.delete('deleted'))];
  const closed = watch(cache.close());
  await settle();
  assert.equal(closed.done, false);
  await world.pass(51);
  assert.equal(closed.done, true);
  assert.deepEqual(
    calls.map(({ done, error }) => [done, error]),
    [
      [true, undefined],
      [true, undefined],
    ],
  );
  world.answerMs = 0;
  assert.deepEqual(await read(world, other.getMany(['loaded', 'set', 'deleted']), 0), [1, 2, undefined]);
});

test('close lets a deleteMany run again if its barrier was lost', async () => {
  const world = new CacheWorld();
  const [cache, other] = [world.cache(), world.cache()];
  world.memory.leases.barriers.hasLoaders = true;
  world.answerMs = 100;
  const deleted = watch(cache.deleteMany(['page', 'settings']));
  const closed = watch(cache.close());
  await world.pass(10);
  world.answerMs = 0;
  world.memory.leases.barriers.clear();
  await other.getOrLoad('page', () => 'rebuilt');
  await world.pass(1_000);
  assert.equal(await other.get('page'), undefined);
  assert.deepEqual([deleted.done, deleted.error, closed.done], [true, undefined, true]);
});

test('close releases the load lease of a running load, and does not wait for its loader', async () => {
  const world = new CacheWorld();
  const [cache, other] = [world.cache(), world.cache()];
  const database = new Database(world, 1_000);
  const slow = watch(cache.getOrLoad('k', database.load));
  await world.pass(10);
  const waiting = watch(other.getOrLoad('k', () => 'other'));
  await world.pass(10);
  assert.equal(waiting.done, false);
  await read(world, cache.close(), 0);
  assert.equal(waiting.value, 'other');
  assert.equal(
    await read(
      world,
      cache.getOrLoad('k', () => 'without the cache'),
    ),
    'without the cache',
  );
  await world.pass(1_000);
  assert.equal(slow.value, 1);
  assert.equal(
    await read(world, other.get('k')),
    'other',
    'the value that was loaded under the released load lease is not stored',
  );
});

for (const method of ['close', 'settled'] as const) {
  test(`${method} waits for a running writeThrough, so that the previous row does not stay cached`, async () => {
    for (const result of ['new', undefined]) {
      const world = new CacheWorld();
      const [cache, other] = [world.cache(), world.cache()];
      const written = watch(cache.writeThrough('k', () => world.after(1_000, () => result)));
      await world.pass(10);
      const ended = watch(cache[method]());
      await read(world, other.set('k', 'old'), 900);
      assert.equal(ended.done, false);
      await world.pass(100);
      assert.deepEqual([ended.done, written.done, written.error], [true, true, undefined]);
      assert.equal(await read(world, other.get('k')), undefined);
    }
  });

  test(`${method} waits for a writeThrough no longer than invalidationDeadline`, async () => {
    const world = new CacheWorld();
    const cache = world.cache({ invalidationDeadline: '2s' });
    watch(cache.writeThrough('k', () => new Promise(() => {})));
    const ended = watch(cache[method]());
    await world.pass(1_900);
    assert.equal(ended.done, false);
    await world.pass(200);
    assert.equal(ended.done, true);
  });
}

test('close releases the load leases of running loads before it waits for a writeThrough', async () => {
  const world = new CacheWorld();
  const [cache, other] = [world.cache(), world.cache()];
  watch(cache.getOrLoad('k', new Database(world, 2_000).load));
  watch(cache.writeThrough('written', new Database(world, 2_000).load));
  await world.pass(10);
  const closed = watch(cache.close());
  assert.equal(
    await read(
      world,
      other.getOrLoad('k', () => 'other'),
      10,
    ),
    'other',
  );
  assert.equal(closed.done, false);
});

test('settled waits for background refreshes, fills, and loads that nobody awaits', async () => {
  const world = new CacheWorld();
  const cache = world.cache({ ttl: '10s', jitter: 0, staleWhileRevalidate: '1h' });
  await read(world, cache.settled(), 0);
  const database = new Database(world, 400);
  world.answerMs = 10;
  await read(world, cache.set('k', 'old'));
  await world.pass(11_000);
  assert.equal(await read(world, cache.getOrLoad('k', database.load), 10), 'old');
  void cache.getOrLoad('other', database.load);
  const settled = watch(cache.settled());
  await world.pass(400);
  assert.equal(settled.done, false);
  await world.pass(50);
  assert.equal(settled.done, true);
  world.answerMs = 0;
  assert.deepEqual(await read(world, cache.getMany(['k', 'other']), 0), [1, 1]);
});

test('settled waits for retried invalidations, but no longer than their callers would', async () => {
  const world = new CacheWorld();
  const [cache, other] = [world.cache(), world.cache()];
  await read(world, other.set('k', 'old'));
  world.failure = new ClientError('NOT_CONNECTED', 'no node');
  await read(world, cache.delete('k', { allowPending: true }), 0);
  const settled = watch(cache.settled());
  await world.pass(1_000);
  assert.equal(settled.done, false);
  world.failure = undefined;
  await world.pass(1_000);
  assert.equal(settled.done, true);
  assert.equal(await read(world, other.get('k')), undefined);
  world.failure = new ClientError('NOT_CONNECTED', 'no node');
  await read(world, cache.delete('k', { allowPending: true }), 0);
  const never = watch(cache.settled());
  await world.pass(6_000);
  assert.equal(never.done, true);
});

test('settled does not wait for operations that begin after the call', async () => {
  const world = new CacheWorld();
  const cache = world.cache();
  const database = new Database(world, 300);
  watch(cache.getOrLoad('k', database.load));
  await settle();
  const settled = watch(cache.settled());
  await world.pass(250);
  watch(cache.getOrLoad('later', database.load));
  await world.pass(60);
  assert.equal(settled.done, true);
  assert.equal(database.running, 1);
});

test('a process that is frozen during an early refresh delays other processes only briefly', async () => {
  const world = new CacheWorld();
  const cache = world.cache({ jitter: 0 });
  await read(world, cache.set('k', 'old', { ttl: '10s' }), 9_900);
  // This simulates a process that takes the load lease, and then neither fills the key nor renews the lease.
  const host = {
    ...silentListener,
  };
  const options = { serializer: jsonSerializer, leaseMs: 60_000 };
  const frozen = new MemoryDriver(world.memory, options, { ...host, stamp: () => 0 });
  assert.equal((await frozen.read('k', 'early', 200, returnAnswer)).status, 'refresh');
  await world.pass(105);
  const waiting = watch(cache.getOrLoad('k', () => 'new'));
  await settle();
  assert.equal(waiting.done, false);
  await world.pass(EARLY_LEASE_MS);
  assert.equal(waiting.value, 'new');
});

test('a load lease that is granted during close is released before the connections are closed', async () => {
  const world = new CacheWorld();
  const steps: string[] = [];
  class SlowEngine extends MemoryDriver {
    override async read<R>(...[key, mode, deadlineMs, reading]: Parameters<Engine['read']>): Promise<R> {
      const answer = await super.read(key, mode, deadlineMs, returnAnswer);
      return world.after(50, () => {
        steps.push(answer.status);
        return reading.onAnswer(answer) as R;
      });
    }
    override fail(...args: Parameters<MemoryDriver['fail']>): Promise<boolean> {
      steps.push('released');
      return super.fail(...args);
    }
    override close(): void {
      steps.push('closed');
      super.close();
    }
  }
  const startEngine = (host: EngineListener, options: EngineOptions) =>
    fixedSource(new SlowEngine(world.memory, options, host));
  const cache = new Cache(new CacheCore(resolveBehavior({}, []), startEngine, world.time, 1));
  const loaded = watch(cache.getOrLoad('k', () => world.after(1_000, () => 1)));
  await world.pass(10);
  const closed = watch(cache.close());
  await world.pass(50);
  assert.ok(closed.done);
  assert.deepEqual(steps, ['load', 'released', 'closed']);
  await world.pass(1_000);
  assert.equal(loaded.value, 1);
});

test('close warns before it resolves if it has given up an invalidation, and so does that of a part', async () => {
  const world = new CacheWorld();
  const cache = world.cache({ allowPending: true });
  world.failure = new ClientError('NOT_CONNECTED', 'no node');
  await cache.delete('k');
  const pending = await warningsOf('INVALIDATIONS_PENDING', () =>
    read(world, cache.part('p:').close(), 5_010),
  );
  assert.match(String(pending), /1 in all/);
  let warning: unknown;
  const onWarning = (emitted: Error): void => void (warning = emitted);
  const closed = cache.close().then(() => warning);
  await warningsOf('INVALIDATIONS_LOST', async () => {
    process.on('warning', onWarning);
    assert.match(
      String(await read(world, closed, 5_010).finally(() => process.off('warning', onWarning))),
      /1 lost/,
    );
  });
});

test('close waits for the second invalidation of a region, although that is due after invalidationDeadline', async () => {
  const far = new CacheWorld();
  const regions = [{ ...far.asRegion(), databaseLagMs: 1_500 }];
  const cache = new CacheWorld(far.time).cache({ invalidationDeadline: '1s' }, far.time, regions);
  await cache.delete('k');
  await read(far, cache.close(), 1_600);
  assert.equal(far.calls.filter((call) => call === 'remove').length, 2);
});

test('await using closes a cache, but not the parent of a part', async () => {
  const cache = new CacheWorld().cache();
  {
    await using _part = cache.part('p:');
  }
  assert.equal(cache.isClosed, false);
  {
    await using _cache = cache;
  }
  assert.equal(cache.isClosed, true);
});
