import assert from 'node:assert/strict';
import { test } from 'vitest';
import { type ByteSize, byteCount, type Duration, durationMs, parseBytes, parseDurationUs } from './index.js';

test('a duration is a number of milliseconds, or a number with a unit', () => {
  const cases: [Duration, number][] = [
    [250, 250],
    ['250ms', 250],
    ['5s', 5_000],
    ['5m', 300_000],
    ['1.5h', 5_400_000],
    ['.5d', 43_200_000],
    ['5M' as Duration, 300_000],
    ['-5s', -5_000],
    ['5 m', 300_000],
    ['5min', 300_000],
    ['10 minutes', 600_000],
    ['1 hour', 3_600_000],
    ['1.5 days', 129_600_000],
    ['1 week', 604_800_000],
    ['2 weeks', 1_209_600_000],
    ['1w', 604_800_000],
    ['30 secs', 30_000],
    ['250 milliseconds', 250],
    ['2 Hours' as Duration, 7_200_000],
    [Number.POSITIVE_INFINITY, Number.POSITIVE_INFINITY],
  ];
  for (const [duration, ms] of cases) assert.equal(durationMs(duration), ms, String(duration));
});

test('a size is a number of bytes, or a number with a unit based on 1024', () => {
  const cases: [ByteSize, number][] = [
    [1000.7, 1000],
    ['100b', 100],
    ['64kb', 65_536],
    ['1.5mb', 1_572_864],
    ['2GB' as ByteSize, 2_147_483_648],
  ];
  for (const [size, bytes] of cases) assert.equal(byteCount(size), bytes, String(size));
});

test('anything else is NaN', () => {
  for (const text of [
    '',
    '5',
    'm',
    '5 ',
    '5m s',
    '5 us',
    '1 month',
    '1 0 minutes',
    '1e3s',
    '5mm',
    '0x5s',
    '--5s',
    '1.2.3s',
    '5toString',
    '٥s',
    null,
    {},
    [],
  ]) {
    assert.ok(Number.isNaN(durationMs(text as Duration)), `${text}`);
    assert.ok(Number.isNaN(byteCount(text as ByteSize)), `${text}`);
  }
});

test('a size in a setting may have the binary units of Kubernetes', () => {
  const cases = {
    '64Ki': 2 ** 16,
    '512Mi': 2 ** 29,
    '2Gi': 2 ** 31,
    '1.5 gi': 1.5 * 2 ** 30,
    '1Ti': 2 ** 40,
  };
  for (const [text, bytes] of Object.entries(cases)) assert.equal(parseBytes(text), bytes, text);
  assert.equal(parseBytes('512M'), 512e6);
});

test('a duration in a setting may have several units, from large to small', () => {
  const cases = {
    '1m30s': 90,
    '1h0m0s': 3600,
    '1H 30M': 5400,
    '1 minute 30 seconds': 90,
    '1s500ms': 1.5,
    '0m0s': 0,
  };
  for (const [text, seconds] of Object.entries(cases))
    assert.equal(parseDurationUs(text), seconds * 1e6, text);
  for (const text of ['', '1m30', '30s1m', '1m30m', '1m-30s', '1m1.2.3s', '1 30s', 'm30s', '1x30s'])
    assert.ok(Number.isNaN(parseDurationUs(text)), text);
});
