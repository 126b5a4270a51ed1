import assert from 'node:assert/strict';
import { once } from 'node:events';
import { createServer } from 'node:http';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { describe, it } from 'vitest';
import { Failovers } from './failovers.mjs';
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

/** Sends traffic to a server that answers with `handle`, until the test has finished. */
async function loadOn(t, handle) {
  const shop = createServer(handle).listen(0, '127.0.0.1');
  await once(shop, 'listening');
  const load = startLoad({ url: `http://127.0.0.1:${shop.address().port}`, rate: 5_000, colors });
  t.onTestFinished(() => {
    load.stop();
    shop.closeAllConnections();
    shop.close();
  });
  return load;
}

async function until(isSo) {
  while (!isSo()) await nextTurn();
}

describe('the measurement of a failover', () => {
  it('counts the failed requests and the stale prices of that failover only', async (t) => {
    let status = 500;
    const load = await loadOn(t, (_, response) => response.writeHead(status).end());
    const failovers = new Failovers(load, 0);
    failovers.begin(1);
    load.countStale();
    await until(() => failovers.latest.failed > 0);
    status = 200;
    const first = await failovers.end(1);
    assert.deepEqual([first.failed, first.oldSeen, first.isOver], [load.failed, 1, true]);
    const final = { ...first };

    failovers.begin(2);
    await until(() => failovers.latest.checked > 0);
    const { shard, failed, oldSeen, requests } = await failovers.end(2);
    assert.deepEqual([shard, failed, oldSeen, requests > 0], [2, 0, 0, true]);
    assert.deepEqual(first, final);
    assert.equal(await failovers.end(3), undefined);
  });

  it('waits for a request that fails after the takeover', async (t) => {
    let stuck;
    const load = await loadOn(t, (_, response) =>
      stuck === undefined ? (stuck = response) : response.end(),
    );
    const failovers = new Failovers(load, 0);
    failovers.begin(1);
    await until(() => stuck !== undefined);
    const ended = failovers.end(1);
    const { sent } = load;
    await until(() => load.sent > sent + 20);
    stuck.destroy();
    assert.equal((await ended).failed, 1);
  });
});

describe('the load of a new shop', () => {
  it('sends few requests at a time, and does not count skipped ones', async (t) => {
    let waiting = 0;
    // No request is answered.
    const load = await loadOn(t, () => waiting++);
    // Ten times as many are due at once.
    await until(() => waiting >= 8);
    assert.deepEqual([waiting, load.skipped], [8, 0]);
  });
});
