import assert from 'node:assert/strict';
import { test } from 'vitest';
import { isIncarnation, lifeNumber, newIncarnation } from './index.js';

test('a new incarnation announces its level in a form that released nodes accept', () => {
  for (const random of [0, 0xab, 2 ** 32 - 1]) {
    const incarnation = newIncarnation(12, random);
    assert.ok(isIncarnation(incarnation), incarnation);
    assert.equal(lifeNumber(incarnation), 12);
    assert.match(incarnation, /^12-[0-9a-f]{8}02$/);
  }
});
