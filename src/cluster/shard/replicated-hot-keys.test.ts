import assert from 'node:assert/strict';
import { test } from 'vitest';
import { testRule } from '#test/sim/mutants/rule.testkit.js';
import { SharedKeys } from './replicated-hot-keys.js';

const HOT = new Set(['k']);
const COLD = new Set<string>();
const at = (offset: number, confirmed = offset, epoch = 1) => ({ epoch, offset, confirmed });

testRule(
  ['hot-writes-alone', 'hot-before-replicated'],
  'writes of a hot key wait at once, and it is readable when the replicas have the earlier ones',
  () => {
    const shared = new SharedKeys();
    assert.equal(shared.mayWait, false);
    assert.deepEqual(shared.update(HOT, at(7, 6), 0), []);
    assert.deepEqual([shared.mayWait, shared.mustWait('k'), shared.mustWait('other')], [true, true, false]);
    assert.deepEqual(shared.update(HOT, at(9, 7), 100), ['k']);
  },
);

testRule('cold-at-once', 'writes of a key that has cooled down wait for 5 s more', () => {
  const shared = new SharedKeys();
  shared.update(HOT, at(1), 0);
  assert.deepEqual(shared.update(COLD, at(1), 1_000), []);
  shared.update(COLD, at(1), 5_999);
  assert.deepEqual([shared.isHot('k'), shared.mustWait('k')], [false, true]);
  shared.update(COLD, at(1), 6_000);
  assert.equal(shared.mayWait, false);
});

testRule('former-hot-keys-forgotten', 'for 5 s after a takeover all writes wait', () => {
  const shared = new SharedKeys();
  shared.tookOver(1_000);
  shared.update(COLD, at(1), 5_999);
  assert.equal(shared.mustWait('any'), true);
  shared.update(COLD, at(1), 6_000);
  assert.equal(shared.mustWait('any'), false);
});

test('a key that is hot again while its writes still wait is readable at once, but not in another epoch', () => {
  const shared = new SharedKeys();
  shared.update(HOT, at(1), 0);
  shared.update(COLD, at(1), 100);
  assert.deepEqual(shared.update(HOT, at(5, 1), 200), ['k']);
  assert.deepEqual(shared.update(HOT, at(5, 1, 2), 300), []);
});

test('the keys of a former epoch wait for 5 s from when clients are told, however late that is', () => {
  const shared = new SharedKeys();
  shared.update(HOT, at(1), 0);
  shared.tookOver(100);
  shared.update(COLD, at(1, 1, 2), 3_000);
  shared.update(COLD, at(1, 1, 2), 7_999);
  assert.equal(shared.mustWait('k'), true);
});
