import assert from 'node:assert/strict';
import { test, vi } from 'vitest';
import { startHeartbeats } from './send-heartbeats.js';

test('a busy node sends heartbeats although its timers do not run, but only one at a time', () => {
  vi.useFakeTimers({ toFake: ['setInterval', 'clearInterval'] });
  let nowMs = 0;
  const sent: (() => void)[] = [];
  const clock = startHeartbeats((done) => sent.push(done), { wallMs: () => 0, monotonicMs: () => nowMs });
  for (nowMs = 0; nowMs <= 10_000; nowMs += 500) {
    sent.at(-1)?.();
    assert.equal(clock.monotonicMs(), nowMs);
  }
  assert.equal(sent.length, 6);
  vi.advanceTimersByTime(5000);
  assert.equal(sent.length, 6);
});
