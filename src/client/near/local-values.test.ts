import assert from 'node:assert/strict';
import { test } from 'vitest';
import { hostTime, type TimeSource } from '../../engines/time/time-source.js';
import { jsonSerializer } from '../../engines/values/serializer.js';
import { NOT_KEPT } from './local-values.js';
import { stageOf } from './local-values.testkit.js';
import { MAX_REPORTED_KEYS } from './table/used-keys.pure.js';

const noTimer = () => ({ cancel: () => {} });

test('a process that was paused between two events does not receive expired values', async () => {
  let nowMs = 1_000;
  const { near, enter } = stageOf({ ttlMs: 1_000 }, { ...hostTime, now: () => nowMs, leaseNow: () => nowMs });
  near.trust(0, nowMs);
  enter('k', 1);
  assert.equal(await near.get('k', 'getOrLoad'), 1);
  // The process is paused while it waits for the next event, so no timer runs.
  await new Promise((resolve) => process.nextTick(() => queueMicrotask(() => setImmediate(resolve))));
  nowMs += 1_500;
  assert.equal(near.get('k', 'getOrLoad'), undefined);
});

/** Creates a default near cache that holds `k` under a read lease of 100 ms. An event lasts until `pass` is called. */
function withLease(value: unknown = 1) {
  const world = { nowMs: 1_000, ends: [] as (() => void)[] };
  const time: TimeSource = {
    now: () => world.nowMs,
    later: noTimer,
    endOfEvent: (run) => world.ends.push(run),
  };
  const stage = stageOf({ kind: 'working set', copy: true }, time);
  const pass = (ms: number): void => {
    for (const end of world.ends.splice(0)) end();
    world.nowMs += ms;
  };
  stage.near.trust(0, world.nowMs, world.nowMs + 100);
  assert.equal(stage.enter('k', value, { confirmer: stage.confirmer }), true);
  return { ...stage, world, pass };
}

test('a loop that keeps reading a key still yields to the event loop', () => {
  const { near, world, pass } = withLease();
  for (let event = 0; event < 3; event++) {
    let reads = 0;
    while (near.get('k', 'getOrLoad') !== undefined) {
      assert.ok(++reads < 2_000, 'the loop eventually waits for the server');
      world.nowMs += 0.01;
    }
    assert.ok(reads > 900, `the near cache answered ${reads} reads`);
    pass(0);
  }
});

test('a value is not served after synchronous code has outlasted its read lease', async () => {
  const { near, world, pass } = withLease();
  pass(95);
  assert.equal(await near.get('k', 'getOrLoad'), 1);
  world.nowMs += 5;
  assert.equal(near.get('k', 'getOrLoad'), undefined);
});

test('only a hit in the second half of a read lease renews it, and only once', () => {
  const { near, confirmer, world, pass } = withLease();
  const askedAfter = (ms: number, key: string): number => {
    pass(ms);
    void near.get(key, 'get');
    return confirmer.asked;
  };
  assert.deepEqual(
    [askedAfter(49, 'k'), askedAfter(1, 'other'), askedAfter(0, 'k'), askedAfter(40, 'k')],
    [0, 0, 1, 1],
  );
  near.trust(0, world.nowMs, world.nowMs + 100);
  assert.deepEqual([askedAfter(49, 'k'), askedAfter(1, 'k')], [1, 2]);
});

test('after its read lease, a value needs a confirmation from its own connection', () => {
  const { near, confirmer, pass } = withLease();
  pass(100);
  assert.equal(near.get('k', 'get'), undefined);
  assert.equal(confirmer.asked, 0);
  assert.notEqual(near.confirm('k', undefined), undefined);
  const takeWith = (by: typeof confirmer | undefined) =>
    near.take('k', { confirmer: by, leftMs: undefined }, 'get', undefined);
  assert.deepEqual(
    [takeWith(undefined), takeWith(stageOf({}).confirmer), takeWith(confirmer)],
    [NOT_KEPT, NOT_KEPT, 1],
  );
});

test('under a read lease, one reader of a value that is due for an early refresh goes to the server', () => {
  const { near, confirmer, enter, pass } = withLease();
  enter('due', 1, { confirmer, freshMs: 40, loadMs: 1_000_000, refreshes: true });
  pass(39);
  assert.deepEqual([near.get('due', 'getOrLoad'), near.confirm('due', undefined)], [undefined, undefined]);
  assert.notEqual(near.get('due', 'getOrLoad'), undefined);
});

test('the loss of trust ends a read lease, also for the values that enter later', () => {
  const { near, confirmer, enter } = withLease();
  near.distrust(0);
  assert.equal(enter('later', 2, { confirmer }), false);
  assert.deepEqual([near.has('k'), near.has('later'), near.get('later', 'get')], [false, true, undefined]);
});

