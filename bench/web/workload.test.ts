import assert from 'node:assert/strict';
import { test } from 'node:test';
import { product } from './database.js';
import { sweep, traffic, zipfKeys } from './workload.js';

test('one request in 50 changes a product, and popular products change most often', () => {
  const next = traffic(zipfKeys(10_000), true);
  const changed = Array.from({ length: 50_000 }, () => next()?.changed).filter((id) => id !== undefined);
  assert.equal(changed.length, 1000);
  // The 100 most popular keys have 52 % of the reads.
  assert.ok(Math.abs(changed.filter((id) => id < 100).length - 520) < 60);
});

test('a sequence is read in its order and then again, and nothing changes with reads only', () => {
  const next = traffic({ count: 4, sequence: Int32Array.of(3, 1, 2, 0) }, false);
  const requests = Array.from({ length: 100 }, next);
  assert.deepEqual(
    requests.slice(0, 2).flatMap((request) => request?.ids),
    [3, 1, 2, 0, 3, 1],
  );
  assert.ok(requests.every((request) => request?.changed === undefined));
});

test('a sweep reads every product, and then ends', () => {
  const next = sweep({ count: 4, sequence: Int32Array.of(0) });
  assert.deepEqual([next()?.ids, next()?.ids, next()], [[0, 1, 2], [3, 0, 1], undefined]);
});

test('a product has about 1 KB of JSON', () => {
  for (const id of [0, 9999]) assert.ok(Math.abs(JSON.stringify(product(id, 0)).length - 1000) < 50);
});
