import assert from 'node:assert/strict';
import { test } from 'vitest';
import { Random } from '../../base/index.js';
import { ManualTime } from '../../engines/connection/fake-server.testkit.js';
import type { HitConfirmer } from '../../engines/drivers/hit-confirmer.js';
import { jsonSerializer } from '../../engines/values/serializer.js';
import { WINDOW_READS } from './admission.pure.js';
import { NearStamps } from './near-race-guard.pure.js';
import { processBudget, WorkingSet } from './working-set.js';

const MIB = 2 ** 20;

/** Returns a working set that has seen enough repeated reads to keep values. */
function warmed(time: ManualTime) {
  const stamps = new NearStamps(64);
  const set = new WorkingSet({
    deadlineMs: 200,
    stamps,
    onRead: () => {},
    serializer: jsonSerializer,
    time,
    random: new Random(1),
  });
  const read = (key: string, value: unknown): void => {
    const isWanted = set.wants(key);
    set.sawValue(key);
    const facts = { node: 0, tags: [], sentMs: time.now(), freshMs: 1e9, loadMs: 1, refreshes: false };
    if (isWanted) set.enter(key, { value, data: undefined }, facts, stamps.draw(), {} as HitConfirmer);
  };
  for (let second = 0; second < 2; second++) {
    for (let i = 0; i < WINDOW_READS; i++) read('first', 1);
    time.advance(1_000);
  }
  const keep = (key: string, value: unknown): void => {
    for (let i = 0; i < 8 && !set.has(key); i++) read(key, value);
  };
  const fill = (values: number): void => {
    for (let i = 0; i < values; i++) keep(`key:${i}`, { text: 'x'.repeat(100_000) });
  };
  return { set, keep, fill, bytes: () => set.stats()?.bytes ?? 0 };
}

test('one cache can use the whole budget, and two busy ones get equal shares', () => {
  const time = new ManualTime();
  const [one, other] = [warmed(time), warmed(time)];
  try {
    one.fill(500);
    assert.ok(one.bytes() > 31 * MIB && one.bytes() <= 32 * MIB, `${one.bytes()}`);
    other.fill(500);
    assert.ok(one.bytes() + other.bytes() <= 32 * MIB);
    assert.ok(Math.abs(one.bytes() - other.bytes()) < MIB / 2, `${one.bytes()} and ${other.bytes()}`);
    const limits = [one, other].map(({ set }) => set.stats()?.maxBytes ?? 0);
    assert.ok(limits[0] + limits[1] < 33 * MIB, `${limits}`);
    one.set.close();
    other.fill(500);
    assert.ok(other.bytes() > 31 * MIB, 'a closed cache leaves its share to the others');
  } finally {
    one.set.close();
    other.set.close();
  }
});

test('a cache that is no longer read releases its values, and keeps its counters', () => {
  const time = new ManualTime();
  const members = processBudget.members.size;
  const { set, fill } = warmed(time);
  fill(500);
  const evictions = set.stats()?.evictions ?? 0;
  for (let second = 0; second < 59; second++) time.advance(1_000);
  assert.equal(set.has('key:499'), true);
  for (let second = 0; second < 3; second++) time.advance(1_000);
  assert.equal(set.has('key:499'), false);
  assert.equal(processBudget.members.size, members);
  assert.ok(evictions > 0);
  assert.deepEqual([set.stats()?.bytes, set.stats()?.evictions], [0, evictions]);
});

test('invalidations turn it off if they drop values, but not if they concern other keys', () => {
  const time = new ManualTime();
  const { set, keep } = warmed(time);
  for (let i = 0; i < 3_000; i++) {
    keep(`stable:${i}`, 1);
    set.invalidate(`other:${i}`);
  }
  time.advance(1_000);
  assert.equal(set.isKeeping, true);
  for (let i = 0; i < 3_000; i++) set.invalidate(`stable:${i}`);
  for (let i = 0; i < WINDOW_READS; i++) set.wants(`once:${i}`);
  time.advance(1_000);
  assert.equal(set.isKeeping, false);
  set.close();
});

test('a value above 1 MB is not kept', () => {
  const { set, keep } = warmed(new ManualTime());
  const values = { small: 'x'.repeat(1_000), text: 'x'.repeat(2 * MIB), object: ['x'.repeat(2 * MIB)] };
  for (const [key, value] of Object.entries(values)) keep(key, value);
  assert.deepEqual(
    Object.keys(values).filter((key) => set.has(key)),
    ['small'],
  );
  set.close();
});
