import assert from 'node:assert/strict';
import { AsyncLocalStorage } from 'node:async_hooks';
import { getEventListeners } from 'node:events';
import { test } from 'vitest';
import { ClientError, LoadShed } from '../../engines/errors/errors.js';
import type { Cache } from '../cache.js';
import { CacheWorld, Database, read, watch } from '../cache-world.testkit.js';

test('a cold key is loaded once for any number of callers in any number of processes', async () => {
  const world = new CacheWorld();
  const database = new Database(world, 300);
  const caches = Array.from({ length: 8 }, () => world.cache());
  const reads = caches.flatMap((cache) =>
    Array.from({ length: 200 }, () => watch(cache.getOrLoad('k', database.load))),
  );
  await world.pass(299);
  assert.ok(reads.every((one) => !one.done));
  await world.pass(5);
  assert.ok(
    reads.every((one) => one.value === 1),
    'every caller receives the value as soon as it is loaded',
  );
  assert.equal(database.queries, 1);
  const stats = caches.map((cache) => cache.stats());
  assert.equal(
    stats.reduce((sum, one) => sum + one.loads, 0),
    1,
  );
  assert.ok(stats.every((one) => one.loading === 0));
});

test('when the holder of a load lease dies, a waiting process starts loading immediately', async () => {
  const world = new CacheWorld();
  const database = new Database(world, 100);
  const [a, b] = [world.cache(), world.cache()];
  watch(a.getOrLoad('k', database.load));
  await world.pass(20);
  const waiter = watch(b.getOrLoad('k', database.load));
  await world.pass(20);
  a.close();
  await world.pass(101);
  assert.equal(waiter.value, 1);
  assert.equal(database.queries, 2);
});

test('a slow loader keeps its load lease by renewing it', async () => {
  const world = new CacheWorld();
  const [a, b] = [world.cache({ hardTimeout: '1h' }), world.cache({ waitTimeout: '1h' })];
  const slow = new Database(world, 60_000);
  const quick = new Database(world, 10);
  watch(a.getOrLoad('k', slow.load));
  await world.pass(100);
  const waiter = watch(b.getOrLoad('k', quick.load));
  await world.pass(30_000);
  assert.equal(quick.queries, 0, 'the holder renews its lease');
  assert.equal(waiter.done, false);
  await world.pass(31_000);
  assert.equal(waiter.value, 1);
});

test('a loader that hangs in one process delays the others only once', async () => {
  const world = new CacheWorld();
  const [hung, a, b] = [world.cache(), world.cache(), world.cache()];
  const database = new Database(world, 10);
  watch(hung.getOrLoad('k', new Database(world, 60_000).load));
  await world.pass(100);
  const first = watch(a.getOrLoad('k', database.load));
  await world.pass(4_000);
  const second = watch(b.getOrLoad('k', database.load));
  await world.pass(1_100);
  const third = watch(a.getOrLoad('k', database.load));
  await world.pass(5);
  assert.deepEqual([first.value, second.value, third.value, database.queries], [1, 1, 1, 2]);
});

for (const [what, ms, failure] of [
  ['is slow too', 1_500, undefined],
  ['fails', 10, new Error('wrong password')],
] as const)
  test(`a read that stops waiting leaves a slow load its lease if its own loader ${what}`, async () => {
    const world = new CacheWorld();
    const [a, b] = [world.cache(), world.cache()];
    const own = new Database(world, ms);
    own.failure = failure;
    watch(a.getOrLoad('k', new Database(world, 8_000).load));
    await world.pass(100);
    watch(b.getOrLoad('k', own.load));
    await world.pass(8_000);
    assert.deepEqual([own.queries, a.stats().fills], [1, 1]);
  });

