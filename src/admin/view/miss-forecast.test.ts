import assert from 'node:assert/strict';
import { test } from 'vitest';
import { infoFields } from './cluster-view.js';
import { evictionIn, missForecast } from './miss-forecast.js';

const curve = (ratios: readonly number[]) =>
  [0.5, 1, 2, 4].map((factor, i) => `${factor}x=${ratios[i]}`).join(',');
const node = (reads: number, lru: readonly number[], s3fifo = lru, policy = 'lru') =>
  evictionIn(
    infoFields(
      `eviction_policy:${policy}\r\nmiss_curve_reads:${reads}\r\nmiss_curve_lru:${curve(lru)}\r\nmiss_curve_s3fifo:${curve(s3fifo)}\r\n`,
    ),
  );
const withoutData = evictionIn(infoFields('eviction_policy:lru\r\nmiss_curve_status:too_little_data\r\n'));

test('says what memory and the other policy would change', () => {
  assert.deepEqual(missForecast([node(1000, [0.5, 0.2, 0.138, 0.1], [0.4, 0.18, 0.12, 0.1])])?.sentences, [
    'With twice the memory you would have 31% fewer misses.',
    'With half the memory you would have 2.5 times as many misses.',
    'With `--eviction s3fifo` you would have 10% fewer misses.',
    'Recently, 20.0% of the reads have missed.',
  ]);
  const forecast = missForecast([node(1000, [0.3, 0.24, 0.2, 0.2], [0.199, 0.2, 0.21, 0.2], 's3fifo')]);
  assert.match(
    forecast?.sentences.join(' ') ?? '',
    /twice .* about as many .* about as many .* lru` .* 20% more/,
  );
  assert.deepEqual(
    forecast?.curves.map(({ policy }) => policy),
    ['S3-FIFO', 'LRU'],
  );
});

test('weighs the shards by their reads, and says if some have too little data', () => {
  const forecast = missForecast([
    node(3000, [0.4, 0.4, 0, 0]),
    node(1000, [0.8, 0.8, 0.8, 0.8]),
    withoutData,
  ]);
  assert.deepEqual(
    forecast?.curves[0].points.map(({ missRatio }) => missRatio),
    [0.5, 0.5, 0.2, 0.2],
  );
  assert.equal(forecast?.sentences.at(-1), 'This is based on 2 of the 3 shards.');
  assert.deepEqual(missForecast([node(1000, [1, 1, 1, 1]), withoutData, undefined])?.curves, []);
});

test('leaves out the shards that use the less common policy', () => {
  const s3fifo = node(1000, [0.5, 0.4, 0.3, 0.3], [0.4, 0.2, 0.1, 0.1], 's3fifo');
  assert.deepEqual(missForecast([node(1000, [1, 1, 1, 1]), s3fifo, s3fifo])?.sentences.slice(-2), [
    'Recently, 20.0% of the reads have missed.',
    'This is based on 2 of the 3 shards.',
  ]);
});

test('has no forecast for older releases, and no curve from invalid numbers', () => {
  const released = evictionIn(infoFields('maxmemory_policy:allkeys-lru\r\n'));
  assert.equal(released?.policy, 'lru');
  assert.equal(missForecast([released, evictionIn(infoFields(''))]), undefined);
  assert.equal(node(1000, [0.1, Number.NaN, 0.1, 0.1])?.estimate, undefined);
});
