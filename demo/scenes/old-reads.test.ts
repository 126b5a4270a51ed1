import assert from 'node:assert/strict';
import { test } from 'vitest';
import { OldReads } from './old-reads.js';

const MS = 1e6;

function looks(...rows: [startMs: number, version: number, known?: number][]): Float64Array {
  return Float64Array.from(rows.flatMap(([startMs, version, known = 0]) => [startMs * MS, version, known]));
}

test('a read is old if a newer version was acknowledged before it began', () => {
  const reads = new OldReads();
  reads.deleted(2, 10 * MS);
  reads.deleted(4, 20 * MS);
  reads.report(looks([9, 1], [10, 1], [11, 2], [19, 2], [21, 4], [22, 5]));
  reads.judge(30 * MS);
  assert.deepEqual([reads.reads, reads.old], [6, 0]);
  // One delete ago, and two.
  reads.report(looks([25, 3], [26, 1, 1]));
  reads.judge(30 * MS);
  assert.deepEqual([reads.reads, reads.old, reads.known, reads.oldForMs], [8, 2, 1, 16]);
});

test('a read is judged when all earlier acknowledgements are known', () => {
  const reads = new OldReads();
  reads.report(looks([12, 1]));
  reads.judge(5 * MS);
  assert.equal(reads.reads, 0);
  reads.deleted(2, 10 * MS);
  reads.judge(15 * MS);
  reads.judge(20 * MS);
  assert.deepEqual([reads.reads, reads.old], [1, 1]);
});
