/**
 * Finds the arguments of a usual request without keeping any state, so a caller can look at several requests before it
 * executes the first. Usual: a complete array of up to 9 arguments of less than a million bytes, with lengths as
 * clients write them. All else is left to RequestReader, which reads the same arguments from what is accepted here.
 */
import type { Block } from '../base/index.js';
import type { Request } from './request.js';

/** A request for `scanRequest` must have room for this many. */
export const MOST_SCANNED_ARGUMENTS = 9;

/** Returns the position after the request at `from`, or -1 if it is incomplete or unusual. */
export function scanRequest(block: Block, from: number, end: number, request: Request): number {
  const { bytes } = block;
  if (end - from < 4 || bytes[from] !== ASTERISK || bytes[from + 2] !== CR) return -1;
  const count = bytes[from + 1] ^ ZERO;
  if (count === 0 || count > 9) return -1;
  const { starts, lengths } = request;
  let at = from + 4;
  for (let i = 0; i < count; i++) {
    if (end - at < SMALLEST_ARGUMENT_BYTES || bytes[at] !== DOLLAR) return -1;
    let length = bytes[at + 1] ^ ZERO;
    if (length > 9) return -1;
    const last = Math.min(at + MOST_DIGITS + 1, end - 1);
    for (at += 2; bytes[at] !== CR; at++) {
      const digit = bytes[at] ^ ZERO;
      if (digit > 9 || length === 0 || at === last) return -1;
      length = length * 10 + digit;
    }
    starts[i] = at + 2;
    lengths[i] = length;
    at += length + 4;
  }
  if (at > end) return -1;
  request.block = block;
  request.count = count;
  return at;
}

// Not imported: V8 inlines constants only within their module.
const CR = 0x0d;
const DOLLAR = 0x24;
const ASTERISK = 0x2a;
const ZERO = 0x30;
/** So no argument exceeds the lowest `maxBulkBytes` of a node. */
const MOST_DIGITS = 6;
/** `$0\r\n\r\n` */
const SMALLEST_ARGUMENT_BYTES = 6;
