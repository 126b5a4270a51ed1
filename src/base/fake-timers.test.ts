import assert from 'node:assert/strict';
import { test } from 'vitest';
import { FollowingClock, unfaked } from './fake-timers.js';

function sourceAt(ms: number): { ms: number; now(): number } {
  const source = { ms, now: () => source.ms };
  return source;
}

test('a following clock adds up the progress of its sources, and never goes back', () => {
  const [real, fake, nextFake] = [sourceAt(900), sourceAt(0), sourceAt(70)];
  const clock = new FollowingClock(real);
  assert.equal(clock.now(real), 900);
  real.ms = 910;
  assert.equal(clock.now(fake), 910);
  real.ms = 915;
  fake.ms = 4_000;
  assert.equal(clock.now(fake), 4_910, 'real time does not count while the fake is installed');
  fake.ms = 5_000;
  fake.now = () => assert.fail('Jest deletes the properties of a fake that is no longer installed');
  assert.equal(clock.now(real), 5_915, 'the last advance of the fake counts, although nobody read it');
  assert.equal(clock.now(nextFake), 5_985, 'so does an advance before the first reading');
  nextFake.ms = 0;
  assert.equal(clock.now(nextFake), 5_985, 'the fake was reset');
  nextFake.ms = 15;
  assert.equal(clock.now(nextFake), 6_000);
});

test('unfaked returns the original of a fake, and any other function as it is', () => {
  const original = (): string => 'real';
  const fake = Object.assign((): string => 'fake', { clock: { _run: original } });
  assert.equal(unfaked({ run: fake }, 'run'), original);
  assert.equal(unfaked({ run: original }, 'run'), original);
});
