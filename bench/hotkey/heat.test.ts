import assert from 'node:assert/strict';
import { test } from 'vitest';
import { heatOf } from './heat.js';
import type { Sample } from './node-loads.js';

const COPIES = 3;
const HEAT_MS = 2_000;
const END_MS = 10_000;

/** Samples of six nodes. `share`: of the key's reads, by node of its shard. */
function samples(share: (atMs: number) => readonly number[]): Sample[] {
  const reads = [0, 0, 0, 0, 0, 0];
  const all: Sample[] = [];
  for (let atMs = 0; atMs <= END_MS; atMs += 100) {
    all.push({ atMs, reads: [...reads], cpuMs: reads.map((count) => count / 100) });
    const isHot = atMs >= HEAT_MS;
    // 1,000 reads in 100 ms: 800 of the key, and the others of both shards.
    for (const primary of [0, COPIES]) reads[primary] = (reads[primary] ?? 0) + (isHot ? 100 : 500);
    if (isHot)
      for (const [node, part] of share(atMs).entries()) reads[node] = (reads[node] ?? 0) + 800 * part;
  }
  return all;
}

const times = { heatMs: HEAT_MS, endMs: END_MS, keyReadsPerSecond: 8_000, copies: COPIES };

test('near caches relieve the node', () => {
  const heat = heatOf(
    samples((atMs) => (atMs < 2_500 ? [1, 0, 0] : [0.001, 0, 0])),
    times,
  );
  assert.equal(heat.relievedMs, 600);
  assert.deepEqual([heat.calm[0]?.perSecond, heat.first[0]?.perSecond], [5_000, 9_000]);
  assert.equal(Math.round(heat.last[0]?.perSecond ?? 0), 1_008);
  assert.equal(heat.last[0]?.cpuShare.toFixed(3), '0.010');
  assert.ok(Math.abs(heat.fall - 1_000) < 1);
});

test('all copies share the reads', () => {
  const heat = heatOf(
    samples((atMs) => (atMs < 3_000 ? [1, 0, 0] : [0.3, 0.3, 0.4])),
    times,
  );
  assert.equal(heat.relievedMs, 1_100);
  assert.ok(Math.abs(heat.fall - 1 / 0.3) < 0.01);
  assert.ok(Math.abs(heat.spread - 1.2) < 0.01);
});

test('a short pause of the clients is no relief', () => {
  const heat = heatOf(
    samples((atMs) => (atMs === 4_000 || atMs === 9_900 ? [0, 0, 0] : [1, 0, 0])),
    times,
  );
  assert.equal(heat.relievedMs, undefined);
  assert.ok(heat.fall < 1.05);
  assert.equal(heat.spread, COPIES);
});
