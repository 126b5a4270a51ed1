/**
 * Encodes commands as RESP into one growing buffer.
 *
 *   encode(['GET', 'k'])     *2 CRLF $3 CRLF GET CRLF $1 CRLF k CRLF
 *                            |<--- earlier commands --->|<- this ->|     length
 *
 * Encoding allocates no objects per command or argument. Short ASCII strings are copied in a loop, and all other
 * strings are written with `Buffer.write`. If a command cannot be encoded, nothing is appended and the earlier commands
 * stay intact.
 */
import { isUint8Array } from '../../base/index.js';

/** An argument of a command. Strings are sent as UTF-8 and numbers as decimal digits. Bytes are sent unchanged. */
export type Argument = string | number | Uint8Array;

/** An argument in two parts, which saves a copy of a large value. It is for the drivers, and not among the public types. */
export class WithHeader {
  readonly header: string;
  readonly data: string | Uint8Array;
  /** The size in bytes. */
  readonly length: number;

  static of(header: string, data: string | Uint8Array): Argument {
    return new WithHeader(header, data) as never;
  }

  private constructor(header: string, data: string | Uint8Array) {
    this.header = header;
    this.data = data;
    this.length = Buffer.byteLength(header) + Buffer.byteLength(data);
  }
}

/**
 * `encode` returns TOO_LARGE if a command exceeds the size limit, and BAD_ARGUMENT if the command is empty or has an
 * invalid argument.
 */
export const TOO_LARGE = -1;
export const BAD_ARGUMENT = -2;

const FIRST_BYTES = 16 * 1024;
/** `clear` releases a buffer that has grown beyond this size. */
const KEPT_BYTES = 256 * 1024;
/**
 * Strings up to this length are copied in a loop instead of with `Buffer.write`. The loop assumes that the string's
 * length has at most two digits.
 */
const LOOP_CHARS = 64;
/** The space reserved for an argument's framing: a type byte, the digits of its length, and two CRLFs. */
const FRAME_BYTES = 24;

const ASTERISK = 42;
const DOLLAR = 36;
const ZERO = 48;
const CR = 13;
const LF = 10;

export class CommandEncoder {
  #bytes: Buffer = Buffer.allocUnsafeSlow(FIRST_BYTES);
  #length = 0;

  get length(): number {
    return this.#length;
  }

  /**
   * Appends a command and returns its size in bytes. Returns TOO_LARGE if the command exceeds `maxBytes`, and
   * BAD_ARGUMENT if it is invalid.
   */
  encode(args: readonly Argument[], maxBytes: number): number {
    const start = this.#length;
    const limit = start + maxBytes;
    this.#reserve(start, FRAME_BYTES);
    let at = this.#header(ASTERISK, args.length, start);
    for (let i = 0; i < args.length; i++) {
      const arg = args[i];
      if (typeof arg === 'string') at = this.#string(arg, at, limit);
      else if (typeof arg === 'number' && Number.isFinite(arg)) at = this.#string(String(arg), at, limit);
      else if (isUint8Array(arg)) at = this.#copy(arg, at, limit);
      else if ((arg as unknown) instanceof WithHeader) at = this.#withHeader(arg as never, at, limit);
      else return BAD_ARGUMENT;
      if (at > limit) return TOO_LARGE;
    }
    if (args.length === 0) return BAD_ARGUMENT;
    this.#length = at;
    return at - start;
  }

  view(): Uint8Array {
    return this.#bytes.subarray(0, this.#length);
  }

  clear(): void {
    this.#length = 0;
    if (this.#bytes.length > KEPT_BYTES) this.#bytes = Buffer.allocUnsafeSlow(FIRST_BYTES);
  }

  #reserve(at: number, bytes: number): void {
    if (at + bytes <= this.#bytes.length) return;
    const larger = Buffer.allocUnsafeSlow(Math.max(this.#bytes.length * 2, at + bytes));
    larger.set(this.#bytes.subarray(0, at));
    this.#bytes = larger;
  }

  #string(text: string, at: number, limit: number): number {
    const chars = text.length;
    if (chars > LOOP_CHARS) return this.#longString(text, at, limit);
    this.#reserve(at, chars + FRAME_BYTES);
    const bytes = this.#bytes;
    let to = at + (chars < 10 ? 4 : 5);
    for (let i = 0; i < chars; i++) {
      const char = text.charCodeAt(i);
      if (char > 127) return this.#longString(text, at, limit);
      bytes[to++] = char;
    }
    this.#header(DOLLAR, chars, at);
    bytes[to] = CR;
    bytes[to + 1] = LF;
    return to + 2;
  }

  #longString(text: string, at: number, limit: number): number {
    // A string has at least as many bytes as characters. If the number of characters alone exceeds the limit, there is
    // no need to count the bytes.
    const length = text.length + at > limit ? text.length : Buffer.byteLength(text, 'utf8');
    if (at + length > limit) return limit + 1;
    this.#reserve(at, length + FRAME_BYTES);
    const to = this.#header(DOLLAR, length, at);
    this.#bytes.write(text, to, length, 'utf8');
    return this.#lineEnd(to + length);
  }

  #copy(source: Uint8Array, at: number, limit: number): number {
    const { length } = source;
    if (at + length > limit) return limit + 1;
    this.#reserve(at, length + FRAME_BYTES);
    const to = this.#header(DOLLAR, length, at);
    this.#bytes.set(source, to);
    return this.#lineEnd(to + length);
  }

  #withHeader({ header, data, length }: WithHeader, at: number, limit: number): number {
    if (at + length > limit) return limit + 1;
    this.#reserve(at, length + FRAME_BYTES);
    const start = this.#header(DOLLAR, length, at);
    const to = start + this.#bytes.write(header, start);
    if (typeof data === 'string') this.#bytes.write(data, to);
    else this.#bytes.set(data, to);
    return this.#lineEnd(start + length);
  }

  #header(type: number, count: number, at: number): number {
    const bytes = this.#bytes;
    bytes[at] = type;
    if (count < 10) {
      bytes[at + 1] = ZERO + count;
      return this.#lineEnd(at + 2);
    }
    let digits = 2;
    for (let rest = count; rest >= 100; rest = (rest / 10) | 0) digits++;
    let rest = count;
    for (let i = at + digits; i > at; i--) {
      // `| 0` is a safe integer division here, because counts are below 2^31.
      const tens = (rest / 10) | 0;
      bytes[i] = ZERO + rest - tens * 10;
      rest = tens;
    }
    return this.#lineEnd(at + 1 + digits);
  }

  #lineEnd(at: number): number {
    this.#bytes[at] = CR;
    this.#bytes[at + 1] = LF;
    return at + 2;
  }
}

/** Returns the error message for a command that `encode` rejected with BAD_ARGUMENT. */
export function argumentProblem(args: readonly unknown[]): string {
  const place = args.findIndex((arg) => !isArgument(arg));
  if (place === -1) return 'The command is empty. Pass its name and its arguments in one array.';
  const what = typeof args[place] === 'number' ? `${args[place]}` : `of type ${typeof args[place]}`;
  return `Argument ${place} of ${String(args[0])} must be a string, a Uint8Array or a finite number, but is ${what}.`;
}

function isArgument(arg: unknown): boolean {
  return typeof arg === 'string' || isUint8Array(arg) || Number.isFinite(arg);
}
