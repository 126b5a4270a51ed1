import assert from 'node:assert/strict';
import { createNoopMeter, type Meter } from '@opentelemetry/api';
import {
  type HistogramMetricData,
  MeterProvider,
  type MetricData,
  MetricReader,
} from '@opentelemetry/sdk-metrics';
import { test } from 'vitest';
import { type Cache, type CacheOptions, createCache } from '../client/index.js';
import { cacheMetrics, durationBounds } from './cache-metrics.js';
import { openTelemetryMetrics } from './index.js';

class Reader extends MetricReader {
  protected async onForceFlush(): Promise<void> {}
  protected async onShutdown(): Promise<void> {}
}

/** A meter of the SDK, and what it collects. */
function newMeter(): { meter: Meter; collect: () => Promise<Map<string, MetricData>> } {
  const reader = new Reader();
  const meter = new MeterProvider({ readers: [reader] }).getMeter('nuthatch');
  const collect = async () => {
    const { resourceMetrics, errors } = await reader.collect();
    assert.deepEqual(errors, []);
    const metrics = resourceMetrics.scopeMetrics.flatMap((scope) => scope.metrics);
    return new Map(metrics.map((metric) => [metric.descriptor.name, metric]));
  };
  return { meter, collect };
}

function points(metric: MetricData | undefined): unknown[] {
  return metric?.dataPoints.map(({ attributes, value }) => [attributes, value]) ?? [];
}

function memoryCache(options: Omit<CacheOptions, 'memory'> = {}): Cache {
  return createCache({ memory: { maxBytes: '1mb' }, ...options });
}

test('a meter has the counts of its caches', async () => {
  const { meter, collect } = newMeter();
  const [shop, users] = [memoryCache({ prefix: 'shop:', near: { maxBytes: '1mb' } }), memoryCache()];
  openTelemetryMetrics({ cache: shop, meter });
  openTelemetryMetrics({ cache: shop, meter });
  openTelemetryMetrics({ cache: users, meter, name: 'users' });
  await shop.getOrLoad('a', () => 1);
  await shop.getOrLoad('a', () => 1);
  const metrics = await collect();
  const ofShop = { 'nuthatch.cache.name': 'shop:' };
  const ofUsers = { 'nuthatch.cache.name': 'users' };
  assert.deepEqual(points(metrics.get('nuthatch.cache.loads')), [
    [ofShop, 1],
    [ofUsers, 0],
  ]);
  assert.deepEqual(points(metrics.get('nuthatch.cache.near.entries')), [[ofShop, 1]]);
  assert.deepEqual(points(metrics.get('nuthatch.cache.hits'))[0], [
    { ...ofShop, 'nuthatch.cache.layer': 'near' },
    1,
  ]);
  const durations = metrics.get('nuthatch.cache.load.duration') as HistogramMetricData;
  assert.deepEqual(
    durations.dataPoints.map(({ attributes, value }) => [attributes, value.count, value.buckets.boundaries]),
    [[ofShop, 1, durationBounds]],
  );
  for (const { name, unit, help } of cacheMetrics) {
    const { descriptor } = metrics.get(name) ?? {};
    if (descriptor !== undefined) assert.deepEqual([descriptor.unit, descriptor.description], [unit, help]);
  }
  await Promise.all([shop.close(), users.close()]);
});

test('the last counts of a closed cache are reported, and its name is free', async () => {
  const { meter, collect } = newMeter();
  const loads = async () => points((await collect()).get('nuthatch.cache.loads'));
  const [first, second] = [memoryCache(), memoryCache()];
  openTelemetryMetrics({ cache: first, meter });
  for (const key of ['a', 'b']) await first.getOrLoad(key, () => 1);
  await first.close();
  assert.deepEqual(await loads(), [[{ 'nuthatch.cache.name': '' }, 2]]);
  openTelemetryMetrics({ cache: second, meter });
  await second.getOrLoad('a', () => 1);
  assert.deepEqual(await loads(), [[{ 'nuthatch.cache.name': '' }, 1]]);
  await second.close();
});

test('without an SDK nothing happens, and what is no meter is refused', async () => {
  const cache = memoryCache();
  openTelemetryMetrics({ cache, meter: createNoopMeter() });
  await cache.getOrLoad('a', () => 1);
  assert.throws(() => openTelemetryMetrics({ cache, meter: {} as Meter }), {
    code: 'OPTIONS',
    message: /meter must be a Meter from @opentelemetry\/api, but is \[object Object\]/,
  });
  await cache.close();
});

test('after close() every reader sees 0 for the gauges of a cache, and the final counts', async () => {
  const readers = [new Reader(), new Reader()];
  const meter = new MeterProvider({ readers }).getMeter('nuthatch');
  const values = async (reader: Reader): Promise<unknown[]> => {
    const { metrics } = (await reader.collect()).resourceMetrics.scopeMetrics[0]!;
    const valueFor = (name: string) =>
      metrics.find(({ descriptor }) => descriptor.name === `nuthatch.cache.${name}`)?.dataPoints[0]?.value;
    return ['running_loads', 'load_limit', 'loads'].map(valueFor);
  };
  const cache = memoryCache();
  openTelemetryMetrics({ cache, meter });
  const finish = await new Promise<(value: number) => void>((started) => {
    void cache.getOrLoad('a', () => new Promise((resolve) => started(resolve)));
  });
  for (const reader of readers) assert.deepEqual(await values(reader), [1, 100, 1]);
  await cache.close();
  for (const reader of [...readers, ...readers]) assert.deepEqual(await values(reader), [0, 0, 1]);
  finish(1);
});

test('the gauges of a replaced cache become 0 if its successor does not report them', async () => {
  const { meter, collect } = newMeter();
  const limit = async () => (await collect()).get('nuthatch.cache.near.limit')?.dataPoints[0]?.value;
  const [first, second] = [memoryCache({ near: { maxBytes: '1mb' } }), memoryCache({ near: false })];
  openTelemetryMetrics({ cache: first, meter });
  assert.equal(await limit(), 2 ** 20);
  await first.close();
  openTelemetryMetrics({ cache: second, meter });
  assert.equal(await limit(), 0);
  await second.close();
});
