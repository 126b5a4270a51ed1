import { Block, copyBytes, writeByteString } from '../base/index.js';

export interface BlockSource {
  /** A block of `bytes`, or at least of `least`. May throw; then the write changed nothing. */
  take(bytes: number, least?: number): Block;
  give(block: Block): void;
}

export const freshBlocks: BlockSource = { take: (bytes) => Block.ofLength(bytes), give: () => {} };

/** Stands for a missing view. With `undefined` in its place, V8 would compare lengths by calling a generic function. */
const NO_BYTES = new Uint8Array(0);

/**
 * Writes replies into a growing buffer, in the protocol version of the connection. The caller must write the declared
 * number of values after `array(n)` and the like. Of each character of a text the low 8 bits are written.
 *
 * | call              | RESP2       | RESP3      |
 * |-------------------|-------------|------------|
 * | `nil`             | `$-1`       | `_`        |
 * | `nilArray`        | `*-1`       | `_`        |
 * | `map(n)`          | `*2n`       | `%n`       |
 * | `set(n)`          | `*n`        | `~n`       |
 * | `push(n)`         | `*n`        | `>n`       |
 * | `double`          | bulk        | `,`        |
 * | `boolean`         | `:1` `:0`   | `#t` `#f`  |
 * | `bigNumber`       | bulk        | `(`        |
 * | `verbatim`        | bulk        | `=`        |
 *
 * To write a value in place: `bulkHeader(length)`, `at = reserve(length)`, fill `block` from `at`, `advance(length)`,
 * `crlf()`.
 */
export class ReplyWriter {
  protocol: 2 | 3 = 2;
  /** Holds the replies at `[0, length)`. Replaced when it grows. */
  block: Block;
  length = 0;
  readonly #blocks: BlockSource;
  readonly #initialBytes: number;
  #written: Uint8Array = NO_BYTES;

  constructor(blocks: BlockSource, initialBytes: number) {
    this.#blocks = blocks;
    this.#initialBytes = initialBytes;
    this.block = blocks.take(initialBytes);
  }

  /** Makes room for `bytes` more and returns their position. */
  reserve(bytes: number): number {
    const at = this.length;
    if (at + bytes > this.block.bytes.length) this.#grow(at + bytes);
    return at;
  }

  advance(bytes: number): void {
    this.length += bytes;
  }

  ok(): void {
    const at = this.reserve(5);
    const { view } = this.block;
    view.setInt32(at, OK, true);
    view.setUint8(at + 4, LF);
    this.length = at + 5;
  }

  pong(): void {
    const at = this.reserve(7);
    const { view } = this.block;
    view.setInt32(at, PONG, true);
    view.setInt32(at + 3, NG_CRLF, true);
    this.length = at + 7;
  }

  queued(): void {
    this.simple('QUEUED');
  }

  nil(): void {
    if (this.protocol === 3) {
      this.#line(UNDERSCORE, '');
      return;
    }
    const at = this.reserve(5);
    const { view } = this.block;
    view.setInt32(at, NIL, true);
    view.setUint8(at + 4, LF);
    this.length = at + 5;
  }

  nilArray(): void {
    if (this.protocol === 3) this.#line(UNDERSCORE, '');
    else this.#line(ASTERISK, '-1');
  }

  /** `text` has no CR or LF. */
  simple(text: string): void {
    this.#line(PLUS, text);
  }

  /** `text` begins with the code: `ERR syntax error`. CR and LF become spaces. */
  error(text: string): void {
    this.#line(MINUS, text.replace(/^[\r\n]+|[\r\n]+$/g, '').replace(/[\r\n]/g, ' '));
  }

  integer(value: number): void {
    this.#header(COLON, value);
  }

  bigInteger(value: bigint): void {
    this.#line(COLON, value.toString());
  }

  bulk(from: Block, fromAt: number, length: number): void {
    const at = this.bulkHeader(length);
    const { block } = this;
    copyBytes(block, at, from, fromAt, length);
    block.view.setUint16(at + length, CRLF, true);
    this.length = at + length + 2;
  }

  bulkText(text: string): void {
    const at = this.bulkHeader(text.length);
    writeByteString(this.block, at, text);
    this.length = at + text.length;
    this.crlf();
  }

  /** Writes `$length CRLF`, reserves room for the value and its CRLF, and returns the position of the value. */
  bulkHeader(length: number): number {
    this.#headerAt(this.reserve(MAX_HEADER_BYTES + length + 2), DOLLAR, length);
    return this.length;
  }

