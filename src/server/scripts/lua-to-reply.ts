/**
 * Writes the result of a script as a reply, as Redis does. This reverses reply-to-lua.ts, except that a number loses its
 * fraction, and an array ends at its first nil.
 */
import type { ReplyWriter } from '../../resp/index.js';
import { Type } from './lua/lua-api.js';
import { type LuaVm, ScriptStopped } from './lua/lua-vm.js';

/** A table that contains itself is nested endlessly. */
const MAX_DEPTH = 1000;
const INT64_MIN = -(2 ** 63);

/** Each method that writes a value takes it from the top of the stack, and leaves the stack as it was. */
export class ResultWriter {
  readonly #vm: LuaVm;
  readonly #out: ReplyWriter;
  readonly #from: number;
  readonly #scriptProtocol: 2 | 3;

  /** @param scriptProtocol What the script has chosen with `redis.setresp`. It determines the meaning of booleans. */
  constructor(vm: LuaVm, out: ReplyWriter, scriptProtocol: 2 | 3) {
    this.#vm = vm;
    this.#out = out;
    this.#from = out.length;
    this.#scriptProtocol = scriptProtocol;
  }

  value(depth = 0): void {
    const out = this.#out;
    const { api, main } = this.#vm;
    const type = api.lua_type(main, -1);
    const length = type === Type.STRING ? api.lua_objlen(main, -1) : 0;
    this.#vm.spend(16 + length);
    this.#vm.checkSize('its reply', out.length - this.#from + length);
    if (type === Type.STRING) out.bulk(this.#vm.memory, api.lua_tolstring(main, -1, 0), length);
    else if (type === Type.NUMBER) this.#integer(Math.trunc(api.lua_tonumber(main, -1)));
    else if (type === Type.BOOLEAN) this.#boolean(api.lua_toboolean(main, -1) !== 0);
    else if (type === Type.TABLE) this.#table(depth + 1);
    else out.nil();
  }

  #integer(value: number): void {
    if (Number.isSafeInteger(value)) this.#out.integer(value);
    else this.#out.bigInteger(BigInt(Math.abs(value) < -INT64_MIN ? value : INT64_MIN));
  }

  #boolean(value: boolean): void {
    const out = this.#out;
    if (this.#scriptProtocol === 3) out.boolean(value);
    else if (value) out.integer(1);
    else out.nil();
  }

  #table(depth: number): void {
    const vm = this.#vm;
    const { api, main } = vm;
    if (depth > MAX_DEPTH)
      throw new ScriptStopped(
        `its reply is nested more than ${MAX_DEPTH} levels deep. Does a table contain itself?`,
      );
    vm.reserveStack(main);
    if (this.#hasStringKey() && (this.#line() || this.#typedValue(depth))) return;
    let length = 0;
    for (; ; length++) {
      api.lua_rawgeti(main, -1, length + 1);
      const isEnd = api.lua_type(main, -1) === Type.NIL;
      vm.pop(main);
      if (isEnd) break;
    }
    this.#out.array(length);
    for (let n = 1; n <= length; n++) {
      api.lua_rawgeti(main, -1, n);
      this.value(depth);
      vm.pop(main);
    }
  }

  /** Most tables are short arrays, for which this is faster than looking up all special fields. */
  #hasStringKey(): boolean {
    const { api, main } = this.#vm;
    const top = api.lua_gettop(main);
    api.lua_pushnil(main);
    while (api.lua_next(main, top) !== 0 && api.lua_type(main, -2) !== Type.STRING) this.#vm.pop(main);
    const isFound = api.lua_gettop(main) > top;
    api.lua_settop(main, top);
    return isFound;
  }

  /** Writes an error, a status or a big number. Returns false if the table is none of these. */
  #line(): boolean {
    const vm = this.#vm;
    const error = vm.textField(vm.main, 'err');
    const status = error ?? vm.textField(vm.main, 'ok');
    const text = status ?? vm.textField(vm.main, 'big_number');
    if (text === undefined) return false;
    if (error !== undefined) this.#out.error(shortened(error));
    else if (status !== undefined) this.#out.simple(oneLine(status));
    else this.#out.bigNumber(oneLine(text));
    return true;
  }

  /** Writes another type of RESP3. Returns false if the table describes none. */
  #typedValue(depth: number): boolean {
    const vm = this.#vm;
    const { api, main } = vm;
    const write = (field: string, type: number, body: () => boolean): boolean => {
      const isWritten = vm.pushField(main, field) === type && body();
      vm.pop(main);
      return isWritten;
    };
    const double = (): boolean => {
      this.#out.double(api.lua_tonumber(main, -1));
      return true;
    };
    return (
      write('double', Type.NUMBER, double) ||
      write('verbatim_string', Type.TABLE, () => this.#verbatim()) ||
      write('map', Type.TABLE, () => this.#collection('map', depth)) ||
      write('set', Type.TABLE, () => this.#collection('set', depth))
    );
  }

  #verbatim(): boolean {
    const [format, text] = ['format', 'string'].map((field) => this.#vm.textField(this.#vm.main, field));
    if (format === undefined || text === undefined) return false;
    this.#out.verbatim(format.slice(0, 3).padEnd(3), text);
    return true;
  }

  #collection(kind: 'map' | 'set', depth: number): boolean {
    const vm = this.#vm;
    const { api, main } = vm;
    let count = 0;
    for (api.lua_pushnil(main); api.lua_next(main, -2) !== 0; vm.pop(main)) count++;
    this.#out[kind](count);
    for (api.lua_pushnil(main); api.lua_next(main, -2) !== 0; vm.pop(main)) {
      api.lua_pushvalue(main, -2);
      this.value(depth);
      vm.pop(main);
      if (kind === 'map') this.value(depth);
    }
    return true;
  }
}

/** The longest error or status. Clients read such lines into a buffer, and often refuse longer ones. */
const MAX_LINE_BYTES = 16 * 1024;

/** As in Redis, a line also ends at a zero byte. */
export function shortened(text: string): string {
  return text.slice(0, MAX_LINE_BYTES).split('\0', 1)[0];
}

function oneLine(text: string): string {
  return shortened(text).replace(/[\r\n]/g, ' ');
}
