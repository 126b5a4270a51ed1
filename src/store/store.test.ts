import assert from 'node:assert/strict';
import { test } from 'vitest';
import { Block, KeyHash, Random } from '../base/index.js';
import { MAX_KEY_BYTES, type Ref, Store, type StoreOptions } from './index.js';
import { verifyStore } from './store-checks.testkit.js';

function newStore(options: Partial<StoreOptions> = {}): Store {
  return new Store({ maxBytes: 2 ** 20, hash: new KeyHash(1, 2), random: new Random(5), ...options });
}

function set(store: Store, name: string, length: number, expiry = 0): Ref {
  return store.set(0, Block.of(name), 0, name.length, Block.ofLength(length), 0, length, expiry);
}

function find(store: Store, name: string): Ref {
  return store.find(0, Block.of(name), 0, name.length);
}

test('an entry exists until the end of the millisecond at which it expires', () => {
  const store = newStore();
  store.now = 1000;
  set(store, 'a', 1, 1500);
  store.now = 1500;
  assert.notEqual(find(store, 'a'), 0);
  store.now = 1501;
  assert.equal(store.count(0), 1, 'the expired entry is removed only when it is read');
  assert.equal(find(store, 'a'), 0);
  assert.equal(store.count(0), 0);
  assert.deepEqual(store.stats, { hits: 0, misses: 0, expired: 1, evicted: 0 });
});

test('the expiry sampler continues while many entries have expired and there is time, and leaves a small share', () => {
  const store = newStore({ maxBytes: 16 * 2 ** 20 });
  store.now = 1;
  for (let i = 0; i < 10_000; i++) set(store, `dies:${i}`, 8, 100);
  for (let i = 0; i < 10_000; i++) set(store, `lives:${i}`, 8, 100_000);
  store.now = 50;
  assert.equal(
    store.expireSome(() => true),
    0,
    'no entry has expired yet',
  );
  store.now = 101;
  let asked = 0;
  const first = store.expireSome(() => ++asked < 3);
  assert.ok(
    first > 0 && first <= 3 * 64 && asked === 3,
    `three samples remove at most 192 entries (${first})`,
  );
  for (let i = 0; i < 5; i++) store.expireSome(() => true);
  const dead = store.count(0) - 10_000;
  assert.ok(dead / store.count(0) < 0.15, `${dead} expired entries are left`);
  verifyStore(store);
});

test('at random sizes, nine tenths of a full store are live data', () => {
  const pageBytes = 4096;
  const store = newStore({ maxBytes: 4 * 2 ** 20, pageBytes });
  const random = new Random(11);
  for (let i = 0; i < 30_000; i++)
    set(store, `k${random.below(100_000)}`, Math.floor(2 ** (random.fraction() * 15)));
  verifyStore(store);
  assert.ok(store.stats.evicted > 1000, 'the store was full');
  assert.ok(store.cellsMoved > 1000, 'pages were emptied by moving their cells');
  assert.ok(
    store.liveBytes / store.maxBytes > 0.85,
    `only ${store.liveBytes / store.maxBytes} of the memory is live data`,
  );
  assert.ok(store.usedBytes <= store.maxBytes);
});

test('large values and small ones do not displace each other permanently', () => {
  const store = newStore({ maxBytes: 8 * 2 ** 20 });
  for (let round = 0; round < 5; round++) {
    for (let i = 0; i < 20_000; i++) set(store, `small:${i}`, 40);
    verifyStore(store);
    for (let i = 0; i < 10; i++) {
      assert.notEqual(set(store, `large:${i}`, 3 * 2 ** 20), 0);
      assert.equal(store.valueLength(find(store, `large:${i}`)), 3 * 2 ** 20);
    }
    verifyStore(store);
  }
});

test('a value that cannot fit is refused, and the existing one stays', () => {
  const store = newStore();
  set(store, 'other', 100);
  set(store, 'big', 10);
  assert.equal(set(store, 'big', 2 ** 20), 0);
  assert.equal(store.valueLength(find(store, 'big')), 10);
  assert.equal(store.resizeValue(find(store, 'big'), 2 ** 20), 0);
  assert.equal(store.valueLength(find(store, 'big')), 10);
  assert.notEqual(find(store, 'other'), 0, 'nothing was evicted for it');
});

test('a key of the maximum length can be stored and found', () => {
  const store = newStore({ maxBytes: 4 * 2 ** 20 });
  const long = 'x'.repeat(MAX_KEY_BYTES);
  set(store, long, 5);
  assert.equal(find(store, `${long.slice(0, -1)}y`), 0);
  assert.equal(store.keyLength(find(store, long)), MAX_KEY_BYTES);
  verifyStore(store);
});

test('a value can grow by appending, and keeps its content', () => {
  const store = newStore({ maxBytes: 64 * 2 ** 20, pageBytes: 4096 });
  set(store, 'log', 0);
  for (let length = 0; length < 200_000; length += 1000) {
    let ref = find(store, 'log');
    ref = store.resizeValue(ref, length + 1000);
    const line = Block.ofLength(1000);
    line.bytes.fill((length / 1000) & 255);
    store.writeValue(ref, length, line, 0, 1000);
  }
  verifyStore(store);
  const all = Block.ofLength(200_000);
  store.copyValue(find(store, 'log'), 0, 200_000, all, 0);
  for (let i = 0; i < 200_000; i++) assert.equal(all.bytes[i], Math.floor(i / 1000) & 255);
});

