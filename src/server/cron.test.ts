import assert from 'node:assert/strict';
import { test, vi } from 'vitest';
import { encode, eventually, withNode } from './test-client.testkit.js';

const KEYS = 20_000;
const TICK_MS = 100;
/** The clock of these tests advances by this much whenever the node reads it. */
const STEP_MS = 0.05;

/** Lets many keys expire, and returns how long the first slices took. Other work takes `otherMs` after each slice. */
async function slicesMs(otherMs: number): Promise<number[]> {
  // Only one tick runs, because the slice of another one could come between those that are measured.
  vi.useFakeTimers({ toFake: ['setInterval', 'clearInterval'] });
  let wallMs = 1_800_000_000_000;
  let nowMs = 0;
  const slices: number[] = [];
  const clock = { wallMs: () => wallMs, monotonicMs: () => (nowMs += STEP_MS) };
  await withNode({ clock }, async (node) => {
    const client = await node.connect();
    client.write(Array.from({ length: KEYS }, (_, i) => encode(['SET', `${i}`, 'v', 'PX', '1'])).join(''));
    await client.expect('+OK\r\n'.repeat(KEYS));
    const { store } = node.inside;
    const expireSome = store.expireSome.bind(store);
    store.expireSome = (hasTime) => {
      const startMs = nowMs;
      const removed = expireSome(hasTime);
      slices.push(nowMs - startMs);
      // A timer of 1 ms can fire before a callback of `setImmediate`, if the clock's millisecond changes in between.
      process.nextTick(() => {
        nowMs += otherMs;
      });
      return removed;
    };
    wallMs += 1000;
    vi.advanceTimersByTime(TICK_MS);
    await eventually(() => store.stats.expired === KEYS, 'all keys are removed');
  });
  return slices.slice(0, 4);
}

function assertNear(slices: readonly number[], expected: readonly number[]): void {
  const isNear = expected.every((ms, i) => Math.abs(slices[i] - ms) <= 2 * STEP_MS);
  assert.ok(isNear, `The slices took ${slices.join(', ')} ms instead of ${expected.join(', ')} ms.`);
}

test('expired keys are removed in slices of a quarter of a millisecond', async () => {
  assertNear(await slicesMs(0), [0.25, 0.25, 0.25, 0.25]);
});

test('on a busy event loop the slices grow, so that upkeep keeps its share of the time', async () => {
  assertNear(await slicesMs(4), [0.25, 1, 1, 1]);
});

test('a slice takes at most 2 ms, however long it had to wait', async () => {
  assertNear(await slicesMs(50), [0.25, 2, 2, 2]);
});
