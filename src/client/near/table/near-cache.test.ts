import assert from 'node:assert/strict';
import { test } from 'vitest';
import { InvariantError } from '../../../base/index.js';
import { MIN_NEAR_BYTES, NearCache } from './near-cache.pure.js';
import { newestFirst, verifyNearCache } from './near-checks.testkit.js';
import type { NearEntry } from './near-entry.pure.js';

interface Value {
  readonly name: string;
}

const entry = (name: string, changes: Partial<NearEntry<Value>> = {}): NearEntry<Value> => ({
  handle: { name },
  valueBytes: 100,
  node: 0,
  freshUntilMs: 1000,
  tags: [],
  ...changes,
});

function nearWith(...entries: [key: string, entry: NearEntry<Value>][]): NearCache<Value> {
  const near = new NearCache<Value>(MIN_NEAR_BYTES);
  for (const [key, one] of entries) assert.ok(near.enter(key, one, near.stamp(), 0));
  verifyNearCache(near);
  return near;
}

test('a hit returns the handle that was stored', () => {
  const one = entry('a');
  const near = nearWith(['k', one]);
  assert.equal(near.get('k', 999), one.handle);
  assert.equal(near.get('other', 0), undefined);
  assert.equal(near.stats().entries, 1);
});

test('an entry expires at freshUntilMs', () => {
  const near = nearWith(['k', entry('a', { freshUntilMs: 1500 })], ['short', entry('b')]);
  assert.equal(near.get('k', 1499)?.name, 'a');
  assert.equal(near.get('k', 1500), undefined);
  assert.equal(near.get('short', 1000), undefined);
  verifyNearCache(near);
  const { expirations, entries } = near.stats();
  assert.deepEqual([expirations, entries], [2, 0]);
});

test('only one hit reports that a refresh is due', () => {
  const near = nearWith(['k', entry('a', { refreshAtMs: 700 })]);
  const due = [699, 700, 701, 999].map((nowMs) => near.get('k', nowMs) && near.isRefreshDue);
  assert.deepEqual(due, [false, true, false, false]);
  assert.equal(near.get('k', 1000), undefined, 'a refresh without a result does not prolong the entry');
});

test('if a value is due for a load, one reader that has a loader misses it', () => {
  const near = nearWith(
    ['read', entry('a', { refreshAtMs: 700 })],
    ['load', entry('b', { refreshAtMs: 700, needsLoad: true })],
  );
  const due = (key: string, canLoad: boolean) => near.get(key, 800, canLoad) && near.isRefreshDue;
  assert.deepEqual([due('read', false), due('read', true)], [true, false]);
  assert.deepEqual([due('load', false), due('load', true), due('load', true)], [false, undefined, false]);
});

test('`has` does not change the statistics, the LRU order or a due refresh', () => {
  const near = nearWith(['old', entry('a', { refreshAtMs: 700 })], ['new', entry('b')]);
  const before = near.stats();
  assert.deepEqual([near.has('old', 999), near.has('old', 1000), near.has('none', 0)], [true, false, false]);
  assert.deepEqual(near.stats(), before);
  assert.deepEqual(newestFirst(near), ['new', 'old']);
  assert.ok(near.get('old', 999) !== undefined && near.isRefreshDue, 'the refresh is still due');
  near.flushNode(0);
  assert.equal(near.has('new', 0), false);
});

test('invalidateAll rejects values that were read before it, and accepts those that are read after it', () => {
  const near = nearWith();
  const before = near.stamp();
  near.invalidateAll();
  assert.equal(near.enter('k', entry('old'), before, 0), false);
  assert.equal(near.get('k', 0), undefined);
  assert.equal(near.enter('k', entry('new'), near.stamp(), 0), true);
  verifyNearCache(near);
  assert.equal(near.stats().refusedTickets, 1);
});

