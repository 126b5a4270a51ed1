// An application's tests with fake timers. test/adapters/fake-timers.full.test.ts runs this file in both Jest and Vitest.
const { setTimeout: realSleep } = require('node:timers/promises');

const { afterAll, afterEach, beforeAll, describe, expect, test, vi } = globalThis;
const timers = vi ?? require('@jest/globals').jest;
const { FAKE_BEFORE_IMPORT, SERVERS, SILENT_SERVER } = process.env;
const HOUR_MS = 3_600_000;
const memory = { maxBytes: '1mb' };

let createCache;
let createLru;
let prometheusMetrics;
const caches = [];

beforeAll(async () => {
  if (FAKE_BEFORE_IMPORT === 'yes') timers.useFakeTimers();
  const load = (name) => (vi === undefined ? require(name) : import(name));
  ({ createCache } = await load('nuthatch'));
  ({ createLru } = await load('nuthatch/lru'));
  ({ prometheusMetrics } = await load('nuthatch/metrics'));
});
afterEach(() => timers.useRealTimers());
afterAll(() => Promise.all(caches.map((cache) => cache.close())));

function open(options) {
  const cache = createCache(options);
  caches.push(cache);
  return cache;
}

function counter() {
  let loads = 0;
  return async () => ++loads;
}

const never = () => new Promise(() => {});

describe.each([
  ['a memory cache', {}],
  ['a memory cache with a near cache', { near: { maxBytes: '1mb' } }],
])('%s', (_, options) => {
  test('a value expires as soon as the fake clock has advanced by more than its ttl', async () => {
    timers.useFakeTimers();
    const cache = open({ memory, ...options, ttl: '10m', jitter: 0, earlyRefresh: false });
    const load = counter();
    expect([await cache.getOrLoad('a', load), await cache.getOrLoad('a', load)]).toEqual([1, 1]);
    timers.advanceTimersByTime(599_999);
    await realSleep(5);
    expect(await cache.getOrLoad('a', load)).toBe(1);
    timers.advanceTimersByTime(2);
    expect(await cache.getOrLoad('a', load)).toBe(2);
    await cache.settled();
    await cache.close();
  });

  test('one cache keeps working while fake timers are switched on and off', async () => {
    timers.useRealTimers();
    const cache = open({ memory, ...options, ttl: '10m', earlyRefresh: false });
    const load = counter();
    const read = async () => {
      const value = await cache.getOrLoad('a', load);
      await cache.settled();
      expect(await cache.getOrLoad('a', load)).toBe(value);
      return value;
    };
    for (let round = 1; round <= 3; round++) {
      expect(await read()).toBe(round);
      timers.useFakeTimers({ now: round % 2 === 0 ? 0 : 4e12 });
      timers.advanceTimersByTime(HOUR_MS);
      expect(await read()).toBe(round + 1);
      timers.clearAllTimers();
      timers.useRealTimers();
    }
  });
});

describe('the loaders of a memory cache', () => {
  test('hardTimeout and softTimeout follow the fake clock', async () => {
    timers.useFakeTimers();
    const cache = open({ memory, ttl: '1m', staleIfError: '1d', hardTimeout: '1h' });
    const failed = cache.getOrLoad('a', never).catch((error) => error.code);
    await timers.advanceTimersByTimeAsync(HOUR_MS);
    expect(await failed).toBe('LOAD_TIMEOUT');

    await cache.set('b', 'stale');
    timers.advanceTimersByTime(HOUR_MS);
    const served = cache.getOrLoad('b', never, { softTimeout: '10m' });
    await timers.advanceTimersByTimeAsync(600_000);
    expect(await served).toBe('stale');
    await timers.advanceTimersByTimeAsync(HOUR_MS);
  });

  test.each(['advanceTimersByTime', 'advanceTimersByTimeAsync'])(
    'the value of a loader that takes longer than its lease is stored, with %s',
    async (advance) => {
      timers.useFakeTimers();
      const cache = open({ memory });
      const started = new Promise((resolve) => {
        const slow = () => {
          resolve({ loaded });
          return new Promise((done) => setTimeout(done, 10_000, 'slow'));
        };
        const loaded = cache.getOrLoad('a', slow);
      });
      const { loaded } = await started;
      await timers[advance](10_000);
      expect(await loaded).toBe('slow');
      expect(await cache.get('a')).toBe('slow');
    },
  );

  test('calls that wait for a timer finish even if the test never advances the clock', async () => {
    timers.useFakeTimers();
    const cache = open({ memory, groups: { default: { cap: 1 } } });
    expect(await cache.getOrLoad('outer', () => cache.getOrLoad('inner', () => 'nested'))).toBe('nested');
    void cache.getOrLoad('background', () => 1);
    await cache.settled();
  });

  test('running all timers finishes, and expires nothing', async () => {
    timers.useFakeTimers();
    const cache = open({ memory, ttl: '1d' });
    const lru = createLru({ maxEntries: 10, ttl: '1d' });
    cache.on('invalidate', () => {});
    await cache.getOrLoad('a', () => 1);
    await cache.settled();
    lru.set('a', 1);
    timers.runAllTimers();
    expect([await cache.get('a'), lru.get('a'), timers.getTimerCount()]).toEqual([1, 1, 0]);
  });

  test('each scrape reads the current metrics', async () => {
    timers.useFakeTimers();
    const cache = open({ memory });
    const metrics = new Map();
    const register = {
      registerMetric: (one) => metrics.set(one.name, one),
      getSingleMetric: () => undefined,
    };
    prometheusMetrics({ cache, register });
    const loads = () => metrics.get('nuthatch_cache_loads_total').get().values[0].value;
    expect(loads()).toBe(0);
    await cache.getOrLoad('a', () => 1);
    expect(loads()).toBe(1);
  });
});

