/**
 * In WebAssembly, C's `long` has 32 bits, but scripts expect the 64 bits that it has in Redis. For example,
 * `string.format('%d', now)` would turn every time in milliseconds into the same negative number. This file corrects the
 * standard functions that convert a Lua number to such an integer.
 */
import { type State, Type } from './lua-api.js';
import type { LuaVm } from './lua-vm.js';
import { parsePlainNumber } from './plain-numbers.js';

const INT32_MAX = 2 ** 31 - 1;
const INT64_MIN = -(2n ** 63n);
const UINT64_MAX = 2n ** 64n - 1n;
const CONVERSION = /%([-+ #0]{0,5})(\d{0,2})(?:\.(\d{0,2}))?(.)/gs;
const bases: Readonly<Record<string, number>> = { d: 10, i: 10, u: 10, o: 8, x: 16, X: 16 };
/** The arguments of the string functions that are positions. */
const positions: Readonly<Record<string, readonly number[]>> = {
  sub: [2, 3],
  byte: [2, 3],
  find: [3],
  match: [3],
};

/** Expects the table of global variables on top of the stack. */
export function widenIntegers(vm: LuaVm): void {
  const { api, main } = vm;
  const replaceArgument = (state: State, index: number, value: number): void => {
    api.lua_pushnumber(state, value);
    api.lua_replace(state, index);
  };
  vm.replaceFunction('tonumber', (state, original) => {
    const base = api.lua_gettop(state) < 2 ? 10 : api.luaL_optinteger(state, 2, 10);
    const plain = base === 10 ? parsePlainNumber(vm, state, 1) : undefined;
    if (plain !== undefined) {
      api.lua_pushnumber(state, plain);
      return 1;
    }
    const results = original(state);
    if (base !== 10 && api.lua_type(state, -1) === Type.NUMBER)
      api.lua_pushnumber(state, parseUnsigned(vm.text(state, 1), base));
    return results;
  });
  vm.pushField(main, 'math');
  vm.replaceFunction('randomseed', (state, original) => {
    replaceArgument(state, 1, api.luaL_checknumber(state, 1) | 0);
    return original(state);
  });
  vm.replaceFunction('random', (state, original) => {
    const count = api.lua_gettop(state);
    if (count === 0 || count > 2) return original(state);
    const low = count === 1 ? 1 : Math.trunc(api.luaL_checknumber(state, 1));
    const high = Math.trunc(api.luaL_checknumber(state, count));
    if (!(low <= high && Number.isFinite(high - low))) vm.failArgument(state, count, 'interval is empty');
    const fraction = (): number => {
      api.lua_settop(state, 0);
      original(state);
      return api.lua_tonumber(state, -1);
    };
    // One number of the generator has only 31 bits, which would leave gaps in a larger interval.
    const share = high - low < INT32_MAX ? fraction() : fraction() + fraction() / INT32_MAX;
    api.lua_pushnumber(state, Math.min(high, low + Math.floor(share * (high - low + 1))));
    return 1;
  });
  vm.pop(main);
  vm.pushField(main, 'string');
  vm.replaceFunction('format', (state, original) => {
    formatLargeIntegers(vm, state);
    return original(state);
  });
  for (const [name, indexes] of Object.entries(positions)) {
    vm.replaceFunction(name, (state, original) => {
      for (const index of indexes)
        if (api.lua_tonumber(state, index) > INT32_MAX) replaceArgument(state, index, INT32_MAX);
      return original(state);
    });
  }
  vm.pop(main);
}

/** Like `strtoul`, for a text that is known to be valid. */
function parseUnsigned(text: string, base: number): number {
  const [, sign, digits] =
    (base === 16 ? /([+-]?)(?:0x)?0*(\w*)/iy : /([+-]?)0*(\w*)/y).exec(text.trim()) ?? [];
  let value = 0n;
  for (const digit of digits) {
    value = value * BigInt(base) + BigInt(Number.parseInt(digit, base));
    if (value > UINT64_MAX) return Number(UINT64_MAX);
  }
  return Number(sign === '-' ? BigInt.asUintN(64, -value) : value);
}

/** Replaces each integer that does not fit with its formatted text, and its conversion with `%s`. */
function formatLargeIntegers(vm: LuaVm, state: State): void {
  const { api } = vm;
  const fits = (index: number): boolean => {
    const value = api.lua_tonumber(state, index);
    return value >= 0 && value <= INT32_MAX;
  };
  let index = api.lua_gettop(state);
  while (index > 1 && fits(index)) index--;
  if (index <= 1) return;
  const format = vm.text(state, 1);
  const last = index;
  let [replaced, from] = ['', 0];
  index = 1;
  for (const { 0: whole, 1: flags, 2: width, 3: precision, 4: letter, index: at } of format.matchAll(
    CONVERSION,
  )) {
    vm.spend(64);
    if (letter === '%') continue;
    if (++index > last) break;
    if (!(letter in bases) || fits(index)) continue;
    vm.pushText(
      state,
      formatInteger(api.lua_tonumber(state, index), letter, flags, Number(width), precision),
    );
    api.lua_replace(state, index);
    replaced += `${format.slice(from, at)}%s`;
    from = at + whole.length;
  }
  vm.pushText(state, replaced + format.slice(from));
  api.lua_replace(state, 1);
}

/** Like `printf`. */
function formatInteger(
  number: number,
  letter: string,
  flags: string,
  width: number,
  precision?: string,
): string {
  const isSigned = letter === 'd' || letter === 'i';
  const isInRange = number >= -(2 ** 63) && number < 2 ** (isSigned ? 63 : 64);
  const whole = isInRange ? BigInt(Math.trunc(number)) : INT64_MIN;
  const value = isSigned ? whole : BigInt.asUintN(64, whole);
  const digits = (value < 0n ? -value : value).toString(bases[letter]).padStart(Number(precision ?? 0), '0');
  const prefix = isSigned
    ? signOf(value, flags)
    : flags.includes('#')
      ? ({ o: '0', x: '0x', X: '0x' }[letter] ?? '')
      : '';
  const hasZeros = flags.includes('0') && !flags.includes('-') && precision === undefined;
  const text = prefix + (hasZeros ? digits.padStart(width - prefix.length, '0') : digits);
  const padded = flags.includes('-') ? text.padEnd(width) : text.padStart(width);
  return letter === 'X' ? padded.toUpperCase() : padded;
}

function signOf(value: bigint, flags: string): string {
  return value < 0n ? '-' : (['+', ' '].find((sign) => flags.includes(sign)) ?? '');
}
