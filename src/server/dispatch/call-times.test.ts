import assert from 'node:assert/strict';
import { describe, test } from 'vitest';
import { CallTimes } from './call-times.js';

function timesOf(...us: readonly number[]): CallTimes {
  const times = new CallTimes();
  for (const one of us) times.add(one, 1);
  return times;
}

describe('the times of calls', () => {
  test('are grouped by the buckets of redis-server 7.0', () => {
    const steps = [
      1, 2, 4, 8, 16, 33, 66, 132, 264, 528, 1056, 2113, 4227, 8454, 16_908, 33_816, 67_633, 135_266, 270_532,
      541_065, 1_073_741,
    ];
    const times = timesOf(...steps.map((us) => Math.min(us, 1_000_000)));
    assert.deepEqual(
      times.steps(),
      steps.map((us, i) => ({ us, calls: i + 1 })),
    );
  });

  test('omit buckets without calls', () => {
    assert.deepEqual(timesOf(3, 3, 100, 5_000_000).steps(), [
      { us: 4, calls: 2 },
      { us: 132, calls: 3 },
      { us: 1_073_741, calls: 4 },
    ]);
    assert.deepEqual(timesOf().steps(), []);
  });

  // Percentiles that redis-server 7.0.15 returned for commands of these durations.
  test('have the percentiles of redis-server 7.0', () => {
    const known = [
      [3, 3.007],
      [4, 4.015],
      [13, 13.055],
      [24, 24.063],
      [49, 49.151],
      [54, 54.015],
      [131, 131.071],
      [2_000_000, 1_002_438.655],
    ];
    for (const [us, shown] of known) assert.equal(timesOf(us).percentileUs(0.5), shown);
    const times = timesOf(...Array.from({ length: 1000 }, (_, i) => i + 1));
    for (const share of [0.5, 0.99, 0.999]) {
      const exact = share * 1000;
      assert.ok(Math.abs(times.percentileUs(share) - exact) <= exact / 100, `${share}`);
    }
    assert.equal(timesOf().percentileUs(0.5), 0);
  });

  test('can be zero, and longer than the last bucket', () => {
    const times = timesOf(0, 0.0001, 1_000_000, 1e12);
    assert.deepEqual(times.steps(), [
      { us: 1, calls: 2 },
      { us: 1_073_741, calls: 4 },
    ]);
  });

  test('can count one measured call for several', () => {
    const times = timesOf(2);
    times.add(10, 5);
    assert.deepEqual([times.calls, times.totalUs], [6, 52]);
    times.reset();
    assert.deepEqual([times.calls, times.totalUs, times.steps()], [0, 0, []]);
  });
});
