import { Block, byteString } from '../base/index.js';
import { parseBigInteger, parseInteger } from './integers.js';

const EMPTY = Block.ofLength(0);
const NO_POSITIONS = new Int32Array(0);
/**
 * Names, options and patterns are read up to this length. Longer ones could exceed the size of a string, and take
 * seconds.
 */
export const MAX_TEXT_BYTES = 128 * 1024;
/** First capacity; enough for most commands. */
const FIRST_POSITIONS = 8;

/** Executes some requests itself, before the reader parses them. */
export interface RequestTaker<T> {
  /** Returns the position after the last request that it has taken from `[at, end)`. */
  take(client: T, chunk: Block, at: number, end: number): number;
}

/**
 * A request: positions of its arguments in the received block. Nothing is copied, and no string is made unless needed.
 *
 *     *2 \r\n $3 \r\n GET \r\n $4 \r\n name \r\n
 *                     ^               ^
 *               starts[0]        starts[1]       lengths = 3, 4
 *
 * Valid until the reader's next call; to keep it, `copy()` it. Argument 0 is the name of the command.
 */
export class Request {
  block: Block = EMPTY;
  count = 0;
  starts: Int32Array = NO_POSITIONS;
  lengths: Int32Array = NO_POSITIONS;
  /** The hash of argument 1, if a `RequestTaker` has computed it; else 0. */
  keyHash = 0;

  /** The memory of `starts` and `lengths`. For short arguments it exceeds that of the arguments themselves. */
  get positionBytes(): number {
    return this.starts.byteLength + this.lengths.byteLength;
  }

  /** Argument `i`, one character per byte, up to MAX_TEXT_BYTES. */
  text(i: number): string {
    return byteString(this.block, this.starts[i], Math.min(this.lengths[i], MAX_TEXT_BYTES));
  }

  /** Whether argument `i` equals `word`, ignoring case. `word` must be in upper case. */
  is(i: number, word: string): boolean {
    const length = this.lengths[i];
    if (length !== word.length) return false;
    const bytes = this.block.bytes;
    const start = this.starts[i];
    for (let j = 0; j < length; j++) {
      const byte = bytes[start + j];
      const upper = byte >= 0x61 && byte <= 0x7a ? byte - 0x20 : byte;
      if (upper !== word.charCodeAt(j)) return false;
    }
    return true;
  }

  /** Undefined if argument `i` is not a safe integer. */
  integer(i: number): number | undefined {
    return parseInteger(this.block, this.starts[i], this.lengths[i]);
  }

  /** Undefined if argument `i` is not a signed 64-bit integer. */
  bigInteger(i: number): bigint | undefined {
    return parseBigInteger(this.block, this.starts[i], this.lengths[i]);
  }

  push(start: number, length: number): void {
    if (this.count === this.starts.length) this.grow(this.count + 1);
    this.starts[this.count] = start;
    this.lengths[this.count++] = length;
  }

  grow(count: number): void {
    const room = Math.max(count, 2 * this.starts.length, FIRST_POSITIONS);
    const { starts, lengths } = this;
    this.starts = new Int32Array(room);
    this.starts.set(starts);
    this.lengths = new Int32Array(room);
    this.lengths.set(lengths);
  }

  release(): void {
    this.count = 0;
    this.starts = NO_POSITIONS;
    this.lengths = NO_POSITIONS;
  }

  copy(): Request {
    const copy = new Request();
    let bytes = 0;
    for (let i = 0; i < this.count; i++) bytes += this.lengths[i];
    copy.block = Block.ofLength(bytes);
    copy.count = this.count;
    copy.starts = new Int32Array(this.count);
    copy.lengths = this.lengths.slice(0, this.count);
    let at = 0;
    for (let i = 0; i < this.count; i++) {
      const start = this.starts[i];
      copy.starts[i] = at;
      copy.block.bytes.set(this.block.bytes.subarray(start, start + this.lengths[i]), at);
      at += this.lengths[i];
    }
    return copy;
  }
}
