import assert from 'node:assert/strict';
import { test } from 'vitest';
import { nextStep } from './next-step.pure.js';

/** The digits are `isGranted`, `mayServeNow`, `mayWait` and `mayFallBack`. */
const STEPS = {
  bypass: ['0000'],
  wait: ['0010', '0011'],
  'serve stale': ['0001', '0100', '0101', '0110', '0111'],
  load: ['1000', '1001', '1010', '1011'],
  refresh: ['1100', '1101', '1110', '1111'],
};

test('each combination of facts after a miss leads to its step', () => {
  assert.equal(new Set(Object.values(STEPS).flat()).size, 16);
  for (const [step, rows] of Object.entries(STEPS)) {
    for (const row of rows) {
      const [isGranted, mayServeNow, mayWait, mayFallBack] = [...row].map((digit) => digit === '1');
      assert.equal(nextStep({ isGranted, mayServeNow, mayWait, mayFallBack }), step, row);
    }
  }
});
