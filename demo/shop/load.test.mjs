import assert from 'node:assert/strict';
import { once } from 'node:events';
import { createServer } from 'node:http';
import { describe, it } from 'node:test';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { customers, startLoad } from './load.mjs';
import { randomFrom, zipf } from './random.mjs';

const colors = Array.from({ length: 1000 }, (_, i) => ({ name: `${'abcdefghij'[i % 10]}${i} & more` }));

describe('the customers of the load', () => {
  it('request only pages that exist', () => {
    const next = customers(colors, randomFrom(1));
    for (let i = 0; i < 5_000; i++) {
      const url = new URL(next(), 'http://shop');
      const [, kind, what] = url.pathname.split('/');
      if (kind === 'products') assert.ok(Number(what) >= 1 && Number(what) <= colors.length, url.href);
      else if (kind === 'categories') assert.match(url.search, /^\?page=[1-4]$/);
      else assert.match(url.searchParams.get('q') ?? '', /^[a-j]\d[\d &]*$/);
    }
  });

  it('prefer the same products in every run', () => {
    const paths = (seed) => {
      const next = customers(colors, randomFrom(seed));
      return Array.from({ length: 3_000 }, next);
    };
    const first = paths(1);
    assert.deepEqual(paths(1), first);
    assert.notDeepEqual(paths(2), first);
    assert.ok(new Set(first).size < first.length / 2);
  });
});

describe('zipf', () => {
  it('draws each rank in proportion to 1 / (rank + 1)', () => {
    const count = 10;
    const draws = 100_000;
    const draw = zipf(count, randomFrom(3));
    const drawn = new Array(count).fill(0);
    for (let i = 0; i < draws; i++) drawn[draw()]++;
    const harmonic = drawn.reduce((sum, _, rank) => sum + 1 / (rank + 1), 0);
    for (const [rank, times] of drawn.entries()) {
      const expected = draws / (rank + 1) / harmonic;
      assert.ok(Math.abs(times - expected) < expected * 0.05, `rank ${rank}: ${times}, not ${expected}`);
    }
  });

  it('returns the only rank for a count of one', () => {
    assert.equal(zipf(1, () => 0.999_999)(), 0);
    assert.equal(zipf(3, () => 0)(), 0);
    assert.equal(zipf(3, () => 0.999_999_999)(), 2);
  });
});

describe('the prices that the load changes', () => {
  /** Loads a shop that shows the price `shown` of those that a product had. @param {(prices: number[]) => number | undefined} shown */
  async function loadUntilChange(shown) {
    /** @type {Map<string, number[]>} */
    const all = new Map();
    const shop = createServer(async (request, response) => {
      const [path = ''] = /^\/products\/\d+/.exec(request.url ?? '') ?? [];
      const prices = all.get(path) ?? [1];
      all.set(path, prices);
      let body = '';
      for await (const part of request) body += part;
      if (body !== '') prices.push(Math.round(JSON.parse(body).price * 100));
      response.end(JSON.stringify({ priceCents: shown(prices) }));
    }).listen(0, '127.0.0.1');
    await once(shop, 'listening');
    const { port } = /** @type {import('node:net').AddressInfo} */ (shop.address());
    const load = startLoad({ url: `http://127.0.0.1:${port}`, rate: 5_000, colors });
    while (load.checked === 0) await once(shop, 'request');
    load.stop();
    shop.closeAllConnections();
    shop.close();
    return load;
  }

  it('are counted as old if a later view shows the one before', async () => {
    const { oldSeen } = await loadUntilChange((prices) => prices[0]);
    assert.ok(oldSeen > 0);
  });

  it('are right in a shop that shows the last one', async () => {
    const { oldSeen, failed } = await loadUntilChange((prices) => prices.at(-1));
    assert.deepEqual([oldSeen, failed], [0, 0]);
  });
});

describe('the load of a new shop', () => {
  it('sends few requests at a time, and does not count skipped ones', async () => {
    let waiting = 0;
    let most = 0;
    // No request is answered.
    const shop = createServer(() => {
      waiting++;
      most = Math.max(most, waiting);
    }).listen(0, '127.0.0.1');
    await once(shop, 'listening');
    const { port } = /** @type {import('node:net').AddressInfo} */ (shop.address());
    const load = startLoad({ url: `http://127.0.0.1:${port}`, rate: 5_000, colors });
    // Ten times as many are due at once.
    while (most < 8) await nextTurn();
    load.stop();
    shop.closeAllConnections();
    shop.close();
    assert.deepEqual([most, load.skipped], [8, 0]);
  });
});
