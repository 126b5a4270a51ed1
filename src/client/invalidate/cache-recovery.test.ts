/** Tests how a cache recovers after a `deleteMany` has failed, or more invalidations than its retry queue can hold. */
import assert from 'node:assert/strict';
import { test } from 'vitest';
import { ClientError, ReplyFailure } from '../../engines/errors/errors.js';
import { KeysFailed } from '../batch/keys-failed.js';
import { CacheWorld, read, watch } from '../cache-world.testkit.js';
import { mutants } from '../load/nested-mutants.testkit.js';

test('the scan that replaces pending deletes runs once, however long it takes', async () => {
  const world = new CacheWorld();
  const cache = world.cache({ prefix: 'shop:', allowPending: true, invalidationDeadline: '100ms' });
  world.failure = new ClientError('NOT_CONNECTED', 'no connection');
  // The second key does not fit into the retry queue.
  for (const letter of 'ab') await cache.delete(`user:${letter.repeat(13_000_000)}`);
  world.failure = undefined;
  world.answerMs = 20_000;
  await world.pass(41_000);
  assert.equal(world.calls.filter((call) => call === 'clear').length, 1);
  assert.equal(cache.stats().pendingInvalidations, 0);
});

for (const method of ['deleteMany', 'setMany'] as const)
  test(`a ${method} with 12,000 keys that fails deletes no other key later`, async () => {
    const world = new CacheWorld();
    const cache = world.cache({ prefix: 'shop:', allowPending: true, invalidationDeadline: '1ms' });
    const keys = Array.from({ length: 12_000 }, (_, i) => `user:${i}`);
    await cache.setMany({ 'user:0': 1, 'user:11999': 1, 'user:other': 1 });
    world.failure = new ClientError('NOT_CONNECTED', 'no connection');
    await (method === 'setMany'
      ? cache.setMany(new Map(keys.map((key) => [key, 2])))
      : cache.deleteMany(keys));
    world.failure = undefined;
    await world.pass(2_000);
    assert.equal(cache.stats().pendingInvalidations, 0);
    assert.deepEqual(await cache.getMany(['user:0', 'user:11999', 'user:other']), [undefined, undefined, 1]);
  });

const outage = new ClientError('NOT_CONNECTED', 'no connection');
const denial = new ReplyFailure('UNLINK', 'NOPERM this user has no permissions', 'NOPERM');
const BOTH = ['page', 'settings'];

function keysAround(count: number, width = 0): string[] {
  return ['page', ...Array.from({ length: count }, (_, at) => `other:${at}`.padEnd(width)), 'settings'];
}

/** A page that is built from the settings, a cache that deletes them, and a reader in the same region or in another one. */
class Site {
  readonly world = new CacheWorld();
  readonly reader;
  readonly cache;
  row = 1;

  constructor(
    where: 'at home' | 'in a region',
    { prefix = 'p:', allowPending = true, databaseLagMs = 0 } = {},
  ) {
    const { world } = this;
    const options = { prefix, allowPending, ttl: '1h' } as const;
    this.reader = world.cache(options);
    this.cache =
      where === 'at home'
        ? world.cache({ ...options, near: { maxBytes: '1mb' } })
        : new CacheWorld(world.time).cache(options, world.time, [{ ...world.asRegion(), databaseLagMs }]);
    this.cache.on('cacheError', () => {});
  }

  page(cache = this.reader): Promise<number> {
    return cache.getOrLoad('page', () => cache.getOrLoad('settings', () => this.row));
  }

  /** Caches the page, changes the row, and makes the deletes of the settings fail. Reads still reach them. */
  async change(failure: Error | undefined): Promise<void> {
    await read(this.world, this.page());
    this.row++;
    this.world.failure = failure;
    this.world.isDown = (key) => key.endsWith('settings') && this.world.calls.at(-1) === 'remove';
  }

  async heal(): Promise<void> {
    this.world.failure = undefined;
    await this.world.pass(15_000);
    const { pendingInvalidations, regions } = this.cache.stats();
    assert.deepEqual([pendingInvalidations, regions['far']?.pendingInvalidations ?? 0], [0, 0]);
  }

  count(call: string): number {
    return this.world.calls.filter((each) => each === call).length;
  }
}

