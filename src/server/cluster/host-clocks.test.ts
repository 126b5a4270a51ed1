import assert from 'node:assert/strict';
import { test } from 'vitest';
import { hostClocks, withoutPreemption } from './host-clocks.js';

/** Clocks that return these readings in turn: [monotonic, wall]. */
function scripted(...looks: readonly (readonly [number, number])[]) {
  const left = [...looks];
  const read = withoutPreemption(() => {
    const [monotonicMs, wallMs] = left.shift() ?? assert.fail('the clocks were read too often');
    return { monotonicMs, wallMs };
  });
  return { read, left };
}

test('clocks are read again after a preemption between the two reads', () => {
  const { read, left } = scripted([0, 1000], [0, 1000], [10, 1010], [20, 1100], [101, 1101], [102, 1102.5]);
  assert.deepEqual(read(), { monotonicMs: 0, wallMs: 1000 });
  assert.deepEqual(read(), { monotonicMs: 10, wallMs: 1010 });
  // Suspended for 80 ms. The next reading differs from the one before; the one after it does not.
  assert.deepEqual(read(), { monotonicMs: 102, wallMs: 1102.5 });
  assert.deepEqual(left, []);
});

test('a real clock jump is also visible in the second reading', () => {
  const { read } = scripted([0, 1000], [0, 1000], [10, 61_010], [11, 61_011]);
  read();
  assert.deepEqual(read(), { monotonicMs: 11, wallMs: 61_011 });
});

test('clocks that never agree are read a limited number of times', () => {
  let wallMs = 0;
  const read = withoutPreemption(() => ({ monotonicMs: 0, wallMs: (wallMs += 10) }));
  assert.equal(read().wallMs, 50);
});

test('the clocks of this machine advance', () => {
  const [first, second] = [hostClocks(), hostClocks()];
  assert.ok(second.monotonicMs >= first.monotonicMs);
  assert.ok(Math.abs(first.wallMs - Date.now()) < 60_000);
});
