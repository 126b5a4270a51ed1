import assert from 'node:assert/strict';
import { test } from 'vitest';
import { BoundedMap } from './bounded-map.js';

test('a full map drops the key that was set least recently, and only for a new key', () => {
  const map = new BoundedMap<string, number>(2).set('a', 1).set('b', 2).set('a', 3);
  assert.deepEqual([...map].join(' '), 'b,2 a,3');
  map.get('b');
  assert.deepEqual([...map.set('c', 4)].join(' '), 'a,3 c,4');
});
