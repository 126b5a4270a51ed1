import assert from 'node:assert/strict';
import { test } from 'vitest';
import { SlotIndex } from './slot-index.js';

/** An index that has grown large, so that it has as many Maps as `maxEntries` allows, and is empty again. */
function grown<K>(maxEntries: number): SlotIndex<K> {
  const index = new SlotIndex<K>(maxEntries);
  for (let n = 0; n < 40_000; n++) index.set(n as K, n);
  index.clear();
  return index;
}

function largestMap<K>(index: SlotIndex<K>): number {
  return Math.max(...index['maps'].map((map) => map.size));
}

test('an index that grows is split into many Maps, also during an iteration', () => {
  const index = new SlotIndex<number>(1_000_000);
  for (let n = 0; n < 1000; n++) index.set(n, n + 1);
  assert.equal(largestMap(index), 1000);
  const entries = index.entries();
  assert.deepEqual(entries.next().value, [0, 1]);
  for (let n = 1000; n < 40_000; n++) index.set(n, n + 1);
  assert.ok(largestMap(index) < 4000, `${largestMap(index)} keys in one Map`);
  for (let n = 0; n < 40_000; n++) assert.equal(index.get(n), n + 1);
  index.delete(1);
  index.set(2, 50_000);
  const rest = [...entries];
  assert.equal(rest.length, 998);
  assert.deepEqual(rest.slice(0, 2), [
    [2, 50_000],
    [3, 4],
  ]);
});

test('a key of any type finds its slot, in a single Map and in many', () => {
  for (const maxEntries of [10, 5_000_000]) {
    const index = grown<unknown>(maxEntries);
    const object = {};
    const keys = [
      '',
      'a',
      'user:1',
      'user:2',
      'x'.repeat(1000),
      0,
      -1,
      1.5,
      Number.NaN,
      2 ** 40,
      null,
      true,
      object,
      Symbol('s'),
      7n,
    ];
    for (const [at, key] of keys.entries()) index.set(key, at + 1);
    assert.deepEqual(
      keys.map((key) => index.get(key)),
      keys.map((_, at) => at + 1),
    );
    assert.equal(index.size, keys.length);
    assert.equal(new Set([...index.entries()].map(([, slot]) => slot)).size, keys.length);
    for (const key of keys) index.delete(key);
    assert.equal(index.size, 0);
    assert.equal(index.get(object), undefined);
  }
});

test('keys that are equal in one Map are also equal when there are many', () => {
  const index = grown<number>(5_000_000);
  const [otherNan] = new Float64Array(BigUint64Array.of(0x7ff8_0000_1234_5678n).buffer);
  index.set(Number.NaN, 1);
  assert.equal(index.get(otherNan), 1);
  assert.equal(index.get(-otherNan), 1);
  index.set(0, 2);
  assert.equal(index.get(-0), 2);
});

test('numbers and bigints are spread evenly over the Maps, whatever their distances', () => {
  const shapes: ((n: number) => number | bigint)[] = [
    (n) => n,
    (n) => n * 256,
    (n) => -n * 2 ** 16,
    (n) => n * 2 ** 40,
    (n) => n / 1000,
    (n) => 1_700_000_000_000 + n,
    (n) => BigInt(n),
    (n) => BigInt(n) * 256n,
    (n) => -BigInt(n) - 2n ** 80n,
  ];
  for (const shape of shapes) {
    // 16 Maps, of which each has a sixteenth at best.
    const index = grown<number | bigint>(1_000_000);
    const keys = 30_000;
    for (let n = 1; n <= keys; n++) index.set(shape(n), n);
    const share = largestMap(index) / keys;
    assert.ok(share < 0.08, `${shape(1)}, ${shape(2)}, ...: ${share} of all keys in one Map of 16`);
  }
});

test('an iteration visits entries that stay once, and ends although each visit adds keys', () => {
  for (const maxEntries of [10, 5_000_000]) {
    const index = grown<number>(maxEntries);
    for (let n = 0; n < 1000; n++) index.set(n, n + 1);
    const seen: number[] = [];
    for (const [key, slot] of index.entries()) {
      assert.equal(slot, key + 1);
      seen.push(key);
      assert.ok(seen.length <= 1000, 'there are not more visits than there were entries');
      for (let more = 0; more < 3; more++)
        index.set(1000 * seen.length + more, 1000 * seen.length + more + 1);
      if (seen.length % 3 === 0) index.delete(seen.length);
    }
    for (let n = 0; n < 1000; n++) {
      if (index.get(n) !== undefined) assert.equal(seen.filter((key) => key === n).length, 1, `${n}`);
    }
  }
});

test('keys that contain an id are spread over the Maps: evenly if the id is at the end, and well enough otherwise', () => {
  const shapes: [shape: (n: number) => string, mostOfAll: number][] = [
    [(n) => `user:${n}`, 0.15],
    [(n) => (n * 2654435761).toString(16).padStart(12, '0'), 0.15],
    [(n) => `/products/${n.toString(36)}.html`, 0.2],
    [(n) => `${n}:profile`, 0.3],
  ];
  for (const [shape, mostOfAll] of shapes) {
    // 16 Maps.
    const index = grown<string>(1_000_000);
    const keys = 30_000;
    for (let n = 0; n < keys; n++) index.set(shape(n), n);
    const share = largestMap(index) / keys;
    assert.ok(share < mostOfAll, `${shape(12345)}: ${share} of all keys in one Map of 16`);
  }
});
