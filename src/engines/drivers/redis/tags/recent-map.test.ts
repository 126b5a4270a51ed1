import assert from 'node:assert/strict';
import { test } from 'vitest';
import { RecentMap } from './recent-map.js';

test('the most recently used entries are kept', () => {
  const map = new RecentMap<number>(3);
  assert.equal(map.isEmpty, true);
  for (let i = 0; i < 5; i++) map.set(`${i}`, i);
  assert.deepEqual([map.isEmpty, map.get('0')], [false, 0]);
  // The keys 0, 3 and 4 have filled the young map, so the old one was dropped.
  assert.deepEqual([map.get('1'), map.get('2'), map.get('3')], [undefined, undefined, 3]);
});

test('a value that was replaced or deleted does not come back', () => {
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
