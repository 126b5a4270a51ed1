/** `cjson.encode`, with the default settings and the error messages of Lua CJSON 2.1. */
import { type State, Type } from './lua-api.js';
import type { LuaVm } from './lua-vm.js';
import { StringBuilder } from './string-builder.js';

export const MAX_JSON_DEPTH = 1000;
/** An array may have gaps if it is at most this long, or if at least half of its items exist. */
const SHORT_ARRAY = 10;
/** In Redis, a larger key, such as a time in milliseconds, makes the table an object. */
const MAX_INDEX = 2 ** 31 - 1;

/** Lua writes numbers with `%.14g`. In this range, JavaScript writes the same if its text has no more digits than that. */
const PlainNumber = { MIN: 1e-4, MAX: 1e14, DIGITS: 14 } as const;
const QUOTE = 0x22;
const COMMA = 0x2c;
const COLON = 0x3a;

/** For each byte, its escape sequence if it needs one. Unlike JSON.stringify, CJSON also escapes `/` and DEL. */
const escapes: readonly (string | undefined)[] = Array.from({ length: 256 }, (_, byte) => {
  const character = String.fromCharCode(byte);
  const escaped = JSON.stringify(character).slice(1, -1);
  return { '/': '\\/', '\x7f': '\\u007f' }[character] ?? (escaped === character ? undefined : escaped);
});

/** Pushes the value on top of the stack as JSON. */
export function encodeJson(vm: LuaVm, state: State): void {
  const encoder = new Encoder(vm, state);
  encoder.value(0);
  encoder.json.push(state);
}

/** Each method encodes the value at `index` or on top of the stack, and leaves the stack as it was. */
class Encoder {
  readonly json: StringBuilder;
  readonly #vm: LuaVm;
  readonly #state: State;

  constructor(vm: LuaVm, state: State) {
    this.#vm = vm;
    this.#state = state;
    this.json = new StringBuilder(vm);
  }

  value(depth: number): void {
    const { api } = this.#vm;
    const type = api.lua_type(this.#state, -1);
    if (type === Type.STRING) this.#string(-1);
    else if (type === Type.NUMBER) this.json.add(this.#numberText(-1));
    else if (type === Type.TABLE) this.#table(depth + 1);
    else if (type === Type.BOOLEAN) this.json.add(api.lua_toboolean(this.#state, -1) ? 'true' : 'false');
    else if (type === Type.NIL || type === Type.LIGHT_USERDATA) this.json.add('null');
    else this.#fail(type, 'type not supported');
  }

  #string(index: number): void {
    const { json } = this;
    const { api, memory } = this.#vm;
    let from = api.lua_tolstring(this.#state, index, 0);
    const end = from + api.lua_objlen(this.#state, index);
    json.addByte(QUOTE);
    for (let at = from; at < end; at++) {
      const escaped = escapes[memory.bytes[at]];
      if (escaped === undefined) continue;
      json.addMemory(from, at - from);
      json.add(escaped);
      from = at + 1;
    }
    json.addMemory(from, end - from);
    json.addByte(QUOTE);
  }

  #numberText(index: number): string {
    const [vm, state] = [this.#vm, this.#state];
    const value = vm.api.lua_tonumber(state, index);
    if (!Number.isFinite(value)) this.#fail(Type.NUMBER, 'must not be NaN or Inf');
    const size = Math.abs(value);
    if (size >= PlainNumber.MIN && size < PlainNumber.MAX) {
      const shortest = String(value);
      if (shortest.length <= PlainNumber.DIGITS || Number.isInteger(value)) return shortest;
    } else if (Object.is(value, 0)) return '0';
    vm.api.lua_pushvalue(state, index);
    const text = vm.text(state, -1);
    vm.pop(state);
    return text;
  }

  #table(depth: number): void {
    const [vm, state] = [this.#vm, this.#state];
    if (depth > MAX_JSON_DEPTH) vm.fail(state, `Cannot serialise, excessive nesting (${depth})`);
    vm.reserveStack(state);
    const length = this.#arrayLength();
    if (length === 0) this.#object(depth);
    else this.#array(length, depth);
  }

  #array(length: number, depth: number): void {
    const [vm, state] = [this.#vm, this.#state];
    this.json.add('[');
    for (let i = 1; i <= length; i++) {
      if (i > 1) this.json.addByte(COMMA);
      vm.api.lua_rawgeti(state, -1, i);
      this.value(depth);
      vm.pop(state);
    }
    this.json.add(']');
  }

  #object(depth: number): void {
    const [vm, state] = [this.#vm, this.#state];
    const { api } = vm;
    this.json.add('{');
    api.lua_pushnil(state);
    for (let isFirst = true; api.lua_next(state, -2) !== 0; isFirst = false) {
      if (!isFirst) this.json.addByte(COMMA);
      const type = api.lua_type(state, -2);
      if (type === Type.STRING) this.#string(-2);
      else if (type === Type.NUMBER) this.json.add(`"${this.#numberText(-2)}"`);
      else this.#fail(type, 'table key must be a number or string');
      this.json.addByte(COLON);
      this.value(depth);
      vm.pop(state);
    }
    this.json.add('}');
  }

  /** Returns 0 if the table is empty, or has a key that cannot be an index. */
  #arrayLength(): number {
    const [vm, state] = [this.#vm, this.#state];
    const { api } = vm;
    let [length, items] = [0, 0];
    api.lua_pushnil(state);
    for (; api.lua_next(state, -2) !== 0; items++) {
      vm.pop(state);
      const key = api.lua_type(state, -1) === Type.NUMBER ? api.lua_tonumber(state, -1) : 0;
      if (key < 1 || key > MAX_INDEX || !Number.isInteger(key)) {
        vm.pop(state);
        return 0;
      }
      length = Math.max(length, key);
    }
    if (length > SHORT_ARRAY && length > 2 * items) this.#fail(Type.TABLE, 'excessively sparse array');
    return length;
  }

  #fail(type: number, reason: string): never {
    const [vm, state] = [this.#vm, this.#state];
    return vm.fail(state, `Cannot serialise ${vm.textAt(vm.api.lua_typename(state, type))}: ${reason}`);
  }
}
