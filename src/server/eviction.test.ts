import assert from 'node:assert/strict';
import { test } from 'vitest';
import { resolve } from './config/options.js';
import { DirectClient, encodeAll } from './dispatch/direct-client.testkit.js';
import { fixSeeds } from './fixed-seeds.testkit.js';
import { MetricsPage } from './http/metrics-page.js';
import { NodeRuntime } from './node-runtime.js';

/** The node has a fixed clock and fixed seeds, so that it samples the same keys in every run. */
function newNode(eviction: 'lru' | 's3fifo' = 'lru') {
  const clock = { wallMs: () => 1_800_000_000_000, monotonicMs: () => 0 };
  const restoreSeeds = fixSeeds(7);
  const node = new NodeRuntime(resolve({ eviction, clock }), 2 * 2 ** 20);
  restoreSeeds();
  const client = new DirectClient(node);
  return { node, client, send: (line: string) => client.send(encodeAll(line.split(' '))) };
}

test('the policy is set by an option or by CONFIG SET, under the names of Redis or its own', () => {
  const { send } = newNode('s3fifo');
  send('SET k v');
  assert.match(send('CONFIG GET maxmemory-policy'), /allkeys-lfu/);
  assert.match(send('OBJECT IDLETIME k'), /^-ERR An LFU maxmemory policy is selected/);
  assert.equal(send('CONFIG SET maxmemory-policy ALLKEYS-LRU'), '+OK\r\n');
  assert.equal(send('OBJECT IDLETIME k'), ':0\r\n');
  assert.match(
    send('CONFIG SET maxmemory-policy volatile-lfu'),
    /must be allkeys-lru, or allkeys-lfu for S3-FIFO/,
  );
  assert.match(send('INFO memory'), /maxmemory_policy:allkeys-lru/);
  assert.equal(send('CONFIG SET eviction S3-FIFO'), '+OK\r\n');
  assert.match(send('INFO eviction'), /eviction_policy:s3fifo\r\nmiss_curve_status:too_little_data\r\n\r\n$/);
  assert.throws(() => resolve({ eviction: 'lfu' as never }), /eviction must be lru or s3fifo, but is "lfu"/);
});

/** Reads more keys in a loop than fit, twice, and runs a command for each key in between. */
function estimateAfter(commandFor: (key: string) => string[], read = 'GET') {
  const { node, client, send } = newNode();
  const keys = Array.from({ length: 2500 }, (_, i) => `key:${i}`);
  const fill = (key: string) => ['LEASE.FILL', key, '*', 'v'.repeat(900), 'TAGS', '1', `tag:${key}`];
  for (const key of keys) client.send(encodeAll([read, key], fill(key)));
  for (const key of keys) client.send(encodeAll(commandFor(key)));
  for (const key of keys) client.send(encodeAll([read, key], fill(key)));
  const twice = Number(
    /miss_curve_lru:0\.5x=[\d.]+,1x=1\.000000,2x=([\d.]+),4x=/.exec(send('INFO eviction'))?.[1],
  );
  return { node, send, twice };
}

test('INFO and the metrics show the miss curve', () => {
  const { node, twice } = estimateAfter(() => ['PING']);
  assert.ok(Math.abs(twice - 0.5) < 0.05, String(twice));
  const metrics = new MetricsPage(node, () => ({ isReady: true })).text();
  assert.match(metrics, /^nuthatch_node_estimated_miss_ratio\{policy="lru",memory="1"\} 1$/m);
  assert.equal(metrics.match(/^nuthatch_node_estimated_miss_ratio/gm)?.length, 8);
});

test('the miss curve sees EXISTS, and keeps its reads after CONFIG RESETSTAT', () => {
  const { send, twice } = estimateAfter(() => ['PING'], 'EXISTS');
  assert.ok(Math.abs(twice - 0.5) < 0.05, String(twice));
  for (let i = 0; i < 1000; i++) send(i === 500 ? 'CONFIG RESETSTAT' : `GET other:${i}`);
  const reads = Number(/miss_curve_reads:(\d+)/.exec(send('INFO eviction'))?.[1]);
  assert.ok(Math.abs(reads - 6000) < 150, String(reads));
});

test('the miss curve sees deletes of keys and tags, also of those that the node has evicted', () => {
  for (const commandFor of [(key: string) => ['DEL', key], (key: string) => ['LEASE.DELTAG', `tag:${key}`]])
    assert.equal(estimateAfter(commandFor).twice, 1);
});