describe.each([
  ['entries', { maxEntries: 10 }],
  ['bytes', { maxBytes: '1mb', values: 'string' }],
])('an LRU cache bounded in %s', (_, options) => {
  test('entries expire with the fake clock, and with the real one afterwards', async () => {
    timers.useRealTimers();
    const lru = createLru({ ...options, ttl: '10m' });
    for (let round = 0; round < 3; round++) {
      lru.set('earlier', 'v');
      timers.useFakeTimers();
      lru.set('a', 'v');
      timers.advanceTimersByTime(599_999);
      expect(lru.get('a')).toBe('v');
      timers.advanceTimersByTime(2);
      expect([lru.get('a'), lru.get('earlier')]).toEqual([undefined, undefined]);
      lru.set('later', 'v');
      timers.useRealTimers();
      expect(lru.get('later')).toBe('v');
      lru.set('short', 'v', { ttl: 1 });
      while (lru.size > 1) await realSleep(10);
    }
  });
});

describe.each(Object.entries(JSON.parse(SERVERS)))('a cache over %s', (name, url) => {
  const patient = () => ({
    url,
    prefix: `${name}:${Math.random()}:`,
    deadline: '30s',
    invalidationDeadline: '30s',
  });

  test.each([{}, { near: { maxBytes: '1mb' } }])('all calls finish, with %j', async (options) => {
    timers.useFakeTimers();
    const cache = open({ ...patient(), ...options });
    const load = counter();
    expect(await cache.getOrLoad('a', load, { tags: ['t'] })).toBe(1);
    await cache.settled();
    // The server has a clock of its own, and no deadline of the connection passes.
    const read = cache.getOrLoad('a', load);
    await timers.advanceTimersByTimeAsync(HOUR_MS);
    timers.runAllTimers();
    expect(await read).toBe(1);
    await cache.deleteByTag('t');
    await cache.setMany({ b: 2, c: 3 });
    expect(await cache.delete('b')).toBe(true);
    expect(await cache.getMany(['a', 'b', 'c'])).toEqual([undefined, undefined, 3]);
    expect(await cache.increment('n', 2)).toBe(2);
    await cache.close();
    expect(cache.stats().cacheErrors).toBe(0);
  });

  test('one cache keeps working while fake timers are switched on and off', async () => {
    timers.useRealTimers();
    const cache = open(patient());
    for (let round = 0; round < 4; round++) {
      const written = cache.set('a', round);
      if (round % 2 === 0) timers.useFakeTimers({ now: 0 });
      else timers.useRealTimers();
      await written;
      expect(await cache.get('a')).toBe(round);
    }
    expect(cache.stats().cacheErrors).toBe(0);
  });
});

test('calls to a server that does not answer reach their deadline in real time', async () => {
  timers.useFakeTimers();
  const cache = open({ url: SILENT_SERVER, invalidationDeadline: 50, connection: { connectDeadlineMs: 50 } });
  cache.on('cacheError', () => {});
  expect(await cache.getOrLoad('a', () => 'loaded')).toBe('loaded');
  await expect(cache.delete('a')).rejects.toMatchObject({ code: 'INVALIDATION_PENDING' });
  await expect(cache.ready()).rejects.toMatchObject({ retryable: true });
});