  crlf(): void {
    const at = this.reserve(2);
    this.block.view.setUint16(at, CRLF, true);
    this.length = at + 2;
  }

  array(count: number): void {
    this.#header(ASTERISK, count);
  }

  map(count: number): void {
    if (this.protocol === 3) this.#header(PERCENT, count);
    else this.#header(ASTERISK, 2 * count);
  }

  set(count: number): void {
    this.#header(this.protocol === 3 ? TILDE : ASTERISK, count);
  }

  push(count: number): void {
    this.#header(this.protocol === 3 ? GREATER : ASTERISK, count);
  }

  double(value: number): void {
    // Most scores are times or counts, whose digits need no string.
    if (Number.isSafeInteger(value) && value > 0) {
      if (this.protocol === 3) this.#header(COMMA, value);
      else this.#headerAt(this.bulkHeader(digitCount(value)) - 1, LF, value);
      return;
    }
    const text = formatDouble(value);
    if (this.protocol === 3) this.#line(COMMA, text);
    else this.bulkText(text);
  }

  boolean(value: boolean): void {
    if (this.protocol === 3) this.#line(HASH, value ? 't' : 'f');
    else this.integer(value ? 1 : 0);
  }

  /** `text` has no CR or LF. */
  bigNumber(text: string): void {
    if (this.protocol === 3) this.#line(PARENTHESIS, text);
    else this.bulkText(text);
  }

  /** `format` has three letters, such as `txt`. */
  verbatim(format: string, text: string): void {
    if (this.protocol === 2) {
      this.bulkText(text);
      return;
    }
    this.reserve(MAX_HEADER_BYTES + text.length + 6);
    this.#header(EQUALS, text.length + 4);
    writeByteString(this.block, this.length, `${format}:`);
    writeByteString(this.block, this.length + 4, text);
    this.length += text.length + 4;
    this.crlf();
  }

  raw(from: Block, fromAt: number, length: number): void {
    const at = this.reserve(length);
    copyBytes(this.block, at, from, fromAt, length);
    this.length = at + length;
  }

  /** Puts this text before everything from `at` on. */
  insert(at: number, text: string): void {
    this.reserve(text.length);
    this.block.bytes.copyWithin(at + text.length, at, this.length);
    writeByteString(this.block, at, text);
    this.length += text.length;
  }

  truncate(length: number): void {
    this.length = length;
  }

  /** The first `length` bytes, not copied. */
  written(length = this.length): Uint8Array {
    // A new view costs as much as a small copy, and busy nodes often write the same number of bytes again.
    if (this.#written.length !== length) this.#written = this.block.bytes.subarray(0, length);
    return this.#written;
  }

  drop(bytes: number): void {
    if (bytes < this.length) this.block.bytes.copyWithin(0, bytes, this.length);
    this.length -= bytes;
  }

  /** Replaces each of these replies, which are in order, with an error. */
  replace(replies: readonly (readonly [from: number, to: number])[], text: string): void {
    const { block, length } = this;
    this.block = this.#blocks.take(this.#initialBytes);
    this.#written = NO_BYTES;
    this.length = 0;
    let at = 0;
    for (const [from, to] of replies) {
      this.raw(block, at, from - at);
      this.error(text);
      at = to;
    }
    this.raw(block, at, length - at);
    this.#blocks.give(block);
  }

  /** Empties the buffer, and replaces one that has grown large. */
  reset(): void {
    if (this.block.bytes.length > MAX_KEPT_GROWTH * this.#initialBytes) this.#blocks.give(this.renew());
    this.length = 0;
  }

  /** Moves everything after the first `bytes` to a new block, and returns the old one, which is still being sent. */
  renew(bytes = this.length): Block {
    const { block, length } = this;
    this.block = this.#blocks.take(this.#initialBytes);
    this.#written = NO_BYTES;
    this.length = 0;
    if (bytes < length) this.raw(block, bytes, length - bytes);
    return block;
  }

  #grow(needed: number): void {
    const grown = this.#blocks.take(Math.max(needed, 2 * this.block.bytes.length), needed);
    copyBytes(grown, 0, this.block, 0, this.length);
    this.#blocks.give(this.block);
    this.block = grown;
    this.#written = NO_BYTES;
  }

  #line(type: number, text: string): void {
    const at = this.reserve(text.length + 3);
    const { block } = this;
    block.view.setUint8(at, type);
    writeByteString(block, at + 1, text);
    block.view.setUint16(at + 1 + text.length, CRLF, true);
    this.length = at + text.length + 3;
  }

