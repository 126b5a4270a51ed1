import type { Block } from '../base/index.js';

/**
 * Glob patterns of Redis: `*`, `?`, `[a-z]`, `[^a-z]`, and `\` before a literal character.
 *
 * The stars divide a pattern into parts. The first part must match at the start of the text and the last one at its
 * end. Each other part is matched at the earliest position after the part before it, which is always the best choice,
 * so `a*a*a*a*b` is no slower than `a*b`. The result is exact for every pattern. A match usually takes one step per byte
 * of the text, and in the worst case a few hundred, plus one for every 32 characters of the longest inner part.
 *
 * As in Redis 7.0 (`stringmatchlen` in util.c): an empty text matches only the empty pattern; ranges compare signed
 * bytes; a class without `]` ends with the pattern; `[^` matches any byte; an escaped byte in a class ignores
 * `ignoreCase`.
 */
export class GlobPattern {
  readonly isAll: boolean;
  /** Each is a byte (0-255), ANY, STAR, or FIRST_CLASS + the index of its set in `#classes`. */
  readonly #tokens: Int32Array;
  readonly #classes: Int32Array;
  readonly #ignoreCase: boolean;
  /** Indexes in `#tokens`; -1 if there is no star. */
  readonly #firstStar: number;
  readonly #lastStar: number;
  /** The length of the shortest text that can match. */
  readonly #minLength: number;

  constructor(pattern: Block, at: number, length: number, ignoreCase = false) {
    const compiler = new Compiler(pattern.bytes.subarray(at, at + length), ignoreCase);
    this.#tokens = Int32Array.from(compiler.tokens);
    this.#classes = Int32Array.from(compiler.classes);
    this.#ignoreCase = ignoreCase;
    this.#firstStar = compiler.tokens.indexOf(STAR);
    this.#lastStar = compiler.tokens.lastIndexOf(STAR);
    this.#minLength = compiler.tokens.filter((token) => token !== STAR).length;
    this.isAll = length === 1 && pattern.bytes[at] === ASTERISK;
  }

