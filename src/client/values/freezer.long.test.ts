import assert from 'node:assert/strict';
import fc from 'fast-check';
import { test } from 'vitest';
import { Freezer } from './freezer.pure.js';

function isFrozenDeep(value: unknown): boolean {
  if (typeof value !== 'object' || value === null) return true;
  return Object.isFrozen(value) && Object.values(value).every(isFrozenDeep);
}

test('freezeJson gives the same result as freezeDeep, and does not change the contents of the value', () => {
  fc.assert(
    fc.property(fc.json(), (text) => {
      const [short, long] = [JSON.parse(text), JSON.parse(text)];
      assert.deepEqual(new Freezer().freezeJson(short), new Freezer().freezeDeep(long));
      assert.ok(isFrozenDeep(short) && isFrozenDeep(long));
      assert.deepEqual(short, JSON.parse(text));
    }),
    { numRuns: 500 },
  );
});
