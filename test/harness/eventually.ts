/** Polls for a condition. Use it only when there is no reply or event to wait for. */
import assert from 'node:assert/strict';

export type Condition = () => boolean | Promise<boolean>;

export interface PollOptions {
  /** How long to wait. The default of 60 s is long enough to tell a hang from a busy machine. */
  readonly timeoutMs?: number;
  /**
   * The pause between two checks. By default, the first checks run on consecutive turns of the event loop, and later
   * ones 1 ms apart. Set it if a check is expensive, or if the wait takes seconds.
   */
  readonly intervalMs?: number;
}

const DEFAULT_TIMEOUT_MS = 60_000;
/** The number of checks that run without a pause. Later checks pause, to leave the CPU to other processes. */
const QUICK_CHECKS = 200;

/**
 * Resolves as soon as the condition is true, and rejects after the timeout.
 *
 * @param expected Describes the condition in the error message. The default is the source code of the condition.
 */
export async function eventually(
  condition: Condition,
  expected = String(condition),
  options: PollOptions = {},
): Promise<void> {
  const { timeoutMs = DEFAULT_TIMEOUT_MS } = options;
  assert.ok(await becomesTrue(condition, options), `Timed out after ${timeoutMs} ms. Expected: ${expected}`);
}

/** Works like `eventually`, but returns false after the timeout instead of rejecting. */
export async function becomesTrue(
  condition: Condition,
  { timeoutMs = DEFAULT_TIMEOUT_MS, intervalMs }: PollOptions = {},
): Promise<boolean> {
  const deadlineMs = performance.now() + timeoutMs;
  for (let checks = 0; !(await condition()); checks++) {
    if (performance.now() > deadlineMs) return false;
    const isQuick = intervalMs === undefined && checks < QUICK_CHECKS;
    await new Promise((resolve) => (isQuick ? setImmediate(resolve) : setTimeout(resolve, intervalMs ?? 1)));
  }
  return true;
}

/** Resolves to true if the call succeeds and to false if it rejects, so that a call can serve as a condition. */
export function succeeds(call: Promise<unknown>): Promise<boolean> {
  return call.then(
    () => true,
    () => false,
  );
}
