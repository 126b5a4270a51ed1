import assert from 'node:assert/strict';
import { test } from 'vitest';
import { isIncarnation, isTooOld, lifeNumber, newIncarnation } from './index.js';

const lifeWith = (incarnation: string) => ({ node: 'n1', incarnation });

test('a new incarnation announces its level in a form that released nodes accept', () => {
  for (const random of [0, 0xab, 2 ** 32 - 1]) {
    const incarnation = newIncarnation(12, random);
    assert.ok(isIncarnation(incarnation), incarnation);
    assert.equal(lifeNumber(incarnation), 12);
    assert.match(incarnation, /^12-[0-9a-f]{8}02$/);
  }
});

test('a node that announces no level or level 1 is too old, whatever its random digits are', () => {
  for (const incarnation of ['1-a', '7-9f3a01c2', '100-ffffffff', '1-00000002', '7-9f3a01c201'])
    assert.ok(isTooOld(lifeWith(incarnation)), incarnation);
});

test('the nodes of the previous release and of later ones are not too old', () => {
  for (const incarnation of ['7-9f3a01c202', newIncarnation(1, 0), '7-9f3a01c21f', '7-9f3a01c202abcdef'])
    assert.ok(!isTooOld(lifeWith(incarnation)), incarnation);
});
