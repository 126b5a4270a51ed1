/** Escapes bytes as Redis does between double quotes. It creates no strings, because there may be many megabytes. */
import { Block, byteString } from '../base/index.js';

/** Longer keys are truncated to this length. */
const SHOWN_BYTES = 128;
const BACKSLASH = 0x5c;
const LOWER_X = 0x78;
const HEX_DIGITS = '0123456789abcdef';

/**
 * For each byte, this holds 0 if it is unchanged, 1 if it becomes `\xHH`, and otherwise the letter after the backslash.
 */
const escapes = new Uint8Array(256).map((_, byte) => (byte >= 0x20 && byte < 0x7f ? 0 : 1));
for (const [byte, letter] of ['\\\\', '""', '\nn', '\rr', '\tt', '\x07a', '\bb']) {
  escapes[byte.charCodeAt(0)] = letter.charCodeAt(0);
}

export function quotedLength(from: Block, at: number, length: number): number {
  const { bytes } = from;
  let quoted = length;
  for (let i = at; i < at + length; i++) {
    const kind = escapes[bytes[i]];
    if (kind !== 0) quoted += kind === 1 ? 3 : 1;
  }
  return quoted;
}

/** Writes the escaped bytes, and returns the position after them. */
export function writeQuoted(to: Block, toAt: number, from: Block, at: number, length: number): number {
  const source = from.bytes;
  const target = to.bytes;
  let end = toAt;
  for (let i = at; i < at + length; i++) {
    const byte = source[i];
    const kind = escapes[byte];
    if (kind === 0) {
      target[end++] = byte;
      continue;
    }
    target[end++] = BACKSLASH;
    if (kind !== 1) {
      target[end++] = kind;
      continue;
    }
    target[end++] = LOWER_X;
    target[end++] = HEX_DIGITS.charCodeAt(byte >> 4);
    target[end++] = HEX_DIGITS.charCodeAt(byte & 15);
  }
  return end;
}

/** Returns a key in quotes, for use in a message. A long key is truncated. */
export function quotedKey(key: string): string {
  const shown = Block.of(key.slice(0, SHOWN_BYTES));
  const length = shown.bytes.length;
  const quoted = Block.ofLength(quotedLength(shown, 0, length));
  writeQuoted(quoted, 0, shown, 0, length);
  return `"${byteString(quoted, 0, quoted.bytes.length)}"${key.length > length ? '...' : ''}`;
}
