import assert from 'node:assert/strict';
import { test } from 'vitest';
import { product } from './database.js';
import { during, sweep, traffic, uniformKeys, withExtraDeletes, zipfKeys } from './workload.js';

test('one request in 50 changes a product, and popular products change most often', () => {
  const next = traffic(zipfKeys(10_000), 50);
  const changed = Array.from({ length: 50_000 }, () => next()?.changed).filter((id) => id !== undefined);
  assert.equal(changed.length, 1000);
  // The 100 most popular keys have 52 % of the reads.
  assert.ok(Math.abs(changed.filter((id) => id < 100).length - 520) < 60);
});

test('a sequence is read in its order and then again, and nothing changes with reads only', () => {
  const next = traffic({ count: 4, sequence: Int32Array.of(3, 1, 2, 0) }, 0);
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

test('a turn has one request even if its time has already passed', () => {
  const next = during(0, sweep({ count: 9, sequence: Int32Array.of(0) }));
  assert.deepEqual([next()?.ids, next()], [[0, 1, 2], undefined]);
});

test('an extra delete changes a spare product, and the same request loads it again', () => {
  const keys = zipfKeys(10);
  const requests = Array.from({ length: 100 }, withExtraDeletes(keys, traffic(keys, 0)));
  const changing = requests.filter((request) => request?.changed !== undefined);
  assert.equal(changing.length, 25);
  for (const request of changing)
    assert.ok(request?.changed === request?.ids[2] && Number(request?.changed) >= 10);
});

test('uniform keys have no popular products', () => {
  const { sequence } = uniformKeys(10_000);
  assert.ok(Math.abs(sequence.filter((id) => id < 100).length / sequence.length - 0.01) < 0.001);
});

test('the JSON of a product has about the size that was asked for', () => {
  for (const kb of [1, 16]) {
    for (const id of [0, 9999])
      assert.ok(Math.abs(JSON.stringify(product(id, 0, kb)).length / kb - 1000) < 75);
  }
});
