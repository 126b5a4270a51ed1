import assert from 'node:assert/strict';
import { test } from 'node:test';
import { createCache } from '../../client/index.js';
import { entrySerializer } from './entry-format.js';
import { EntryStore } from './entry-store.js';

test('waits at most 100 ms for another instance, and at most half of the deadline', async (t) => {
  const cache = createCache({ memory: { maxBytes: '1mb' }, serializer: entrySerializer });
  t.after(() => cache.close());
  const keys = cache.part('next1:');
  t.mock.method(cache, 'part', () => keys);
  const { mock } = t.mock.method(keys, 'getOrTicket');
  for (const deadlineMs of [5_000, 80]) await new EntryStore(cache, deadlineMs).read(`k${deadlineMs}`, []);
  const optionsOf = (key: string): unknown =>
    mock.calls.find((call) => call.arguments[0] === key)?.arguments[1];
  assert.deepEqual([optionsOf('k5000'), optionsOf('k80')], [{ wait: 100 }, { wait: 40 }]);
});

test('knows of an invalidation since the build although another call has missed its deadline', async (t) => {
  const cache = createCache({ memory: { maxBytes: '1mb' }, serializer: entrySerializer });
  t.after(() => cache.close());
  await new EntryStore(cache, 5_000).invalidate(['price'], undefined);
  const keys = cache.part('next1:');
  t.mock.method(cache, 'part', () => keys);
  t.mock.method(keys, 'getOrTicket', () => new Promise(() => {}));
  const store = new EntryStore(cache, 1);
  assert.equal(await store.read('page', []), 'missing');
  assert.equal(await store.isInvalidatedSince(0, ['price']), true);
  assert.equal(await store.isInvalidatedSince(0, ['other']), false);
});
