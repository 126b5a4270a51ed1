/** Compiles and runs scripts in one Lua instance. Its error replies are those of Redis 7.0. */
import { assert } from '../../base/index.js';
import type { Request } from '../../resp/index.js';
import { type State, Type } from './lua/lua-api.js';
import { LuaVm } from './lua/lua-vm.js';
import { Sandbox } from './lua/sandbox.js';
import { ResultWriter, shortened } from './lua-to-reply.js';
import type { Script } from './parse-script.js';
import { RedisLibrary } from './redis-library.js';
import type { ScriptRun } from './script-run.js';

/** The argument of EVAL at which the keys begin. */
export const FIRST_KEY = 3;
/** Between scripts, the stack holds these values. The last two are the names of the variables. */
const Slot = { ERROR_HANDLER: 1, GLOBALS: 2, KEYS: 3, ARGV: 4 } as const;
/** The size of the C struct `lua_Debug`, and the offsets of two of its fields. */
const DebugRecord = { BYTES: 128, SOURCE: 16, CURRENT_LINE: 20 } as const;

export class Interpreter {
  readonly vm: LuaVm;
  readonly #sandbox: Sandbox;
  /** The numbers under which the compiled scripts are kept. They are released only together with the instance. */
  readonly #functions = new WeakMap<Script, number>();
  readonly #debugRecord: number;
  #run: ScriptRun | undefined;
  /** Where the last uncaught error was raised. */
  #position = '';

  constructor() {
    const vm = new LuaVm();
    const redis = new RedisLibrary(vm, () => {
      assert(this.#run !== undefined, 'Lua code runs only as a part of a script');
      return this.#run;
    });
    this.vm = vm;
    this.#sandbox = new Sandbox(vm, () => redis.push());
    this.#debugRecord = vm.api.malloc(DebugRecord.BYTES);
    vm.pushFunction(vm.main, (state) => this.#notePosition(state));
    this.#sandbox.pushGlobals();
    for (const name of ['KEYS', 'ARGV']) vm.pushText(vm.main, name);
  }

  /** True if the instance must be replaced before the next script. */
  get isSpent(): boolean {
    return this.vm.hasGrown || this.vm.isCrowded || this.#sandbox.isChanged;
  }

  /** Returns the error reply if the script is not valid Lua. */
  compile(script: Script): string | undefined {
    if (this.#functions.has(script)) return undefined;
    const { vm } = this;
    const { source, codeAt } = script;
    vm.pushBytes(vm.main, source, codeAt, source.bytes.length - codeAt);
    if (this.#sandbox.compile(vm.main, '@user_script')) {
      this.#functions.set(script, vm.keep(vm.main));
      return undefined;
    }
    const message = shortened(vm.text(vm.main, -1));
    vm.pop(vm.main);
    return `ERR Error compiling script (new function): ${message}`;
  }

  /** Runs a compiled script, and writes its reply. */
  run(script: Script, run: ScriptRun, request: Request, keyCount: number): void {
    const { vm } = this;
    const { api, main } = vm;
    this.#setStrings(Slot.KEYS, request, FIRST_KEY, FIRST_KEY + keyCount);
    this.#setStrings(Slot.ARGV, request, FIRST_KEY + keyCount, request.count);
    vm.pushKept(main, this.#functions.get(script) ?? 0);
    this.#run = run;
    this.#position = '';
    const hasFailed = api.lua_pcall(main, 0, 1, Slot.ERROR_HANDLER) !== 0;
    this.#run = undefined;
    const { out } = run.session;
    if (hasFailed) out.error(`${this.#errorMessage()} script: ${script.sha}${this.#position}.`);
    else new ResultWriter(vm, out, run.protocol).value();
    vm.pop(main);
  }

  #setStrings(nameSlot: number, { block, starts, lengths }: Request, from: number, end: number): void {
    const { vm } = this;
    const { api, main } = vm;
    api.lua_pushvalue(main, nameSlot);
    api.lua_createtable(main, end - from, 0);
    for (let i = from; i < end; i++) {
      vm.pushBytes(main, block, starts[i], lengths[i]);
      api.lua_rawseti(main, -2, i - from + 1);
    }
    api.lua_rawset(main, Slot.GLOBALS);
  }

  /** The error handler. It finds the innermost Lua function, and leaves the error unchanged. */
  #notePosition(state: State): number {
    const { vm } = this;
    const { api } = vm;
    const record = this.#debugRecord;
    for (let level = 1; this.#position === '' && api.lua_getstack(state, level, record) !== 0; level++) {
      api.lua_getinfo(state, vm.cString('Sl'), record);
      const line = vm.memory.view.getInt32(record + DebugRecord.CURRENT_LINE, true);
      const source = vm.memory.view.getInt32(record + DebugRecord.SOURCE, true);
      if (line >= 0) this.#position = `, on ${shortened(vm.textAt(source))}:${line}`;
    }
    return 1;
  }

  #errorMessage(): string {
    const { vm } = this;
    const { api, main } = vm;
    const type = api.lua_type(main, -1);
    if (type === Type.TABLE) return shortened(vm.textField(main, 'err') ?? 'ERR unknown error');
    if (type === Type.BOOLEAN) return `ERR ${api.lua_toboolean(main, -1) !== 0}`;
    const isText = api.lua_isstring(main, -1) !== 0;
    return `ERR ${isText ? shortened(vm.text(main, -1)) : vm.textAt(api.lua_typename(main, type))}`;
  }
}
