import assert from 'node:assert/strict';
import { test } from 'vitest';
import { ALL_VALUES } from '../../changes/interest.testkit.js';
import { ManualTime } from '../../connection/fake-server.testkit.js';
import { code } from '../../connection/staged-connection.testkit.js';
import { jsonSerializer } from '../../values/serializer.js';
import type { Answer } from '../answer.js';
import { type Payload, returnAnswer } from '../engine.js';
import { recordingListener } from '../recording-listener.testkit.js';
import { CacheMemory } from './cache-memory.js';
import { MemoryDriver } from './memory-driver.js';

const MIB = 2 ** 20;
const options = { serializer: jsonSerializer, leaseMs: 5_000 };

const payload = (value: unknown, ttlMs = 60_000): Payload => {
  const data = jsonSerializer.encode(value);
  return { data, ttlMs, freshMs: ttlMs, loadMs: 0, isAbsent: false };
};

function memoryAndEngine(maxBytes = MIB) {
  const time = new ManualTime();
  const memory = new CacheMemory({ maxBytes, time });
  const told: string[] = [];
  const listener = recordingListener(told);
  return { time, memory, told, listener, driver: new MemoryDriver(memory, options, listener) };
}

test('a tag expires after its last value, and is not reported as an invalidation', async () => {
  const { time, memory, told, listener, driver } = memoryAndEngine();
  new MemoryDriver(memory, { ...options, near: ALL_VALUES }, listener);
  await driver.put('k', { ...payload(1, 1_000), tags: ['tag'] });
  told.length = 0;
  time.advance(60_000);
  assert.equal(memory.store.count(0), 0);
  assert.deepEqual(told, ['invalidated k of 0']);
});

test('a memory that no cache uses any more stops its timer', async () => {
  const { time, memory, driver } = memoryAndEngine();
  await driver.put('k', payload(1, 10_000));
  driver.close();
  time.advance(60_000);
  assert.equal(memory.store.count(0), 1, 'nothing has removed the expired value');
});

test('expired entries are removed, and expired load leases wake their readers, even if no further call is made', async () => {
  const { time, memory, told, driver } = memoryAndEngine();
  const other = new MemoryDriver(memory, options, recordingListener([]));
  for (let i = 0; i < 10; i++) await driver.put(`k${i}`, payload(i, 1_000));
  assert.equal((await other.read('loading', 'lease', 0, returnAnswer)).status, 'load');
  assert.equal((await driver.read('loading', 'lease', 0, returnAnswer)).status, 'wait');
  time.advance(900);
  assert.equal(memory.store.count(0), 10);
  time.advance(4_000);
  assert.equal(memory.store.count(0), 0);
  assert.ok(!told.includes('woken loading'));
  time.advance(300);
  assert.ok(told.includes('woken loading'));
  assert.equal(memory.leases.records.count, 0);
  assert.equal(time.alive, 0, 'upkeep does not keep the process alive');
});

test('the least recently used entry is evicted when the memory is full', async () => {
  const { memory, driver } = memoryAndEngine();
  const value = 'x'.repeat(10_000);
  for (let i = 0; i < 300; i++) {
    await driver.put(`k${i}`, payload(value));
    await driver.read('k0', 'look', 0, returnAnswer);
  }
  assert.ok(memory.store.usedBytes + memory.leases.records.usedBytes <= MIB);
  const there: string[] = [];
  for (let i = 0; i < 300; i++) {
    if ((await driver.read(`k${i}`, 'look', 0, returnAnswer)).isThere) there.push(`k${i}`);
  }
  assert.ok(there.length > 50 && there.length < 110, `${there.length} are there`);
  assert.ok(there.includes('k0') && there.includes('k299') && !there.includes('k1'));
});

test('a value that is too large is refused, and its load lease is released', async () => {
  const { driver } = memoryAndEngine();
  const large = payload('x'.repeat(2 * MIB));
  await assert.rejects(driver.put('k', large), code('TOO_LARGE'));
  const { token } = await driver.read('k', 'lease', 0, returnAnswer);
  await assert.rejects(driver.fill('k', String(token), large), code('TOO_LARGE'));
  assert.equal((await driver.read('k', 'lease', 0, returnAnswer)).status, 'load');
  await assert.rejects(driver.read('k'.repeat(65_537), 'lease', 0, returnAnswer), code('TOO_LARGE'));
});

test('when there is no memory left for load leases, a reader gets no token, and is told when to ask again', async () => {
  const { memory, driver } = memoryAndEngine();
  let answer: Answer;
  let leases = 0;
  do {
    answer = await driver.read(`k${leases++}`, 'lease', 0, returnAnswer);
    assert.equal(answer.status, 'load');
  } while (answer.token !== undefined && leases < 1_000);
  assert.ok(leases > 50 && leases < 1_000, `${leases} leases`);
  assert.equal(answer.leaseMs, 50);
  assert.ok(memory.leases.records.usedBytes <= memory.maxBytes / 16);
});

test('a listener may use the memory from within a notification', async () => {
  const { memory, driver: loader } = memoryAndEngine();
  const answers: Promise<Answer>[] = [];
  const order: string[] = [];
  const waiter: MemoryDriver = new MemoryDriver(
    memory,
    { ...options, near: ALL_VALUES },
    {
      ...recordingListener(order),
      onLoadFinished: (key) => {
        order.push('woken');
        answers.push(
          waiter.read(key, 'lease', 0, returnAnswer),
          waiter.beginWrite('other').then(() => waiter.read(key, 'lease', 0, returnAnswer)),
        );
      },
    },
  );
  const { token } = await loader.read('k', 'lease', 0, returnAnswer);
  await waiter.read('k', 'lease', 0, returnAnswer);
  order.length = 0;
  assert.equal(await loader.fill('k', String(token), payload('v')), true);
  assert.deepEqual(
    (await Promise.all(answers)).map(({ status, value }) => [status, value]),
    [
      ['hit', 'v'],
      ['hit', 'v'],
    ],
  );
  assert.deepEqual(order.slice(0, 3), ['woken', 'stamp', 'invalidated k of 0']);
});

test('an invalid size is refused', () => {
  for (const maxBytes of [0, 1_000, MIB - 1, 1.5 * MIB + 0.5, 2 ** 50, Number.NaN]) {
    assert.throws(
      () => new CacheMemory({ maxBytes }),
      /maxBytes must be an integer from 1048576 to \d+ bytes, but is /,
    );
  }
  assert.equal(new CacheMemory({ maxBytes: '2mb' }).maxBytes, 2 * MIB);
});
