import assert from 'node:assert/strict';
import { test } from 'vitest';
import {
  failedAnswer,
  hitAnswer,
  loadAnswer,
  missAnswer,
  refreshAnswer,
  staleAnswer,
  toLoad,
  waitAnswer,
  withStaleMs,
  withTags,
} from './answer.js';

const entry = { value: 'v', valueBytes: 3, ms: 40, loadMs: 5 };
const answers = [
  hitAnswer('v', 3, 40, 5, 7, 2),
  refreshAnswer(entry, 'token', 100, 7, 2),
  staleAnswer(entry, 100, 7, 2),
  loadAnswer('token', 100, 7, 2),
  waitAnswer(100, 7, 2),
  failedAnswer('boom', entry, 7, 2),
  failedAnswer('boom', undefined, 7, 2),
  missAnswer(7, 2),
];

test('every kind of answer has the same fields in the same order', () => {
  const fields =
    'status isThere value valueBytes ms loadMs token leaseMs holder error stamp node staleMs tags confirmer';
  for (const answer of answers)
    for (const variant of [
      answer,
      toLoad(answer, undefined),
      withStaleMs(answer, 9),
      withTags(answer, [], 8),
    ])
      assert.equal(Object.keys(variant).join(' '), fields);
});

test('withStaleMs, withTags and toLoad change only the fields that they are given', () => {
  for (const answer of answers) {
    assert.deepEqual(withStaleMs(answer, 9), { ...answer, staleMs: 9 });
    assert.deepEqual(withTags(answer, ['t'], 8), { ...answer, tags: ['t'], stamp: 8 });
    if (answer.token !== undefined)
      assert.deepEqual(toLoad(answer, 'other', answer.leaseMs), { ...answer, token: 'other' });
  }
});

test('toLoad asks for a load without a token, and keeps a stale entry', () => {
  assert.deepEqual(toLoad(waitAnswer(100, 7, 2, 9), undefined), loadAnswer(undefined, 0, 7, 2, 9));
  assert.deepEqual(
    toLoad(staleAnswer(entry, 100, 7, 2, 9), undefined),
    refreshAnswer(entry, undefined, 0, 7, 2, 9),
  );
});
