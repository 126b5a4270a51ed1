import assert from 'node:assert/strict';
import { test } from 'vitest';
import { timeLimit } from './late-timers.js';
import { hostTime, pause } from './time-source.js';

const activeTimers = (): number =>
  process.getActiveResourcesInfo().filter((type) => type === 'Timeout').length;

test('limits fire in their order, unless they are canceled before or after they have got a timer', async () => {
  const fired: string[] = [];
  const start = (name: string, ms: number) => timeLimit(hostTime, () => fired.push(name), ms, true);
  const [, early, , late] = [start('a', 20), start('early', 20), start('b', 20), start('late', 60_000)];
  early.cancel();
  await new Promise<void>((resolve) => timeLimit(hostTime, resolve, 20, true));
  assert.deepEqual(fired, ['a', 'b']);
  const before = activeTimers();
  late.cancel();
  assert.equal(activeTimers(), before - 1);
});

test('a limit keeps the process alive only if it is asked to', async () => {
  await pause(hostTime, 30);
  const before = activeTimers();
  const background = timeLimit(hostTime, assert.fail, 60_000, false);
  assert.equal(activeTimers(), before);
  const foreground = timeLimit(hostTime, assert.fail, 60_000, true);
  assert.equal(activeTimers(), before + 1);
  for (const limit of [background, foreground]) limit.cancel();
});
