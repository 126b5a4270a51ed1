import assert from 'node:assert/strict';
import { test } from 'vitest';
import { Random } from '../../base/index.js';
import { hostTime, type TimeSource } from '../../engines/time/time-source.js';
import { jsonSerializer } from '../../engines/values/serializer.js';
import { Events } from '../observe/events.js';
import { HotKeyTracker } from './hot-key-events.js';
import { NearValues } from './near-values.js';
import { MAX_REPORTED_KEYS } from './used-keys.pure.js';

const DEADLINE_MS = 200;
const times = { node: 0, freshMs: 60_000, loadMs: 0, refreshes: false };

test('a process that was paused between two events does not receive expired values', async () => {
  let nowMs = 1_000;
  const time = { ...hostTime, now: () => nowMs, leaseNow: () => nowMs };
  const near = new NearValues(
    { maxBytes: 65_536, ttlMs: 1_000, leasedTtlMs: 1_000, copy: false, keys: 'all' as const },
    jsonSerializer,
    time,
    new Random(1),
    DEADLINE_MS,
  );
  const shared = near.share({ value: 1, data: undefined });
  near.enter('k', shared, { ...times, sentMs: nowMs }, near.stamp());
  assert.equal(await near.get('k', 'getOrLoad'), 1);
  // The process is paused while it waits for the next event, so no timer runs.
  await new Promise((resolve) => process.nextTick(() => queueMicrotask(() => setImmediate(resolve))));
  nowMs += 1_500;
  assert.equal(near.get('k', 'getOrLoad'), undefined);
});

test('a loop that keeps reading a hot key still yields to the event loop', async () => {
  const world = { nowMs: 1_000, ends: [] as (() => void)[] };
  const time: TimeSource = {
    now: () => world.nowMs,
    later: () => ({ cancel: () => {} }),
    endOfEvent: (run) => world.ends.push(run),
  };
  const hot = new HotKeyTracker({ prefix: '' }, new Events(), time, new Random(1));
  const options = { maxBytes: 65_536, ttlMs: 60_000, leasedTtlMs: 60_000, copy: false, keys: 'hot' as const };
  const near = new NearValues(options, jsonSerializer, time, new Random(1), DEADLINE_MS, hot);
  for (let i = 0; i < 100; i++) near.askedAt('k');
  near.enterRead('k', { value: 1, data: undefined }, { ...times, sentMs: world.nowMs }, near.stamp());
  for (let event = 0; event < 3; event++) {
    let reads = 0;
    while (near.get('k', 'getOrLoad') !== undefined) {
      assert.ok(++reads < 2_000, 'the loop eventually reads from the server');
      world.nowMs += 0.01;
    }
    assert.ok(reads > 900, `the near cache answered ${reads} reads`);
    for (const end of world.ends.splice(0)) end();
  }
});

/** Creates a near cache that holds the hot key `k` under a read lease of 500 ms. The current event never ends. */
function withHotKey(value: unknown) {
  const world = { nowMs: 1_000 };
  const time: TimeSource = { now: () => world.nowMs, later: () => ({ cancel: () => {} }) };
  const hot = new HotKeyTracker({ prefix: '' }, new Events(), time, new Random(1));
  const options = {
    maxBytes: 8 * 2 ** 20,
    ttlMs: 60_000,
    leasedTtlMs: 60_000,
    copy: false,
    keys: 'hot' as const,
  };
  const near = new NearValues(options, jsonSerializer, time, new Random(1), DEADLINE_MS, hot);
  near.trust(0, world.nowMs, world.nowMs + 500);
  for (let i = 0; i < 100; i++) near.askedAt('k');
  near.enterRead('k', { value, data: undefined }, { ...times, sentMs: world.nowMs }, near.stamp());
  return { world, near };
}

test('a hot key is not served after synchronous code has outlasted its read lease', async () => {
  const { world, near } = withHotKey(1);
  assert.equal(await near.get('k', 'getOrLoad'), 1);
  world.nowMs += 600;
  assert.equal(near.get('k', 'getOrLoad'), undefined);
});

test('a hot value that consists of many small objects is cached', async () => {
  const value = Array.from({ length: 12_000 }, (_, id) => ({ id, name: `user ${id}` }));
  const { near } = withHotKey(value);
  assert.deepEqual(await near.get('k', 'getOrLoad'), value);
});