for (const where of ['at home', 'in a region'] as const) {
  for (const allowPending of [true, false]) {
    test(`a deleteMany is retried as a whole ${where} (allowPending: ${allowPending})`, async () => {
      const site = new Site(where, { allowPending });
      await site.change(outage);
      const deleted = watch(site.cache.deleteMany(BOTH));
      await site.world.pass(6_000);
      const failed = deleted.error instanceof KeysFailed ? [...deleted.error.errors.keys()] : [];
      assert.deepEqual(failed, where === 'at home' && !allowPending ? ['settings'] : []);
      assert.equal(await read(site.world, site.page()), 1, 'the page is rebuilt from the stale settings');
      await site.heal();
      assert.equal(await read(site.world, site.page()), 2);
    });
  }

  test(`all keys of a large deleteMany share one barrier when it is retried ${where}`, async (t) => {
    const scenario = async (): Promise<void> => {
      const site = new Site(where);
      const { world, reader } = site;
      const frame = () => reader.getOrLoad('frame', () => site.page());
      await site.change(outage);
      await read(world, site.cache.deleteMany(['frame', ...keysAround(1_100).reverse()]));
      assert.equal(await read(world, frame(), 10), 1);
      world.failure = undefined;
      // The reader is faster than the retry, so it misses the frame before the retry has reached the page.
      for (let ms = 0; ms < 4_000; ms += 2) {
        world.answerMs = 5;
        await world.pass(2);
        world.answerMs = 0;
        if (world.calls.at(-1) === 'remove') void frame();
        await world.pass(0);
      }
      assert.equal(await read(world, frame()), 2);
    };
    // The keys of adapters have no marks, so only the barrier protects them.
    t.onTestFinished(mutants.ignoresMarks());
    await scenario();
    t.onTestFinished(mutants.raisesNoBarrier());
    await assert.rejects(scenario, assert.AssertionError);
  });

  test(`a deleteMany of any size fits into the retry queue ${where}`, async () => {
    const site = new Site(where, { prefix: '' });
    await site.change(outage);
    await read(site.world, site.cache.deleteMany(keysAround(300, 60_000)));
    await read(site.world, site.page());
    await site.heal();
    assert.equal(await read(site.world, site.page()), 2);
  });

  test(`the common prefix replaces deleteMany calls whose keys do not fit ${where}, and each key counts once`, async () => {
    for (const overlaps of [true, false]) {
      const site = new Site(where);
      await site.change(outage);
      for (let call = 0; call < 8; call++) {
        const keys = keysAround(75, 60_000 + (overlaps ? 0 : call)).concat(`last:${call}`);
        await read(site.world, site.cache.deleteMany(keys), 1);
      }
      assert.equal(await read(site.world, site.page()), 1);
      await site.heal();
      assert.deepEqual([site.count('clear'), await read(site.world, site.page())], [overlaps ? 0 : 1, 2]);
    }
  });

  test(`a key whose retry is denied ${where} is reported once, and does not hold up its deleteMany`, async () => {
    const site = new Site(where, { databaseLagMs: 2_000 });
    await site.change(outage);
    await read(site.world, site.cache.deleteMany(BOTH));
    await read(site.world, site.page());
    const reported: unknown[] = [];
    site.cache.on('cacheError', ({ key }) => reported.push(key));
    site.cache.on('invalidationsLost', ({ keys }) => reported.push(...keys));
    site.world.failure = denial;
    await site.world.pass(15_000);
    assert.deepEqual([reported, await site.reader.has('page')], [['settings'], false]);
    await site.heal();
    assert.equal(await site.reader.has('settings'), true, 'the denied key is not sent again');
  });
}

test('a pending deleteMany bypasses all of its keys, counts only those that failed, and is done after its last retry', async () => {
  const site = new Site('at home');
  const { world, cache } = site;
  await site.change(outage);
  const events: string[] = [];
  cache.on('invalidationPending', ({ key }) => events.push(key));
  cache.on('invalidationsDone', () => events.push('done'));
  await read(world, cache.deleteMany(BOTH), 1);
  await read(world, site.page(), 100);
  assert.equal(await read(world, site.page(cache), 100), 2);
  assert.equal(cache.stats().pendingInvalidations, 1);
  const settled = cache.settled().then(() => Promise.all([[...events], site.reader.has('page')]));
  world.failure = undefined;
  world.answerMs = 10;
  assert.deepEqual(await read(world, settled, 1_100), [['settings', 'done'], false]);
  assert.deepEqual([events.length, cache.stats().invalidations], [2, 2]);
});

test('after a deleteMany has rejected, its keys on healthy nodes are still cached', async () => {
  const site = new Site('at home', { allowPending: false });
  await site.change(outage);
  await assert.rejects(read(site.world, site.cache.deleteMany(['healthy', 'settings']), 6_000), KeysFailed);
  for (const row of [1, 2])
    assert.equal(
      await read(
        site.world,
        site.cache.getOrLoad('healthy', () => row),
      ),
      1,
    );
});

test('the retry of a deleteMany spares what its cache has stored since, unless that was deleted again', async () => {
  for (const deletesAgain of [false, true]) {
    const site = new Site('at home');
    const { world, cache } = site;
    await site.change(outage);
    await read(world, cache.deleteMany(BOTH));
    await read(world, cache.set('page', 7));
    if (deletesAgain) await read(world, cache.delete('page'));
    await read(world, site.page());
    assert.equal(await read(world, cache.get('page')), deletesAgain ? undefined : 7);
    await site.heal();
    assert.equal(await read(world, site.page()), deletesAgain ? 2 : 7);
  }
});

test('a deleteMany is retried as a whole even if its cache has tried to store the key that failed', async () => {
  const site = new Site('at home');
  await site.change(outage);
  const { world, cache } = site;
  world.isDown = (key) => key === 'p:settings' && ['remove', 'put'].includes(world.calls.at(-1) as string);
  await read(world, Promise.all([cache.deleteMany(BOTH), cache.set('settings', 2)]));
  assert.equal(await read(world, site.page()), 1);
  await site.heal();
  assert.equal(await read(world, site.page()), 2);
});

test('while a key of a deleteMany keeps failing, the other keys are not deleted again and again', async () => {
  const site = new Site('at home');
  const { world } = site;
  await site.change(outage);
  await read(world, site.cache.deleteMany(keysAround(100)), 20_000);
  assert.ok(site.count('remove') < 102 + 50);
  // The settings are back, but the retry of the whole call now fails for the page.
  world.isDown = (key) => key === 'p:page';
  await world.pass(20_000);
  assert.ok(site.count('remove') < 2 * (102 + 50));
  await site.heal();
});

test('a region counts the keys of a deleteMany, and reports them as lost when the cache is closed', async () => {
  const site = new Site('in a region');
  await site.change(outage);
  const lost: string[] = [];
  site.cache.on('invalidationsLost', ({ keys }) => lost.push(...keys));
  await assert.rejects(read(site.world, site.cache.deleteMany([...BOTH, 'page', '\ud800'])), KeysFailed);
  await read(site.world, site.cache.delete('settings'));
  assert.equal(site.cache.stats().regions['far'].pendingInvalidations, 2);
  await read(site.world, site.cache.close(), 6_000);
  assert.deepEqual(lost.sort(), BOTH);
});
