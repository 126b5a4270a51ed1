import assert from 'node:assert/strict';
import { test } from 'vitest';
import { Random, type RandomSource } from '../../base/index.js';
import { jitteredTtl, TTL_JITTER } from './jitter.pure.js';

/** Creates a random source that always returns `word`. The smallest possible word is 0, and the largest is 2^32 - 1. */
const always = (word: number): RandomSource => ({ uint32: () => word, below: () => 0 });
const least = always(0);
const most = always(2 ** 32 - 1);

test('jitter only shortens a TTL, by a uniformly distributed amount', () => {
  assert.equal(jitteredTtl(1000, 0.1, least), 1000);
  assert.equal(jitteredTtl(1000, 0.1, most), 900);
  assert.equal(jitteredTtl(1000, 0, most), 1000);
  assert.equal(jitteredTtl(1, 1, most), 1);
  assert.equal(jitteredTtl(0.25, 1, most), 0.25);
  assert.equal(jitteredTtl(Number.POSITIVE_INFINITY, TTL_JITTER, most), Number.POSITIVE_INFINITY);
  const random = new Random(1);
  const tenths = new Array<number>(10).fill(0);
  for (let i = 0; i < 10_000; i++) {
    tenths[Math.min(9, Math.floor((1_000_000 - jitteredTtl(1_000_000, 0.1, random)) / 10_000))]++;
  }
  for (const count of tenths) assert.ok(count > 850 && count < 1150, `${tenths}`);
});

test('rejects a TTL that is not positive and a jitter that is not between 0 and 1', () => {
  for (const ttlMs of [0, -1, Number.NaN])
    assert.throws(() => jitteredTtl(ttlMs, 0.1, least), /TTL must be greater than 0 ms/);
  for (const jitter of [-0.1, 1.1, Number.NaN])
    assert.throws(() => jitteredTtl(1, jitter, least), /jitter must be between 0 and 1/);
});
