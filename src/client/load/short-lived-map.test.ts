import assert from 'node:assert/strict';
import { test } from 'node:test';
import fc from 'fast-check';
import { ShortLivedMap } from './short-lived-map.pure.js';

test('it agrees with a Map', () => {
  const step = fc.record({ key: fc.nat(3_000).map(String), isSet: fc.boolean() });
  fc.assert(
    fc.property(fc.array(step, { maxLength: 8_000, size: 'max' }), (steps) => {
      const [brief, map] = [new ShortLivedMap<number>(), new Map<string, number>()];
      for (const [at, { key, isSet }] of steps.entries()) {
        if (isSet) {
          brief.set(key, at);
          map.set(key, at);
        } else {
          brief.delete(key, -1);
          assert.equal(brief.get(key), map.get(key));
          brief.delete(key, at % 2 === 0 ? undefined : map.get(key));
          map.delete(key);
        }
        assert.equal(brief.get(key), map.get(key));
      }
      assert.deepEqual([...brief.keys()].sort(), [...map.keys()].sort());
      for (const [key, value] of map) assert.equal(brief.get(key), value);
    }),
    { numRuns: 20 },
  );
});
