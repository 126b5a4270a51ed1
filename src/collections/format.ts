/**
 * The bytes of a hash, a set or a sorted set. Each is one ordinary value of the store, whose parts refer to each other by
 * their offsets. The bytes are therefore valid on every node. Numbers are little endian.
 *
 *   [header][index][record][record]...[spare room]
 *
 *   header   seven words, which the constants below describe
 *   index    a hash table with linear probing. A slot is EMPTY, REMOVED, or the offset of a record with three bits of its hash.
 *   record   of a set          [name length][name]
 *            of a hash         [name length][value length][name][value]
 *            of a sorted set   [left][right][size][score][name length][name]      see score-tree.ts
 *
 * A *name* is a field of a hash, or a member of a set or a sorted set. A length takes one byte if it is below LONG, and
 * otherwise follows that byte as a word. The highest bit of the name's length byte marks a dead record.
 */

export const Kind = { HASH: 1, SET: 2, SORTED_SET: 3 } as const;
export type Kind = (typeof Kind)[keyof typeof Kind];

/** The first word has these three bytes. The index has 2 to the power of SLOT_BITS slots. */
export const FORMAT_AT = 0;
export const KIND_AT = 1;
export const SLOT_BITS_AT = 2;
/** The key of the hash function. Clients do not know it, so they cannot simply choose names that collide. */
export const SEED_AT = 4;
/** The number of members. */
export const COUNT_AT = 8;
/** The offset at which the next record is appended. */
export const END_AT = 12;
export const DEAD_BYTES_AT = 16;
/** The number of slots that are not EMPTY. */
export const USED_SLOTS_AT = 20;
/** The record at the root of a sorted set's tree, or 0. */
export const ROOT_AT = 24;
export const HEADER_BYTES = 28;

export const FORMAT = 1;

export const SLOT_BYTES = 4;
export const EMPTY = 0;
export const REMOVED = 1;
export const HASH_BITS = 3;
export const HASH_MASK = 2 ** HASH_BITS - 1;
export const MIN_SLOT_BITS = 2;
export const MAX_SLOT_BITS = 24;

export const LEFT = 0;
export const RIGHT = 4;
export const SIZE = 8;
export const SCORE = 12;
export const SCORE_BYTES = 8;
export const NODE_BYTES = SCORE + SCORE_BYTES;

export const LONG = 127;
export const DEAD = 128;

/** The size of a collection is that of its live records, plus this much for each member's share of the index. */
export const INDEX_BYTES_PER_MEMBER = 8;
/** A collection is rewritten and replicated as a whole, so its size bounds how long a command can take. */
export const MAX_COLLECTION_BYTES = 64 * 2 ** 20;

export function lengthBytes(length: number): number {
  return length < LONG ? 1 : 5;
}

export function recordBytes(kind: Kind, nameLength: number, valueLength: number): number {
  const name = lengthBytes(nameLength) + nameLength;
  if (kind === Kind.HASH) return name + lengthBytes(valueLength) + valueLength;
  return kind === Kind.SET ? name : name + NODE_BYTES;
}

/** Returns true for a set and for a sorted set. */
export function isSet(kind: Kind | undefined): boolean {
  return kind === Kind.SET || kind === Kind.SORTED_SET;
}

export function isKind(value: number): value is Kind {
  return value >= Kind.HASH && value <= Kind.SORTED_SET;
}
