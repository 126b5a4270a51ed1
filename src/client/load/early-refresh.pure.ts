/**
 * When a value is loaded again before it expires, so that no reader waits for an expired key.
 *
 *   filled                                                        window        expires
 *   |------------------------- lifetime (jittered) -----------------[=============|
 *                                                                   ^ a read here refreshes in the background
 *
 *   lead   = load + earlyShare / 2 * lifetime, at most an eighth of the lifetime      stored with the value
 *   window = lead * (2 + beta * Exp(1)), Exp cut at 2; so at most half of the lifetime
 *
 * The random part is XFetch, probabilistic early expiration: few readers refresh at once, and slow loads start earlier.
 * Alone it needs many reads per load time. Of 1,000 lifetimes of 10 s, read 100 times a second, this many ended with a
 * waiting reader:
 *
 *   load     10 ms   50 ms   100 ms   200 ms
 *   XFetch     455     129       40        8      with the two terms below: 0, 0, 0, 0
 *
 * - Twice the load time: the new value must have arrived by the end, and the next load may take longer.
 * - A share of the lifetime: a read must fall into the window, however short the load is.
 *
 * The lead is computed by the process that fills, which knows the lifetime that the loader chose. The limit of half a
 * lifetime allows at most two loads per lifetime.
 *
 * Jitter makes lifetimes up to a tenth shorter, so that keys filled together do not expire together. It never makes
 * them longer, since the lifetime limits the age of what is served.
 *
 * Source: A. Vattani, F. Chierichetti, K. Lowenstein, Optimal Probabilistic Cache Stampede Prevention, VLDB 2015.
 */
import { assert, type RandomSource } from '../../base/index.js';

export interface EarlyRefresh {
  /** Weight of the random part, in load times. The paper finds 1 to be the best; 0 switches it off. */
  readonly beta: number;
  /** The share of its lifetime by which every value is refreshed early, 0 to 0.5. */
  readonly earlyShare: number;
}

export const earlyRefreshDefaults: EarlyRefresh = Object.freeze({ beta: 1, earlyShare: 0.05 });

export const TTL_JITTER = 0.1;

const LARGEST_LEAD = 1 / 8;
const CERTAIN_LEADS = 2;

/** In whole ms, at least 1: up to the share `jitter` (0 to 1) shorter than `ttlMs`. Infinity stays. */
export function jitteredTtl(ttlMs: number, jitter: number, random: RandomSource): number {
  assert(ttlMs > 0, `a lifetime is above 0 ms, not ${ttlMs}`);
  assert(jitter >= 0 && jitter <= 1, `jitter is a share from 0 to 1, not ${jitter}`);
  if (ttlMs === Number.POSITIVE_INFINITY) return ttlMs;
  const drawnMs = Math.floor(ttlMs * (1 - jitter * fraction(random)));
  return Math.max(drawnMs, Math.min(ttlMs, 1));
}

export function refreshLeadMs(
  loadMs: number,
  ttlMs: number,
  earlyShare: number = earlyRefreshDefaults.earlyShare,
): number {
  return Math.min(loadMs + (earlyShare / CERTAIN_LEADS) * ttlMs, LARGEST_LEAD * ttlMs);
}

/** The window is drawn again for each read. */
export function refreshesEarly(
  remainingMs: number,
  leadMs: number,
  random: RandomSource,
  beta: number = earlyRefreshDefaults.beta,
): boolean {
  if (!(remainingMs <= 2 * CERTAIN_LEADS * leadMs)) return false;
  return remainingMs <= CERTAIN_LEADS * leadMs || remainingMs <= drawWindow(leadMs, random, beta);
}

/** The time from which a read refreshes the value. Drawn once for near entries, whose hits then cost one comparison. */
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
