import assert from 'node:assert/strict';
import { test, vi } from 'vitest';
import { Block, KeyHash, Random } from '../base/index.js';
import { Arena } from './arena.js';
import { MOST_LOADED, Store } from './index.js';

const PAGE_BYTES = 4096;
const KEYS = 1600;

for (const [where, firstPage] of [
  ['low', 1],
  ['high', 2 ** 34 / PAGE_BYTES - 50],
] as const) {
  test(`the entries of keys are loaded wherever they are in their chains, at ${where} addresses`, () => {
    const sizes = { maxBytes: 2 ** 22, pageBytes: PAGE_BYTES, firstPage };
    const store = new Store({ ...sizes, hash: new KeyHash(1, 2), random: new Random(5) });
    const keys = Array.from({ length: KEYS }, (_, i) => Block.of(`key:${1000 + i}`));
    const value = Block.ofLength(3000);
    // Every fifth key is missing, and some values are in fragments.
    for (const [i, key] of keys.entries())
      if (i % 5 > 0) store.set(0, key, 0, 8, value, 0, i % 7 === 0 ? 3000 : i % 400, 0);
    const loaded = new Set<number>();
    vi.spyOn(Arena.prototype, 'read').mockImplementation(function (
      this: Arena,
      refs: Int32Array,
      count: number,
    ) {
      assert.ok(count <= refs.length);
      for (const ref of refs.subarray(0, count)) {
        assert.notEqual(this.wordsOf(ref)[this.wordAt(ref)], undefined, 'the address is in the store');
        loaded.add(ref);
      }
      return 0;
    });
    for (let first = 0; first < KEYS; first += MOST_LOADED) {
      const batch = keys.slice(first, first + MOST_LOADED);
      loaded.clear();
      store.load(
        Int32Array.from(batch, (key) => store.hashOf(0, key, 0, 8)),
        batch.length,
      );
      for (const key of batch) {
        const ref = store.find(0, key, 0, 8);
        assert.ok(ref === 0 || loaded.has(ref));
      }
    }
  });
}

test('the entries that new keys will move to another bucket are loaded, and no others', () => {
  const sizes = { maxBytes: 2 ** 22, pageBytes: PAGE_BYTES };
  const store = new Store({ ...sizes, hash: new KeyHash(1, 2), random: new Random(5) });
  const keys = Array.from({ length: KEYS + MOST_LOADED }, (_, i) => Block.of(`key:${1000 + i}`));
  for (const key of keys.slice(0, KEYS)) store.set(0, key, 0, 8, key, 0, 0, 0);
  const loaded: number[] = [];
  vi.spyOn(Arena.prototype, 'read').mockImplementation((refs: Int32Array, count: number) =>
    loaded.push(...refs.subarray(0, count)),
  );
  store.loadForInserts(MOST_LOADED);
  // The index has a bucket for each key, and splits those from KEYS - 1024 on.
  const isSplit = (key: Block): boolean => {
    const bucket = store.hashOf(0, key, 0, 8) & 1023;
    return bucket >= KEYS - 1024 && bucket < KEYS - 1024 + MOST_LOADED;
  };
  const expected = keys
    .slice(0, KEYS)
    .filter(isSplit)
    .map((key) => store.find(0, key, 0, 8));
  assert.ok(expected.length > 0);
  assert.deepEqual(loaded.sort(), expected.sort());
});
