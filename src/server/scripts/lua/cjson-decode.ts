/**
 * `cjson.decode`, with the default settings and the error messages of Lua CJSON 2.1. JSON.parse cannot be used, because it
 * could not be stopped, would not count towards the script's memory, and accepts other texts.
 *
 * The text is read where it is, in the memory of the Lua instance. Lua ends every string with a zero byte, at which all
 * loops stop. Strings and plain numbers allocate nothing in JavaScript, and a regular expression handles other numbers.
 */
import { MAX_JSON_DEPTH } from './cjson-encode.js';
import type { State } from './lua-api.js';
import type { LuaVm } from './lua-vm.js';

/** For each byte, its token if it is one by itself. */
const punctuation: readonly (string | undefined)[] = Array.from(
  { length: 256 },
  (_, byte) =>
    ({
      '{': 'T_OBJ_BEGIN',
      '}': 'T_OBJ_END',
      '[': 'T_ARR_BEGIN',
      ']': 'T_ARR_END',
      ':': 'T_COLON',
      ',': 'T_COMMA',
      '\0': 'T_END',
    })[String.fromCharCode(byte)],
);

const QUOTE = 0x22;
const PLUS = 0x2b;
const MINUS = 0x2d;
const DOT = 0x2e;
const ZERO = 0x30;
const BACKSLASH = 0x5c;
const LETTER_U = 0x75;
/** With at most this many digits, a number without its decimal point is exact, and so one division rounds it correctly. */
const EXACT_DIGITS = 15;

/** Like C's `strtod`, CJSON accepts more numbers than JSON has. */
const NUMBER = /^([+-]?)(?:(0x[\da-f]+|(?:\d+\.?\d*|\.\d+)(?:e[+-]?\d+)?)|(inf(?:inity)?)|nan)/i;
/** The length of an escape sequence such as `\u00e9`. PHP and Python write every character outside of ASCII like that. */
const UNIT_ESCAPE_BYTES = 6;
const Surrogate = { HIGH: 0xd800, LOW: 0xdc00, MASK: 0xfc00 } as const;
/** The bytes that the other escape sequences stand for, by their second byte. An invalid sequence has 0. */
const unescaped = new Uint8Array(256);
for (const letter of '"\\/bfnrt') unescaped[letter.charCodeAt(0)] = JSON.parse(`"\\${letter}"`).charCodeAt(0);
/** For each byte, its value as a hexadecimal digit, or -1. */
const hexDigits = Int8Array.from({ length: 256 }, (_, byte) =>
  '0123456789abcdef'.indexOf(String.fromCharCode(byte).toLowerCase()),
);

/** Pushes the value that the JSON text in the first argument describes. */
export function decodeJson(vm: LuaVm, state: State): void {
  const start = vm.api.luaL_checklstring(state, 1, 0);
  const length = vm.api.lua_objlen(state, 1);
  // The whole text is counted in advance, because an error can end the work after a token of any length.
  vm.spend(length);
  const { bytes } = vm.memory;
  if (length >= 2 && (bytes[start] === 0 || bytes[start + 1] === 0))
    vm.fail(state, 'JSON parser does not support UTF-16 or UTF-32');
  new Decoder(vm, state, start).document();
}

class Decoder {
  readonly #vm: LuaVm;
  readonly #state: State;
  readonly #start: number;
  #at: number;
  /** The position of the last token, or of the problem in it. */
  #tokenAt: number;

  constructor(vm: LuaVm, state: State, start: number) {
    this.#vm = vm;
    this.#state = state;
    this.#start = this.#at = this.#tokenAt = start;
  }

  document(): void {
    this.#value(this.#next(), 0);
    this.#expect(this.#next(), 'T_END', 'the end');
  }

