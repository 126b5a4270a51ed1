import type { BulkDecoder } from '../../resp/index.js';

/** UTF-8 text, read from the buffer without a copy. Invalid bytes become U+FFFD. */
export const utf8Text: BulkDecoder<string> = (block, at, length) => {
  const { bytes } = block;
  const buffer = bytes instanceof Buffer ? bytes : Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);
  return buffer.toString('utf8', at, at + length);
};

/** One char for each byte. */
export function latin1Text({ buffer, byteOffset }: Uint8Array, at: number, end: number): string {
  return Buffer.from(buffer, byteOffset + at, end - at).toString('latin1');
}

const SHORT_BYTES = 64;

/** Short bulks as text, longer ones as null. */
export const shortText: BulkDecoder<string | null> = (block, at, length, owned) =>
  length <= SHORT_BYTES ? utf8Text(block, at, length, owned) : null;

export const skipBulk: BulkDecoder<null> = () => null;
