import assert from 'node:assert/strict';
import { test } from 'vitest';
import type { CpuResults } from './cpu.js';
import type { MemoryFigures } from './memory.js';
import { cpuTable, memoryTable } from './tables.js';

const spread = (median: number) => ({ min: median, median, max: median });

test('the table of CPU times has a row for each load with all pipelines, and ends with the ratio to the better new server', () => {
  const point = (traffic: string, pipeline: number, valueBytes: number, lifetimes = false) => ({
    traffic,
    pipeline,
    valueBytes,
    lifetimes,
    servers: [
      { server: 'nuthatch 0.1.0', cpuUsPerOperation: spread(pipeline) },
      { server: 'redis 7.0.15', cpuUsPerOperation: spread(9), ourRatio: spread(9) },
      { server: 'redis 10.0.1', cpuUsPerOperation: spread(2), ourRatio: spread(0.5) },
      { server: 'valkey 9.1.0', cpuUsPerOperation: spread(1), ourRatio: spread(1.1) },
    ],
  });
  const points = [
    point('first fill', 16, 64),
    point('get', 1, 64),
    point('get', 16, 64),
    point('set', 1, 64, true),
    point('set', 16, 64, true),
  ];
  assert.equal(
    cpuTable({ points } as unknown as CpuResults),
    `| µs per request (pipelines of 1, 16) | nuthatch 0.1.0 | redis 7.0.15 | redis 10.0.1 | valkey 9.1.0 | nuthatch / redis 10.0.1 or valkey 9.1.0 |
| --- | ---: | ---: | ---: | ---: | ---: |
| GET 64 B | 1.00, 16.00 | 9.00, 9.00 | 2.00, 2.00 | 1.00, 1.00 | 1.10, 1.10 |
| SET 64 B, with TTLs | 1.00, 16.00 | 9.00, 9.00 | 2.00, 2.00 | 1.00, 1.00 | 1.10, 1.10 |`,
  );
});

test('the table of memory has a row for each server', () => {
  const figures = [
    { server: 'nuthatch 0.1.0', perKey: 100 },
    { server: 'redis 8.8.0', perKey: 20 },
  ].map((one) => ({ ...one, keys: 1e6, lifetime: false })) as MemoryFigures[];
  assert.equal(
    memoryTable(figures),
    '| bytes per key | 1 M keys |\n| --- | ---: |\n| nuthatch 0.1.0 | 100 |\n| redis 8.8.0 | 20 |',
  );
});
