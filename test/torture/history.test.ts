/** Which violations the torture test finds in short histories, without processes. */
import assert from 'node:assert/strict';
import { describe, it } from 'vitest';
import { History } from './history.js';
import { INVALIDATED, NEAR, READ, READ_NOTHING } from './records.js';

const ms = 1e6;
const key = 0;

/** One key. Each fourth version is a deleted row. A value read without a lease may be up to 20 ms too old. */
function history(isNearExact = false): History {
  const all = new History({
    keys: 1,
    versionAt: () => 7,
    isNothing: (version) => version % 4 === 0,
    maxStaleMs: 20,
    isNearExact,
  });
  all.begins('a', 0);
  return all;
}

/** Kind, version, start and end in ms, flags, and the possible staleness that the cache or the nodes reported. */
type Told = [kind: number, version: number, startMs: number, endMs: number, flags?: number, staleMs?: number];

function violations(...rows: Told[]): number {
  const all = history();
  const numbers = rows.flatMap(([kind, version, startMs, endMs, flags = 0, staleMs = 0]) => {
    return [kind, key, version, startMs * ms, endMs * ms, flags, staleMs];
  });
  all.tell('a', Float64Array.from(numbers), 1_000 * ms);
  all.check();
  assert.equal(all.described.length, all.violations);
  return all.violations;
}

describe('the history of a torture run', () => {
  const deleted: Told = [INVALIDATED, 6, 0, 10];

  it('finds reads that return an older value although they began after the acknowledgement', () => {
    assert.equal(violations(deleted, [READ, 5, 11, 12]), 1);
    assert.equal(violations(deleted, [READ, 6, 11, 12]), 0);
    assert.equal(violations(deleted, [READ, 5, 9, 12]), 0);
    assert.equal(
      violations([READ, 5, 11, 12], deleted),
      1,
      'the order in which the operations are reported does not matter',
    );
  });

  it('finds near values that are older than the cache reported', () => {
    assert.equal(violations(deleted, [READ, 5, 30, 31, NEAR, 20]), 0);
    assert.equal(violations(deleted, [READ, 5, 30, 31, NEAR, 10]), 1);
  });

  it('accepts no older value at all from near caches that are exact', () => {
    const all = history(true);
    const read = (startMs: number) => [READ, key, 5, startMs * ms, 12 * ms, NEAR, 500];
    all.tell('a', Float64Array.of(INVALIDATED, key, 6, 0, 10 * ms, 0, 0, ...read(9), ...read(11)), 20 * ms);
    all.check();
    assert.equal(all.violations, 1);
  });

  it('finds values read without a lease that are older than the nodes reported, or than the limit', () => {
    assert.equal(violations(deleted, [READ, 5, 15, 16, 0, 5]), 0);
    assert.equal(violations(deleted, [READ, 5, 15, 16, 0, 4]), 1);
    assert.equal(violations(deleted, [READ, 5, 30, 31, 0, Number.POSITIVE_INFINITY]), 0);
    assert.equal(violations(deleted, [READ, 5, 31, 32, 0, Number.POSITIVE_INFINITY]), 1);
    assert.equal(violations(deleted, [READ_NOTHING, 0, 15, 16, 0, 5]), 0);
    assert.equal(violations(deleted, [READ_NOTHING, 0, 15, 16, 0, 4]), 1);
  });

  it('finds reads that return nothing although there was a value, also from the near cache', () => {
    assert.equal(violations(deleted, [READ_NOTHING, 0, 11, 12]), 1);
    assert.equal(violations([INVALIDATED, 4, 0, 10], [READ_NOTHING, 0, 11, 12]), 0);
    assert.equal(violations(deleted, [READ_NOTHING, 0, 30, 31, NEAR, 20]), 0);
    assert.equal(violations(deleted, [READ_NOTHING, 0, 30, 31, NEAR, 10]), 1);
  });

  it('accepts a value that a killed process may have stored, but no other one', () => {
    const all = history();
    all.orphaned(key, 5);
    const read = (version: number) => [READ, key, version, 11 * ms, 12 * ms, 0, 0];
    all.tell('a', Float64Array.of(INVALIDATED, key, 6, 0, 10 * ms, 0, 0, ...read(5), ...read(3)), 20 * ms);
    all.check();
    assert.equal(all.violations, 1);
  });

  it('waits for the report of a running process, but not of a dead one', () => {
    const all = history();
    all.begins('b', 0);
    const rows = Float64Array.of(READ, key, 1, 11 * ms, 12 * ms, 0, 0);
    all.tell('a', rows, 20 * ms);
    all.check();
    assert.equal(all.counts.reads, 0);
    all.ends('b');
    all.tell('b', rows, 1 * ms);
    all.check();
    assert.equal(all.counts.reads, 1);
  });

  it('counts an invalidation as lost if its primary died right after it, and a read shows it', () => {
    const rows = (...told: Told[]) =>
      Float64Array.from(
        told.flatMap(([kind, version, from, to]) => [kind, key, version, from * ms, to * ms, 0, 0]),
      );
    for (const [diedMs, violations] of [
      [500, 0],
      [5_000, 1],
    ] as const) {
      for (const isToldFirst of [false, true]) {
        const all = history();
        const die = () => all.lost(new Set([key]), diedMs * ms);
        if (isToldFirst) die();
        all.tell('a', rows(deleted), 100 * ms);
        all.check();
        if (!isToldFirst) die();
        all.tell('a', rows([READ, 5, 6_000, 6_001], [READ, 5, 6_002, 6_003]), 7_000 * ms);
        all.check();
        assert.equal(all.violations > 0, violations > 0, `died at ${diedMs}`);
        const { lostInvalidations, readsBehind } = all.replication;
        assert.deepEqual([lostInvalidations, readsBehind], violations > 0 ? [0, 0] : [1, 2]);
      }
    }
  });
});
