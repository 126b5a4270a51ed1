/**
 * Recognizes a key that holds nothing but the load lease of one reader. Each renewal of that load lease wakes all readers
 * that wait for it. Because a GET tells them to go on waiting, they do not have to run the read script every time.
 */

import { latin1String } from '../../connection/string-decoders.js';
import { holderOf } from './lua/read.js';

/** See lua/open-key.ts. The token of a load lease that can be shared contains a `+`, and is left to the script. */
const ONLY_A_LEASE = /^\0nh1 - 0 0 0 l ([^ +]+) (\d+)\n$/;
/** Anything longer is a value, which is not worth converting to a string. */
const MAX_BYTES = 128;

export interface PendingLoad {
  /** Identifies the load, like the `holder` in a reply of the read script. */
  readonly holder: number;
  /** When the load lease expires, on the server's clock. */
  readonly endsMs: number;
}

/** Parses the reply to a GET. Returns undefined if the key holds anything else. */
export function parsePendingLoad(bytes: Uint8Array, at: number, end: number): PendingLoad | undefined {
  const match = end - at > MAX_BYTES ? null : ONLY_A_LEASE.exec(latin1String(bytes, at, end));
  return match === null ? undefined : { holder: holderOf(match[1]), endsMs: Number(match[2]) };
}
