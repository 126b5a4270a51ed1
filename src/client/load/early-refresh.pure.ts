/**
 * Early refresh decides when to load a value again before it expires, so that no reader has to wait for a load.
 *
 *   filled                                                        window        expires
 *   |------------------------- TTL (with jitter) -------------------[=============|
 *                                                                   ^ a read here refreshes in the background
 *
 *   lead   = load time + earlyShare / 2 * TTL     at most an eighth of the TTL; stored with the value
 *   window = lead * (2 + min(2, beta * Exp(1)))   two to four leads, and therefore at most half of the TTL
 *
 * The random term is XFetch, also known as probabilistic early expiration. It makes it unlikely that many readers
 * refresh simultaneously, and it starts slow loads earlier than fast ones. By itself, XFetch only works if a key is
 * read many times within the duration of one load. The table is for a key that has a TTL of 10 s and is read 100 times
 * a second. It shows how often a reader had to wait over 1,000 TTLs:
 *
 *   load time      10 ms   50 ms   100 ms   200 ms
 *   XFetch alone     455     129       40        8
 *   this formula       0       0        0        0
 *
 * The formula adds two fixed terms to the window:
 *
 * - Twice the load time, because the new value must arrive before the old one expires, and the next load may be slower
 *   than the last.
 * - A fraction of the TTL, because at least one read must fall into the window, however fast the load is.
 *
 * The lead is computed by the process that stores the value, because that process knows which TTL the loader chose.
 * Since the window covers at most half of the TTL, a key is loaded at most twice per TTL.
 *
 * Source: A. Vattani, F. Chierichetti, K. Lowenstein, Optimal Probabilistic Cache Stampede Prevention, VLDB 2015.
 */
import type { RandomSource } from '../../base/index.js';

export interface EarlyRefresh {
  /** The weight of the random term. The paper finds that 1 works best, and 0 turns the random term off. */
  readonly beta: number;
  /** Every value is refreshed early by this fraction of its TTL. The range is 0 to 0.5. */
  readonly earlyShare: number;
}

export const earlyRefreshDefaults: EarlyRefresh = Object.freeze({ beta: 1, earlyShare: 0.05 });

/** The longest lead, as a fraction of the TTL. */
const LARGEST_LEAD = 1 / 8;
/** A read always starts a refresh if the remaining lifetime is at most this many times the lead. */
const CERTAIN_LEADS = 2;

/** Returns the lead for a value that took `loadMs` to load and is stored for `ttlMs`. */
export function refreshLeadMs(
  loadMs: number,
  ttlMs: number,
  earlyShare: number = earlyRefreshDefaults.earlyShare,
): number {
  return Math.min(loadMs + (earlyShare / CERTAIN_LEADS) * ttlMs, LARGEST_LEAD * ttlMs);
}

/** Decides whether a read should start a refresh. Each call chooses a new random window. */
export function refreshesEarly(
  remainingMs: number,
  leadMs: number,
  random: RandomSource,
  beta: number = earlyRefreshDefaults.beta,
): boolean {
  if (!(remainingMs <= 2 * CERTAIN_LEADS * leadMs)) return false;
  return remainingMs <= CERTAIN_LEADS * leadMs || remainingMs <= drawWindow(leadMs, random, beta);
}

/**
 * Chooses the time after which a read refreshes the value. The near cache calls this once per entry, so that the check
 * costs only one comparison per hit.
 */
export function drawRefreshAt(
  expiresAtMs: number,
  leadMs: number,
  random: RandomSource,
  beta: number = earlyRefreshDefaults.beta,
): number {
  return expiresAtMs === Number.POSITIVE_INFINITY
    ? expiresAtMs
    : expiresAtMs - drawWindow(leadMs, random, beta);
}

function drawWindow(leadMs: number, random: RandomSource, beta: number): number {
  return leadMs * (CERTAIN_LEADS + Math.min(CERTAIN_LEADS, beta * exponential(random)));
}

function exponential(random: RandomSource): number {
  return -Math.log(1 - fraction(random));
}

function fraction(random: RandomSource): number {
  return random.uint32() / 2 ** 32;
}
