import assert from 'node:assert/strict';
import { test } from 'vitest';
import { HoldBudget, MAX_HOLD_MS } from './hold-budget.js';

const STEP_MS = 10;

/** Returns the durations of the holds within a minute. */
function holdsOf(isNeeded: (ms: number) => boolean): number[] {
  const budget = new HoldBudget();
  const holds = [0];
  for (let ms = 0; ms < 60_000; ms += STEP_MS) {
    if (budget.allows(isNeeded(ms), ms)) holds[holds.length - 1] += STEP_MS;
    else if (holds.at(-1) !== 0) holds.push(0);
  }
  return holds.filter((ms) => ms > 0);
}

test('a replica that stays behind holds writes once for the whole budget, and then rarely and briefly', () => {
  const [first, ...later] = holdsOf(() => true);
  assert.equal(first, MAX_HOLD_MS);
  assert.equal(later.length, 5);
  assert.ok(Math.max(...later) <= 300, later.join());
});

test('repeated long holds add up', () => {
  const totalMs = holdsOf((ms) => ms % 800 < 750).reduce((sum, ms) => sum + ms);
  assert.ok(totalMs < 6_000, `${totalMs}`);
});

test('short holds never use up the budget, however frequent they are', () => {
  assert.deepEqual(
    holdsOf((ms) => ms % 200 < 190),
    Array(300).fill(190),
  );
});

test('the budget refills while the replica keeps up', () => {
  assert.deepEqual(
    holdsOf((ms) => ms % 30_000 < 5_000),
    [MAX_HOLD_MS, MAX_HOLD_MS],
  );
});

test('a pause of the primary is not charged to the replica', () => {
  const budget = new HoldBudget();
  assert.ok([0, 50, 9_000, 9_050].every((ms) => budget.allows(true, ms)));
});
