/**
 * The hash slot of a key, as in Redis Cluster: CRC16 (XMODEM: polynomial 0x1021, start 0, not reflected) of its hash
 * tag or of the whole key, modulo 16384.
 *
 * Four bytes are processed at once, each with a table for the number of bytes after it: byte by byte, each look-up
 * would wait for the last one.
 */
import type { Block } from './block.js';
import { hashTagEnd, hashTagStart } from './hash-tag.js';

export const SLOT_COUNT = 16384;

/** Above the 16 bits of a CRC. */
const HAS_BRACE = 1 << 16;

/** What a byte contributes if 0, 1, 2 or 3 bytes follow it. */
const FOLLOWED_BY_0 = firstTable();
const FOLLOWED_BY_1 = nextTable(FOLLOWED_BY_0);
const FOLLOWED_BY_2 = nextTable(FOLLOWED_BY_1);
const FOLLOWED_BY_3 = nextTable(FOLLOWED_BY_2);

function firstTable(): Uint16Array {
  const table = new Uint16Array(256);
  for (let byte = 0; byte < 256; byte++) {
    let crc = byte << 8;
    for (let bit = 0; bit < 8; bit++) crc = crc & 0x8000 ? (crc << 1) ^ 0x1021 : crc << 1;
    table[byte] = crc & 0xffff;
  }
  return table;
}

function nextTable(table: Uint16Array): Uint16Array {
  return table.map((crc) => (crc << 8) ^ FOLLOWED_BY_0[crc >>> 8]);
}

export function keySlot(block: Block, at: number, length: number): number {
  const end = at + length;
  const crc = crcOf(block, at, end);
  if ((crc & HAS_BRACE) === 0) return crc & (SLOT_COUNT - 1);
  const from = hashTagStart(block.bytes, at, end);
  return crcOf(block, from, hashTagEnd(block.bytes, at, end, from)) & (SLOT_COUNT - 1);
}

/** The CRC, with HAS_BRACE if a byte is `{`. Most keys have none, so they are read only once. */
function crcOf({ view }: Block, from: number, to: number): number {
  let crc = 0;
  let braces = 0;
  let i = from;
  for (const last = to - 3; i < last; i += 4) {
    const word = view.getInt32(i);
    // A byte of `others` is 0 for a brace. Only then does subtracting 1 set a highest bit that was not set.
    const others = word ^ 0x7b7b7b7b;
    braces |= (others - 0x01010101) & ~others & 0x80808080;
    const mixed = word ^ (crc << 16);
    crc =
      FOLLOWED_BY_3[mixed >>> 24] ^
      FOLLOWED_BY_2[(mixed >>> 16) & 0xff] ^
      FOLLOWED_BY_1[(mixed >>> 8) & 0xff] ^
      FOLLOWED_BY_0[mixed & 0xff];
  }
  for (; i < to; i++) {
    const byte = view.getUint8(i);
    if (byte === 0x7b) braces = 1;
    crc = withByte(crc, byte);
  }
  return braces === 0 ? crc : crc | HAS_BRACE;
}

/** The slot of the key in UTF-8, in which a lone surrogate is U+FFFD. */
export function textSlot(key: string): number {
  const from = hashTagStart(key, 0, key.length);
  const to = hashTagEnd(key, 0, key.length, from);
  let crc = 0;
  for (let i = from; i < to; i++) {
    const code = key.codePointAt(i) as number;
    if (code < 0x80) {
      crc = withByte(crc, code);
      continue;
    }
    if (code > 0xffff) i++;
    crc = withCharacter(crc, code >= 0xd800 && code <= 0xdfff ? 0xfffd : code);
  }
  return crc & (SLOT_COUNT - 1);
}

function withByte(crc: number, byte: number): number {
  return ((crc << 8) & 0xffff) ^ FOLLOWED_BY_0[(crc >>> 8) ^ byte];
}

/** A character beyond ASCII, in UTF-8. */
function withCharacter(crc: number, code: number): number {
  const last = 0x80 | (code & 0x3f);
  if (code < 0x800) return withByte(withByte(crc, 0xc0 | (code >> 6)), last);
  const third = 0x80 | ((code >> 6) & 0x3f);
  if (code < 0x10000) return withByte(withByte(withByte(crc, 0xe0 | (code >> 12)), third), last);
  const first = withByte(withByte(crc, 0xf0 | (code >> 18)), 0x80 | ((code >> 12) & 0x3f));
  return withByte(withByte(first, third), last);
}