test('a value that is stored while a read has stopped waiting stays fresh', async () => {
  const world = new CacheWorld();
  const [a, b] = [world.cache(), world.cache()];
  const database = new Database(world, 500);
  watch(a.getOrLoad('k', new Database(world, 5_300).load));
  await world.pass(100);
  watch(b.getOrLoad('k', database.load));
  await world.pass(6_000);
  const later = watch(b.getOrLoad('k', database.load));
  await world.pass(5);
  assert.deepEqual([later.value, database.queries], [1, 1]);
});

test('all waiting callers get the same error, and so do callers within `errorTtl`, with one call of the loader', async () => {
  const world = new CacheWorld();
  const database = new Database(world, 50);
  database.failure = new Error('no such table');
  const caches = Array.from({ length: 4 }, () => world.cache({ errorTtl: '1s' }));
  const reads = caches.flatMap((cache) =>
    Array.from({ length: 10 }, () => watch(cache.getOrLoad('k', database.load))),
  );
  await world.pass(500);
  assert.equal(database.queries, 1);
  const errors = reads.map((one) => one.error);
  assert.equal(
    errors.filter((error) => error === database.failure).length,
    10,
    'callers in the loading process receive the original error',
  );
  const shared = errors.filter((error) => error !== database.failure) as ClientError[];
  assert.ok(shared.every((error) => error.code === 'LOAD_FAILED' && !/no such table/.test(error.message)));
  database.failure = undefined;
  const [one] = caches as [Cache];
  await assert.rejects(read(world, one.getOrLoad('k', database.load), 10), /no such table/);
  await world.pass(1_000);
  assert.equal(await read(world, one.getOrLoad('k', database.load)), 1);
  assert.equal(database.queries, 2);
});

test('a loader that never finishes fails after hardTimeout, and its signal is aborted', async () => {
  const world = new CacheWorld();
  const cache = world.cache({ hardTimeout: '2s' });
  let signal: AbortSignal | undefined;
  const one = watch(
    cache.getOrLoad('k', (ctx) => {
      signal = ctx.signal;
      return new Promise<number>(() => {});
    }),
  );
  await world.pass(2_001);
  assert.equal((one.error as ClientError).code, 'LOAD_TIMEOUT');
  assert.equal(signal?.aborted, true);
  await world.pass(2_000);
  assert.equal(
    await read(
      world,
      cache.getOrLoad('k', () => 5),
    ),
    5,
    'the load lease was released',
  );
});

test('when the cache is down, loaders run up to the concurrency limit of their group, and excess loads are shed', async () => {
  const world = new CacheWorld();
  const database = new Database(world, 100);
  const cache = world.cache({ groups: { db: { cap: 2, maxQueued: 3, maxQueuedMs: 150 } }, group: 'db' });
  const errors: string[] = [];
  cache.on('cacheError', ({ operation }) => errors.push(operation));
  world.failure = new ClientError('NOT_CONNECTED', 'gone');
  const reads = Array.from({ length: 8 }, (_, i) => watch(cache.getOrLoad(`k${i}`, database.load)));
  await world.pass(1_000);
  assert.equal(database.mostRunning, 2);
  assert.equal(
    reads.filter((one) => one.value === 1).length,
    4,
    'two loads start immediately, two start after 100 ms, and one waits too long',
  );
  const shed = reads.filter((one) => one.error instanceof LoadShed);
  assert.equal(shed.length, 4);
  assert.equal(errors.length, 8);
  world.failure = undefined;
  assert.equal(await read(world, cache.get('k0')), undefined, 'nothing was stored');
  assert.equal(await read(world, cache.getOrLoad('k0', database.load)), 1);
});

