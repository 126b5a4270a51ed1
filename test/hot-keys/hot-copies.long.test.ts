/** A key that all read is answered by all copies of its shard, and these never miss what was just written. */

import assert from 'node:assert/strict';
import { afterAll, beforeAll, test } from 'vitest';
import { type Cache, createCache } from '#layers/client';
import { startTestCluster, type TestCluster } from '#layers/testing';
import { RawConnection } from '../harness/connection.js';
import { LONG_WRITE_LEASE_MS } from '../harness/write-lease.js';

const KEY = 'famous';
const AT_ONCE = 50;
const PATIENCE_MS = 60_000;

let cluster: TestCluster;
let reader: Cache;

beforeAll(async () => {
  cluster = await startTestCluster({ shards: 1, replicas: 2, writeLeaseMs: LONG_WRITE_LEASE_MS });
  reader = createCache({ nodes: cluster.urls, near: false, deadline: '60s' });
  await reader.ready();
});

afterAll(async () => {
  reader.close();
  await cluster.stop();
});

/** How many reads each node has answered since its start. */
async function readCounts(): Promise<number[]> {
  return Promise.all(
    cluster.urls.map(async (url) => {
      const connection = await RawConnection.open(Number(new URL(url).port));
      const info = String(await connection.call('INFO', 'commandstats'));
      connection.close();
      return Number(/cmdstat_lease\.get:calls=(\d+)/.exec(info)?.[1] ?? 0);
    }),
  );
}

async function readManyTimes(): Promise<unknown[]> {
  return Promise.all(Array.from({ length: AT_ONCE }, () => reader.getOrLoad(KEY, () => 0)));
}

test('all copies answer for a hot key, and show each write', async () => {
  const untilMs = performance.now() + PATIENCE_MS;
  for (let before = await readCounts(); ; ) {
    for (let round = 0; round < 50; round++) await readManyTimes();
    const now = await readCounts();
    const reads = now.map((count, node) => count - (before[node] as number));
    before = now;
    const share = Math.max(...reads) / reads.reduce((sum, count) => sum + count, 0);
    if (share < 0.4) break;
    assert.ok(performance.now() < untilMs, `the copies still have ${reads} reads`);
  }
  // A plain write, which is usually acknowledged by the primary alone.
  const writer = await RawConnection.open(Number(cluster.primaryOf(KEY).address.split(':')[1]));
  try {
    for (let value = 1; value <= 100; value++) {
      assert.equal(await writer.call('SET', KEY, String(value)), 'OK');
      assert.deepEqual(new Set(await readManyTimes()), new Set([value]));
    }
  } finally {
    writer.close();
  }
});
