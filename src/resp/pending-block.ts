/**
 * How the block for an incomplete request grows.
 *
 * It takes at most about twice the received bytes. It ends with an argument that makes up most of the request, so that a
 * large value takes no more than its size. Otherwise it grows by at least MIN_GROWTH: if it always ended with the current
 * argument, the whole request would be copied again for each argument.
 */
import { LARGEST_POOLED_BYTES } from './block-pool.js';

/** The reader copies at most this much beyond the argument that it is waiting for. */
export const MAX_BORROWED_BYTES = 4096;
/** Each byte of a large request is copied about five times, and at most a fifth of its block is unused. */
const MIN_GROWTH = 1.25;

/**
 * The size of the next block, which must hold `bytes`. The incomplete argument has `bulkLength` bytes, or -1 if that is
 * not known yet, and ends `argumentEnd` bytes after the start of the request.
 */
export function pendingBlockBytes(
  bytes: number,
  bulkLength: number,
  argumentEnd: number,
  isLast: boolean,
): number {
  // The pool rounds these sizes up to a power of two.
  if (2 * bytes <= LARGEST_POOLED_BYTES) return bytes;
  const grown = Math.ceil(MIN_GROWTH * bytes);
  if (bulkLength < 0) return grown;
  // The margin is for short options after a value.
  const wanted = argumentEnd + (isLast ? 0 : MAX_BORROWED_BYTES);
  const isMostOfRequest = bytes <= argumentEnd + MAX_BORROWED_BYTES && 2 * bulkLength >= argumentEnd;
  return Math.max(isMostOfRequest ? bytes : grown, Math.min(wanted, 2 * bytes));
}
