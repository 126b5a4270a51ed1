/**
 * Converts the reply of a command to a Lua value, as Redis does.
 *
 *   integer, string, array   number, string, table          status, error   { ok = ... }, { err = ... }
 *   null in RESP2            false                          null in RESP3   nil
 *   map, set                 { map = ... }, { set = ... }   double          { double = ... }
 */
import { type Block, byteString } from '../../base/index.js';
import type { State } from './lua/lua-api.js';
import type { LuaVm } from './lua/lua-vm.js';

const CR = 0x0d;
/** The length of `txt:`, with which a verbatim string begins. */
const FORMAT_BYTES = 4;

/** Pushes the reply that begins at `at`, and returns the position after it. The node has written it, so it is valid. */
export function pushReply(vm: LuaVm, state: State, block: Block, at: number): number {
  const { api } = vm;
  const { bytes } = block;
  let lineEnd = at + 1;
  while (bytes[lineEnd] !== CR) lineEnd++;
  const type = String.fromCharCode(bytes[at]);
  const next = lineEnd + 2;
  if (type === '+' || type === '-') {
    vm.pushBytes(state, block, at + 1, lineEnd - at - 1);
    wrap(vm, state, type === '+' ? 'ok' : 'err');
    return next;
  }
  const number = numberAt(block, at + 1, lineEnd);
  if (type === ':' || type === ',') {
    api.lua_pushnumber(state, number);
    if (type === ',') wrap(vm, state, 'double');
  } else if (type === '_') api.lua_pushnil(state);
  else if (number === -1) api.lua_pushboolean(state, 0);
  else if (type === '$' || type === '=') {
    if (type === '$') vm.pushBytes(state, block, next, number);
    else pushVerbatim(vm, state, block, next, number);
    return next + number + 2;
  } else return pushAggregate(vm, state, block, next, type, number);
  return next;
}

/** Replaces the value on top of the stack with a table that has this value as its only field. */
export function wrap(vm: LuaVm, state: State, field: string): void {
  vm.api.lua_createtable(state, 0, 1);
  vm.api.lua_insert(state, -2);
  vm.setField(state, field);
}

function numberAt(block: Block, from: number, end: number): number {
  let value = 0;
  for (let at = from; at < end; at++) {
    const digit = block.bytes[at] - 0x30;
    // Signs and fractions are rare, and more than 15 digits would be rounded at every step.
    if (digit < 0 || digit > 9 || at - from >= 15)
      return Number(byteString(block, from, end - from).replace('inf', 'Infinity'));
    value = 10 * value + digit;
  }
  return value;
}

function pushVerbatim(vm: LuaVm, state: State, block: Block, at: number, length: number): void {
  vm.pushBytes(state, block, at + FORMAT_BYTES, length - FORMAT_BYTES);
  wrap(vm, state, 'string');
  vm.pushBytes(state, block, at, FORMAT_BYTES - 1);
  vm.setField(state, 'format');
  wrap(vm, state, 'verbatim_string');
}

function pushAggregate(
  vm: LuaVm,
  state: State,
  block: Block,
  from: number,
  type: string,
  count: number,
): number {
  const { api } = vm;
  let at = from;
  vm.reserveStack(state);
  // A table that grows as it is filled needs up to three times the memory.
  api.lua_createtable(state, type === '*' ? count : 0, type === '*' ? 0 : count);
  for (let n = 1; n <= count; n++) {
    if (type === '*') api.lua_pushnumber(state, n);
    else at = pushReply(vm, state, block, at);
    if (type === '~') api.lua_pushboolean(state, 1);
    else at = pushReply(vm, state, block, at);
    api.lua_rawset(state, -3);
  }
  if (type !== '*') wrap(vm, state, type === '~' ? 'set' : 'map');
  return at;
}
