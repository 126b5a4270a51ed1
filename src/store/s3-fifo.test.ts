import assert from 'node:assert/strict';
import { test } from 'vitest';
import { Block, KeyHash, Random } from '../base/index.js';
import { type EvictionPolicy, LoadLeases, type Ref, Store } from './index.js';
import { MAX_MOVES } from './s3-fifo-rules.js';
import { verifyStore } from './store-checks.testkit.js';

const value = Block.ofLength(2 ** 20);
/** About this many entries with values of 100 bytes fit into the store. */
const CAPACITY = 7000;

function newStore(eviction: EvictionPolicy = 's3fifo'): Store {
  return new Store({
    maxBytes: 2 ** 20,
    pageBytes: 4096,
    eviction,
    hash: new KeyHash(1, 2),
    random: new Random(5),
  });
}

const set = (store: Store, name: string, length = 100, expiry = 0): Ref =>
  store.set(0, Block.of(name), 0, name.length, value, 0, length, expiry);
const read = (store: Store, name: string): Ref => store.read(0, Block.of(name), 0, name.length);
const has = (store: Store, name: string): boolean => store.peek(0, Block.of(name), 0, name.length) !== 0;
const names = (prefix: string, count: number): string[] =>
  Array.from({ length: count }, (_, i) => `${prefix}:${i}`);
const kept = (store: Store, all: readonly string[]): number => all.filter((name) => has(store, name)).length;

let scans = 0;
/** Writes keys that are never read. */
function scan(store: Store, count: number): void {
  for (const name of names(`scan${scans++}`, count)) set(store, name);
}

/** Stores keys, and reads them after they have left FRESH. */
function makePopular(store: Store, all: readonly string[], lengthOf = (_i: number) => 100): void {
  for (const [i, name] of all.entries()) set(store, name, lengthOf(i));
  scan(store, CAPACITY / 10);
  for (const name of [...all, ...all]) read(store, name);
}

test('a scan evicts the popular keys under LRU, but not under S3-FIFO', () => {
  const popular = names('popular', 1000);
  const survivors = (['lru', 's3fifo'] as const).map((policy) => {
    const store = newStore(policy);
    makePopular(store, popular);
    scan(store, 3 * CAPACITY);
    verifyStore(store);
    return kept(store, popular);
  });
  assert.equal(survivors[0], 0);
  assert.ok(survivors[1] > 0.98 * popular.length, `${survivors[1]} keys were kept`);
});

test('reads right after a write do not make a key popular', () => {
  const store = newStore();
  const keys = names('loaded', 1000);
  for (const name of keys) {
    set(store, name);
    for (let i = 0; i < 5; i++) read(store, name);
  }
  scan(store, 3 * CAPACITY);
  assert.ok(kept(store, keys) < 100);
});

test('an unread key survives until a twentieth of the memory has been written, even if all others are popular', () => {
  const store = newStore();
  const popular = names('popular', CAPACITY);
  const fresh = names('fresh', CAPACITY / 25);
  for (let round = 0; round < 4; round++)
    for (const name of popular) if (read(store, name) === 0) set(store, name);
  scan(store, CAPACITY / 2);
  for (const name of fresh) set(store, name);
  assert.equal(kept(store, fresh), fresh.length);
});

test('a key that returns soon after its eviction outlasts the next scan', () => {
  const store = newStore();
  scan(store, 2 * CAPACITY);
  const keys = names('returning', 500);
  for (const name of keys) set(store, name);
  while (kept(store, keys) > 50) scan(store, 100);
  for (const name of keys) if (!has(store, name)) set(store, name);
  scan(store, 3 * CAPACITY);
  assert.ok(kept(store, keys) > 400, `${kept(store, keys)} keys were kept`);
});

test('a popular key stays popular when a value of another size replaces it', () => {
  const store = newStore();
  const popular = names('popular', 500);
  makePopular(store, popular);
  for (const length of [30, 110]) {
    for (const name of popular) set(store, name, length);
    scan(store, 2 * CAPACITY);
    assert.ok(kept(store, popular) > 490);
  }
});

test('a large entry needs more hits to stay than a small one', () => {
  const store = newStore();
  const keys = names('sized', 200);
  makePopular(store, keys, (i) => (i % 2 === 0 ? 100 : 3000));
  scan(store, 3 * CAPACITY);
  const [small, large] = [0, 1].map((odd) =>
    kept(
      store,
      keys.filter((_, i) => i % 2 === odd),
    ),
  );
  assert.ok(small > 95 && large < 5, `${small} small and ${large} large entries were kept`);
});

test('an expired entry is removed although it has hits', () => {
  const store = newStore();
  const keys = names('expiring', 500);
  makePopular(store, keys);
  for (const name of keys) store.setExpiry(read(store, name), 10);
  store.now = 11;
  scan(store, 2 * CAPACITY);
  assert.deepEqual([kept(store, keys), store.stats.expired], [0, keys.length]);
});

