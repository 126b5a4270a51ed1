import assert from 'node:assert/strict';
import { test } from 'vitest';
import { StalePrices } from './stale-prices.mjs';

test('a price is stale only if it was replaced before the request began, and has not come back', () => {
  const prices = new StalePrices();
  const staleIn = (priceCents, startMs) => {
    const before = prices.seen;
    prices.judge(
      [
        { id: 8, priceCents: 100 },
        { id: 7, priceCents },
      ],
      startMs,
    );
    return prices.seen - before;
  };
  prices.changed({ id: 7, priceCents: 200, previousCents: 100 }, 50);
  assert.deepEqual([staleIn(100, 49), staleIn(100, 51), staleIn(200, 51)], [0, 1, 0]);
  prices.changed({ id: 7, priceCents: 200, previousCents: 200 }, 55);
  prices.changing(7, 100);
  assert.deepEqual([staleIn(100, 60), staleIn(200, 60)], [0, 0]);
});
