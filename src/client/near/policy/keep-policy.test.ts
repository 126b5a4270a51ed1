import assert from 'node:assert/strict';
import { test } from 'vitest';
import { ManualTime } from '../../../engines/connection/fake-server.testkit.js';
import { NOT_KEPT } from '../local-values.js';
import { stageOf } from '../local-values.testkit.js';
import { budgetWithin, processBudget } from '../table/process-budget.js';
import { WINDOW_READS } from './admission.pure.js';

const MIB = 2 ** 20;
const BUDGET = processBudget.maxBytes;
/** About this many of the large values fit into the budget. */
const FITTING = 300;
const LARGE = { text: 'x'.repeat(BUDGET / FITTING) };

/** Returns a default near cache that has seen enough repeated reads to keep values. */
function warmed(time: ManualTime, offersLeases = true) {
  const { near, confirmer, enter } = stageOf(
    { kind: 'working set', maxBytes: BUDGET, provenTtlMs: 1e9, copy: true },
    time,
  );
  /** Returns true for a hit. */
  const read = (key: string, value: unknown = 1): boolean => {
    if (near.take(key, { confirmer, leftMs: undefined }, 'get', undefined) !== NOT_KEPT) return true;
    const isWanted = near.interest.wants(key, offersLeases);
    if (near.policy.sawValue(key, 1, isWanted)) enter(key, value, { confirmer });
    return false;
  };
  for (let second = 0; second < 2; second++) {
    for (let i = 0; i < WINDOW_READS; i++) read(`first:${i % 100}`);
    time.advance(1_000);
  }
  const keep = (key: string, value: unknown): void => {
    for (let i = 0; i < 100 && !near.has(key); i++) read(key, value);
  };
  const fill = (): void => {
    for (let i = 0; i < 2 * FITTING; i++) keep(`key:${i}`, LARGE);
  };
  return { near, read, keep, fill, bytes: () => near.stats().bytes };
}

test('the budget is a sixteenth of the heap limit, within bounds', () => {
  assert.deepEqual(
    [32, 259, 1_024, 4_144].map((mb) => budgetWithin(mb * MIB) / MIB),
    [4, 16, 64, 128],
  );
});

test('one cache can use the whole budget, and two busy ones get equal shares', () => {
  const time = new ManualTime();
  // Caches of other tests may still hold values.
  const room = BUDGET - processBudget.bytes;
  const [one, other] = [warmed(time), warmed(time)];
  one.fill();
  assert.ok(one.bytes() > 0.98 * room && one.bytes() <= BUDGET, `${one.bytes()}`);
  other.fill();
  assert.ok(one.bytes() + other.bytes() <= BUDGET);
  assert.ok(Math.abs(one.bytes() - other.bytes()) < BUDGET / 64, `${one.bytes()} and ${other.bytes()}`);
  const limits = [one, other].map(({ near }) => near.stats().maxBytes);
  assert.ok(limits[0] + limits[1] < 1.02 * BUDGET, `${limits}`);
  one.near.close();
  other.fill();
  assert.ok(other.bytes() > 0.98 * room, 'a closed cache leaves its share to the others');
});

test('a loop that is a fifth too large for the budget keeps most of its hits', () => {
  const { near, read } = warmed(new ManualTime());
  const keys = Array.from({ length: 1.2 * FITTING }, (_, i) => `key:${i}`);
  const shares = Array.from(
    { length: 20 },
    () => keys.filter((key) => read(key, LARGE)).length / keys.length,
  );
  assert.ok(near.stats().evictions > 0);
  assert.ok(Math.min(...shares.slice(1)) > 0.7, `${shares}`);
});

test('a value is kept at its first read only where there are read leases', () => {
  for (const offersLeases of [true, false]) {
    const { read } = warmed(new ManualTime(), offersLeases);
    assert.deepEqual([read('new'), read('new'), read('new')], [false, offersLeases, true]);
  }
});

test('a key that changes after every second read is rarely kept', () => {
  const { near, read } = warmed(new ManualTime());
  let kept = 0;
  for (let change = 0; change < 1_000; change++) {
    for (let reads = 0; reads < 2; reads++) read('busy');
    if (near.has('busy')) kept++;
    near.invalidate('busy');
  }
  assert.ok(kept < 50, `${kept} of its deletes had to wait for this process`);
});

test('a cache that is no longer read releases its values, and keeps its counters', () => {
  const time = new ManualTime();
  const othersBytes = processBudget.bytes;
  const { near, fill } = warmed(time);
  fill();
  const { evictions } = near.stats();
  for (let second = 0; second < 59; second++) time.advance(1_000);
  assert.ok(near.stats().entries > 0);
  for (let second = 0; second < 3; second++) time.advance(1_000);
  assert.ok(evictions > 0);
  assert.deepEqual(
    [processBudget.bytes, near.stats().entries, near.stats().evictions],
    [othersBytes, 0, evictions],
  );
});

test('invalidations turn it off if they drop values, but not if they concern other keys', () => {
  const time = new ManualTime();
  const { near, keep } = warmed(time);
  for (let i = 0; i < 3_000; i++) {
    keep(`stable:${i}`, 1);
    near.invalidate(`other:${i}`);
  }
  time.advance(1_000);
  assert.equal(near.interest.wants('new', true), true);
  for (let i = 0; i < 3_000; i++) near.invalidate(`stable:${i}`);
  for (let i = 0; i < WINDOW_READS; i++) near.interest.wants(`once:${i}`, true);
  time.advance(1_000);
  assert.deepEqual([near.interest.wants('new', true), near.stats().entries], [false, 0]);
});

test('a value above an eighth of the budget is not kept', () => {
  const { near, read } = warmed(new ManualTime());
  const text = 'x'.repeat(BUDGET / 8);
  const values = { small: 'x'.repeat(BUDGET / 32), text, object: [text] };
  for (const [key, value] of Object.entries(values)) read(key, value);
  assert.deepEqual(
    Object.keys(values).filter((key) => near.has(key)),
    ['small'],
  );
});
