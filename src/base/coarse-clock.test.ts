import assert from 'node:assert/strict';
import { test } from 'vitest';
import { CoarseClock } from './coarse-clock.js';

function clockWithTime() {
  const world = { ms: 100, reads: 0, timers: [] as (() => void)[] };
  const clock = new CoarseClock(
    () => {
      world.reads++;
      return world.ms;
    },
    (run) => world.timers.push(run),
  );
  return { world, clock };
}

test('a cached time is used for at most 64 reads, even if no timer fires', () => {
  const { world, clock } = clockWithTime();
  for (let i = 0; i < 64; i++) {
    assert.equal(clock.now(), 100);
    world.ms = 200;
  }
  assert.equal(world.reads, 1);
  assert.equal(clock.now(), 200);
  assert.equal(world.timers.length, 1, 'there is at most one timer');
});

test('the timer drops the cached time, and runs only while the clock is being read', () => {
  const { world, clock } = clockWithTime();
  clock.now();
  world.ms = 200;
  assert.equal(clock.now(), 100);
  assert.equal(world.timers.length, 1);
  world.timers.pop()?.();
  assert.equal(world.timers.length, 0, 'there is no timer if the clock is not read');
  assert.equal(clock.now(), 200);
  assert.equal(world.timers.length, 1);
});
