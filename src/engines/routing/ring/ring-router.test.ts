import assert from 'node:assert/strict';
import { test } from 'vitest';
import { Random } from '../../../base/index.js';
import { ALL_VALUES } from '../../changes/interest.testkit.js';
import { code } from '../../connection/staged-connection.testkit.js';
import { type Engine, type EngineListener, returnAnswer } from '../../drivers/engine.js';
import { CacheMemory } from '../../drivers/memory/cache-memory.js';
import { MemoryDriver } from '../../drivers/memory/memory-driver.js';
import { NuthatchDriver } from '../../drivers/nuthatch/nuthatch-driver.js';
import { recordingListener } from '../../drivers/recording-listener.testkit.js';
import { ClientError } from '../../errors/errors.js';
import { hostTime } from '../../time/time-source.js';
import { jsonSerializer } from '../../values/serializer.js';
import { fixedSource } from '../engine-source.js';
import { HashRing } from './hash-ring.pure.js';
import { RingRouter } from './ring-router.js';

const ids = ['10.0.0.1:6379', '10.0.0.2:6379', '10.0.0.3:6379'];
const options = { serializer: jsonSerializer, leaseMs: 5_000, near: ALL_VALUES };
const keys = Array.from({ length: 60 }, (_, i) => `user:${i}`);
const payload = (value: unknown) => {
  const data = jsonSerializer.encode(value);
  return { data, ttlMs: 60_000, freshMs: 30_000, loadMs: 0, isAbsent: false };
};
/** Nothing listens on this port, so connections are refused. */
const DEAD_PORT = 1;

function routed(memories: ReadonlyMap<string, CacheMemory>, told: string[]): RingRouter {
  const make = (id: string, node: number, host: EngineListener): Engine => {
    const memory = memories.get(id);
    if (memory !== undefined) return new MemoryDriver(memory, { ...options, node }, host);
    return new NuthatchDriver({ port: DEAD_PORT, connectDeadlineMs: 1_000 }, { ...options, node }, host);
  };
  const nodes = ids.map((id) => ({ id }));
  return new RingRouter(
    { nodes, connect: (...args) => fixedSource(make(...args)), time: hostTime, random: new Random(1) },
    recordingListener(told),
  );
}

test('each key belongs to one node, and answers and invalidations carry the number of that node', async () => {
  const memories = new Map(ids.map((id) => [id, new CacheMemory({ maxBytes: 2 ** 20 })]));
  const ring = new HashRing(ids.map((id) => ({ id })));
  const told: string[] = [];
  const [engine, other] = [routed(memories, told), routed(memories, [])];
  await engine.ready();
  assert.deepEqual(told.splice(0), ['reachable 0', 'reachable 1', 'reachable 2']);
  for (const key of keys) await other.put(key, payload(key), 1_000);
  for (const key of keys) {
    const { value, node } = await engine.read(key, 'look', 1_000, returnAnswer);
    assert.deepEqual([value, ids[node]], [key, ring.pick(key)]);
  }
  const counts = ids.map((id) => memories.get(id)?.store.count(0) ?? 0);
  assert.ok(
    counts.every((count) => count > 5),
    `all nodes have some: ${counts}`,
  );
  told.length = 0;
  await other.remove('user:7', 1_000);
  assert.deepEqual(told, [`invalidated user:7 of ${ids.indexOf(ring.pick('user:7'))}`]);
  assert.equal(await engine.clear('user:', 1_000), keys.length - 1);
  assert.match(engine.description, /^3 nodes: 10\.0\.0\.1:6379, 10/);
  engine.close();
  other.close();
  await assert.rejects(engine.read('k', 'look', 1_000, returnAnswer), code('CLOSED'));
});

test('calls for the keys of a dead node fail with a retryable error, and the keys do not move to other nodes', async () => {
  const [dead, ...alive] = ids;
  const memories = new Map(alive.map((id) => [id, new CacheMemory({ maxBytes: 2 ** 20 })]));
  const ring = new HashRing(ids.map((id) => ({ id })));
  const engine = routed(memories, []);
  await engine.ready();
  const codes = new Set<string>();
  for (const key of keys) {
    const call = engine
      .put(key, payload(key), 1_000)
      .then(() => engine.read(key, 'look', 1_000, returnAnswer));
    if (ring.pick(key) !== dead) {
      assert.equal((await call).value, key);
      continue;
    }
    await assert.rejects(call, code('NOT_CONNECTED'));
    await assert.rejects(engine.read(key, 'look', 1_000, returnAnswer), (error) => {
      assert.ok(error instanceof ClientError && error.retryable);
      codes.add(error.code);
      return true;
    });
  }
  assert.deepEqual(codes, new Set(['NOT_CONNECTED', 'NODE_DOWN']), 'at last it is not even tried');
  await assert.rejects(engine.clear('user:', 1_000), code('NOT_CONNECTED'));
  for (const memory of memories.values()) assert.equal(memory.store.count(0), 0, 'the others have done it');
  engine.close();
});

test('if no node can be reached, the error says so', async () => {
  const engine = routed(new Map(), []);
  await assert.rejects(engine.ready(), (error: Error) => {
    assert.match(error.message, /^None of the servers is ready \(10\.0\.0\.1:6379, .*\)\. .*within 1000 ms/);
    return code('CONNECT_FAILED')(error);
  });
  engine.close();
});
