/** The part of the C API of Lua 5.1 that we use: https://www.lua.org/manual/5.1/manual.html#3. Pointers are numbers. */

/** A pointer to a Lua thread. */
export type State = number;

/** Takes its arguments from the stack, pushes its results, and returns their number. */
export type LuaFunction = (state: State) => number;

export const Type = { NIL: 0, BOOLEAN: 1, LIGHT_USERDATA: 2, NUMBER: 3, STRING: 4, TABLE: 5 } as const;

/** The requests for `lua_gc` that return the allocated memory in KiB, and its remainder in bytes. */
export const Gc = { COUNT: 3, COUNT_BYTES: 4 } as const;

/** Pseudo-indexes of the stack. */
export const REGISTRY = -10_000;
export const GLOBALS = -10_002;

export interface LuaApi {
  lua_call(state: State, args: number, results: number): void;
  lua_checkstack(state: State, slots: number): number;
  lua_concat(state: State, count: number): void;
  lua_createtable(state: State, items: number, fields: number): void;
  lua_error(state: State): never;
  lua_gc(state: State, what: number, data: number): number;
  lua_getinfo(state: State, what: number, record: number): number;
  lua_getmetatable(state: State, index: number): number;
  lua_getstack(state: State, level: number, record: number): number;
  lua_gettop(state: State): number;
  lua_getupvalue(state: State, index: number, n: number): number;
  lua_insert(state: State, index: number): void;
  lua_isstring(state: State, index: number): number;
  lua_next(state: State, index: number): number;
  lua_objlen(state: State, index: number): number;
  lua_pcall(state: State, args: number, results: number, handler: number): number;
  lua_pushboolean(state: State, value: number): void;
  lua_pushcclosure(state: State, pointer: number, upvalues: number): void;
  lua_pushlightuserdata(state: State, pointer: number): void;
  lua_pushlstring(state: State, pointer: number, length: number): void;
  lua_pushnil(state: State): void;
  lua_pushnumber(state: State, value: number): void;
  lua_pushvalue(state: State, index: number): void;
  lua_rawget(state: State, index: number): void;
  lua_rawgeti(state: State, index: number, n: number): void;
  lua_rawset(state: State, index: number): void;
  lua_rawseti(state: State, index: number, n: number): void;
  lua_replace(state: State, index: number): void;
  lua_setmetatable(state: State, index: number): number;
  lua_settop(state: State, index: number): void;
  lua_toboolean(state: State, index: number): number;
  lua_tocfunction(state: State, index: number): number;
  lua_tolstring(state: State, index: number, length: 0): number;
  lua_tonumber(state: State, index: number): number;
  lua_topointer(state: State, index: number): number;
  lua_type(state: State, index: number): number;
  lua_typename(state: State, type: number): number;
  luaL_argerror(state: State, index: number, message: number): never;
  luaL_checklstring(state: State, index: number, length: 0): number;
  luaL_checknumber(state: State, index: number): number;
  luaL_loadbuffer(state: State, pointer: number, length: number, name: number): number;
  luaL_newstate(): State;
  luaL_optinteger(state: State, index: number, fallback: number): number;
  luaL_ref(state: State, index: number): number;
  luaL_where(state: State, level: number): void;
  luaopen_base(state: State): number;
  luaopen_math(state: State): number;
  luaopen_string(state: State): number;
  luaopen_table(state: State): number;
  malloc(bytes: number): number;
  free(pointer: number): void;
}
