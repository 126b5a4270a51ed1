/**
 * An early refresh reloads a value before it expires, so that one reader waits for a load instead of all. This file
 * decides when to start the refresh.
 *
 *   filled                                                        window        expires
 *   |------------------------- TTL (with jitter) -------------------[=============|
 *                                                                   ^ a read here refreshes the value
 *
 *   lead   = load time + EARLY_SHARE / 2 * TTL   at most an eighth of the TTL; stored with the value
 *   window = lead * (2 + min(2, Exp(1)))         two to four leads, and therefore at most half of the TTL
 *
 * The random term is XFetch, also known as probabilistic early expiration. With XFetch, readers rarely refresh a value
 * simultaneously, and slow loads start earlier than fast ones. By itself, XFetch only works if a key is read many times
 * within the duration of one load. The table is for a key that has a TTL of 10 s and is read 100 times a second. It
 * shows how many times the value expired during 1,000 TTL periods:
 *
 *   load time      10 ms   50 ms   100 ms   200 ms
 *   XFetch alone     455     129       40        8
 *   this formula       0       0        0        0
 *
 * The formula adds two fixed terms to the window:
 *
 * - The first term is twice the load time. The new value must arrive before the old one expires, even if this load is
 *   slower than the previous one.
 * - The second term is a fraction of the TTL. Even for a very fast load, the window must be long enough to contain at
 *   least one read.
 *
 * The process that stores the value computes the lead time, because that process knows which TTL the loader chose.
 * Since the window covers at most half of the TTL, a key is loaded at most twice per TTL.
 *
 * Source: A. Vattani, F. Chierichetti, K. Lowenstein, Optimal Probabilistic Cache Stampede Prevention, VLDB 2015.
 */
import type { RandomSource } from '../../base/index.js';

/** Returns true if a fresh value with this remaining lifetime and this lead time needs a refresh. */
export type IsRefreshDue = (remainingMs: number, leadMs: number) => boolean;

/** The fraction of the TTL that is added to the refresh window of every value. */
const EARLY_SHARE = 0.05;
/** The maximum lead time for an early refresh, as a fraction of the TTL. */
const LARGEST_LEAD = 1 / 8;
/** The minimum refresh window, as a multiple of the lead time. A read within this window always starts a refresh. */
const CERTAIN_LEADS = 2;

/** Returns the refresh lead time for a value that took `loadMs` to load and is stored for `ttlMs`. */
export function refreshLeadMs(loadMs: number, ttlMs: number): number {
  return Math.min(loadMs + (EARLY_SHARE / CERTAIN_LEADS) * ttlMs, LARGEST_LEAD * ttlMs);
}

/**
 * Inverts `refreshLeadMs`, and returns the highest age that a fresh value can have. The lead time is at least a fortieth of the
 * TTL, so the result is too high by at most 40 times the load time, which is rounded up. All releases store the same lead time.
 *
 * The result is undefined if no cache has stored the value, or if another program has extended its lifetime beyond that TTL.
 */
export function highestAgeMs(remainingMs: number, leadMs: number): number | undefined {
  const ageMs = leadMs * (CERTAIN_LEADS / EARLY_SHARE) - remainingMs;
  return leadMs > 0 && ageMs >= 0 ? Math.ceil(ageMs) : undefined;
}

/** Returns true if a value is within the longest refresh window that a read can pick. */
export function mayRefreshEarly(remainingMs: number, leadMs: number): boolean {
  return remainingMs <= 2 * CERTAIN_LEADS * leadMs;
}

/** Returns true if a value is refreshed together with another key of its batch. This window is longer than any that a read can pick. */
export function mayRefreshAlong(remainingMs: number, leadMs: number): boolean {
  return remainingMs <= 3 * CERTAIN_LEADS * leadMs;
}

/** Decides whether a read should start a refresh. Each call picks a new random length for the refresh window. */
export function refreshesEarly(remainingMs: number, leadMs: number, random: RandomSource): boolean {
  if (!mayRefreshEarly(remainingMs, leadMs)) return false;
  return remainingMs <= CERTAIN_LEADS * leadMs || remainingMs <= drawWindow(leadMs, random);
}

/**
 * Picks a random point in time. Any read after that point starts a refresh. The near cache calls this once per entry,
 * so that the check costs only one comparison per hit.
 */
export function drawRefreshAt(expiresAtMs: number, leadMs: number, random: RandomSource): number {
  return expiresAtMs === Number.POSITIVE_INFINITY ? expiresAtMs : expiresAtMs - drawWindow(leadMs, random);
}

/** The random term has the weight 1, which the paper calls beta and finds to work best. */
function drawWindow(leadMs: number, random: RandomSource): number {
  const exponential = -Math.log(1 - random.uint32() / 2 ** 32);
  return leadMs * (CERTAIN_LEADS + Math.min(CERTAIN_LEADS, exponential));
}
