/** Batches over a cluster of three shards: how often keys are loaded, and how many requests the nodes get. */

import assert from 'node:assert/strict';
import { Socket } from 'node:net';
import { afterAll, beforeAll, test } from 'vitest';
import { type Cache, createCache } from '#layers/client';
import { startTestCluster, type TestCluster } from '#layers/testing';
import { PATIENT } from '../harness/patient-connection.js';
import { LONG_WRITE_LEASE_MS } from '../harness/write-lease.js';

let cluster: TestCluster;
const fleet: Cache[] = [];

beforeAll(async () => {
  cluster = await startTestCluster({ shards: 3, replicas: 0, writeLeaseMs: LONG_WRITE_LEASE_MS });
  for (let i = 0; i < 5; i++)
    fleet.push(createCache({ nodes: cluster.urls, connection: PATIENT, deadline: '10s', lease: '1m' }));
  await Promise.all(fleet.map((cache) => cache.ready()));
});
afterAll(async () => {
  await Promise.all(fleet.map((cache) => cache.close()));
  await cluster?.stop();
});

/** How many writes each server gets that contain a command, while `run` is under way. */
async function writesOf(command: string, run: () => Promise<unknown>): Promise<number[]> {
  const counts = new Map<number, number>();
  const { write } = Socket.prototype;
  Socket.prototype.write = function (this: Socket, ...args: Parameters<Socket['write']>): boolean {
    const port = this.remotePort ?? 0;
    if (Buffer.from(args[0]).includes(command)) counts.set(port, (counts.get(port) ?? 0) + 1);
    return write.apply(this, args);
  } as Socket['write'];
  try {
    await run();
  } finally {
    Socket.prototype.write = write;
  }
  return [...counts.values()];
}

test('batches of five callers that share most keys load each key once', async () => {
  const loaded: string[] = [];
  const load = async (keys: readonly string[]): Promise<Map<string, string>> => {
    loaded.push(...keys);
    await new Promise((resolve) => setImmediate(resolve));
    return new Map(keys.map((key) => [key, `value of ${key}`]));
  };
  const all = Array.from({ length: 90 }, (_, i) => `key:${i}`);
  const reads = fleet.map(async (cache, i) => {
    const keys = all.slice(i * 10, i * 10 + 50);
    assert.deepEqual(
      await cache.getOrLoadMany(keys, load),
      keys.map((key) => `value of ${key}`),
    );
  });
  await Promise.all(reads);
  assert.deepEqual(loaded.sort(), [...all].sort());
});

test('a batch is one request to each node', async () => {
  const [cache] = fleet as [Cache];
  // Commands of more than 2 KB are written in several parts, without waiting for answers.
  const keys = Array.from({ length: 30 }, (_, i) => `many:${i}`);
  const values = Object.fromEntries(keys.map((key) => [key, 1]));
  const noLoad = () => assert.fail('all is cached');
  assert.deepEqual(await writesOf('LEASE.FILL', () => cache.setMany(values)), [1, 1, 1]);
  assert.deepEqual(await writesOf('LEASE.GET', () => cache.getOrLoadMany(keys, noLoad)), [1, 1, 1]);
  assert.deepEqual(await writesOf('LEASE.GET', () => cache.getMany(keys)), [1, 1, 1]);
  assert.deepEqual(await writesOf('UNLINK', () => cache.deleteMany(keys)), [1, 1, 1]);
  const load = () => values;
  assert.deepEqual(await writesOf('LEASE.FILL', () => cache.getOrLoadMany(keys, load)), [1, 1, 1]);
});