test('a new connection with the same node number does not inherit the earlier values', () => {
  const { near, enter } = withLease();
  enter('other', 2, { confirmer: stageOf({}).confirmer });
  assert.equal(near.has('k'), false);
});

test('a value that its node does not track is not kept under its read lease', () => {
  const { near, enter } = withLease();
  enter('untracked', 2);
  assert.equal(near.has('untracked'), false);
});

test('a new value that cannot enter still replaces the previous one', () => {
  const { near, enter } = withLease();
  enter('k', 2);
  assert.equal(near.has('k'), false);
});

test('a value that consists of many small objects is cached', async () => {
  const value = Array.from({ length: 12_000 }, (_, id) => ({ id, name: `user ${id}` }));
  assert.deepEqual(await withLease(value).near.get('k', 'getOrLoad'), value);
});

test('shared values are deeply immutable with any serializer', () => {
  const decode = (data: string | Uint8Array): unknown => new Map([['made of', { text: data }]]);
  const serializers = [jsonSerializer, { ...jsonSerializer, name: 'maps', decode }];
  for (const serializer of serializers) {
    const { near } = stageOf({}, hostTime, serializer);
    const value = serializer.decode('{"deep":[{"list":[1]}]}');
    const shared = near.share('k', { value, data: undefined });
    assert.ok(shared !== undefined && shared.bytes > 0, serializer.name);
    const parts =
      value instanceof Map ? [value, ...value.values()] : [value, ...Object.values(value as object)];
    for (const part of parts) assert.ok(Object.isFrozen(part), serializer.name);
    if (value instanceof Map) assert.throws(() => value.set('another', 1), TypeError);
    if (serializer === jsonSerializer) continue;
    const bytes = { value: [new Uint8Array(1)], data: undefined };
    assert.ok(near.share('k', bytes)?.template, 'bytes cannot be frozen, so each reader gets a clone');
  }
});

test('each hit is reported once, and with its key only while that key is hot', () => {
  const { near, confirmer, enter } = withLease();
  enter('cold', 2, { confirmer });
  near.interest.wants('k', true);
  for (let i = 0; i < 100; i++)
    for (const key of i < 2 ? ['k', 'cold', 'missing'] : ['k']) void near.get(key, 'get');
  const take = () => near.takeUsage(0, () => 0);
  const { hotKeys, otherHits } = take();
  assert.deepEqual([hotKeys.length, hotKeys[0][0], hotKeys[0][1] + otherHits], [1, 'k', 102]);
  assert.deepEqual(take(), { hotKeys: [], otherHits: 0, usedKeys: [] });
});

/** Creates a near cache for all keys, of which only node 1 grants read leases, and so takes reports of used keys. */
function withReportedNode() {
  const world = { nowMs: 1_000 };
  const time: TimeSource = { now: () => world.nowMs, later: noTimer, endOfEvent: queueMicrotask };
  const stage = stageOf({ ttlMs: 5_000 }, time);
  const { near, confirmer } = stage;
  near.trust(0, world.nowMs);
  near.trust(1, world.nowMs, 1e9);
  const enter = (key: string, node: number) =>
    stage.enter(key, 1, { node, confirmer: node === 1 ? confirmer : undefined });
  /** Lets time pass, reads the keys, and returns the keys of the next report to node 1. */
  const readAfter = async (ms: number, ...keys: string[]) => {
    world.nowMs += ms;
    await undefined;
    for (const key of keys) void near.get(key, 'get');
    return near.takeUsage(1, () => 1).usedKeys.map(({ key }) => key);
  };
  return { near, stage, enter, readAfter };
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

test('keys that do not fit into a report go with the next one, unless they have left the near cache', async () => {
  const { near, enter, readAfter } = withReportedNode();
  const keys = Array.from({ length: MAX_REPORTED_KEYS + 500 }, (_, n) => `key ${n}`);
  for (const key of [...keys, 'deleted']) enter(key, 1);
  const first = await readAfter(5_000, ...keys, 'deleted');
  assert.ok(first.length < keys.length);
  near.invalidate('deleted');
  assert.deepEqual([...first, ...(await readAfter(250))], keys);
});

test('a node that reconnects without a read lease takes no reports', async () => {
  const { near, stage, readAfter } = withReportedNode();
  near.distrust(1);
  near.trust(1, 1_000);
  stage.enter('k', 1, { node: 1 });
  assert.ok(near.has('k'));
  await readAfter(5_000);
  assert.ok(!near.has('k'));
});
