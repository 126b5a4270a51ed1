import assert from 'node:assert/strict';
import fc from 'fast-check';
import { test } from 'vitest';
import { ShortLivedMap } from './short-lived-map.pure.js';

test('behaves like a Map for any sequence of sets and deletes', () => {
  const step = fc.record({ key: fc.nat(3_000).map(String), isSet: fc.boolean() });
  fc.assert(
    fc.property(fc.array(step, { maxLength: 8_000, size: 'max' }), (steps) => {
      const [shortLived, map] = [new ShortLivedMap<number>(), new Map<string, number>()];
      for (const [at, { key, isSet }] of steps.entries()) {
        if (isSet) {
          shortLived.set(key, at);
          map.set(key, at);
        } else {
          shortLived.delete(key, -1);
          assert.equal(shortLived.get(key), map.get(key));
          shortLived.delete(key, at % 2 === 0 ? undefined : map.get(key));
          map.delete(key);
        }
        assert.equal(shortLived.get(key), map.get(key));
      }
      assert.deepEqual([...shortLived.keys()].sort(), [...map.keys()].sort());
      for (const [key, value] of map) assert.equal(shortLived.get(key), value);
    }),
    { numRuns: 20 },
  );
});
