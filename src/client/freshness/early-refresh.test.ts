import assert from 'node:assert/strict';
import { test } from 'vitest';
import { Random, type RandomSource } from '../../base/index.js';
import { drawRefreshAt, refreshesEarly, refreshLeadMs } from './early-refresh.pure.js';

/** Creates a random source that always returns `word`. The smallest possible word is 0, and the largest is 2^32 - 1. */
const always = (word: number): RandomSource => ({ uint32: () => word, below: () => 0 });
const least = always(0);
const most = always(2 ** 32 - 1);

test('the lead is the load time plus a fortieth of the TTL, and at most an eighth of the TTL', () => {
  assert.equal(refreshLeadMs(100, 10_000), 350);
  assert.equal(refreshLeadMs(0, 10_000), 250);
  assert.equal(refreshLeadMs(9_000, 10_000), 1_250);
});

test('a read always refreshes within two leads of the expiry, and never more than four leads before it', () => {
  assert.equal(refreshesEarly(700, 350, least), true);
  assert.equal(refreshesEarly(701, 350, least), false);
  assert.equal(refreshesEarly(1_400, 350, most), true);
  assert.equal(refreshesEarly(1_401, 350, most), false);
  assert.equal(refreshesEarly(0, 0, least), true);
  assert.equal(refreshesEarly(1, 0, most), false);
});

test('a read never refreshes in the first half of the TTL, or if the value does not expire', () => {
  const leadMs = refreshLeadMs(9_000, 10_000);
  assert.equal(refreshesEarly(5_001, leadMs, most), false);
  const forEver = Number.POSITIVE_INFINITY;
  assert.equal(refreshesEarly(forEver, 9_000, most), false);
  assert.equal(drawRefreshAt(forEver, 9_000, most), forEver);
});

test('before the last two leads, the probability of a refresh falls by a factor of e with each lead', () => {
  const random = new Random(2);
  for (const leads of [0.5, 1, 1.5]) {
    const draws = 20_000;
    let refreshes = 0;
    for (let i = 0; i < draws; i++) if (refreshesEarly(200 + leads * 100, 100, random)) refreshes++;
    const expected = draws * Math.exp(-leads);
    assert.ok(Math.abs(refreshes - expected) < 6 * Math.sqrt(expected), `${refreshes}, expected ${expected}`);
  }
});

test('a refresh time that is chosen once has the same distribution as the decision that is made per read', () => {
  assert.equal(drawRefreshAt(60_000, 350, least), 59_300);
  assert.equal(drawRefreshAt(60_000, 350, most), 58_600);
  const random = new Random(3);
  let sumMs = 0;
  for (let i = 0; i < 20_000; i++) sumMs += drawRefreshAt(60_000, 100, random);
  // This is the mean of an exponential distribution whose values are limited to 2.
  const mean = 60_000 - 200 - 100 * (1 - Math.exp(-2));
  assert.ok(Math.abs(sumMs / 20_000 - mean) < 5, `${sumMs / 20_000}, expected ${mean}`);
});
