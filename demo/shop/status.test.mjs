import assert from 'node:assert/strict';
import { describe, it } from 'vitest';
import { figuresOf } from './figures.mjs';
import { Latencies } from './latencies.mjs';
import { statusLine, statusLines } from './status.mjs';

/** @param {number} times multiplies the counts of the cache */
function figures(times, { failures = 0, load = undefined, hot = [], failover = null } = {}) {
  const latencies = new Latencies();
  latencies.add(1.234);
  const counts = { nearHits: 50, hits: 30, staleHits: 10, misses: 8, around: 2, near: {}, hot };
  const cache = Object.fromEntries(
    Object.entries(counts).map(([name, value]) => [name, typeof value === 'number' ? value * times : value]),
  );
  return figuresOf({
    cacheUrls: ['redis://127.0.0.1:6379'],
    database: 'PGlite in this process',
    products: 4909,
    cache,
    queries: { reads: 10 * times, latencies },
    shop: {
      url: 'http://127.0.0.1:8080',
      reads: 100 * times,
      requests: 110 * times,
      failures,
      priceChanges: times,
      stalePrices: { seen: 0 },
      latencies,
    },
    load,
    failover,
  });
}

describe('the figures', () => {
  it('count the saved queries', () => {
    const { hitRatio, queries } = figures(1);
    assert.equal(hitRatio, 90 / 98);
    assert.deepEqual([queries.run, queries.saved], [10, 90]);
  });
});

describe('the status', () => {
  const plain = { columns: 90, color: false };

  it('shows the sources of the last reads', () => {
    const lines = statusLines(figures(3), figures(1), 2, plain);
    const row = (label) => lines.find((line) => line.includes(label)) ?? '';
    assert.match(row('near'), /^ {2}near {6}█{15}░{15} {2}50\.0% {2}pages that are read often$/);
    assert.match(row('node'), /█{12}░{18} {2}40\.0% {2}redis:\/\/127\.0\.0\.1:6379$/);
    assert.match(row('database'), /█{3}░{27} {2}10\.0% {2}270 of 300 queries saved$/);
    assert.match(row('answers'), /110\/s +p50 1\.23 ms, p99 1\.23 ms$/);
    assert.match(row('queries   '), /10\/s/);
    assert.ok(!lines.some((line) => line.includes('trouble')));
    assert.ok(
      statusLines(figures(3, { failures: 7 }), undefined, 2, plain)
        .at(-1)
        ?.includes('7 requests failed'),
    );
  });

  it('fits into 80 columns', () => {
    const cacheUrls = Array.from({ length: 6 }, (_, i) => `redis://127.0.0.1:${27_300 + i}`);
    const text = statusLines({ ...figures(3), cacheUrls }, undefined, 1, { columns: 80, color: false }).join(
      '\n',
    );
    assert.match(text, /read often\n.*redis:\/\/127\.0\.0\.1:27300 and 5 more\n.*queries saved\n/);
  });

  it('shows who answers the reads of a famous product', () => {
    const load = { famous: { id: 7, name: 'Sea Foam' } };
    const lineWith = (hot) =>
      statusLines(figures(1, { load, hot }), undefined, 1, plain).find((line) => line.includes('famous'));
    assert.equal(lineWith([]), '  famous    Sea Foam: it gets most of the requests');
    const hot = { key: 'product:7', hotMs: 1, nearPerSecond: 79.6, remotePerSecond: 1.2 };
    assert.equal(lineWith([hot]), '  famous    Sea Foam: 80 reads/s from the near cache, 1/s from the node');
  });

  it('shows what a failover has cost', () => {
    const shown = (counts) => {
      const failover = { shard: 2, requests: 1200, failed: 0, skipped: 0, checked: 9, oldSeen: 0, ...counts };
      const all = figures(1, { failover });
      return [statusLines(all, undefined, 1, { columns: 80, color: false }).at(-1), all.failover.text];
    };
    assert.deepEqual(shown({ isOver: false }), [
      '  failover  shard 2 so far: 0 of 1,200 requests failed, 0 stale prices seen',
      'Shard 2 is failing over. So far, 0 of 1,200 requests failed, and 0 stale prices were seen after 9 price changes.',
    ]);
    assert.deepEqual(shown({ isOver: true, failed: 7, oldSeen: 1, skipped: 3 }), [
      '  failover  shard 2: 7 of 1,200 requests failed, 1 stale price seen',
      "During shard 2's failover, 7 of 1,200 requests failed, and 1 stale price was seen after 9 price changes. " +
        'The customers skipped 3 requests, because the shop was too slow.',
    ]);
  });

  it('shows the nodes of a cluster as one source', () => {
    const figure = figures(1);
    const cluster = { ...figure, cacheUrls: ['redis://a:1', 'redis://a:2', 'redis://a:3'] };
    cluster.cache = { ...figure.cache, cluster: /** @type {any} */ ({}) };
    const lines = statusLines(cluster, undefined, 1, plain);
    assert.match(lines.find((line) => line.includes('cluster')) ?? '', /% {2}redis:\/\/a:1 and 2 more$/);
  });

  it('is narrower than the terminal, with and without color', () => {
    for (let columns = 1; columns <= 120; columns++) {
      const lines = statusLines(figures(3), undefined, Number.POSITIVE_INFINITY, { columns, color: false });
      for (const line of lines) assert.ok(line.length < Math.max(columns, 3), `${columns}: ${line}`);
      const colored = statusLines(figures(3), undefined, Number.POSITIVE_INFINITY, { columns, color: true });
      assert.deepEqual(
        colored.map((line) => line.replace(/\u001b\[\d+m/g, '')),
        lines,
      );
    }
  });

  it('is one line without a terminal', () => {
    assert.equal(
      statusLine(figures(3), figures(1), 2),
      'shop: 110 requests/s   90.0% hits   270 of 300 queries saved   answers p50 1.23 ms, p99 1.23 ms   ' +
        'queries p50 1.23 ms, p99 1.23 ms   3 prices changed, 0 stale prices seen',
    );
  });
});

describe('latencies', () => {
  it('are those of the last 2048', () => {
    const latencies = new Latencies();
    assert.equal(latencies.figures(), null);
    for (let i = 0; i < 2048; i++) latencies.add(1_000);
    for (let i = 1; i <= 2048; i++) latencies.add(i);
    assert.deepEqual(latencies.figures(), { p50: 1025, p99: 2028, max: 2048 });
  });
});
