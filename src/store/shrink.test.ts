/** A store that has lost most of its entries gives up the memory that they took, and keeps the others. */
import assert from 'node:assert/strict';
import { test } from 'vitest';
import { Block, KeyHash, Random } from '../base/index.js';
import { type Ref, Store } from './index.js';
import { verifyStore } from './store-checks.testkit.js';

const MAX_BYTES = 4 * 2 ** 20;
const CHUNK_BYTES = MAX_BYTES / 16;
const PAGE_BYTES = 1024;
const KEYS = 10_000;

/** Every hundredth value consists of several fragments. */
const valueFor = (i: number): Block => Block.of(`${i}.`.repeat(i % 100 === 0 ? 1000 : i % 60));
const keyOf = (i: number): Block => Block.of(`key:${i}`);
const find = (store: Store, i: number): Ref => store.find(0, keyOf(i), 0, keyOf(i).bytes.length);

function filled(): Store {
  const store = new Store({ maxBytes: MAX_BYTES, hash: new KeyHash(1, 2), random: new Random(5) });
  store.now = 1;
  for (let i = 0; i < KEYS; i++) {
    const [key, value] = [keyOf(i), valueFor(i)];
    store.set(0, key, 0, key.bytes.length, value, 0, value.bytes.length, i % 3 === 0 ? 0 : 1000);
  }
  assert.ok(store.residentBytes > MAX_BYTES / 2 && store.count(0) === KEYS);
  return store;
}

function shrinkAndCheck(store: Store): void {
  const kept = Array.from({ length: KEYS }, (_, i) => i).filter((i) => find(store, i) !== 0);
  for (let moved = store.cellsMoved; store.shrink(); moved = store.cellsMoved)
    assert.ok(store.cellsMoved - moved <= PAGE_BYTES / 32, 'a step moves at most one page');
  verifyStore(store);
  for (const i of kept) assert.ok(store.hasValue(find(store, i), valueFor(i), 0, valueFor(i).bytes.length));
  assert.ok(store.residentBytes - store.usedBytes < CHUNK_BYTES);
}

test('after deletes that leave some entries in every page', () => {
  const store = filled();
  for (let i = 0; i < KEYS; i++) if (i % 7 !== 0) store.remove(find(store, i));
  shrinkAndCheck(store);
  assert.ok(store.residentBytes < MAX_BYTES / 4, `${store.residentBytes} bytes are left`);
});

test('after the limit was lowered, although no page may be taken', () => {
  const store = filled();
  store.setMaxBytes(MAX_BYTES / 8);
  while (store.reclaim());
  shrinkAndCheck(store);
  assert.ok(store.residentBytes < MAX_BYTES / 8 + CHUNK_BYTES);
});

test('after a flush, also the last chunk', () => {
  const store = filled();
  store.flushAll();
  shrinkAndCheck(store);
  assert.equal(store.residentBytes, store.usedBytes);
});

test('a store that needs its memory moves nothing', () => {
  const store = filled();
  assert.deepEqual([store.returnableBytes, store.shrink()], [0, false]);
});
