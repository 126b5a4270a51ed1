/**
 * Bytes, with two views: `bytes` for large copies, `view` for words at any offset. Copies of up to 256 bytes use `view`,
 * since each `subarray` is an object for the garbage collector.
 */
export class Block {
  // With `declare` the fields are never undefined, so V8 knows their types: docs/internals/decisions/0028.
  declare readonly bytes: Uint8Array;
  declare readonly view: DataView;

  constructor(bytes: Uint8Array) {
    this.bytes = bytes;
    this.view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength);
  }

  static ofLength(length: number): Block {
    return new Block(new Uint8Array(length));
  }

  static of(text: string): Block {
    const block = Block.ofLength(text.length);
    writeByteString(block, 0, text);
    return block;
  }
}

/** Unlike `instanceof`, this also recognizes a Buffer where the global Uint8Array is of another realm, as in Jest with jsdom. */
export function isUint8Array(value: unknown): value is Uint8Array {
  return ArrayBuffer.isView(value) && (value as Uint8Array)[Symbol.toStringTag] === 'Uint8Array';
}

/** For more bytes than this, `set(subarray)` is faster than a loop. */
const SET_FROM_BYTES = 256;

/**
 * Within one block the target must be before the source.
 *
 * Copies 8 bytes at a time as floating-point numbers, which takes two thirds of the time of 32-bit integers. Only numbers
 * keep their bytes: a NaN may get others, so from there on integers are used.
 */
export function copyBytes(to: Block, toAt: number, from: Block, fromAt: number, length: number): void {
  if (length > SET_FROM_BYTES) {
    to.bytes.set(from.bytes.subarray(fromAt, fromAt + length), toAt);
    return;
  }
  const target = to.view;
  const source = from.view;
  let i = 0;
  for (; i <= length - 16; i += 16) {
    const first = source.getFloat64(fromAt + i, true);
    const second = source.getFloat64(fromAt + i + 8, true);
    if (Number.isNaN(first) || Number.isNaN(second)) break;
    target.setFloat64(toAt + i, first, true);
    target.setFloat64(toAt + i + 8, second, true);
  }
  for (; i <= length - 4; i += 4) target.setInt32(toAt + i, source.getInt32(fromAt + i, true), true);
  for (; i < length; i++) target.setUint8(toAt + i, source.getUint8(fromAt + i));
}

export function equalBytes(a: Block, aAt: number, b: Block, bAt: number, length: number): boolean {
  const left = a.view;
  const right = b.view;
  let i = 0;
  for (; i <= length - 4; i += 4) {
    if (left.getInt32(aAt + i, true) !== right.getInt32(bAt + i, true)) return false;
  }
  for (; i < length; i++) {
    if (left.getUint8(aAt + i) !== right.getUint8(bAt + i)) return false;
  }
  return true;
}

/** Per call of String.fromCharCode: well below the limit for arguments. */
const CHARS_AT_ONCE = 4096;

/** One char (0 to 255) per byte. */
export function byteString(block: Block, at: number, length: number): string {
  const bytes = block.bytes;
  if (length <= CHARS_AT_ONCE)
    return String.fromCharCode.apply(null, bytes.subarray(at, at + length) as unknown as number[]);
  let text = '';
  for (let i = 0; i < length; i += CHARS_AT_ONCE) {
    text += byteString(block, at + i, Math.min(CHARS_AT_ONCE, length - i));
  }
  return text;
}

/** Writes the low 8 bits of each char. */
export function writeByteString(to: Block, at: number, text: string): void {
  const bytes = to.bytes;
  for (let i = 0; i < text.length; i++) bytes[at + i] = text.charCodeAt(i);
}
