/**
 * The bytes of an entry.
 *
 *   word  0 NEWER     the next newer entry in the eviction order (0: this is the newest)
 *         1 OLDER     the next older entry (0: this is the oldest)
 *         2 CHAIN     the next entry of the same bucket
 *         3 HASH      32 bits of the key's hash
 *         4 STATE     bits 0-9 high bits of EXPIRY; 10-11 hits, 12-13 queue, 14-21 database, 22-23 type, 24 live,
 *                     25 fragment, 26 expires, 27 large, 28 attributed, 29 used during a walk, 30 marked, 31 wide
 *         5 LENGTHS   small: key length (low 16 bits) and value length (high 16); large: key length
 *   if it expires:    word POSITION (in the list of lifetimes), word EXPIRY (low 32 of 42 bits, ms since the epoch);
 *                     wide: float64 EXPIRY, for other times than whole ms until the year 2109
 *   if attributed:    word LOAD (ms that the load took; sign bit: nothing was found),
 *                     float64 FRESH_UNTIL (ms since the epoch; 0: as long as it lives)
 *   if it is large:   word VALUE_LENGTH, word FIRST (its first fragment)
 *   then key and value, of a large entry only what did not fill a whole fragment
 *
 * A key of 16 bytes with a value of 64 takes a cell of 104 bytes, with a lifetime 112, and 4 bytes each in the index
 * and the list of lifetimes.
 *
 * A fragment is a cell of the largest class: word 0 the next fragment, word 1 the one before it (or the entry), word 2
 * the table that lists it (0: none; see fragment-tables.ts), word 3 its position in that table, word 4 its STATE, word 5
 * the HASH of its entry, from byte 24 the payload. Each is filled before the next one begins, so that appending changes
 * only the end.
 *
 * A ref is a cell's address in units of 8 bytes; 0: none. 32 bits reach 32 GiB.
 */
import type { Block } from '../base/index.js';

export const NEWER = 0;
export const OLDER = 1;
export const CHAIN = 2;
export const HASH = 3;
export const STATE = 4;
export const LENGTHS = 5;
export const POSITION = 6;
const EXPIRY = 7;

/** The words of a fragment. */
export const NEXT = 0;
export const BEFORE = 1;
export const TABLE = 2;
export const ORDINAL = 3;
export const OWNER_HASH = 5;
export const FRAGMENT_HEADER_BYTES = 24;

export const HEADER_BYTES = 24;
const LIFETIME_BYTES = 8;
export const ATTRIBUTES_BYTES = 12;
export const LARGE_BYTES = 8;
const WIDE_BYTES = 4;
/** In bytes from the cell's start. */
const WIDE_EXPIRY_AT = 28;
const MAX_NARROW_EXPIRY = 2 ** 42 - 1;
const EXPIRY_HIGH_MASK = 0x3ff;

/** The hits that S3-FIFO has counted: s3-fifo.ts. */
export const HITS_SHIFT = 10;
export const HITS_MASK = 3 << HITS_SHIFT;
/** The queues of eviction-order.ts. */
export const MAIN = 0;
export const FRESH = 1 << 12;
export const TRIAL = 1 << 13;
export const KEPT = FRESH | TRIAL;
export const QUEUE_MASK = FRESH | TRIAL;
export const LIVE = 1 << 24;
export const FRAGMENT = 1 << 25;
export const EXPIRES = 1 << 26;
export const LARGE = 1 << 27;
export const ATTRIBUTED = 1 << 28;
export const USED_IN_WALK = 1 << 29;
/** The time of its last use is known: last-access-times.ts. */
export const MARKED = 1 << 30;
export const WIDE = 1 << 31;
/** The bits of STATE that the length of the header depends on, besides LARGE. */
export const HEADER_MASK = EXPIRES | WIDE | ATTRIBUTED;
export const DATABASE_SHIFT = 14;
export const MAX_DATABASE = 255;
export const DATABASE_MASK = MAX_DATABASE << DATABASE_SHIFT;
export const TYPE_SHIFT = 22;
export const MAX_TYPE = 3;
/** The type of entries that are tags: entry-tags.ts. */
export const TAG = 1;
/** The type of hashes, sets and sorted sets, whose bytes src/collections defines. */
export const COLLECTION = 3;
export const TYPE_MASK = MAX_TYPE << TYPE_SHIFT;

/** An entry's address; 0: none. Void after any change of the store, since entries move. */
export type Ref = number;

export function headerBytes(state: number): number {
  if ((state & (HEADER_MASK | LARGE)) === 0) return HEADER_BYTES;
  return (
    attributesAt(state) + (state & ATTRIBUTED ? ATTRIBUTES_BYTES : 0) + (state & LARGE ? LARGE_BYTES : 0)
  );
}

/** The bits of STATE for an expiry. 0: none. */
export function lifetimeBits(expiry: number): number {
  if (expiry === 0) return 0;
  const isNarrow = expiry > 0 && expiry <= MAX_NARROW_EXPIRY && Math.trunc(expiry) === expiry;
  return isNarrow ? EXPIRES : EXPIRES | WIDE;
}

/** The expiry of the entry at this word of the block; 0: none. */
export function readExpiry(words: Int32Array, block: Block, at: number): number {
  const state = words[at + STATE];
  if ((state & EXPIRES) === 0) return 0;
  if (state & WIDE) return block.view.getFloat64((at << 2) + WIDE_EXPIRY_AT, true);
  return (state & EXPIRY_HIGH_MASK) * 2 ** 32 + (words[at + EXPIRY] >>> 0);
}

/** STATE must have the `lifetimeBits`. */
export function writeExpiry(words: Int32Array, block: Block, at: number, expiry: number): void {
  const state = words[at + STATE];
  if (state & WIDE) {
    block.view.setFloat64((at << 2) + WIDE_EXPIRY_AT, expiry, true);
    return;
  }
  words[at + STATE] = (state & ~EXPIRY_HIGH_MASK) | (expiry / 2 ** 32);
  words[at + EXPIRY] = expiry | 0;
}

/** The longest load time, and the mask of its bits in the attributes. */
export const MAX_LOAD_MS = 2 ** 30 - 1;

/** In bytes from the cell's start. */
export function attributesAt(state: number): number {
  if ((state & EXPIRES) === 0) return HEADER_BYTES;
  return HEADER_BYTES + LIFETIME_BYTES + (state & WIDE ? WIDE_BYTES : 0);
}
