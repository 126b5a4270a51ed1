import assert from 'node:assert/strict';
import { test } from 'vitest';
import type { Reply } from '../../resp/index.js';
import { type NodeReading, readingOf, sampleOf, trafficBetween } from './node-reading.js';
import { RecentReads } from './recent-reads.js';

function reading(atMs: number, gets: number, latency: Record<string, number[]> = {}): NodeReading {
  const info = `keyspace_hits:${0.75 * gets}\r\nkeyspace_misses:${0.25 * gets}\r\nevicted_keys:${gets / 10}\r\nused_memory:100\r\ncmdstat_get:calls=${gets},usec=1\r\ncmdstat_info:calls=${atMs}\r\ncmdstat_cluster|status:calls=${atMs}\r\n`;
  const reply = Object.entries(latency).flatMap(([name, steps]): Reply[] => [
    Buffer.from(name),
    [Buffer.from('histogram_usec'), steps],
  ]);
  return readingOf({ info, latency: reply, hotKeys: null }, atMs);
}

const loadOf = (before: NodeReading, now: NodeReading, isPrimary = true) => ({
  reading: now,
  traffic: trafficBetween(before, now),
  isPrimary,
});

test('a sample adds up the traffic of all nodes without monitoring commands, and the memory of the primaries', () => {
  const [before, now] = [reading(1000, 400), reading(3000, 800)];
  const { operations, hitRatio, evictions, usedBytes } = sampleOf(
    [loadOf(before, now), loadOf(before, now, false)],
    0,
  );
  assert.deepEqual([operations, hitRatio, evictions, usedBytes], [400, 0.75, 20, 100]);
});

test('counters that were reset leave a gap instead of a spike', () => {
  const { operations, hitRatio, p99Us } = sampleOf([loadOf(reading(1000, 4000), reading(2000, 40))], 0);
  assert.deepEqual([operations, hitRatio, p99Us], [null, null, null]);
});

test('latency covers only the calls on data since the previous reading', () => {
  const before = reading(1000, 0, { get: [1056, 5000] });
  const now = reading(2000, 100, { get: [2, 90, 132, 100, 1056, 5100], info: [16_908, 1000] });
  const { medianUs, p99Us } = sampleOf([loadOf(before, now)], 0);
  assert.ok(medianUs !== null && medianUs > 1 && medianUs < 2.1, `${medianUs}`);
  assert.ok(p99Us !== null && p99Us > 66 && p99Us < 133, `${p99Us}`);
});

test('the hit ratio includes the reads that near caches have served', () => {
  const at = (seconds: number) => {
    const info = `keyspace_hits:${10 * seconds}\r\nkeyspace_misses:${5 * seconds}\r\nnear_cache_hits:${85 * seconds}\r\n`;
    return readingOf({ info, latency: null, hotKeys: null }, 1000 * seconds);
  };
  const { hitRatio, nearRatio } = sampleOf([loadOf(at(1), at(2))], 0);
  assert.deepEqual([hitRatio, nearRatio], [0.95, 0.85]);
});

/** Reads a node once a second, and returns the ratios of the last minute. `infoAt` returns its INFO. */
function lastMinuteAfter(seconds: number, infoAt: (second: number) => string) {
  const at = (second: number) =>
    readingOf({ info: infoAt(second), latency: null, hotKeys: null }, 1000 * second);
  const recent = new RecentReads();
  for (let i = 0; i < seconds; i++) recent.update([loadOf(at(i), at(i + 1))], 1000 * i);
  return recent.update([loadOf(at(seconds), at(seconds + 1))], 1000 * seconds);
}

test("the hit ratio of the last minute is that of the table of prefixes, even if this second's only read was a hit", () => {
  const infoAt = (second: number) => `keyspace_hits:${second}\r\nprefixes_total:hits=0.05,misses=0.09\r\n`;
  assert.deepEqual(lastMinuteAfter(1, infoAt), { hitRatio: 0.3571, nearRatio: null });
});

test('the hit ratio of the last minute includes near caches, and ends a minute after the last read', () => {
  const infoAt = (second: number) =>
    `near_cache_hits:${85 * Math.min(second, 10)}\r\nprefixes_total:hits=10,misses=5\r\n`;
  assert.deepEqual(lastMinuteAfter(5, infoAt), { hitRatio: 0.95, nearRatio: 0.85 });
  assert.notEqual(lastMinuteAfter(65, infoAt).hitRatio, null);
  assert.deepEqual(lastMinuteAfter(75, infoAt), { hitRatio: null, nearRatio: null });
});
