import assert from 'node:assert/strict';
import { once } from 'node:events';
import { type AddressInfo, createServer } from 'node:net';
import {
  AggregatorRegistry,
  register as globalRegister,
  type OpenMetricsContentType,
  Registry,
} from 'prom-client';
import { test } from 'vitest';
import { type Cache, type CacheOptions, createCache } from '../client/index.js';
import { type PrometheusMetricsOptions, prometheusMetrics } from './index.js';
import { LoadDurations } from './load-durations.js';

function memoryCache(options: Omit<CacheOptions, 'memory'> = {}): Cache {
  return createCache({ memory: { maxBytes: '1mb' }, ...options });
}

/** The lines of a scrape that begin with `nuthatch_cache_` and a text, without that. */
async function lines(register: { metrics(): Promise<string> }, start: string): Promise<string[]> {
  const head = 'nuthatch_cache_';
  const all = (await register.metrics()).split('\n');
  return all.filter((line) => line.startsWith(head + start)).map((line) => line.slice(head.length));
}

test('a scrape has the counts of the cache', async () => {
  const register = new Registry();
  const cache = memoryCache({ prefix: 'shop:', near: { maxBytes: '1mb' } });
  prometheusMetrics({ cache, register });
  assert.equal(await cache.getOrLoad('a', () => 1), 1);
  assert.equal(await cache.getOrLoad('a', () => 2), 1);
  await assert.rejects(cache.getOrLoad('b', () => Promise.reject(new Error('no database'))));
  await cache.delete('a');
  assert.deepEqual(await lines(register, 'hits_total'), [
    'hits_total{cache="shop:",layer="near"} 1',
    'hits_total{cache="shop:",layer="remote"} 0',
    'hits_total{cache="shop:",layer="stale"} 0',
  ]);
  assert.deepEqual(await lines(register, 'load_limit'), ['load_limit{cache="shop:",group="default"} 100']);
  const values = {
    misses_total: 2,
    loads_total: 2,
    load_errors_total: 1,
    fills_total: 1,
    invalidations_total: 1,
    near_limit_bytes: 2 ** 20,
  };
  for (const [metric, value] of Object.entries(values)) {
    assert.deepEqual(await lines(register, metric), [`${metric}{cache="shop:"} ${value}`]);
  }
  await cache.close();
});

test('the reads of named parts are a metric of their own, so that no other metric counts them twice', async () => {
  const cache = memoryCache();
  const register = registerOf(cache);
  const users = cache.part('user:', { name: 'users' });
  for (const part of [users, users, cache.part('team:')]) await part.getOrLoad(7, () => 1);
  const used = (await lines(register, 'part_reads_total')).filter((line) => !line.endsWith(' 0'));
  assert.deepEqual(used, [
    'part_reads_total{cache="",part="users",outcome="hit"} 1',
    'part_reads_total{cache="",part="users",outcome="load"} 1',
  ]);
  assert.deepEqual(await lines(register, 'loads_total'), ['loads_total{cache=""} 2']);
  await cache.close();
});

test('load durations are a histogram', async () => {
  const durations = new LoadDurations();
  for (const seconds of [0.004, 0.005, 1, 99]) durations.add(seconds);
  const values = durations
    .samples('d', 'shop')
    .map(({ metricName, labels, value }) => [metricName, labels['le'], value]);
  assert.deepEqual(values.slice(0, 2), [
    ['d_bucket', '0.005', 2],
    ['d_bucket', '0.01', 2],
  ]);
  assert.deepEqual(values.slice(-4), [
    ['d_bucket', '30', 3],
    ['d_bucket', '+Inf', 4],
    ['d_sum', undefined, 100.009],
    ['d_count', undefined, 4],
  ]);
  const cache = memoryCache();
  const register = registerOf(cache);
  await cache.getOrLoad('a', () => 1);
  const found = await lines(register, 'load_duration_seconds');
  assert.equal(found.at(-3), 'load_duration_seconds_bucket{cache="",le="+Inf"} 1');
  assert.equal(found.at(-1), 'load_duration_seconds_count{cache=""} 1');
  await cache.define('user:', { load: (id: number) => id, name: 'users' }).get(7);
  const [last] = (await lines(register, 'load_duration_seconds')).slice(-1);
  assert.equal(last, 'load_duration_seconds_count{cache="",part="users"} 1');
  await cache.close();
});

test('caches are told apart by their prefix or name', async () => {
  const register = new Registry();
  const [shop, users, other] = [memoryCache({ prefix: 'shop:' }), memoryCache(), memoryCache()];
  prometheusMetrics({ cache: shop, register });
  prometheusMetrics({ cache: users, register, name: 'users' });
  prometheusMetrics({ cache: users, register, name: 'users' });
  await users.getOrLoad('a', () => 1);
  const expected = ['loads_total{cache="shop:"} 0', 'loads_total{cache="users"} 1'];
  assert.deepEqual(await lines(register, 'loads_total'), expected);
  assert.throws(() => prometheusMetrics({ cache: other, register, name: 'users' }), {
    code: 'OPTIONS',
    message:
      /Another open cache already reports its metrics as 'users'\. Pass a different `name` for each cache/,
  });
  assert.deepEqual(await lines(register, 'loads_total'), expected);
  await Promise.all([shop, users, other].map((cache) => cache.close()));
});

