/** Tests the ways to see what a read did: `onOutcome`, the counters of named parts, and the tracing channel. */
import assert from 'node:assert/strict';
import { AsyncLocalStorage } from 'node:async_hooks';
import { channel, tracingChannel } from 'node:diagnostics_channel';
import { describe, type TestContext, test, vi } from 'vitest';
import { CacheWorld, Database, read, settle } from '../cache-world.testkit.js';
import { ClientError, type Outcome, type TracedRead } from '../index.js';
import { noOutcomes } from './outcomes.js';

const near = { maxBytes: '1mb' } as const;
const down = new ClientError('NOT_CONNECTED', 'down');

/** Makes a call, and returns the outcomes that it has reported by the time it settles. */
async function outcomesOf(
  call: (options: { onOutcome: (outcome: Outcome) => void }) => Promise<unknown>,
): Promise<string> {
  const outcomes: Outcome[] = [];
  await call({ onOutcome: (outcome) => outcomes.push(outcome) }).catch(() => {});
  return outcomes.join();
}

function subscribe(t: TestContext, event: string, listener: (read: TracedRead) => void): void {
  const events = channel(`tracing:nuthatch:read:${event}`);
  const onMessage = (message: unknown): void => listener(message as TracedRead);
  events.subscribe(onMessage);
  t.onTestFinished(() => events.unsubscribe(onMessage));
}

test('getOrLoad reports a load, a near hit, a hit, a stale value, an error and a bypass', async () => {
  const world = new CacheWorld();
  const [cache, other] = [world.cache({ near }), world.cache({ staleWhileRevalidate: '1h' })];
  const outcome = (of: typeof cache, key = 'k', loader = () => 1) =>
    outcomesOf((options) => of.getOrLoad(key, loader, options));
  assert.equal(await outcome(cache), 'load');
  await world.pass(0);
  assert.equal(await outcome(cache), 'near');
  assert.equal(await outcome(other), 'hit');
  await other.expire('k');
  assert.equal(await outcome(other), 'stale');
  assert.equal(await outcome(cache, 'failing', () => assert.fail()), 'error');
  world.failure = down;
  assert.equal(await outcome(other), 'bypass');
});

test('callers that use the load of another call report a wait, and one that aborts reports an error', async () => {
  const world = new CacheWorld();
  const [cache, other] = [world.cache(), world.cache()];
  const { load } = new Database(world);
  const controller = new AbortController();
  const calls = [cache, cache, other].map((one) =>
    outcomesOf((options) => one.getOrLoad('k', load, options)),
  );
  calls.push(outcomesOf((options) => cache.getOrLoad('k', load, { ...options, signal: controller.signal })));
  await world.pass(1);
  calls.push(outcomesOf((options) => other.getOrTicket('k', options)));
  controller.abort();
  assert.deepEqual(await read(world, Promise.all(calls)), ['load', 'wait', 'wait', 'error', 'wait']);
});

test('reads without a loader report a miss, a hit, a near hit, a stale value and a bypass', async () => {
  for (const method of ['get', 'has', 'getOrTicket'] as const) {
    const world = new CacheWorld();
    const cache = world.cache({ near, staleWhileRevalidate: '1h' });
    const outcome = () => outcomesOf((options) => cache[method]('k', options));
    const outcomes = [await outcome()];
    await cache.set('k', 1);
    outcomes.push(await outcome(), await outcome());
    await cache.expire('k');
    await cache.getOrTicket('k');
    outcomes.push(await outcome());
    world.failure = down;
    outcomes.push(await outcome());
    await cache.close();
    outcomes.push(await outcome());
    assert.deepEqual(outcomes, ['miss', 'hit', 'near', 'stale', 'bypass', 'bypass'], method);
  }
});

test('a batch reports each key, without the prefixes', async () => {
  const users = new CacheWorld().cache({ near, prefix: 'app:' }).part('user:');
  await users.setMany({ 1: 'a', 2: 'b' });
  await users.get(1);
  const seen: string[] = [];
  const onOutcome = (outcome: Outcome, key: string): void => void seen.push(`${key} ${outcome}`);
  await assert.rejects(users.getOrLoadMany([1, 2, 3, 4], () => ({ 3: 'c', 4: new Error() }), { onOutcome }));
  await users.getMany([2, 5], { onOutcome });
  assert.deepEqual(seen.sort(), ['1 near', '2 hit', '2 near', '3 load', '4 error', '5 miss']);
});