test('a stamp becomes invalid when its key is invalidated, but not when other keys are', () => {
  const near = nearWith();
  const stamp = near.stamp();
  near.invalidate('other');
  assert.equal(near.enter('k', entry('a'), stamp, 0), true);
  near.invalidate('k');
  assert.equal(near.enter('k', entry('a'), stamp, 0), false);
  assert.equal(near.get('k', 0), undefined);
});

test('flushing a node removes its entries and rejects its reads in flight, without affecting other nodes', () => {
  const near = nearWith(['a', entry('a', { node: 1 })], ['b', entry('b', { node: 2 })]);
  const stamp = near.stamp();
  near.flushNode(2);
  assert.equal(near.get('a', 0)?.name, 'a');
  assert.equal(near.stats().entries, 1);
  assert.equal(near.get('b', 0), undefined);
  assert.equal(near.enter('b', entry('b', { node: 2 }), stamp, 0), false);
  assert.equal(near.enter('b', entry('b', { node: 1 }), stamp, 0), true);
  assert.equal(near.enter('c', entry('c', { node: 2 }), near.stamp(), 0), true, 'the node is back');
  verifyNearCache(near);
});

test('the sweep removes expired and flushed entries that nobody reads', () => {
  const near = new NearCache<Value>(MIN_NEAR_BYTES);
  const empty = near.stats().bytes;
  for (let n = 0; n < 100; n++) near.enter(`flushed:${n}`, entry('x', { node: 1 }), near.stamp(), 0);
  for (let n = 0; n < 50; n++) near.enter(`over:${n}`, entry('x', { freshUntilMs: 10 }), near.stamp(), 0);
  near.flushNode(1);
  // The sweep checks two slots for each entry that is stored.
  for (let n = 0; n < 75; n++) {
    near.enter('k', entry('k'), near.stamp(), 20);
    verifyNearCache(near);
  }
  const { entries, bytes, expirations, evictions } = near.stats();
  assert.deepEqual([entries, expirations, evictions], [1, 50, 0]);
  assert.ok(bytes - empty < 500, `${bytes - empty} bytes are those of one entry`);
});

test('memory use never exceeds maxBytes', () => {
  const near = new NearCache<Value>(MIN_NEAR_BYTES);
  for (let n = 0; n < 2000; n++) {
    const key = `${'key'.repeat(n % 50)}${n % 300}`;
    near.enter(key, entry('x', { valueBytes: (n * 7919) % 9000 }), near.stamp(), 0);
    verifyNearCache(near);
  }
  const { evictions, refusedSizes, bytes } = near.stats();
  assert.ok(
    evictions > 0 && refusedSizes > 0 && bytes > MIN_NEAR_BYTES * 0.8,
    'the cache was filled to its limit',
  );
});

test('a new value that is too large or already expired removes the old one', () => {
  const near = nearWith(['a', entry('old')], ['b', entry('old')]);
  assert.equal(near.enter('a', entry('new', { valueBytes: MIN_NEAR_BYTES / 8 }), near.stamp(), 0), false);
  assert.equal(near.enter('b', entry('new', { freshUntilMs: 5 }), near.stamp(), 5), false);
  assert.equal(near.get('a', 0), undefined);
  assert.equal(near.get('b', 0), undefined);
  verifyNearCache(near);
});

test('does not store an entry whose size or expiry time is NaN', () => {
  const near = nearWith();
  for (const changes of [{ freshUntilMs: Number.NaN }, { valueBytes: Number.NaN }]) {
    assert.equal(near.enter('k', entry('a', changes), near.stamp(), 0), false);
    assert.equal(near.get('k', 0), undefined);
    verifyNearCache(near);
  }
});

test('throws if maxBytes is too small or a node number is out of range', () => {
  assert.throws(() => new NearCache(MIN_NEAR_BYTES - 1), InvariantError);
  assert.throws(() => new NearCache(Number.NaN), InvariantError);
  const near = nearWith();
  for (const node of [1024, 0.5, Number.NaN]) {
    assert.throws(() => near.enter('k', entry('a', { node }), near.stamp(), 0), InvariantError);
  }
  assert.throws(() => near.flushNode(-1), InvariantError);
});
