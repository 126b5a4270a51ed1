/**
 * Creates the global variables that scripts see. All scripts of a node share them, whichever user runs them, so no script
 * may change them.
 *
 * Lua 5.1 has no read-only tables. A script therefore sees each shared table through an empty proxy:
 *
 *   proxy ──metatable──> { __index = the real table, __newindex = raise an error }
 *
 * The standard functions that bypass metatables are replaced by versions that recognize proxies.
 */
import { randomInt } from 'node:crypto';
import { pushBit } from './bitop.js';
import { decodeJson } from './cjson-decode.js';
import { encodeJson } from './cjson-encode.js';
import { widenIntegers } from './long-integers.js';
import { GLOBALS, type LuaFunction, type State, Type } from './lua-api.js';
import type { LuaVm } from './lua-vm.js';
import { shortenToString } from './plain-numbers.js';
import { pushStruct } from './struct.js';

/** These would reach files, change the environment of other scripts, or run a finalizer during another script. */
const removed = ['dofile', 'loadfile', 'print', 'getfenv', 'setfenv', 'newproxy'];
const libraries = ['string', 'table', 'math', 'coroutine', 'cjson', 'struct', 'bit', 'redis'];
/** Redis has these libraries. */
const missingLibraries: ReadonlySet<string> = new Set(['cmsgpack', 'os']);
const READ_ONLY = 'Attempt to modify a readonly table';
const NO_BYTECODE = 'precompiled chunks are not allowed';
/** Precompiled chunks begin with this byte. Lua does not verify them, so they could corrupt its memory. */
const ESCAPE = 0x1b;
/** More results than fit on a Lua stack. */
const TOO_MANY_RESULTS = 1_000_000;

/** The C function `load` runs Lua code while it parses, which lets that code free what the parser is using. */
const PRELUDE = `
local loadstring, concat = loadstring, table.concat
function load(read, name)
  local pieces = {}
  repeat
    local piece = read() or ''
    pieces[#pieces + 1] = piece
  until piece == ''
  return loadstring(concat(pieces), name or '=(load)')
end
math.randomseed(...)`;

export class Sandbox {
  /** True if a script has changed a setting that would affect later scripts. */
  isChanged = false;
  readonly #vm: LuaVm;
  /** The kept real tables, by the addresses of their proxies. */
  readonly #realTables = new Map<number, number>();
  readonly #globals: number;

  /** @param pushRedis Pushes the table `redis`. */
  constructor(vm: LuaVm, pushRedis: () => void) {
    this.#vm = vm;
    const { api, main } = vm;
    for (const open of [api.luaopen_base, api.luaopen_table, api.luaopen_string, api.luaopen_math])
      open(main);
    api.lua_settop(main, 0);
    api.lua_pushvalue(main, GLOBALS);
    for (const name of removed) this.#set(name, () => api.lua_pushnil(main));
    this.#set('cjson', () => pushCjson(vm));
    this.#set('struct', () => pushStruct(vm, main));
    this.#set('bit', () => pushBit(vm, main));
    this.#set('redis', pushRedis);
    this.#guardTables();
    this.#guardInterpreter();
    widenIntegers(vm);
    shortenToString(vm);
    vm.pushText(main, PRELUDE);
    this.compile(main, '=prelude');
    api.lua_pushnumber(main, randomInt(2 ** 31));
    api.lua_call(main, 1, 0);
    this.#protectLibraries();
    // This is Valkey's name for the same table.
    this.#set('server', () => vm.pushField(main, 'redis'));
    this.#globals = this.#protectGlobals();
  }

  /** Pushes the real table of the global variables. */
  pushGlobals(): void {
    this.#vm.pushKept(this.#vm.main, this.#globals);
  }

  /** Replaces the source code on top of the stack with its function, or with an error message. Returns true on success. */
  compile(state: State, name: string): boolean {
    const vm = this.#vm;
    const { api } = vm;
    const source = api.lua_tolstring(state, -1, 0);
    let isCompiled = false;
    if (vm.memory.bytes[source] === ESCAPE) vm.pushText(state, NO_BYTECODE);
    else isCompiled = api.luaL_loadbuffer(state, source, api.lua_objlen(state, -1), vm.cString(name)) === 0;
    api.lua_replace(state, -2);
    return isCompiled;
  }