test('onOutcome runs in the async context of its own call, and must be a function', async () => {
  const cache = new CacheWorld().cache();
  const requests = new AsyncLocalStorage<number>();
  const seen: unknown[] = [];
  const onOutcome = (): void => void seen.push(requests.getStore());
  await Promise.all([1, 2].map((id) => requests.run(id, () => cache.getOrLoad('k', () => 1, { onOutcome }))));
  requests.disable();
  assert.deepEqual(seen, [1, 2]);
  await assert.rejects(cache.get('k', { onOutcome: 'X-Cache' as never }), {
    code: 'OPTIONS',
    message: /onOutcome must be a function that receives the outcome, but is "X-Cache"/,
  });
});

test('each read is counted under the nearest name of its part', async () => {
  const cache = new CacheWorld().cache({ near });
  const users = cache.part('user:', { name: 'users' });
  await users.getOrLoad(1, () => 1);
  await settle();
  await cache.part('user:', { name: 'users' }).get(1);
  await users.part('eu:').getMany([1, 2]);
  await users.part('admin:', { name: 'admins' }).has(1);
  await cache.get('user:1');
  assert.deepEqual(cache.stats().parts, {
    users: { ...noOutcomes(), load: 1, near: 1, miss: 2 },
    admins: { ...noOutcomes(), miss: 1 },
  });
  assert.throws(() => cache.part('p:', { name: '' }), {
    message: /name must be a string of 1 to 100 characters/,
  });
});

test('names beyond the limit are counted together', async () => {
  const warn = vi.spyOn(process, 'emitWarning').mockImplementation(() => {});
  const cache = new CacheWorld().cache();
  for (let id = 0; id < 150; id++) await cache.part('p:', { name: `tenant ${id}` }).get('k');
  const { parts } = cache.stats();
  assert.deepEqual([Object.keys(parts).length, parts['(other)'].miss], [101, 50]);
  assert.match(String(warn.mock.calls[0][0]), /at most 100 part names, so 'tenant 100'/);
});

describe('each event of the tracing channel is published, even if it is the only one with a subscriber', () => {
  for (const event of ['start', 'end', 'asyncStart', 'asyncEnd', 'error']) {
    test(event, async (t) => {
      const seen: TracedRead[] = [];
      subscribe(t, event, (read) => seen.push(read));
      const error = new Error('no database');
      const users = new CacheWorld().cache({ prefix: 'app:' }).part('user:', { name: 'users' });
      await assert.rejects(
        users.getOrLoad(7, () => Promise.reject(error)),
        error,
      );
      const outcomes = { ...noOutcomes(), error: 1 };
      const call = { operation: 'getOrLoad', prefix: 'app:user:', part: 'users', keys: [7] };
      assert.deepEqual(seen, [{ ...call, outcome: 'error', outcomes, error }]);
    });
  }
});

test('every read is traced once, with its worst outcome and its result', async (t) => {
  const cache = new CacheWorld().cache({ near });
  await cache.set('a', 1);
  const seen: unknown[] = [];
  subscribe(t, 'asyncEnd', ({ operation, outcome, result }) => seen.push([operation, outcome, result]));
  await cache.get('a');
  await cache.has('a');
  await cache.getMany(['b', 'a']);
  await cache.getOrLoadMany(['a', 'b'], () => ({ b: 2 }));
  await cache.getOrTicket('a');
  await assert.rejects(cache.getMany('a' as never), { code: 'ARGUMENT' });
  assert.deepEqual(seen, [
    ['get', 'hit', 1],
    ['has', 'near', true],
    ['getMany', 'miss', [undefined, 1]],
    ['getOrLoadMany', 'load', [1, 2]],
    ['getOrTicket', 'near', { value: 1, ticket: undefined }],
    ['getMany', undefined, undefined],
  ]);
});

test('a store that is bound to the channel reaches the loader', async (t) => {
  const reads = new AsyncLocalStorage<unknown>();
  const { start } = tracingChannel('nuthatch:read');
  start.bindStore(reads);
  t.onTestFinished(() => {
    start.unbindStore(reads);
  });
  const operation = await new CacheWorld()
    .cache()
    .getOrLoad('k', () => (reads.getStore() as TracedRead).operation);
  reads.disable();
  assert.equal(operation, 'getOrLoad');
});

test('tracing does not change which nested reads form a cycle', async (t) => {
  subscribe(t, 'start', () => {});
  const world = new CacheWorld();
  const cache = world.cache();
  const awaited = cache.getOrLoad('a', () => cache.getOrLoad('a', () => 1));
  await assert.rejects(read(world, awaited), { code: 'LOAD_CYCLE' });
  let inner: Promise<unknown> | undefined;
  const unawaited = cache.getOrLoad('b', () => {
    inner = cache.getOrLoad('b', () => 1);
    return world.after(10, () => 2);
  });
  assert.deepEqual([await read(world, unawaited), await inner], [2, 2]);
});
