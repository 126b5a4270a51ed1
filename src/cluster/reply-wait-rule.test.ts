import assert from 'node:assert/strict';
import { test } from 'vitest';
import { testRule } from '#test/sim/mutants/rule.testkit.js';
import { replyWaitRule } from './reply-wait-rule.js';

const ackModes = ['primary', 'replica'] as const;

testRule('delete-of-one', 'an invalidation always waits for the replicas and for all near caches', () => {
  for (const ackWrites of ackModes)
    assert.deepEqual(replyWaitRule.waitsFor('invalidation', ackWrites), {
      replicas: 'always',
      nearCaches: 'all',
    });
});

testRule(
  ['writes-before-confirmation', 'hot-keys-not-awaited'],
  'a plain write waits for default near caches, and for the replicas only if they may serve the previous value',
  () => {
    assert.deepEqual(replyWaitRule.waitsFor('plain', 'primary'), {
      replicas: 'if-readable',
      nearCaches: 'default',
    });
  },
);

test("with ackWrites: 'replica', a plain write always waits for the replicas, but only for default near caches", () => {
  assert.deepEqual(replyWaitRule.waitsFor('plain', 'replica'), { replicas: 'always', nearCaches: 'default' });
});

test("a fill waits for nobody, even with ackWrites: 'replica'", () => {
  for (const ackWrites of ackModes)
    assert.deepEqual(replyWaitRule.waitsFor('fill', ackWrites), { replicas: 'never', nearCaches: 'none' });
});

test('the rule returns frozen constants, so it allocates nothing', () => {
  for (const kind of ['invalidation', 'fill', 'lock', 'plain'] as const) {
    for (const ackWrites of ackModes) {
      const waits = replyWaitRule.waitsFor(kind, ackWrites);
      assert.equal(replyWaitRule.waitsFor(kind, ackWrites), waits);
      assert.ok(Object.isFrozen(waits));
    }
  }
});
