/**
 * Shortcuts for `tonumber` and `tostring`. The C library converts numbers with floats of 128 bits, which WebAssembly
 * has to emulate, so one conversion takes as long as a command. Rate limiters make several.
 */
import { type State, Type } from './lua-api.js';
import type { LuaVm } from './lua-vm.js';

const MINUS = 0x2d;
const DOT = 0x2e;
const ZERO = 0x30;
/** With at most this many digits, a number without its decimal point is exact, and so one division rounds it correctly. */
const EXACT_DIGITS = 15;
const MAX_LENGTH = 32;
/** Lua writes numbers with `%.14g`, which has no exponent in this range. */
const Plain = { MIN: 1e-4, MAX: 1e13, DIGITS: 14 } as const;

/** Returns the value of a string on the stack that has only digits, a minus sign and a decimal point. */
export function parsePlainNumber(vm: LuaVm, state: State, index: number): number | undefined {
  const { api } = vm;
  if (api.lua_type(state, index) !== Type.STRING) return undefined;
  const length = api.lua_objlen(state, index);
  return length > MAX_LENGTH ? undefined : parseText(vm, api.lua_tolstring(state, index, 0), length);
}

function parseText(vm: LuaVm, start: number, length: number): number | undefined {
  const { bytes } = vm.memory;
  const isNegative = bytes[start] === MINUS;
  let [value, digits, divisor] = [0, 0, 0];
  for (let at = isNegative ? start + 1 : start; at < start + length; at++) {
    const digit = bytes[at] - ZERO;
    if (digit >= 0 && digit <= 9) {
      value = 10 * value + digit;
      digits++;
      divisor *= 10;
    } else if (bytes[at] === DOT && divisor === 0) divisor = 1;
    else return undefined;
  }
  if (digits === 0) return undefined;
  if (digits > EXACT_DIGITS) return Number(vm.textAt(start, length));
  return (isNegative ? -value : value) / (divisor || 1);
}

/** Expects the table of global variables on top of the stack. */
export function shortenToString(vm: LuaVm): void {
  vm.replaceFunction('tostring', (state, original) => {
    const isNumber = vm.api.lua_type(state, 1) === Type.NUMBER;
    const text = isNumber ? plainText(vm.api.lua_tonumber(state, 1)) : undefined;
    if (text === undefined) return original(state);
    vm.pushText(state, text);
    return 1;
  });
}

function plainText(value: number): string | undefined {
  const size = Math.abs(value);
  if (!(size >= Plain.MIN && size < Plain.MAX)) return undefined;
  if (Number.isInteger(value)) return String(value);
  // C rounds a tie to the even digit, and JavaScript rounds it up.
  if (value.toPrecision(Plain.DIGITS + 2).endsWith('50')) return undefined;
  return String(Number(value.toPrecision(Plain.DIGITS)));
}
