import assert from 'node:assert/strict';
import { test } from 'vitest';
import { allKeysPolicies } from '../store/index.js';
import { verifyStore } from '../store/store-checks.testkit.js';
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
    /must be allkeys-lru, volatile-lru, or allkeys-lfu for S3-FIFO/,
  );
  assert.match(send('INFO memory'), /maxmemory_policy:allkeys-lru/);
  assert.equal(send('CONFIG SET eviction S3-FIFO'), '+OK\r\n');
  assert.match(send('INFO eviction'), /eviction_policy:s3fifo\r\nmiss_curve_status:too_little_data\r\n\r\n$/);
  assert.throws(
    () => resolve({ eviction: 'lfu' as never }),
    /eviction must be lru.* s3fifo.* volatile-lru, but is "lfu"/,
  );
});

for (const policy of allKeysPolicies) {
  const LARGE = 'v'.repeat(700_000);
  /** Returns a node that must evict keys to store LARGE, and whose oldest key is the hash `session`. */
  const nearlyFullNode = () => {
    const { node, client, send } = newNode(policy);
    send(`HSET session user ${'v'.repeat(100_000)}`);
    send('EXPIRE session 60');
    for (let i = 0; i < 150; i++) send(`SET other:${i} ${'v'.repeat(10_000)}`);
    assert.equal(node.store.stats.evicted, 0);
    return { node, client, send };
  };

  test.each([
    ['MULTI', 'EXISTS session'],
    ['MULTI', 'HSET session first 1'],
    ['MULTI', 'TTL session', 'EVAL return 0'],
    ['WATCH session', 'MULTI'],
  ])(`a transaction does not evict a key that it has seen: %s, %s (${policy})`, (...commands) => {
    const { node, send } = nearlyFullNode();
    for (const command of [...commands, `APPEND other:149 ${LARGE}`, 'HSET session last 1', 'EXEC'])
      send(command);
    assert.equal(send('TTL session'), ':60\r\n');
    assert.ok(node.store.stats.evicted > 0);
    verifyStore(node.store);
  });

  test(`a script does not evict a key that it has seen, but a later command does (${policy})`, () => {
    const { client, send } = nearlyFullNode();
    const script = `
      redis.call('EXISTS', 'session')
      redis.call('SET', 'large', ARGV[1])
      return redis.call('EXISTS', 'session', 'other:60')`;
    assert.equal(client.send(encodeAll(['EVAL', script, '0', LARGE])), ':2\r\n');
    send(`SET later ${LARGE}`);
    assert.equal(send('EXISTS other:60'), ':0\r\n');
  });

  test(`a transaction that writes more than fits evicts its own keys (${policy})`, () => {
    const { node, send } = nearlyFullNode();
    send('MULTI');
    for (let i = 0; i < 4; i++) send(`APPEND large:${i} ${LARGE}`);
    send(`APPEND large:3 ${LARGE}`);
    assert.equal(send('EXEC'), `*5\r\n${':700000\r\n'.repeat(4)}:1400000\r\n`);
    verifyStore(node.store);
  });
}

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