  #value(token: string, depth: number): void {
    // These tokens have pushed their value when they were read.
    if (token === 'T_STRING' || token === 'T_NUMBER' || token === 'T_BOOLEAN' || token === 'T_NULL') return;
    const vm = this.#vm;
    const state = this.#state;
    if (token !== 'T_ARR_BEGIN') this.#expect(token, 'T_OBJ_BEGIN', 'value');
    if (depth >= MAX_JSON_DEPTH) {
      const position = this.#at - this.#start;
      vm.fail(state, `Found too many nested data structures (${depth + 1}) at character ${position}`);
    }
    vm.reserveStack(state);
    vm.api.lua_createtable(state, 0, 0);
    if (token === 'T_ARR_BEGIN') this.#array(depth + 1);
    else this.#object(depth + 1);
  }

  #array(depth: number): void {
    let token = this.#next();
    if (token === 'T_ARR_END') return;
    for (let n = 1; ; n++) {
      this.#value(token, depth);
      this.#vm.api.lua_rawseti(this.#state, -2, n);
      token = this.#next();
      if (token === 'T_ARR_END') return;
      this.#expect(token, 'T_COMMA', 'comma or array end');
      token = this.#next();
    }
  }

  #object(depth: number): void {
    let token = this.#next();
    if (token === 'T_OBJ_END') return;
    for (;;) {
      this.#expect(token, 'T_STRING', 'object key string');
      this.#expect(this.#next(), 'T_COLON', 'colon');
      this.#value(this.#next(), depth);
      this.#vm.api.lua_rawset(this.#state, -3);
      token = this.#next();
      if (token === 'T_OBJ_END') return;
      this.#expect(token, 'T_COMMA', 'comma or object end');
      token = this.#next();
    }
  }

  #expect(token: string, wanted: string, description: string): void {
    if (token === wanted) return;
    const position = this.#tokenAt - this.#start + 1;
    this.#vm.fail(this.#state, `Expected ${description} but found ${token} at character ${position}`);
  }

  /** Returns the name of the next token, or the description of a problem. */
  #next(): string {
    const { bytes } = this.#vm.memory;
    let at = this.#at;
    while (isSpace(bytes[at])) at++;
    this.#vm.spend(16);
    this.#at = this.#tokenAt = at;
    const first = bytes[at];
    if (first === QUOTE) return this.#string();
    const token = punctuation[first];
    if (token !== undefined) {
      this.#at++;
      return token;
    }
    return this.#plainNumber() ?? this.#word() ?? this.#otherNumber();
  }

  /** Reads a number that has neither an exponent nor many digits. */
  #plainNumber(): string | undefined {
    const { bytes } = this.#vm.memory;
    const isNegative = bytes[this.#at] === MINUS;
    let at = isNegative ? this.#at + 1 : this.#at;
    let value = 0;
    let digits = 0;
    let divisor = 1;
    for (; isDigit(bytes[at]); digits++) value = 10 * value + (bytes[at++] - ZERO);
    if (digits === 0) return undefined;
    if (bytes[at] === DOT)
      for (at++; isDigit(bytes[at]); digits++, divisor *= 10) value = 10 * value + (bytes[at++] - ZERO);
    if (digits > EXACT_DIGITS || mayBeInNumber(bytes[at])) return undefined;
    this.#at = at;
    this.#vm.api.lua_pushnumber(this.#state, (isNegative ? -value : value) / divisor);
    return 'T_NUMBER';
  }

  #word(): string | undefined {
    const { api } = this.#vm;
    if (this.#skip('null')) {
      api.lua_pushlightuserdata(this.#state, 0);
      return 'T_NULL';
    }
    const isTrue = this.#skip('true');
    if (!isTrue && !this.#skip('false')) return undefined;
    api.lua_pushboolean(this.#state, Number(isTrue));
    return 'T_BOOLEAN';
  }

  /** Returns false if the text does not continue with this word. */
  #skip(word: string): boolean {
    const { bytes } = this.#vm.memory;
    for (let i = 0; i < word.length; i++) if (bytes[this.#at + i] !== word.charCodeAt(i)) return false;
    this.#at += word.length;
    return true;
  }

  #otherNumber(): string {
    const vm = this.#vm;
    const { bytes } = vm.memory;
    const first = bytes[this.#at];
    let end = this.#at;
    while (mayBeInNumber(bytes[end])) end++;
    const found = first === DOT ? null : NUMBER.exec(vm.textAt(this.#at, end - this.#at));
    if (found === null) return first === MINUS || first === PLUS ? 'invalid number' : 'invalid token';
    const [whole, sign, digits, infinity] = found;
    this.#at += whole.length;
    const value = infinity === undefined ? Number(digits) : Number.POSITIVE_INFINITY;
    vm.api.lua_pushnumber(this.#state, sign === '-' ? -value : value);
    return 'T_NUMBER';
  }

  #string(): string {
    const vm = this.#vm;
    const { bytes } = vm.memory;
    const from = this.#at + 1;
    let end = from;
    let hasEscapes = false;
    for (let byte = bytes[end]; byte !== QUOTE && byte !== 0; byte = bytes[++end]) {
      if (byte !== BACKSLASH) continue;
      hasEscapes = true;
      if (bytes[end + 1] !== 0) end++;
    }
    const isClosed = bytes[end] === QUOTE;
    this.#at = end + 1;
    if (hasEscapes) {
      // No escape sequence is shorter than the bytes that it stands for.
      const buffer = vm.allocate(end - from);
      const problem = this.#pushUnescaped(from, end, buffer);
      vm.release(buffer);
      if (problem !== undefined) return problem;
    } else vm.api.lua_pushlstring(this.#state, from, end - from);
    return isClosed ? 'T_STRING' : this.#problem(end, 'unexpected end of string');
  }

  /** Returns the description of the problem if an escape sequence is invalid. */
  #pushUnescaped(from: number, end: number, buffer: number): string | undefined {
    const { bytes } = this.#vm.memory;
    let to = buffer;
    for (let at = from; at < end; ) {
      if (bytes[at] !== BACKSLASH) bytes[to++] = bytes[at++];
      else if (bytes[at + 1] === LETTER_U) {
        const codePoint = escapedCodePoint(bytes, at);
        if (codePoint < 0) return this.#problem(at, 'invalid unicode escape code');
        to = writeUtf8(bytes, to, codePoint);
        at += codePoint > 0xffff ? 2 * UNIT_ESCAPE_BYTES : UNIT_ESCAPE_BYTES;
      } else {
        const byte = unescaped[bytes[at + 1]];
        if (byte === 0) return this.#problem(at, 'invalid escape code');
        bytes[to++] = byte;
        at += 2;
      }
    }
    this.#vm.api.lua_pushlstring(this.#state, buffer, to - buffer);
    return undefined;
  }

  #problem(at: number, description: string): string {
    this.#tokenAt = at;
    return description;
  }
}

/** Reads one escape sequence, or the two of a surrogate pair. Returns -1 if they are invalid. */
function escapedCodePoint(bytes: Uint8Array, at: number): number {
  const first = escapedUnit(bytes, at);
  if ((first & Surrogate.MASK) === Surrogate.LOW) return -1;
  if ((first & Surrogate.MASK) !== Surrogate.HIGH) return first;
  const second = escapedUnit(bytes, at + UNIT_ESCAPE_BYTES);
  if ((second & Surrogate.MASK) !== Surrogate.LOW) return -1;
  return 0x10000 + ((first - Surrogate.HIGH) << 10) + (second - Surrogate.LOW);
}

/** Returns the UTF-16 code unit of an escape sequence, or -1 if it is invalid. */
function escapedUnit(bytes: Uint8Array, at: number): number {
  if (bytes[at] !== BACKSLASH || bytes[at + 1] !== LETTER_U) return -1;
  let unit = 0;
  for (let i = 2; i < UNIT_ESCAPE_BYTES; i++) {
    const digit = hexDigits[bytes[at + i]];
    if (digit < 0) return -1;
    unit = 16 * unit + digit;
  }
  return unit;
}

/** Returns the position after the last byte that it has written. */
function writeUtf8(bytes: Uint8Array, at: number, codePoint: number): number {
  const length = codePoint < 0x80 ? 1 : codePoint < 0x800 ? 2 : codePoint < 0x10000 ? 3 : 4;
  let rest = codePoint;
  for (let i = length - 1; i > 0; i--, rest >>= 6) bytes[at + i] = 0x80 | (rest & 0x3f);
  // The first of several bytes begins with as many one bits as there are bytes.
  bytes[at] = length === 1 ? rest : (0xff00 >> length) | rest;
  return at + length;
}

function isSpace(byte: number): boolean {
  return byte === 0x20 || byte === 0x0a || byte === 0x0d || byte === 0x09;
}

function isDigit(byte: number): boolean {
  return byte >= ZERO && byte <= ZERO + 9;
}

function mayBeInNumber(byte: number): boolean {
  const isLetter = (byte | 0x20) >= 0x61 && (byte | 0x20) <= 0x7a;
  return isLetter || isDigit(byte) || byte === DOT || byte === MINUS || byte === PLUS;
}
