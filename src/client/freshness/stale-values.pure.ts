/**
 * The rules that decide when a read may return a stale value, and how long the server keeps such a value.
 *
 *   stored                  stale                                            removed
 *   |------- fresh ---------|--- staleWhileRevalidate ---|                   |
 *                           |------------------- staleIfError ---------------|
 *   |-------------------------------- retained ------------------------------|
 *
 * A value is fresh until its TTL, shortened by jitter, has passed, or until it is marked as stale by `expire`. The client
 * does not decide that with its own clock: the driver's `Answer` says whether the value is fresh, and otherwise for how
 * long it has been stale. That time is `staleForMs` below.
 *
 * Both grace periods start when the value becomes stale, so they overlap and do not add up. A period does not include its
 * end, which means that a period of 0 never allows a stale value.
 *
 * - Within `staleWhileRevalidate`, a read returns the stale value at once, and one process loads a new one. There are two
 *   exceptions: keys that a forced call has superseded (load/superseded-keys.pure.ts), and a `getOrTicket` that is granted
 *   the load lease, because its caller has to do the load.
 * - Within `staleIfError`, `getOrLoad` tries to get a new value first. It falls back to the stale one if the load fails or
 *   is shed, if it takes longer than `softTimeout`, or if another process has not finished it after `waitTimeout`. The
 *   decision is made each time the server answers. If the period ends during a load, the read that runs the loader can
 *   therefore still fall back, but a read that waits for it and asks again cannot.
 * - A call with `forceFresh` has no grace periods.
 * - An error that is an answer, such as a 404 error, is no failure, and deletes the stale value (load/answer-errors.ts).
 *
 * The options of the call that stores a value decide how long it is retained. The options of each read decide whether that
 * read uses it.
 */

export interface GracePeriods {
  readonly staleWhileRevalidateMs: number;
  readonly staleIfErrorMs: number;
}

export interface WaitTimeouts {
  readonly softTimeoutMs: number;
  readonly waitTimeoutMs: number;
}

export const NO_GRACE: GracePeriods = Object.freeze({ staleWhileRevalidateMs: 0, staleIfErrorMs: 0 });

/** Returns true if a read may return the stale value without waiting for a load. */
export function servesWhileRevalidating(staleForMs: number, grace: GracePeriods): boolean {
  return staleForMs < grace.staleWhileRevalidateMs;
}

/** Returns true if a read may fall back to the stale value when a load fails or takes too long. */
export function servesIfError(staleForMs: number, grace: GracePeriods): boolean {
  return staleForMs < grace.staleIfErrorMs;
}

/**
 * Returns how long a read waits for the load of another process. `softTimeout` applies only if there is a stale value to
 * fall back to.
 *
 * @param staleForMs It is undefined if the key has no stale value that the read can use.
 */
export function maxWaitMs(
  staleForMs: number | undefined,
  grace: GracePeriods,
  { softTimeoutMs, waitTimeoutMs }: WaitTimeouts,
): number {
  const hasFallback = staleForMs !== undefined && servesIfError(staleForMs, grace);
  return hasFallback ? Math.min(softTimeoutMs, waitTimeoutMs) : waitTimeoutMs;
}

/** Returns how long the server must keep a value that is fresh for `freshMs`, so that it lasts for both grace periods. */
export function retainedMs(freshMs: number, grace: GracePeriods): number {
  return freshMs + Math.max(grace.staleWhileRevalidateMs, grace.staleIfErrorMs);
}

/** Calls may share a read only if this is true, because the result of the read may be a stale value. */
export function isSameGrace(a: GracePeriods, b: GracePeriods): boolean {
  return a.staleWhileRevalidateMs === b.staleWhileRevalidateMs && a.staleIfErrorMs === b.staleIfErrorMs;
}
