/** Decoders that turn the bulk strings of a reply into JavaScript strings, directly from the read buffer. */
import type { BulkDecoder } from '../../resp/index.js';

/**
 * Decodes a bulk string as UTF-8, without first copying its bytes. Invalid bytes become U+FFFD.
 *
 * @example
 * const value = await connection.call(['GET', 'greeting'], { decode: utf8Text });
 */
export const utf8Text: BulkDecoder<string> = (block, at, length) => {
  const { bytes } = block;
  const buffer = bytes instanceof Buffer ? bytes : Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);
  return buffer.toString('utf8', at, at + length);
};

/** Decodes the bytes from `at` to `end` as Latin-1, so that each byte becomes one character. */
export function latin1String({ buffer, byteOffset }: Uint8Array, at: number, end: number): string {
  return Buffer.from(buffer, byteOffset + at, end - at).toString('latin1');
}

const SHORT_BYTES = 64;

/** Decodes a short bulk string as UTF-8, and returns null for a longer one. */
export const shortString: BulkDecoder<string | null> = (block, at, length, owned) =>
  length <= SHORT_BYTES ? utf8Text(block, at, length, owned) : null;

export const skipBulk: BulkDecoder<null> = () => null;
