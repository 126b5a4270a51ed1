import assert from 'node:assert/strict';
import { test } from 'node:test';
import { startHeartbeats } from './send-heartbeats.js';

test('a busy node sends heartbeats although its timers do not run, but only one at a time', (t) => {
  t.mock.timers.enable({ apis: ['setInterval'] });
  let nowMs = 0;
  const sent: (() => void)[] = [];
  const clock = startHeartbeats((done) => sent.push(done), { wallMs: () => 0, monotonicMs: () => nowMs });
  for (nowMs = 0; nowMs <= 10_000; nowMs += 500) {
    sent.at(-1)?.();
    assert.equal(clock.monotonicMs(), nowMs);
  }
  assert.equal(sent.length, 6);
  t.mock.timers.tick(5000);
  assert.equal(sent.length, 6);
});
