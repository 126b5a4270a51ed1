/** Waits for what no reply and no event reports. */
import assert from 'node:assert/strict';

/** Distinguishes a hang from a busy machine. */
const LIMIT_MS = 60_000;
/** After this many checks without a pause, it pauses between them, to leave the CPU to others. */
const QUICK_TURNS = 100;

/** Resolves when the condition holds. `what` describes it, for the error after a timeout. */
export async function eventually(condition: () => boolean | Promise<boolean>, what: string): Promise<void> {
  const untilMs = performance.now() + LIMIT_MS;
  for (let turns = 0; !(await condition()); turns++) {
    assert.ok(performance.now() < untilMs, `timed out after ${LIMIT_MS} ms. Expected: ${what}`);
    await new Promise((resolve) => (turns < QUICK_TURNS ? setImmediate(resolve) : setTimeout(resolve, 1)));
  }
}

/** For a condition that holds once a call no longer rejects. */
export function succeeds(call: Promise<unknown>): Promise<boolean> {
  return call.then(
    () => true,
    () => false,
  );
}
