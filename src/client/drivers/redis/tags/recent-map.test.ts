import assert from 'node:assert/strict';
import { test } from 'node:test';
import { RecentMap } from './recent-map.js';

test('it keeps what was used last', () => {
  const map = new RecentMap<number>(3);
  assert.equal(map.isEmpty, true);
  for (let i = 0; i < 5; i++) map.set(`${i}`, i);
  assert.deepEqual([map.isEmpty, map.get('0')], [false, 0]);
  // 0, 3 and 4 are full.
  assert.deepEqual([map.get('1'), map.get('2'), map.get('3')], [undefined, undefined, 3]);
});

test('a replaced value does not return, nor does a deleted one', () => {
  const map = new RecentMap<number>(2);
  map.set('a', 1);
  map.set('b', 1);
  map.set('a', 2);
  assert.equal(map.get('a'), 2);
  assert.deepEqual([...map.values()].sort(), [1, 2]);
  map.delete('a');
  assert.equal(map.get('a'), undefined);
  map.delete('b');
  assert.equal(map.isEmpty, true);
});