test('after the memory limit was reduced, the oldest entries are removed, a few at a time', () => {
  const store = newStore({ maxBytes: 16 * 2 ** 20 });
  for (let i = 0; i < 50_000; i++) set(store, `k${i}`, 100);
  store.setMaxBytes(4 * 2 ** 20);
  let slices = 0;
  while (store.reclaim()) slices++;
  assert.ok(slices > 10, `${slices} calls of reclaim`);
  assert.ok(store.usedBytes <= 4 * 2 ** 20);
  assert.equal(find(store, 'k0'), 0);
  assert.notEqual(find(store, 'k49999'), 0);
  verifyStore(store);
});

test('memory outside of the store counts towards the limit', () => {
  const store = newStore({ maxBytes: 8 * 2 ** 20 });
  for (let i = 0; i < 100_000; i++) set(store, `k${i}`, 40);
  const before = store.count(0);
  store.setExternalBytes(4 * 2 ** 20);
  while (store.reclaim());
  assert.ok(store.count(0) < before * 0.6, 'about half of the entries are gone');
  assert.ok(store.usedBytes <= store.maxBytes);
});

test('one of two databases is flushed at once, and its memory is freed later', () => {
  const store = newStore({ maxBytes: 16 * 2 ** 20 });
  const empty = Block.ofLength(0);
  for (let i = 0; i < 5000; i++) {
    for (const db of [0, 1]) store.set(db, Block.of(`k${i}`), 0, `k${i}`.length, empty, 0, 0, 0);
  }
  const used = store.usedBytes;
  store.flush(0);
  assert.equal(store.count(0), 0);
  assert.equal(store.count(1), 5000);
  assert.equal(find(store, 'k1'), 0);
  set(store, 'k2', 3);
  assert.equal(store.count(0), 1);
  while (store.reclaim());
  for (let i = 0; i < 5000; i++) store.set(0, Block.of(`n${i}`), 0, `n${i}`.length, empty, 0, 0, 0);
  assert.ok(store.usedBytes < used * 1.05, 'the freed memory is used again');
  assert.equal(store.valueLength(find(store, 'k2')), 3, 'an entry that was set after the flush stays');
  store.flushAll();
  assert.equal(store.count(0) + store.count(1), 0);
  verifyStore(store);
});

test('an entry keeps its type when it changes, and its copies have the same type', () => {
  const store = newStore();
  const key = Block.of('typed');
  const typed = (): Ref => store.set(0, key, 0, 5, Block.ofLength(9), 0, 9, 0, 3);
  assert.equal(store.type(typed()), 3);
  assert.equal(store.type(store.setExpiry(find(store, 'typed'), 5000)), 3);
  assert.equal(store.type(store.resizeValue(find(store, 'typed'), 500)), 3);
  assert.equal(store.type(store.copyEntry(find(store, 'typed'), 1, key, 0, 5)), 3);
  assert.equal(store.type(set(store, 'typed', 9)), 0);
  assert.throws(() => store.set(0, key, 0, 5, Block.ofLength(9), 0, 9, 0, 4), /two bits/);
});

test('a lifetime may end at any time', () => {
  const store = newStore();
  for (const expiry of [
    5,
    2 ** 31,
    2 ** 32 - 1,
    2 ** 32,
    2e12 + 123,
    2 ** 48 - 1,
    2 ** 48,
    2 ** 62,
    0.5,
    -7,
  ]) {
    store.now = Math.min(0, expiry);
    assert.equal(store.expiry(set(store, 'k', 9, expiry)), expiry);
    assert.equal(store.expiry(store.setExpiry(find(store, 'k'), expiry + 1)), expiry + 1);
    verifyStore(store);
  }
  assert.equal(store.expiry(store.setExpiry(find(store, 'k'), 0)), 0);
});

test('a database can be flushed again and again before flushed entries are removed', () => {
  const store = newStore();
  set(store, 'other', 3);
  for (let i = 0; i < 500; i++) {
    store.set(1, Block.of(`k${i}`), 0, `k${i}`.length, Block.ofLength(3), 0, 3, 0);
    assert.equal(store.count(1), 1);
    store.flush(1);
    assert.equal(store.count(1), 0);
  }
  verifyStore(store);
  while (store.reclaim());
  verifyStore(store);
  assert.notEqual(find(store, 'other'), 0);
});

test('flushed entries are removed once, however the index shrinks meanwhile', () => {
  for (let seed = 0; seed < 100; seed++) {
    const store = newStore({ hash: new KeyHash(seed, 2) });
    set(store, 'other', 3);
    for (const keys of [60, 20, 5, 40, 2]) {
      for (let i = 0; i < keys; i++)
        store.set(1, Block.of(`k${i}`), 0, `k${i}`.length, Block.ofLength(3), 0, 3, 0);
      store.flush(1);
      while (store.reclaim());
      verifyStore(store);
      assert.equal(store.count(0), 1);
    }
  }
});

test('an entry takes the number of bytes that the layout defines', () => {
  const store = newStore({ maxBytes: 64 * 2 ** 20 });
  for (let i = 0; i < 100_000; i++) set(store, `key:${i}`.padEnd(16, '.'), 64);
  assert.equal(store.entryBytes(find(store, 'key:7'.padEnd(16, '.'))), 108);
  assert.ok(store.usedBytes / 100_000 < 110, `${store.usedBytes / 100_000} bytes for each key`);
  assert.equal(set(store, 'key:7'.padEnd(16, '.'), 64, 5) !== 0, true);
  assert.equal(store.entryBytes(find(store, 'key:7'.padEnd(16, '.'))), 120);
});