test('values in the near cache are deeply immutable with any serializer', () => {
  const decode = (data: string | Uint8Array): unknown => new Map([['made of', { text: data }]]);
  const serializers = [jsonSerializer, { ...jsonSerializer, name: 'maps', decode }];
  for (const serializer of serializers) {
    const options = { maxBytes: 65_536, ttlMs: 1_000, leasedTtlMs: 1_000, copy: false, keys: 'all' as const };
    const near = new NearValues(options, serializer, hostTime, new Random(1), DEADLINE_MS);
    const value = serializer.decode('{"deep":[{"list":[1]}]}');
    const shared = near.share({ value, data: undefined });
    assert.ok(shared !== undefined && shared.valueBytes > 0, serializer.name);
    const parts =
      value instanceof Map ? [value, ...value.values()] : [value, ...Object.values(value as object)];
    for (const part of parts) assert.ok(Object.isFrozen(part), serializer.name);
    if (value instanceof Map) assert.throws(() => value.set('another', 1), TypeError);
    if (serializer === jsonSerializer) continue;
    const bytes = { value: [new Uint8Array(1)], data: undefined };
    assert.ok(
      'copy' in Object(near.share(bytes)?.handle),
      'bytes cannot be frozen, so each reader gets a clone',
    );
  }
});

test('a near cache for all keys reports each hit once, without its key', () => {
  const options = { maxBytes: 65_536, ttlMs: 60_000, leasedTtlMs: 60_000, copy: false, keys: 'all' as const };
  const near = new NearValues(options, jsonSerializer, hostTime, new Random(1), DEADLINE_MS);
  near.enterRead('k', { value: 1, data: undefined }, { ...times, sentMs: hostTime.now() }, near.stamp());
  for (const key of ['k', 'missing', 'k']) void near.get(key, 'get');
  const take = () => near.takeReads(0, 16, () => 0);
  assert.deepEqual([take(), take()], [[['', -2]], []]);
});

/** Creates a near cache for all keys, of which only node 1 grants read leases, and so takes reports of used keys. */
function withReportedNode() {
  const world = { nowMs: 1_000 };
  const time: TimeSource = {
    now: () => world.nowMs,
    later: () => ({ cancel: () => {} }),
    endOfEvent: queueMicrotask,
  };
  const options = { maxBytes: 2 ** 22, ttlMs: 5_000, leasedTtlMs: 60_000, copy: false, keys: 'all' as const };
  const near = new NearValues(options, jsonSerializer, time, new Random(1), DEADLINE_MS);
  near.trust(0, world.nowMs);
  near.trust(1, world.nowMs, Number.POSITIVE_INFINITY);
  const enter = (key: string, node: number) => {
    const facts = { ...times, node, freshMs: 100_000, sentMs: world.nowMs };
    near.enterRead(key, { value: 1, data: undefined }, facts, near.stamp());
  };
  /** Lets time pass, reads the keys, and returns the keys that the next heartbeat to node 1 reports. */
  const readAfter = async (ms: number, ...keys: string[]) => {
    world.nowMs += ms;
    await undefined;
    for (const key of keys) void near.get(key, 'get');
    return near.takeReads(1, 16, () => 1).flatMap(([key, hits]) => (hits === 0 ? [key] : []));
  };
  return { near, enter, readAfter };
}

test('a value stays for long only if its node is told every 5 s that it is in use', async () => {
  const { near, enter, readAfter } = withReportedNode();
  enter('without a read lease', 0);
  enter('used', 1);
  enter('idle', 1);
  assert.deepEqual(await readAfter(4_999, 'used'), []);
  assert.ok(near.has('without a read lease'));
  assert.deepEqual(await readAfter(1, 'used', 'used', 'without a read lease'), ['used']);
  assert.ok(!near.has('without a read lease'));
  assert.deepEqual(await readAfter(4_999, 'used'), []);
  assert.deepEqual(await readAfter(50_000, 'used', 'idle'), ['used', 'idle']);
  assert.deepEqual(await readAfter(1, 'used'), []);
  assert.ok(!near.has('used'));
});

test('keys that do not fit into a heartbeat go with the next one, unless they have left the near cache', async () => {
  const { near, enter, readAfter } = withReportedNode();
  const keys = Array.from({ length: MAX_REPORTED_KEYS + 500 }, (_, n) => `key ${n}`);
  for (const key of [...keys, 'deleted']) enter(key, 1);
  const first = await readAfter(5_000, ...keys, 'deleted');
  assert.ok(first.length < keys.length);
  near.invalidate('deleted');
  assert.deepEqual([...first, ...(await readAfter(250))], keys);
});

test('a node that reconnects without a read lease takes no reports', async () => {
  const { near, enter, readAfter } = withReportedNode();
  near.distrust(1);
  near.trust(1, 1_000);
  enter('k', 1);
  assert.ok(near.has('k'));
  await readAfter(5_000);
  assert.ok(!near.has('k'));
});