test('nested loads all finish within the concurrency limit, even if the group is full', async () => {
  for (const cap of [1, 2, 5]) {
    const world = new CacheWorld();
    const database = new Database(world, 20);
    const cache = world.cache({ groups: { default: { cap } } });
    const page = (i: number) => async (): Promise<number[]> => {
      const row = await database.load();
      // Each page reads a key of its own, a shared key that another caller loads, and a key with a further nested load.
      return Promise.all([
        row,
        cache.getOrLoad(`user:${i}`, database.load) as Promise<number>,
        cache.getOrLoad('shop', database.load) as Promise<number>,
        cache.getOrLoad(`cart:${i}`, () => cache.getOrLoad(`items:${i}`, database.load)) as Promise<number>,
      ]);
    };
    const pages = Array.from({ length: 20 }, (_, i) => watch(cache.getOrLoad(`page:${i}`, page(i))));
    const shop = watch(cache.getOrLoad('shop', database.load));
    await world.pass(4_900);
    assert.ok(
      pages.every(({ value }) => (value as number[] | undefined)?.length === 4),
      `cap ${cap}: ${pages.filter(({ done }) => done).length} pages of 20`,
    );
    assert.ok(shop.done);
    assert.ok(database.mostRunning <= cap, `${database.mostRunning} queries at once, and the cap is ${cap}`);
    assert.equal(cache.stats().groups['default']?.running, 0);
  }
});

test('loaders that query the database while they wait for nested loads use at most twice the concurrency limit', async () => {
  for (const cap of [1, 5]) {
    const world = new CacheWorld();
    const database = new Database(world, 30);
    const cache = world.cache({ groups: { default: { cap } } });
    const page = (i: number) => (): Promise<unknown[]> =>
      Promise.all([database.load(), cache.getOrLoad(`user:${i}`, database.load)]);
    const pages = Array.from({ length: 40 }, (_, i) => watch(cache.getOrLoad(`page:${i}`, page(i))));
    await world.pass(4_900);
    assert.ok(pages.every(({ value }) => value !== undefined));
    assert.ok(
      database.mostRunning <= 2 * cap,
      `${database.mostRunning} queries at once, and the cap is ${cap}`,
    );
  }
});

test('a loader that has timed out keeps its permit until it finishes, for at most a minute', async () => {
  const world = new CacheWorld();
  const cache = world.cache({ groups: { default: { cap: 1, maxQueuedMs: 100_000 } }, hardTimeout: 100 });
  const slow = new Database(world, 500);
  const quick = new Database(world, 10);
  watch(cache.getOrLoad('slow', slow.load));
  const next = watch(cache.getOrLoad('next', quick.load));
  await world.pass(499);
  assert.equal(quick.queries, 0, 'the first query is still running');
  await world.pass(20);
  assert.equal(next.value, 1);
  watch(cache.getOrLoad('hung', () => new Promise<number>(() => {})));
  const last = watch(cache.getOrLoad('last', quick.load));
  await world.pass(60_000);
  assert.equal(last.done, false);
  await world.pass(200);
  assert.equal(last.value, 1);
});

test('a loader runs in the async context of its caller, also during a background refresh', async () => {
  const world = new CacheWorld();
  const cache = world.cache({ staleWhileRevalidate: '1h' });
  const request = new AsyncLocalStorage<string>();
  const seen: unknown[] = [];
  const load = () => seen.push(request.getStore());
  for (const name of ['ann', 'bob']) {
    watch(request.run(name, () => cache.getOrLoad('k', load)));
    await world.pass(10);
    await cache.expire('k');
  }
  assert.deepEqual(seen, ['ann', 'bob']);
});

test('a caller whose signal aborts stops waiting, and the load continues', async () => {
  const world = new CacheWorld();
  const cache = world.cache();
  const database = new Database(world, 100);
  const controller = new AbortController();
  const { signal } = controller;
  const [leaving, staying] = [
    watch(cache.getOrLoad('k', database.load, { signal })),
    watch(cache.getOrLoad('k', database.load)),
  ];
  await world.pass(50);
  const reason = new Error('the client has gone');
  controller.abort(reason);
  await world.pass(0);
  assert.equal(leaving.error, reason);
  assert.equal(staying.done, false);
  await world.pass(50);
  assert.equal(staying.value, 1);
  await assert.rejects(cache.getOrLoad('other', database.load, { signal }), reason);
  assert.equal(database.queries, 1);
  const wrong = cache.getOrLoad('k', database.load, { signal: 5 } as object);
  await assert.rejects(wrong, /signal must be an AbortSignal, but is 5/);
  const elsewhere = cache.set('k', 1, { signal } as object);
  await assert.rejects(elsewhere, /signal is not an option/);
});