  /** An estimate of the worst case that is described above. */
  get maxStepsPerByte(): number {
    return Math.min(this.#tokens.length, 256 + (this.#tokens.length >> 5));
  }

  /** If true, the pattern matches every string that begins with a string that it matches. */
  get endsInStar(): boolean {
    return this.#tokens.at(-1) === STAR;
  }

  /** The memory of the compiled pattern, without the fixed size of its objects. */
  get bytes(): number {
    return this.#tokens.byteLength + this.#classes.byteLength;
  }

  matches(text: Block, at: number, length: number): boolean {
    const tokens = this.#tokens;
    if (length === 0) return tokens.length === 0;
    const { bytes } = text;
    const headLength = this.#firstStar;
    if (headLength < 0) return length === tokens.length && this.#matching(0, length, bytes, at) === length;
    if (length < this.#minLength || this.#matching(0, headLength, bytes, at) < headLength) return false;
    const tailLength = tokens.length - this.#lastStar - 1;
    const end = at + length - tailLength;
    if (this.#matching(this.#lastStar + 1, tailLength, bytes, end) < tailLength) return false;
    let from = at + headLength;
    for (let first = headLength + 1; first < this.#lastStar && from >= 0; ) {
      let star = first;
      while (tokens[star] !== STAR) star++;
      from = this.#search(first, star - first, bytes, from, end);
      first = star + 1;
    }
    return from >= 0;
  }

  /** How many of the `count` tokens from `first` on match the bytes from `at` on, up to the first that does not. */
  #matching(first: number, count: number, bytes: Uint8Array, at: number): number {
    let i = 0;
    while (i < count && this.#matchesByte(this.#tokens[first + i], bytes[at + i])) i++;
    return i;
  }

  /** Returns the position after the first occurrence of a part in `[from, end)`, or -1. */
  #search(first: number, count: number, bytes: Uint8Array, from: number, end: number): number {
    let steps = 0;
    for (let at = from; at + count <= end; at++) {
      const matched = this.#matching(first, count, bytes, at);
      if (matched === count) return at + count;
      steps += matched;
      if (steps > STEPS_PER_BYTE * (at - from + count))
        return this.#searchByBits(first, count, bytes, at, end);
    }
    return -1;
  }

  /**
   * `#search` for a string in which a long part almost matches again and again. This is the shift-and algorithm: bit n of
   * the state says whether the first n + 1 tokens match the bytes that were read last.
   */
  #searchByBits(first: number, count: number, bytes: Uint8Array, from: number, end: number): number {
    const state = new Int32Array(((count - 1) >>> 5) + 1);
    const masks: Int32Array[] = new Array(256);
    for (let at = from; at < end; at++) {
      masks[bytes[at]] ??= this.#maskOf(first, count, bytes[at]);
      const mask = masks[bytes[at]];
      // Higher bits cannot be set yet, and lower ones cannot reach the last token before the text ends.
      const lastWord = Math.min(state.length - 1, (at - from) >>> 5);
      let carry = 1;
      for (let word = Math.max(0, count - (end - at) - 1) >>> 5; word <= lastWord; word++) {
        const bits = state[word];
        state[word] = ((bits << 1) | carry) & mask[word];
        carry = bits >>> 31;
      }
      if (state[state.length - 1] >>> ((count - 1) & 31) !== 0) return at + 1;
    }
    return -1;
  }

  /** Bit n says whether token `first + n` matches the byte. */
  #maskOf(first: number, count: number, byte: number): Int32Array {
    const mask = new Int32Array(((count - 1) >>> 5) + 1);
    for (let n = 0; n < count; n++) if (this.#matchesByte(this.#tokens[first + n], byte)) add(mask, n);
    return mask;
  }

  #matchesByte(token: number, byte: number): boolean {
    if (token === ANY) return true;
    if (token < FIRST_CLASS) return token === (this.#ignoreCase ? lower(byte) : byte);
    return ((this.#classes[token - FIRST_CLASS + (byte >>> 5)] >>> (byte & 31)) & 1) === 1;
  }
}

const ANY = 256;
const STAR = 257;
const FIRST_CLASS = 258;

const CLASS_WORDS = 8;

/** A search that needs more comparisons than this changes its method. */
const STEPS_PER_BYTE = 16;

const CASE_BIT = 0x20;
const ASTERISK = 0x2a;
const MINUS = 0x2d;
const QUESTION_MARK = 0x3f;
const OPEN_BRACKET = 0x5b;
const BACKSLASH = 0x5c;
const CLOSE_BRACKET = 0x5d;
const CIRCUMFLEX = 0x5e;

class Compiler {
  readonly tokens: number[] = [];
  readonly classes: number[] = [];
  readonly #pattern: Uint8Array;
  readonly #ignoreCase: boolean;
  #at = 0;

  constructor(pattern: Uint8Array, ignoreCase: boolean) {
    this.#pattern = pattern;
    this.#ignoreCase = ignoreCase;
    while (this.#at < pattern.length) this.#token(pattern[this.#at++]);
  }

  #token(byte: number): void {
    const { tokens } = this;
    if (byte === ASTERISK) {
      if (tokens.at(-1) !== STAR) tokens.push(STAR);
    } else if (byte === QUESTION_MARK) {
      tokens.push(ANY);
    } else if (byte === OPEN_BRACKET) {
      tokens.push(FIRST_CLASS + this.classes.length);
      this.classes.push(...this.#class());
    } else {
      const isEscape = byte === BACKSLASH && this.#at < this.#pattern.length;
      const literal = isEscape ? this.#pattern[this.#at++] : byte;
      tokens.push(this.#ignoreCase ? lower(literal) : literal);
    }
  }

  #class(): Int32Array {
    const pattern = this.#pattern;
    const set = new Int32Array(CLASS_WORDS);
    const isNegated = pattern[this.#at] === CIRCUMFLEX;
    if (isNegated) this.#at++;
    for (;;) {
      const left = pattern.length - this.#at;
      const byte = pattern[this.#at];
      if (left === 0) break;
      if (byte === BACKSLASH && left >= 2) {
        add(set, pattern[this.#at + 1]);
        this.#at += 2;
      } else if (byte === CLOSE_BRACKET) {
        this.#at++;
        break;
      } else if (left >= 3 && pattern[this.#at + 1] === MINUS) {
        this.#addRange(set, byte, pattern[this.#at + 2]);
        this.#at += 3;
      } else {
        this.#addRange(set, byte, byte);
        this.#at++;
      }
    }
    return isNegated ? set.map((word) => ~word) : set;
  }

  #addRange(set: Int32Array, from: number, to: number): void {
    const fold = this.#ignoreCase ? lower : (byte: number) => byte;
    const [first, last] = signed(from) <= signed(to) ? [fold(from), fold(to)] : [fold(to), fold(from)];
    for (let value = signed(first); value <= signed(last); value++) {
      const byte = value & 0xff;
      if (fold(byte) !== byte) continue;
      add(set, byte);
      if (fold(byte ^ CASE_BIT) === byte) add(set, byte ^ CASE_BIT);
    }
  }
}

function add(set: Int32Array, bit: number): void {
  set[bit >>> 5] |= 1 << (bit & 31);
}

function lower(byte: number): number {
  return byte >= 0x41 && byte <= 0x5a ? byte | 0x20 : byte;
}

function signed(byte: number): number {
  return (byte << 24) >> 24;
}
