import assert from 'node:assert/strict';
import fc from 'fast-check';
import { test } from 'vitest';
import { PendingCalls } from './pending-calls.js';

test('keeps calls in order when the ring buffer wraps around and grows', () => {
  const steps = fc.array(fc.integer({ min: -150, max: 150 }), { maxLength: 40 });
  fc.assert(
    fc.property(steps, (changes) => {
      const calls = new PendingCalls();
      const model: string[] = [];
      let next = 0;
      for (const change of changes) {
        for (let i = 0; i < change; i++) {
          const name = `c${next++}`;
          calls.push().command = name;
          model.push(name);
        }
        for (let i = 0; i > change && model.length > 0; i--) {
          assert.equal(calls.first?.command, model.shift());
          calls.shift();
        }
        assert.equal(calls.size, model.length);
        assert.deepEqual(
          model.map((_, place) => calls.at(place).command),
          model,
        );
      }
      if (model.length === 0) assert.equal(calls.first, undefined);
    }),
  );
});
