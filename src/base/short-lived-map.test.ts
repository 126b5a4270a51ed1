import assert from 'node:assert/strict';
import fc from 'fast-check';
import { test } from 'vitest';
import { ShortLivedMap } from './short-lived-map.js';

test('behaves like a Map for any sequence of sets and deletes', () => {
  const step = fc.record({ key: fc.nat(100).map(String), isSet: fc.boolean() });
  fc.assert(
    fc.property(fc.array(step, { maxLength: 2_000, size: 'max' }), (steps) => {
      const [shortLived, map] = [new ShortLivedMap<string, number>(), new Map<string, number>()];
      for (const [at, { key, isSet }] of steps.entries()) {
        if (isSet) {
          shortLived.set(key, at);
          map.set(key, at);
        } else {
          assert.equal(shortLived.delete(key), map.delete(key));
        }
        assert.equal(shortLived.get(key), map.get(key));
      }
      assert.deepEqual([shortLived.size, shortLived.keys()], [map.size, [...map.keys()]]);
      for (const [key, value] of map) assert.equal(shortLived.get(key), value);
    }),
    { numRuns: 20 },
  );
});
