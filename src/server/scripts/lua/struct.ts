/**
 * The library `struct`, which converts between Lua values and binary data, with the sizes of a 64-bit machine. Its formats
 * are described at https://redis.io/docs/latest/develop/programmability/lua-api/#struct-library.
 */
import type { State } from './lua-api.js';
import type { LuaVm } from './lua-vm.js';
import { StringBuilder } from './string-builder.js';

const MAX_INTEGER_BYTES = 32;
const MAX_ALIGNMENT = 8;
const MAX_COUNT = 2 ** 31 - 1;
const sizes: Readonly<Record<string, number>> = {
  b: 1,
  B: 1,
  h: 2,
  H: 2,
  l: 8,
  L: 8,
  T: 8,
  f: 4,
  d: 8,
  x: 1,
  s: 0,
};
/** The default for each option that may be followed by a number. */
const counts: Readonly<Record<string, number>> = { i: 4, I: 4, c: 1, '!': MAX_ALIGNMENT };

interface Field {
  readonly option: string;
  /** It is 0 for a string whose length depends on the data. */
  readonly size: number;
  readonly alignment: number;
  readonly isLittleEndian: boolean;
}

export function pushStruct(vm: LuaVm, main: State): void {
  vm.pushLibrary(main, {
    pack: (state) => pack(vm, state),
    unpack: (state) => unpack(vm, state),
    size(state) {
      let at = 0;
      for (const field of fieldsOf(vm, state)) {
        if (field.option === 's') vm.failArgument(state, 1, "option 's' has no fixed size");
        if (field.option === 'c' && field.size === 0)
          vm.failArgument(state, 1, "option 'c0' has no fixed size");
        at += padding(field, at) + field.size;
      }
      vm.api.lua_pushnumber(state, at);
      return 1;
    },
  });
}

/** Parses the format in the first argument. */
function* fieldsOf(vm: LuaVm, state: State): Generator<Field> {
  let isLittleEndian = true;
  let maxAlignment = 1;
  for (const [word] of vm.text(state, 1).matchAll(/[iIc!]\d*|./gs)) {
    vm.spend(64);
    const option = word[0];
    const size = word.length > 1 ? Number(word.slice(1)) : (sizes[option] ?? counts[option]);
    if (size > MAX_COUNT) vm.fail(state, 'integral size overflow');
    if (option === '<' || option === '>') isLittleEndian = option === '<';
    else if (option === '!') maxAlignment = checkedAlignment(vm, state, size);
    else if (option !== ' ') {
      checkField(vm, state, option, size);
      const alignment = option === 'c' || size === 0 ? 1 : Math.min(size, maxAlignment);
      yield { option, size, alignment, isLittleEndian };
    }
  }
}

function checkedAlignment(vm: LuaVm, state: State, bytes: number): number {
  if (bytes === 0 || (bytes & (bytes - 1)) !== 0) vm.fail(state, `alignment ${bytes} is not a power of 2`);
  return bytes;
}

function checkField(vm: LuaVm, state: State, option: string, size: number | undefined): void {
  if (size === undefined) vm.failArgument(state, 1, `invalid format option '${option}'`);
  else if (option !== 'c' && size > MAX_INTEGER_BYTES)
    vm.fail(state, `integral size ${size} is larger than limit of ${MAX_INTEGER_BYTES}`);
}

function padding({ alignment }: Field, at: number): number {
  return -at & (alignment - 1);
}

function pack(vm: LuaVm, state: State): number {
  const { api } = vm;
  const packed = new StringBuilder(vm);
  let index = 2;
  // With this, a missing argument is reported as nil, as in Redis.
  api.lua_pushnil(state);
  for (const field of fieldsOf(vm, state)) {
    const { option, size } = field;
    packed.add('\0'.repeat(padding(field, packed.length)));
    if (option === 'c' || option === 's') {
      const pointer = api.luaL_checklstring(state, index, 0);
      const length = api.lua_objlen(state, index++);
      if (length < size) vm.failArgument(state, index, 'string too short');
      packed.addMemory(pointer, size === 0 ? length : size);
    } else if (option !== 'x') {
      packed.add(packedNumber(field, api.luaL_checknumber(state, index++)));
    }
    if (option === 'x' || option === 's') packed.add('\0');
  }
  packed.push(state);
  return 1;
}

function packedNumber({ option, size, isLittleEndian }: Field, value: number): string {
  const bytes = Buffer.alloc(MAX_INTEGER_BYTES);
  if (option === 'f') bytes.writeFloatLE(value);
  else if (option === 'd') bytes.writeDoubleLE(value);
  else if (Number.isFinite(value)) bytes.writeBigUInt64LE(BigInt.asUintN(64, BigInt(Math.trunc(value))));
  const used = bytes.subarray(0, size);
  return (isLittleEndian ? used : used.reverse()).toString('latin1');
}

function unpack(vm: LuaVm, state: State): number {
  const { api } = vm;
  const data = api.luaL_checklstring(state, 2, 0);
  const length = api.lua_objlen(state, 2);
  let at = api.luaL_optinteger(state, 3, 1) - 1;
  if (at < 0) vm.failArgument(state, 3, 'offset must be 1 or greater');
  const top = api.lua_gettop(state);
  const take = (bytes: number): number => {
    if (!(bytes >= 0 && at + bytes <= length)) vm.failArgument(state, 2, 'data string too short');
    at += bytes;
    return data + at - bytes;
  };
  const pushString = (bytes: number): void => api.lua_pushlstring(state, take(bytes), bytes);
  for (const field of fieldsOf(vm, state)) {
    const { option, size } = field;
    take(padding(field, at));
    vm.reserveStack(state);
    if (option === 's') {
      pushString(terminatedLength(vm, state, data + at, data + length));
      at++;
    } else if (option === 'c') pushString(size > 0 ? size : popLength(vm, state, top));
    else if (option === 'x') take(1);
    else api.lua_pushnumber(state, unpackedNumber(vm, field, take(size)));
  }
  api.lua_pushnumber(state, at + 1);
  return api.lua_gettop(state) - top;
}

function terminatedLength(vm: LuaVm, state: State, from: number, end: number): number {
  const length = vm.memory.bytes.subarray(from, end).indexOf(0);
  return length < 0 ? vm.fail(state, 'unfinished string in data') : length;
}

/** The format `c0` takes its length from the previous result. */
function popLength(vm: LuaVm, state: State, top: number): number {
  const { api } = vm;
  if (api.lua_gettop(state) === top || !/^-?\d/.test(vm.text(state, -1)))
    vm.fail(state, "format 'c0' needs a previous size");
  const length = Math.trunc(api.lua_tonumber(state, -1));
  vm.pop(state);
  return length;
}

function unpackedNumber(vm: LuaVm, { option, size, isLittleEndian }: Field, pointer: number): number {
  const bytes = Buffer.alloc(MAX_INTEGER_BYTES);
  bytes.set(vm.memory.bytes.subarray(pointer, pointer + size));
  if (!isLittleEndian) bytes.subarray(0, size).reverse();
  if (option === 'f') return bytes.readFloatLE();
  if (option === 'd') return bytes.readDoubleLE();
  const value = bytes.readBigUInt64LE();
  const isSigned = option === option.toLowerCase();
  return Number(isSigned ? BigInt.asIntN(8 * Math.min(size, 8), value) : value);
}