test('an eviction moves a limited number of entries, even if all have hits', () => {
  const store = newStore();
  const keys = names('popular', 5000);
  makePopular(store, keys);
  store.evictOne();
  assert.equal(
    keys.findIndex((name) => !has(store, name)),
    MAX_MOVES,
  );
});

test('the ghosts count toward the limit, take at most 1.5 bytes per key, and can be given up', () => {
  const store = newStore();
  for (const length of [4, 100, 600, 20]) {
    for (const name of names(`length${length}`, 3 * (2 ** 20 / (length + 40)))) {
      set(store, name, length);
      assert.ok(store.usedBytes <= store.maxBytes);
    }
    const used = store.usedBytes;
    store.forgetEvictions();
    const perKey = (used - store.usedBytes) / store.count(0);
    assert.ok(perKey > 0.5 && perKey <= 1.5, `${perKey} bytes per key`);
  }
});

test('the largest value that fits under LRU fits too, whether the ghosts exist or are waiting for room', () => {
  let largest = 2 ** 20;
  for (const lru = newStore('lru'); !lru.fits(5, largest); ) largest -= 1000;
  for (const laterWrites of [0, 10]) {
    const store = newStore();
    for (let i = 0; store.stats.evicted === 0; i++) set(store, `tiny:${i}`, 1);
    scan(store, laterWrites);
    assert.notEqual(set(store, 'large', largest), 0);
    verifyStore(store);
  }
});

test('the ghosts shrink with the memory limit, also if nothing has to be evicted', () => {
  const [lru, s3fifo] = (['lru', 's3fifo'] as const).map((policy) => {
    const store = newStore(policy);
    for (const name of names('tiny', 30_000)) set(store, name, 1);
    store.setMaxBytes(2 ** 17);
    while (store.reclaim());
    assert.ok(store.usedBytes <= store.maxBytes);
    return store;
  });
  assert.ok(s3fifo.count(0) > 0.9 * lru.count(0), `${s3fifo.count(0)} keys, and ${lru.count(0)} under LRU`);
  for (const name of names('tiny', 30_000).filter((one) => has(s3fifo, one)))
    s3fifo.remove(read(s3fifo, name));
  s3fifo.reclaim();
  const used = s3fifo.usedBytes;
  s3fifo.forgetEvictions();
  assert.equal(s3fifo.usedBytes, used);
});

test('tags outlast their entries, also if these are small and nobody reads them', () => {
  const store = newStore();
  const leases = new LoadLeases(store, 'aa', 2 ** 20, 0);
  const loaded = { value, at: 0, length: 1, expiry: 0, freshUntil: 0, loadMs: 0, isAbsent: false };
  const tagged = names('tagged', 300);
  for (const name of tagged)
    leases.put(0, Block.of(name), 0, name.length, { ...loaded, tags: [Block.of(`tag:${name}`)] });
  const random = new Random(1);
  let mostOrphans = 0;
  for (let round = 0; round < 60; round++) {
    for (let i = 0; i < 1000; i++) {
      const name = `other:${random.below(1500)}`;
      if (read(store, name) === 0) set(store, name, 1000);
    }
    if (round === 0) for (const name of tagged) read(store, name);
    mostOrphans = Math.max(
      mostOrphans,
      tagged.filter((name) => has(store, name) && !has(store, `tag:${name}`)).length,
    );
  }
  assert.equal(mostOrphans, 0);
  assert.ok(kept(store, tagged) < tagged.length, 'entries were evicted');
});

test('cold entries evict each other, and not the keys that clients have written', () => {
  for (const policy of ['lru', 's3fifo'] as const) {
    const store = newStore(policy);
    const own = names('own', CAPACITY / 2);
    for (const name of own) set(store, name);
    for (const name of names('cold', 10 * CAPACITY)) store.makeCold(set(store, name, 10));
    store.endColdEntries();
    verifyStore(store);
    assert.equal(kept(store, own), own.length, policy);
  }
});

test('a change of the policy keeps all keys, and the popular ones stay after it', () => {
  const store = newStore();
  const popular = names('popular', 1000);
  makePopular(store, popular);
  scan(store, 2 * CAPACITY);
  const [count, keptBefore] = [store.count(0), kept(store, popular)];
  store.eviction = 'lru';
  assert.equal(store.count(0), count);
  scan(store, CAPACITY / 2);
  assert.equal(kept(store, popular), keptBefore);
  store.eviction = 's3fifo';
  scan(store, 2 * CAPACITY);
  verifyStore(store);
});

test('a walk ends although new keys arrive faster than it advances', () => {
  const store = newStore();
  scan(store, 1000);
  const walk = store.walkByUse();
  for (let calls = 0; !walk.isOver; calls++) {
    assert.ok(calls < 2000, 'the walk ends');
    walk.next(() => false);
    scan(store, 3);
  }
});
