/**
 * Decodes a bulk string as UTF-8, without first copying its bytes. Invalid bytes become U+FFFD.
 *
 * @example
 * const value = await connection.call(['GET', 'greeting'], { decode: utf8Text });
 */
export const utf8Text = (block, at, length) => {
    const { bytes } = block;
    const buffer = bytes instanceof Buffer ? bytes : Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);
    return buffer.toString('utf8', at, at + length);
};
/** Decodes the bytes from `at` to `end` as Latin-1, so that each byte becomes one character. */
export function latin1String({ buffer, byteOffset }, at, end) {
    return Buffer.from(buffer, byteOffset + at, end - at).toString('latin1');
}
const SHORT_BYTES = 64;
/** Decodes a short bulk string as UTF-8, and returns null for a longer one. */
export const shortString = (block, at, length, owned) => length <= SHORT_BYTES ? utf8Text(block, at, length, owned) : null;
export const skipBulk = () => null;
//# sourceMappingURL=string-decoders.js.map