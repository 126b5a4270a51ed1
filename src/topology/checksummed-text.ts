/**
 * Text with length and checksum, for files that may be half-written or damaged:
 *
 *   sealed 1 258301 9f3a01c2\n{"format":1,...
 *          │ │      └── CRC-32 of the text
 *          │ └── its length in characters
 *          └── version of this format
 *
 * It does not protect against deliberate changes.
 */
import { type Refusal, refusal } from './refusal.js';

const head = /^sealed (\d{1,10}) (\d{1,15}) ([0-9a-f]{8})\n/;
const FORM = '1';

/** Polynomial 0xEDB88320, as in zlib. */
const CRC32_TABLE = makeTable();

function makeTable(): Int32Array {
  const table = new Int32Array(256);
  for (let byte = 0; byte < 256; byte++) {
    let crc = byte;
    for (let bit = 0; bit < 8; bit++) crc = crc & 1 ? (crc >>> 1) ^ 0xedb88320 : crc >>> 1;
    table[byte] = crc;
  }
  return table;
}

export function withChecksum(text: string): string {
  return `sealed ${FORM} ${text.length} ${hex32(crc32(text))}\n${text}`;
}

/** Returns the text, or what is wrong with it. */
export function checkedText(file: string): { readonly text: string } | Refusal {
  const found = head.exec(file);
  if (found === null) return refusal(['its first line is invalid']);
  const [line, form, length, crc] = found;
  if (form !== FORM)
    return refusal([
      `its checksum has format ${form}, but this version of Nuthatch reads only formats up to ${FORM}: use a newer Nuthatch`,
    ]);
  const text = file.slice(line.length);
  if (text.length !== Number(length))
    return refusal([`it has ${text.length} characters instead of ${length}`]);
  if (hex32(crc32(text)) !== crc) return refusal(['its checksum is wrong']);
  return { text };
}

/** For ASCII the CRC of the bytes. Other characters count with both bytes, the low one first. */
export function crc32(text: string): number {
  let crc = -1;
  for (let i = 0; i < text.length; i++) {
    const code = text.charCodeAt(i);
    crc = CRC32_TABLE[(crc ^ code) & 0xff] ^ (crc >>> 8);
    if (code > 0x7f) crc = CRC32_TABLE[(crc ^ (code >>> 8)) & 0xff] ^ (crc >>> 8);
  }
  return ~crc;
}

export function hex32(bits: number): string {
  return (bits >>> 0).toString(16).padStart(8, '0');
}
