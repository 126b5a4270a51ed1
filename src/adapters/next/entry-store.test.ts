import assert from 'node:assert/strict';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { test, vi } from 'vitest';
import { AdapterApi } from '../../client/adapter-api.js';
import { CacheWorld, watch } from '../../client/cache-world.testkit.js';
import { Cache, ClientError, createCache } from '../../client/index.js';
import { entrySerializer } from './entry-format.js';
import { EntryStore } from './entry-store.js';
import { EVERYTHING, type Reading, TagRecords } from './tag-records.js';

test('waits at most 100 ms for another instance, and at most half of the deadline', async (t) => {
  const cache = createCache({ memory: { maxBytes: '1mb' }, serializer: entrySerializer });
  t.onTestFinished(() => cache.close());
  const keys = cache.part('next1:');
  vi.spyOn(cache, 'part').mockImplementation(() => keys);
  const { mock } = vi.spyOn(keys, 'getOrTicket');
  for (const deadlineMs of [5_000, 80]) await new EntryStore(cache, deadlineMs).read(`k${deadlineMs}`, []);
  const optionsOf = (key: string): unknown => mock.calls.find((call) => call[0] === key)?.[1];
  assert.deepEqual([optionsOf('k5000'), optionsOf('k80')], [{ wait: 100 }, { wait: 40 }]);
});

test('knows of an invalidation since the build although another call has missed its deadline', async (t) => {
  const cache = createCache({ memory: { maxBytes: '1mb' }, serializer: entrySerializer });
  t.onTestFinished(() => cache.close());
  await new EntryStore(cache, 5_000).invalidate(['price'], undefined);
  const keys = cache.part('next1:');
  vi.spyOn(cache, 'part').mockImplementation(() => keys);
  vi.spyOn(keys, 'getOrTicket').mockImplementation(() => new Promise(() => {}));
  const store = new EntryStore(cache, 1);
  assert.equal(await store.read('page', []), 'missing');
  assert.equal(await store.isInvalidatedSince(0, ['price']), true);
  assert.equal(await store.isInvalidatedSince(0, ['other']), false);
});

test('a lost clock expires no entry, but an invalidation of everything does', async (t) => {
  const cache = createCache({ memory: { maxBytes: '1mb' }, serializer: entrySerializer });
  t.onTestFinished(() => cache.close());
  const api = new AdapterApi(cache);
  const [records, calls] = [new TagRecords(api), api.watchCalls()];
  const now = async (): Promise<Reading> => (await records.now()) as Reading;
  const stored = async (tag: string): Promise<Reading> =>
    (await records.checkRender(calls, await now(), [tag], await now())).reading;
  const [kept, changed] = [await stored('kept'), await stored('changed')];
  await records.invalidate(calls, 'changed', 0);
  await cache.delete('clock');
  assert.notEqual((await now()).era, kept.era);
  assert.equal(await records.check(calls, kept, ['kept'], await now()), 'fresh');
  assert.equal(await records.check(calls, changed, ['changed'], await now()), 'expired');
  await records.invalidate(calls, EVERYTHING, 0);
  assert.equal(await records.check(calls, kept, ['kept'], await now()), 'expired');
});

/** Creates a store with a deadline of 200 ms. Every request for a key that ends with one of `failing` fails. */
function storeWithFailures(...failing: string[]) {
  const world = new CacheWorld();
  const cache = world.cache({ serializer: entrySerializer });
  world.failure = new ClientError('DEADLINE', 'The server has not replied.');
  world.isDown = (name) => failing.some((key) => name.endsWith(key));
  cache.on('cacheError', () => {});
  vi.spyOn(performance, 'now').mockImplementation(() => 0);
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] });
  const pass = async (ms: number): Promise<void> => {
    await nextTurn();
    vi.advanceTimersByTime(ms);
    await nextTurn();
  };
  return { world, cache, store: new EntryStore(cache, 200), pass };
}

const forever = (): Promise<never> => new Promise(() => {});

test('a call waits beyond the deadline for its round trips, although a request for another key has failed', async () => {
  const { cache, store, pass } = storeWithFailures('other');
  vi.spyOn(TagRecords.prototype, 'now').mockImplementation(forever);
  const calls = [store.invalidate(['price'], { expire: 60 }), store.read('page', [])].map(watch<unknown>);
  await pass(300);
  await cache.get('other');
  await pass(20);
  assert.deepEqual([cache.stats().cacheErrors, ...calls.map(({ done }) => done)], [1, false, false]);
});

test('only the calls whose own requests have failed stop waiting at the deadline', async () => {
  const { store, pass } = storeWithFailures('broken-page', 'invalidated:broken-tag');
  vi.spyOn(TagRecords.prototype, 'now').mockImplementation(forever);
  const invalidate = (tag: string) => watch(store.invalidate([tag], { expire: 60 }));
  const read = (key: string) => watch(store.read(key, []));
  const calls = [invalidate('broken-tag'), read('broken-page'), invalidate('price'), read('page')];
  const returned = (): boolean[] => calls.map(({ done }) => done);
  await pass(190);
  assert.deepEqual(returned(), [false, false, false, false]);
  await pass(10);
  assert.deepEqual(returned(), [true, true, false, false]);
  const again = invalidate('broken-tag');
  await pass(200);
  assert.ok(again.done, 'the tag is still failing');
});

test('a failed read of the clock counts for every call that shares it', async () => {
  const { store, pass } = storeWithFailures('clock');
  vi.spyOn(Cache.prototype, 'peek').mockImplementation(forever);
  const calls = [store.read('first', []), store.read('second', [])].map(watch);
  await pass(200);
  assert.deepEqual(
    calls.map(({ value }) => value),
    ['missing', 'missing'],
  );
});

for (const [failure, failing, rounds] of [
  ['the request for another key', 'other', 1],
  ['its lock', 'tag:price', 2],
] as const) {
  test(`an invalidation takes ${rounds === 1 ? 'one round' : 'two rounds'} if ${failure} has failed`, async () => {
    const { world, cache, store } = storeWithFailures(failing);
    const { expire } = Cache.prototype;
    // An invalidation advances the clock while it holds the lock.
    vi.spyOn(Cache.prototype, 'expire').mockImplementation(async function (this: Cache, key: string) {
      await cache.get('other');
      world.failure = undefined;
      return expire.call(this, key);
    });
    await store.invalidate(['price'], undefined);
    assert.equal(cache.stats().cacheErrors, 1);
    assert.equal(world.calls.filter((call) => call === 'beginWrite').length, rounds);
  });
}