  #header(type: number, value: number): void {
    this.#headerAt(this.reserve(MAX_HEADER_BYTES), type, value);
  }

  /** Short, so that V8 inlines it. */
  #headerAt(at: number, type: number, value: number): void {
    const { view } = this.block;
    if (value < 0 || value >= 100) {
      this.#longHeaderAt(at, type, value);
    } else if (value < 10) {
      view.setInt32(at, type | ((ZERO + value) << 8) | (CRLF << 16), true);
      this.length = at + 4;
    } else {
      const tens = (value / 10) | 0;
      const digits = (ZERO + tens) | ((ZERO + value - 10 * tens) << 8);
      view.setInt32(at, type | (digits << 8) | (CR << 24), true);
      view.setUint8(at + 4, LF);
      this.length = at + 5;
    }
  }

  #longHeaderAt(at: number, type: number, value: number): void {
    // Dividing a larger number is not exact, and would give bytes that are no digits.
    if (Math.abs(value) > Number.MAX_SAFE_INTEGER) {
      this.#line(type, BigInt(value).toString());
      return;
    }
    const { view } = this.block;
    view.setUint8(at, type);
    let from = at + 1;
    let rest = value;
    if (value < 0) {
      view.setUint8(from++, MINUS);
      rest = -value;
    }
    const digits = digitCount(rest);
    let i = from + digits;
    view.setUint16(i, CRLF, true);
    this.length = i + 2;
    while (rest > 0x7fffffff) {
      const tenth = Math.floor(rest / 10);
      view.setUint8(--i, ZERO + (rest - 10 * tenth));
      rest = tenth;
    }
    while (i > from) {
      const tenth = (rest / 10) | 0;
      view.setUint8(--i, ZERO + (rest - 10 * tenth));
      rest = tenth;
    }
  }
}

const MAX_HEADER_BYTES = 20;

/** A buffer larger than this multiple of its first size is not reused. */
const MAX_KEPT_GROWTH = 16;

const LF = 0x0a;
const CR = 0x0d;
const HASH = 0x23;
const DOLLAR = 0x24;
const PERCENT = 0x25;
const PARENTHESIS = 0x28;
const ASTERISK = 0x2a;
const PLUS = 0x2b;
const COMMA = 0x2c;
const MINUS = 0x2d;
const ZERO = 0x30;
const COLON = 0x3a;
const EQUALS = 0x3d;
const GREATER = 0x3e;
const UNDERSCORE = 0x5f;
const TILDE = 0x7e;

/** Several bytes each, little endian. */
const CRLF = 0x0a0d;
const OK = 0x0d4b4f2b; // "+OK\r"
const PONG = 0x4e4f502b; // "+PON"
const NG_CRLF = 0x0a0d474e; // "NG\r\n"
const NIL = 0x0d312d24; // "$-1\r"

function digitCount(value: number): number {
  let digits = 1;
  for (let bound = 10; value >= bound; bound *= 10) digits++;
  return digits;
}

/** Returns the fewest digits that identify a number. As in Redis 7.2 and later, long runs of zeros become an exponent. */
export function formatDouble(value: number): string {
  if (Number.isNaN(value)) return 'nan';
  if (!Number.isFinite(value)) return value > 0 ? 'inf' : '-inf';
  if (value === 0) return Object.is(value, -0) ? '-0' : '0';
  if (Number.isSafeInteger(value)) return String(value);
  if (Number.isInteger(value) && Math.abs(value) <= 2 ** 62) return String(BigInt(value));
  const size = Math.abs(value);
  if (size >= 1e-3 && !Number.isInteger(value)) {
    const plain = String(value);
    if (size < 1e4 || plain.length - plain.indexOf('.') <= 7) return plain;
  }
  const scientific = value.toExponential();
  const [mantissa, exponentText] = scientific.split('e');
  const digits = mantissa.replace(/\D/g, '');
  const exponent = Number(exponentText);
  const sign = value < 0 ? '-' : '';
  const places = digits.length - 1 - exponent;
  if (places <= 0) return places >= -7 ? sign + digits + '0'.repeat(-places) : scientific;
  return places < 7 || Math.abs(exponent) < 4 ? String(value) : scientific;
}
