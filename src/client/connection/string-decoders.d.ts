/** Decoders that turn the bulk strings of a reply into JavaScript strings, directly from the read buffer. */
import type { BulkDecoder } from '../../resp/index.js';
/**
 * Decodes a bulk string as UTF-8, without first copying its bytes. Invalid bytes become U+FFFD.
 *
 * @example
 * const value = await connection.call(['GET', 'greeting'], { decode: utf8Text });
 */
export declare const utf8Text: BulkDecoder<string>;
/** Decodes the bytes from `at` to `end` as Latin-1, so that each byte becomes one character. */
export declare function latin1String({ buffer, byteOffset }: Uint8Array, at: number, end: number): string;
/** Decodes a short bulk string as UTF-8, and returns null for a longer one. */
export declare const shortString: BulkDecoder<string | null>;
export declare const skipBulk: BulkDecoder<null>;