test('a closed cache is reported once more, and its name is free', async () => {
  const register = new Registry();
  const first = memoryCache();
  prometheusMetrics({ cache: first, register });
  await first.getOrLoad('a', () => 1);
  await first.close();
  assert.deepEqual(await lines(register, ''), await lines(registerOf(first), ''));
  assert.deepEqual(await lines(register, ''), []);
  const [second, third] = [memoryCache(), memoryCache()];
  prometheusMetrics({ cache: second, register });
  await second.close();
  prometheusMetrics({ cache: third, register });
  await third.getOrLoad('a', () => 1);
  assert.deepEqual(await lines(register, 'loads_total'), ['loads_total{cache=""} 1']);
  await third.close();
});

test('closed caches do not pile up while nobody scrapes', async () => {
  const register = new Registry();
  const cache = memoryCache();
  await cache.close();
  for (let i = 0; i < 150; i++) prometheusMetrics({ cache, register, name: `job${i}` });
  const reported = await lines(register, 'loads_total');
  assert.deepEqual([reported.length, reported[0]], [100, 'loads_total{cache="job50"} 0']);
});

test('the last report of a closed cache has gauges of 0, because a Pushgateway keeps it', async () => {
  const cache = memoryCache();
  const register = registerOf(cache);
  assert.deepEqual(await lines(register, 'load_limit'), ['load_limit{cache="",group="default"} 100']);
  await cache.close();
  assert.deepEqual(await lines(register, 'load_limit'), ['load_limit{cache="",group="default"} 0']);
});

function registerOf(cache: Cache): Registry {
  const register = new Registry();
  prometheusMetrics({ cache, register });
  return register;
}

test('a register that is cleared begins anew; one that is reset keeps the counts', async () => {
  const [shop, users] = [memoryCache({ prefix: 'shop:' }), memoryCache({ prefix: 'users:' })];
  try {
    for (const cache of [shop, users]) prometheusMetrics({ cache, register: globalRegister });
    await users.getOrLoad('a', () => 1);
    globalRegister.clear();
    assert.deepEqual(await lines(globalRegister, ''), []);
    prometheusMetrics({ cache: users, register: globalRegister });
    globalRegister.resetMetrics();
    assert.deepEqual(await lines(globalRegister, 'loads_total'), ['loads_total{cache="users:"} 1']);
    const counted = 'load_duration_seconds_count';
    assert.deepEqual(await lines(globalRegister, counted), [`${counted}{cache="users:"} 1`]);
  } finally {
    globalRegister.clear();
    await Promise.all([shop.close(), users.close()]);
  }
});

test('other formats and worker processes work', async () => {
  const cache = memoryCache();
  const register = registerOf(cache);
  await cache.getOrLoad('a', () => 1);
  const ofWorker = await register.getMetricsAsJSON();
  const sum = AggregatorRegistry.aggregate([ofWorker, ofWorker]);
  assert.deepEqual(await lines(sum, 'loads_total'), ['loads_total{cache=""} 2']);
  assert.deepEqual(await lines(sum, 'load_duration_seconds_count'), [
    'load_duration_seconds_count{cache=""} 2',
  ]);
  const openMetrics = new Registry<OpenMetricsContentType>();
  openMetrics.setContentType(Registry.OPENMETRICS_CONTENT_TYPE);
  prometheusMetrics({ cache, register: openMetrics });
  for (const _ of [1, 2]) {
    assert.deepEqual(await lines(openMetrics, 'loads'), ['loads_total{cache=""} 1']);
  }
  await cache.close();
});

test('wrong options are refused with a remedy', async () => {
  const cache = memoryCache();
  const wrong: [options: object | undefined, message: RegExp][] = [
    [
      undefined,
      /cache must be the result of createCache, but is undefined\. register must be a prom-client Registry.* but is undefined/,
    ],
    [{ cache }, /register must be a prom-client Registry, such as its default `register`, but is undefined/],
    [{ cache, register: {} }, /register must be a prom-client Registry.* but is \[object Object\]/],
    [{ cache, register: new Registry(), name: 7 }, /name must be a string, but is 7/],
  ];
  for (const [options, message] of wrong) {
    const call = () => prometheusMetrics(options as PrometheusMetricsOptions);
    assert.throws(call, { code: 'OPTIONS', message });
  }
  await cache.close();
});

test('other regions are reported by their URL, without the login', async () => {
  const silent = createServer((socket) => socket.on('error', () => {}).resume()).listen(0, '127.0.0.1');
  await once(silent, 'listening');
  const place = `127.0.0.1:${(silent.address() as AddressInfo).port}`;
  const cache = memoryCache({ alsoInvalidate: [`redis://user:secret@${place}`], invalidationDeadline: 10 });
  const register = registerOf(cache);
  await cache.delete('a');
  const pending = 'region_pending_invalidations';
  assert.deepEqual(await lines(register, pending), [`${pending}{cache="",region="redis://${place}"} 1`]);
  await cache.close();
  silent.close();
});
