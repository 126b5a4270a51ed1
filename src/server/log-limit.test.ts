import assert from 'node:assert/strict';
import { test } from 'vitest';
import { LogLimit } from './log-limit.js';

test('by default, each kind passes once until the limit is cleared', () => {
  const limit = new LogLimit();
  assert.deepEqual([limit.passes('a'), limit.passes('b'), limit.passes('a', 1e12)], [true, true, false]);
  limit.clear();
  assert.ok(limit.passes('a'));
});

test('each kind has its own period, which omitted lines do not extend', () => {
  const limit = new LogLimit({ periodMs: 100 });
  const passed = (kind: string, times: number[]): number[] => times.filter((ms) => limit.passes(kind, ms));
  assert.deepEqual(passed('a', [0, 99, 130, 229, 230]), [0, 130, 230]);
  assert.deepEqual(passed('b', [240, 330, 340]), [240, 340]);
});

test('a message that occurs too often leaves room for the other messages of its kind', () => {
  const limit = new LogLimit({ periodMs: 100, maxLines: 4, maxRepeats: 2 });
  const passed = (nowMs: number): string =>
    [...'xxxxyzw'].filter((text) => limit.passes('a', nowMs, text)).join('');
  assert.deepEqual([passed(0), passed(99), passed(100)], ['xxyz', '', 'xxyz']);
});

test('only the newest kinds are remembered', () => {
  const limit = new LogLimit();
  for (let i = 0; i <= 1_024; i++) limit.passes(`${i}`);
  assert.deepEqual([limit.passes('1'), limit.passes('0')], [false, true]);
});
