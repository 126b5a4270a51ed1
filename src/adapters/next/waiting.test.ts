import assert from 'node:assert/strict';
import { test, vi } from 'vitest';
import { within } from './waiting.js';

/** Starts a call with a deadline of 200 ms on virtual time. */
function startCall() {
  let nowMs = 0;
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] });
  vi.spyOn(performance, 'now').mockImplementation(() => nowMs);
  const counts = { cacheErrors: 0 };
  let finish = (_: string): void => {};
  const work = new Promise<string>((resolve) => (finish = resolve));
  const result = within(
    work,
    200,
    () => counts.cacheErrors > 0,
    () => 'timed out',
  );
  const advance = (ms: number): void => {
    for (let passed = 0; passed < ms; passed += 10) {
      nowMs += 10;
      vi.advanceTimersByTime(10);
    }
  };
  const block = (ms: number): void => {
    nowMs += ms;
    vi.advanceTimersToNextTimer();
  };
  const outcome = (): Promise<string> => {
    finish('finished');
    return result;
  };
  return { counts, advance, block, outcome };
}

for (const [name, failsAtMs, endsAtMs, expected] of [
  ['waits for many round trips if no request fails', undefined, 1_990, 'finished'],
  ['waits for at most ten deadlines', undefined, 2_000, 'timed out'],
  ['waits until the deadline although a request has failed', 0, 190, 'finished'],
  ['gives up at the deadline if a request has failed', 0, 200, 'timed out'],
  ['gives up as soon as a request fails after the deadline', 210, 220, 'timed out'],
] as const) {
  test(`a call ${name}`, async () => {
    const { counts, advance, outcome } = startCall();
    advance(failsAtMs ?? 0);
    if (failsAtMs !== undefined) counts.cacheErrors++;
    advance(endsAtMs - (failsAtMs ?? 0));
    assert.equal(await outcome(), expected);
  });
}

test('the deadline starts again after the event loop was blocked', async () => {
  const { counts, advance, block, outcome } = startCall();
  counts.cacheErrors++;
  block(500);
  advance(190);
  assert.equal(await outcome(), 'finished');
});
