import assert from 'node:assert/strict';
import { test } from 'vitest';
import { StalePrices } from './stale-prices.mjs';

test('a price is stale only if its version was replaced before the request began', () => {
  const prices = new StalePrices();
  const staleIn = (version, startMs) => {
    const before = prices.seen;
    prices.judge(
      [
        { id: 8, version: '1' },
        { id: 7, version },
      ],
      startMs,
    );
    return prices.seen - before;
  };
  prices.changed({ id: 7, priceCents: 200, previousVersion: '1' }, 50);
  assert.deepEqual([staleIn('1', 49), staleIn('1', 51), staleIn('2', 51)], [0, 1, 0]);
});
