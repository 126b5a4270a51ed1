import assert from 'node:assert/strict';
import { test } from 'vitest';
import { verifyStamps } from './near-checks.testkit.js';
import { NearStamps } from './near-race-guard.pure.js';

test('invalidating a key also invalidates the stamps for other keys in its bucket', () => {
  const stamps = new NearStamps(1);
  const stamp = stamps.draw();
  assert.ok(stamps.isGood(stamp, 'a', 0));
  stamps.noteKey('b');
  assert.ok(!stamps.isGood(stamp, 'a', 0));
  assert.ok(stamps.isGood(stamps.draw(), 'a', 0));
  verifyStamps(stamps);
});

test('a stamp can be invalid for one node and valid for another', () => {
  const stamps = new NearStamps(64);
  const stamp = stamps.draw();
  stamps.noteNode(3);
  assert.ok(!stamps.isGood(stamp, 'a', 3));
  assert.ok(stamps.isGood(stamp, 'a', 2));
  stamps.noteAll();
  assert.ok(!stamps.isGood(stamp, 'a', 2));
});

test('all kinds of keys are spread evenly over the buckets', () => {
  const shapes: ((n: number) => string)[] = [
    (n) => `user:${n}`,
    (n) => `${n}:profile`,
    (n) => `/products/${n.toString(36)}.html`,
    (n) => String.fromCharCode(0x4e00 + n),
  ];
  for (const shape of shapes) {
    const stamps = new NearStamps(1024);
    const counts = new Uint32Array(1024);
    for (let n = 0; n < 16_384; n++) counts[stamps.bucketOf(shape(n))]++;
    // The average is 16 keys per bucket. With a random hash, the chance of more than 40 is about 1 in 100,000.
    assert.ok(Math.max(...counts) <= 40, `${shape(1)}: ${Math.max(...counts)} keys in a bucket`);
  }
});