  #guardTables(): void {
    const vm = this.#vm;
    const { api, main } = vm;
    const realTable = (state: State): number | undefined => this.#realTables.get(api.lua_topointer(state, 1));
    const refusesProxy = (state: State, original: LuaFunction): number => {
      if (realTable(state) === undefined) return original(state);
      vm.pushText(state, READ_ONLY);
      return api.lua_error(state);
    };
    const readsRealTable = (state: State, original: LuaFunction): number => {
      const real = realTable(state);
      if (real !== undefined) {
        vm.pushKept(state, real);
        api.lua_replace(state, 1);
      }
      return original(state);
    };
    for (const name of ['rawset', 'setmetatable']) vm.replaceFunction(name, refusesProxy);
    for (const name of ['rawget', 'next']) vm.replaceFunction(name, readsRealTable);
    vm.pushField(main, 'next');
    const next = vm.keep(main);
    vm.replaceFunction('pairs', (state, original) => {
      if (realTable(state) === undefined) return original(state);
      vm.pushKept(state, next);
      api.lua_pushvalue(state, 1);
      api.lua_pushnil(state);
      return 3;
    });
    vm.pushField(main, 'table');
    vm.replaceFunction('insert', refusesProxy);
    vm.pop(main);
  }

  #guardInterpreter(): void {
    const vm = this.#vm;
    const { api } = vm;
    vm.replaceFunction('loadstring', (state, original) => {
      const source = api.luaL_checklstring(state, 1, 0);
      if (vm.memory.bytes[source] !== ESCAPE) return original(state);
      api.lua_pushnil(state);
      vm.pushText(state, NO_BYTECODE);
      return 2;
    });
    // The number of results could overflow in the C function.
    vm.replaceFunction('unpack', (state, original) => {
      const count = api.luaL_optinteger(state, 3, 0) - api.luaL_optinteger(state, 2, 1);
      return count > TOO_MANY_RESULTS ? vm.fail(state, 'too many results to unpack') : original(state);
    });
    vm.replaceFunction('collectgarbage', (state, original) => {
      this.isChanged ||= api.lua_type(state, 1) === Type.STRING && /^(stop|set)/.test(vm.text(state, 1));
      return original(state);
    });
    // `redis.call` raises tables. As in Redis, `pcall` returns their message instead.
    vm.replaceFunction('pcall', (state, original) => {
      const results = original(state);
      if (api.lua_toboolean(state, 1) !== 0 || api.lua_type(state, 2) !== Type.TABLE) return results;
      if (vm.pushField(state, 'err') === Type.STRING) api.lua_replace(state, 2);
      else vm.pop(state);
      return results;
    });
  }

  #protectLibraries(): void {
    const vm = this.#vm;
    const { api, main } = vm;
    for (const name of libraries) {
      vm.pushField(main, name);
      this.#replaceWithProxy();
      vm.setField(main, name);
    }
    // All strings share a metatable, through which `getmetatable('')` would reveal the real string library.
    vm.pushText(main, '');
    api.lua_getmetatable(main, -1);
    this.#set('__metatable', () => api.lua_pushboolean(main, 0));
    vm.pop(main, 2);
  }

  /** Pops the real table, and returns the number under which it is kept. */
  #protectGlobals(): number {
    const vm = this.#vm;
    const { api, main } = vm;
    vm.pushLibrary(main, {
      __index(state) {
        const name = vm.text(state, 2);
        const reason = missingLibraries.has(name) ? ` (Nuthatch has no ${name} library)` : '';
        return vm.fail(state, `Script attempted to access nonexistent global variable '${name}'${reason}`);
      },
    });
    api.lua_setmetatable(main, -2);
    api.lua_pushvalue(main, -1);
    this.#replaceWithProxy();
    api.lua_pushvalue(main, -1);
    api.lua_replace(main, GLOBALS);
    vm.setField(main, '_G');
    return vm.keep(main);
  }

  /** Replaces the table on top of the stack with a proxy for it. */
  #replaceWithProxy(): void {
    const vm = this.#vm;
    const { api, main } = vm;
    const real = vm.keep(main);
    api.lua_createtable(main, 0, 0);
    vm.pushLibrary(main, { __newindex: (state) => vm.fail(state, READ_ONLY) });
    this.#set('__index', () => vm.pushKept(main, real));
    this.#set('__metatable', () => api.lua_pushboolean(main, 0));
    api.lua_setmetatable(main, -2);
    this.#realTables.set(api.lua_topointer(main, -1), real);
  }

  /** Sets a field of the table on top of the stack to the value that `push` pushes. */
  #set(name: string, push: () => void): void {
    push();
    this.#vm.setField(this.#vm.main, name);
  }
}

function pushCjson(vm: LuaVm): void {
  const withOneArgument =
    (convert: (state: State) => void): LuaFunction =>
    (state) => {
      if (vm.api.lua_gettop(state) !== 1) vm.failArgument(state, 1, 'expected 1 argument');
      convert(state);
      return 1;
    };
  vm.pushLibrary(vm.main, {
    encode: withOneArgument((state) => encodeJson(vm, state)),
    decode: withOneArgument((state) => decodeJson(vm, state)),
  });
  vm.api.lua_pushlightuserdata(vm.main, 0);
  vm.setField(vm.main, 'null');
}
