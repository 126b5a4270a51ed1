/**
 * TTL jitter shortens each TTL by a random amount, so that keys that were stored at the same time do not all expire at
 * the same time. By default, a TTL becomes up to 10 % shorter. Jitter never makes a TTL longer, because applications
 * rely on the TTL as the maximum age of a fresh value.
 */
import { assert, type RandomSource } from '../../base/index.js';

/** By default, a TTL is shortened by at most this fraction. */
export const TTL_JITTER = 0.1;

/**
 * Returns `ttlMs`, shortened by a random fraction between 0 and `jitter` and rounded down to whole milliseconds. The
 * result is never less than 1 ms. A TTL that is infinite or already less than 1 ms is returned unchanged.
 */
export function jitteredTtl(ttlMs: number, jitter: number, random: RandomSource): number {
  assert(ttlMs > 0, `The TTL must be greater than 0 ms, but is ${ttlMs}.`);
  assert(jitter >= 0 && jitter <= 1, `The jitter must be between 0 and 1, but is ${jitter}.`);
  if (ttlMs === Number.POSITIVE_INFINITY) return ttlMs;
  const fraction = random.uint32() / 2 ** 32;
  const shortenedMs = Math.floor(ttlMs * (1 - jitter * fraction));
  return Math.max(shortenedMs, Math.min(ttlMs, 1));
}
