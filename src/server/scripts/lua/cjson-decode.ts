/**
 * `cjson.decode`, with the default settings and the error messages of Lua CJSON 2.1. JSON.parse cannot be used, because it
 * could not be stopped, would not count towards the script's memory, and accepts other texts.
 */
import { MAX_JSON_DEPTH } from './cjson-encode.js';
import type { State } from './lua-api.js';
import type { LuaVm } from './lua-vm.js';
import { StringBuilder } from './string-builder.js';

const punctuation: Readonly<Record<string, string>> = {
  '{': 'T_OBJ_BEGIN',
  '}': 'T_OBJ_END',
  '[': 'T_ARR_BEGIN',
  ']': 'T_ARR_END',
  ':': 'T_COLON',
  ',': 'T_COMMA',
  '\0': 'T_END',
};
/** These tokens push their value when they are read. */
const scalars: ReadonlySet<string> = new Set(['T_STRING', 'T_NUMBER', 'T_BOOLEAN', 'T_NULL']);

const SPACE = /[ \t\r\n]*/y;
const WORD = /true|false|null/y;
/** Like C's `strtod`, CJSON accepts more numbers than JSON has. */
const NUMBER = /([+-]?)(?:(0x[\da-f]+|(?:\d+\.?\d*|\.\d+)(?:e[+-]?\d+)?)|(inf(?:inity)?)|nan)/iy;
const PLAIN = /[^"\\\0]*/y;
const ESCAPE = /\\(?:["\\/bfnrt]|u[dD][89abAB]\w\w\\u[dD][c-fC-F]\w\w|u(?![dD][89a-fA-F])\w{4})/y;

/** Pushes the value that the JSON text describes. */
export function decodeJson(vm: LuaVm, state: State, json: string): void {
  if (json.length >= 2 && json.slice(0, 2).includes('\0'))
    vm.fail(state, 'JSON parser does not support UTF-16 or UTF-32');
  new Decoder(vm, state, json).document();
}

class Decoder {
  readonly #vm: LuaVm;
  readonly #state: State;
  readonly #json: string;
  #at = 0;
  /** The position of the last token, or of the problem in it. */
  #tokenAt = 0;

  constructor(vm: LuaVm, state: State, json: string) {
    this.#vm = vm;
    this.#state = state;
    this.#json = json;
  }

  document(): void {
    this.#value(this.#next(), 0);
    this.#expect(this.#next(), 'T_END', 'the end');
  }

  #value(token: string, depth: number): void {
    if (scalars.has(token)) return;
    const [vm, state] = [this.#vm, this.#state];
    if (token !== 'T_ARR_BEGIN') this.#expect(token, 'T_OBJ_BEGIN', 'value');
    if (depth >= MAX_JSON_DEPTH)
      vm.fail(state, `Found too many nested data structures (${depth + 1}) at character ${this.#at}`);
    vm.reserveStack(state);
    vm.api.lua_createtable(state, 0, 0);
    if (token === 'T_ARR_BEGIN') {
      this.#items('T_ARR_END', 'comma or array end', (first, n) => {
        this.#value(first, depth + 1);
        vm.api.lua_rawseti(state, -2, n);
      });
    } else {
      this.#items('T_OBJ_END', 'comma or object end', (first) => {
        this.#expect(first, 'T_STRING', 'object key string');
        this.#expect(this.#next(), 'T_COLON', 'colon');
        this.#value(this.#next(), depth + 1);
        vm.api.lua_rawset(state, -3);
      });
    }
  }

  /** Calls `read` with the first token and the number of each item. */
  #items(end: string, expected: string, read: (first: string, n: number) => void): void {
    let token = this.#next();
    if (token === end) return;
    for (let n = 1; ; n++) {
      read(token, n);
      token = this.#next();
      if (token === end) return;
      this.#expect(token, 'T_COMMA', expected);
      token = this.#next();
    }
  }

  #expect(token: string, wanted: string, description: string): void {
    if (token === wanted) return;
    this.#vm.fail(
      this.#state,
      `Expected ${description} but found ${token} at character ${this.#tokenAt + 1}`,
    );
  }

  /** Returns the name of the next token, or the description of a problem. */
  #next(): string {
    const [{ api }, state] = [this.#vm, this.#state];
    this.#match(SPACE);
    this.#tokenAt = this.#at;
    const first = this.#json[this.#at] ?? '\0';
    if (first === '"') return this.#string();
    if (first in punctuation) {
      this.#at++;
      return punctuation[first];
    }
    const word = this.#match(WORD)?.[0];
    if (word === undefined) return this.#number(first);
    if (word === 'null') api.lua_pushlightuserdata(state, 0);
    else api.lua_pushboolean(state, Number(word === 'true'));
    return word === 'null' ? 'T_NULL' : 'T_BOOLEAN';
  }

  #number(first: string): string {
    const found = first === '.' ? null : this.#match(NUMBER);
    if (found === null) return first === '-' || first === '+' ? 'invalid number' : 'invalid token';
    const [, sign, digits, infinity] = found;
    const value = infinity === undefined ? Number(digits) : Number.POSITIVE_INFINITY;
    this.#vm.api.lua_pushnumber(this.#state, sign === '-' ? -value : value);
    return 'T_NUMBER';
  }

  #string(): string {
    const text = new StringBuilder(this.#vm);
    this.#at++;
    for (;;) {
      text.add(this.#match(PLAIN)?.[0] ?? '');
      const at = this.#at;
      if (this.#json[at] === '"') break;
      const bytes = unescaped(this.#match(ESCAPE)?.[0]);
      if (bytes === undefined) return this.#stringProblem(at);
      text.add(bytes);
    }
    this.#at++;
    text.push(this.#state);
    return 'T_STRING';
  }

  #stringProblem(at: number): string {
    this.#tokenAt = at;
    if (this.#json[at] !== '\\') return 'unexpected end of string';
    return this.#json[at + 1] === 'u' ? 'invalid unicode escape code' : 'invalid escape code';
  }

  #match(pattern: RegExp): RegExpExecArray | null {
    pattern.lastIndex = this.#at;
    const found = pattern.exec(this.#json);
    const length = found?.[0].length ?? 0;
    this.#at += length;
    this.#vm.spend(32 + length);
    return found;
  }
}

/** Returns the bytes of an escape sequence in UTF-8. */
function unescaped(sequence: string | undefined): string | undefined {
  if (sequence === undefined || (sequence[1] === 'u' && !/^(\\u[\da-f]{4})+$/i.test(sequence)))
    return undefined;
  return Buffer.from(JSON.parse(`"${sequence}"`)).toString('latin1');
}