test('many callers can share one signal, and none of them leaves a listener on it', async () => {
  const world = new CacheWorld();
  const cache = world.cache();
  const database = new Database(world, 100);
  const controller = new AbortController();
  const { signal } = controller;
  const ask = () => [1, 2, 3].map((id) => watch(cache.getOrLoad(`k${id}`, database.load, { signal })));
  ask();
  assert.equal(
    getEventListeners(signal, 'abort').length,
    1,
    'Node.js would warn about more than 10 listeners',
  );
  await world.pass(100);
  assert.equal(getEventListeners(signal, 'abort').length, 0);
  await world.pass(300_000);
  const leaving = ask();
  controller.abort();
  await world.pass(0);
  assert.ok(leaving.every(({ error }) => error === signal.reason));
  assert.equal(getEventListeners(signal, 'abort').length, 0);
});

test('a read with an aborted signal is rejected, even if the value is in the near cache', async () => {
  const world = new CacheWorld();
  const cache = world.cache({ near: { maxBytes: '1mb', ttl: '1s' } });
  const database = new Database(world);
  await read(world, cache.getOrLoad('k', database.load), 100);
  const signal = AbortSignal.abort(new Error('left'));
  for (let i = 0; i < 200; i++) {
    await assert.rejects(read(world, cache.getOrLoad('k', database.load, { signal }), 10), /left/);
    assert.equal(await read(world, cache.getOrLoad('k', database.load), 0), 1);
  }
  assert.equal(database.queries, 1);
});

test('a query that is aborted with its caller does not fail other callers', async () => {
  for (const failure of [undefined, new ClientError('NOT_CONNECTED', 'no node')]) {
    const world = new CacheWorld();
    const cache = world.cache();
    world.failure = failure;
    const load = (signal: AbortSignal) =>
      watch(
        cache.getOrLoad(
          'k',
          async () => {
            await world.after(50, () => {});
            signal.throwIfAborted();
            return 'value';
          },
          { signal },
        ),
      );
    const [first, second] = [new AbortController(), new AbortController()];
    const callers = [load(first.signal), load(second.signal)];
    await world.pass(10);
    first.abort(new Error('gone'));
    await world.pass(200);
    assert.match(String(callers[0]?.error), /gone/);
    assert.equal(callers[1]?.value, 'value');
    assert.equal(cache.stats().loadErrors, 0);
  }
});

test('readers of a value that is never stored do not queue up behind the loads of all other processes', async () => {
  const world = new CacheWorld();
  const caches = Array.from({ length: 20 }, () => world.cache());
  let queries = 0;
  const reads = caches.map((cache) =>
    watch(cache.getOrLoad('missing', () => world.after(100, () => void queries++))),
  );
  await world.pass(430);
  assert.ok(
    reads.every((one) => one.done),
    'all have the result',
  );
  assert.equal(queries, caches.length, 'each process has loaded once');
});

test('a signal needs no method `throwIfAborted`, which older polyfills lack', async () => {
  const world = new CacheWorld();
  const cache = world.cache();
  const signalWith = (state: object) => Object.assign(new EventTarget(), state) as AbortSignal;
  const reason = new Error('aborted');
  assert.equal(
    await read(
      world,
      cache.getOrLoad('k', () => 1, { signal: signalWith({ aborted: false }) }),
    ),
    1,
  );
  await assert.rejects(
    cache.getOrLoad('k', () => 2, { signal: signalWith({ aborted: true, reason }) }),
    reason,
  );
});
