/**
 * One instance of Lua 5.1 in WebAssembly, with limits on its time and its memory.
 *
 * The instance gets no system calls, so it can reach only the functions that are pushed into it. Its loops count their
 * iterations and regularly call `checkTime` (see scripts/lua-engine.mjs), and its heap grows only through `#grow`.
 *
 * At a limit, a ScriptStopped or OutOfTime error is thrown through the frames of the interpreter. Lua's `pcall` cannot catch a
 * JavaScript exception. The instance is then in the middle of an operation, and must not be used again.
 */
import { readFileSync } from 'node:fs';
import { Block, copyBytes, formatBytes, writeByteString } from '../../../base/index.js';
import type { WorkMeter } from '../../work-meter.js';
import { Gc, type LuaApi, type LuaFunction, REGISTRY, type State, Type } from './lua-api.js';

/** The clock is read after this many iterations or processed bytes, which take less than a millisecond. */
const WORK_PER_READING = 50_000;
/** The share of the memory limit that the garbage and the compiled code of earlier scripts may take. */
const LEFTOVER_SHARE = 1 / 4;
const SCRATCH_BYTES = 16 * 1024;
const PAGE_BYTES = 64 * 1024;
/** The instance throws this value to implement `longjmp`, with which Lua raises its errors. */
const LONG_JUMP = Symbol('longjmp');
/**
 * Only WebAssembly functions can be put into the function table. This module converts a JavaScript function by exporting
 * its import: `(import "" "" (func $f (param i32) (result i32))) (export "f" (func $f))`.
 */
const ADAPTER = '0061736d0100000001060160017f017f0205010000000007050101660000';

interface Exports extends LuaApi {
  readonly memory: { readonly buffer: ArrayBuffer; grow(pages: number): number };
  readonly __indirect_function_table: {
    get(slot: number): (...args: number[]) => number;
    set(slot: number, value: unknown): void;
    grow(slots: number): number;
  };
  __wasm_call_ctors(): void;
  emscripten_stack_init(): void;
  setThrew(threw: number, value: number): void;
  stackRestore(pointer: number): void;
  stackSave(): number;
}

/** TypeScript declares this global only for browsers. */
declare const WebAssembly: {
  Module: new (bytes: Uint8Array) => object;
  Instance: new (module: object, imports: object) => { readonly exports: Record<string, unknown> };
};

/** All nodes of a process share the compiled code. */
let modules: { readonly lua: object; readonly adapter: object } | undefined;

/** Its message completes the sentence "The script was stopped, because ...", and may add a remedy. */
export class ScriptStopped extends Error {}

/** The script has exceeded its time limit. The remedy depends on what has set that limit, so the catcher explains it. */
export class OutOfTime extends Error {}

export function tooLarge(what: string, maxBytes: number): ScriptStopped {
  return new ScriptStopped(
    `${what} exceeded ${formatBytes(maxBytes)}. Process less data in one script, or raise script-max-memory.`,
  );
}

export class LuaVm {
  readonly api: LuaApi;
  /** The main thread. */
  readonly main: State;
  /** All memory of the instance. The block is replaced when the memory grows, which any allocation can cause. */
  memory: Block;
  #maxBytes = Number.POSITIVE_INFINITY;
  #limitMs = Number.POSITIVE_INFINITY;
  #maxElapsedMs = Number.POSITIVE_INFINITY;
  #meter: WorkMeter | undefined = undefined;
  #work = 0;
  readonly #exports: Exports;
  readonly #adapter: object;
  readonly #initialBytes: number;
  readonly #scratch: number;

  constructor() {
    modules ??= {
      lua: new WebAssembly.Module(readFileSync(new URL('../../../lua/lua.wasm', import.meta.url))),
      adapter: new WebAssembly.Module(Buffer.from(ADAPTER, 'hex')),
    };
    this.#adapter = modules.adapter;
    const exports = new WebAssembly.Instance(modules.lua, this.#imports()).exports as unknown as Exports;
    this.api = this.#exports = exports;
    this.memory = new Block(Buffer.from(exports.memory.buffer));
    this.#initialBytes = this.memory.bytes.length;
    const refuel = (): number => {
      this.checkTime();
      return WORK_PER_READING;
    };
    exports.__indirect_function_table.set(0, this.#adapted(refuel));
    exports.emscripten_stack_init();
    exports.__wasm_call_ctors();
    this.#scratch = exports.malloc(SCRATCH_BYTES);
    this.main = exports.luaL_newstate();
  }

  get usedBytes(): number {
    const { api, main } = this;
    return 1024 * api.lua_gc(main, Gc.COUNT, 0) + api.lua_gc(main, Gc.COUNT_BYTES, 0);
  }

  /** WebAssembly memory never shrinks, so only discarding the instance releases what it has grown by. */
  get hasGrown(): boolean {
    return this.memory.bytes.length > this.#initialBytes;
  }

  /** True if so much is left of earlier scripts that the next one could reach the memory limit through no fault of its own. */
  get isCrowded(): boolean {
    return this.usedBytes > this.#maxBytes * LEFTOVER_SHARE;
  }

  /** Sets the limits for the next script. */
  limit(meter: WorkMeter, limitMs: number, maxElapsedMs: number, maxBytes: number): void {
    this.#meter = meter;
    this.#limitMs = limitMs;
    this.#maxElapsedMs = maxElapsedMs;
    this.#maxBytes = maxBytes;
  }

  /** Changes the limits of the running script. */
  raiseLimits(limitMs: number, maxBytes: number): void {
    this.#limitMs = limitMs;
    this.#maxBytes = maxBytes;
  }

  checkTime(): void {
    this.#work = 0;
    if (this.#meter?.exceeds(this.#limitMs, this.#maxElapsedMs) === true) throw new OutOfTime();
  }

  /** Counts work that JavaScript does for the script, in bytes or comparable steps. */
  spend(work: number): void {
    this.#work += work;
    if (this.#work > WORK_PER_READING) this.checkTime();
  }

  /** Stops the script if `what` takes more bytes than the memory limit. */
  checkSize(what: string, bytes: number): void {
    if (bytes > this.#maxBytes) throw tooLarge(what, this.#maxBytes);
  }

  pop(state: State, count = 1): void {
    this.api.lua_settop(state, -count - 1);
  }

  /** Makes room on the stack for the next level of a nested value. */
  reserveStack(state: State): void {
    if (this.api.lua_checkstack(state, 8) === 0) throw new ScriptStopped('its Lua stack is full.');
  }

  pushBytes(state: State, block: Block, at: number, length: number): void {
    const pointer = this.allocate(length);
    copyBytes(this.memory, pointer, block, at, length);
    this.api.lua_pushlstring(state, pointer, length);
    this.release(pointer);
  }

  /** Like all strings in this directory, `text` has one character for each byte. */
  pushText(state: State, text: string): void {
    const pointer = this.allocate(text.length);
    writeByteString(this.memory, pointer, text);
    this.api.lua_pushlstring(state, pointer, text.length);
    this.release(pointer);
  }

  pushFunction(state: State, body: LuaFunction, upvalues = 0): void {
    const table = this.#exports.__indirect_function_table;
    const slot = table.grow(1);
    table.set(slot, this.#adapted(body));
    this.api.lua_pushcclosure(state, slot, upvalues);
  }

  /** Pushes a table with these functions. */
  pushLibrary(state: State, functions: Readonly<Record<string, LuaFunction>>): void {
    this.api.lua_createtable(state, 0, 0);
    for (const [name, body] of Object.entries(functions)) {
      this.pushFunction(state, body);
      this.setField(state, name);
    }
  }

  /** Pops a value, and returns a number with which `pushKept` finds it again. */
  keep(state: State): number {
    return this.api.luaL_ref(state, REGISTRY);
  }

  pushKept(state: State, kept: number): void {
    this.api.lua_rawgeti(state, REGISTRY, kept);
  }

  /** Pushes a field of the table on top of the stack, and returns its type. Metatables are ignored. */
  pushField(state: State, name: string): number {
    this.pushText(state, name);
    this.api.lua_rawget(state, -2);
    return this.api.lua_type(state, -1);
  }

  /** Pops a value, and stores it in the table below it. */
  setField(state: State, name: string): void {
    this.pushText(state, name);
    this.api.lua_insert(state, -2);
    this.api.lua_rawset(state, -3);
  }

  /** Returns a string field of the table on top of the stack, or undefined if the field has another type. */
  textField(state: State, name: string): string | undefined {
    const text = this.pushField(state, name) === Type.STRING ? this.text(state, -1) : undefined;
    this.pop(state);
    return text;
  }

  /** Returns a string or a number as a string. A number on the stack is converted in place. */
  text(state: State, index: number): string {
    const at = this.api.luaL_checklstring(state, index, 0);
    return this.textAt(at, this.api.lua_objlen(state, index));
  }

  /** Without a length, the string ends at the first zero byte. */
  textAt(at: number, length = this.memory.bytes.indexOf(0, at) - at): string {
    this.spend(length);
    return (this.memory.bytes as Buffer).toString('latin1', at, at + length);
  }

  /** Returns a short C string that is valid until the next string is pushed. */
  cString(text: string): number {
    writeByteString(this.memory, this.#scratch, `${text}\0`);
    return this.#scratch;
  }

  /**
   * Wraps a C function in the table on top of the main stack. Calling `original` adds no Lua frame, so its error messages
   * stay the same. The wrapper gets its upvalue, which `pairs` needs.
   */
  replaceFunction(name: string, body: (state: State, original: LuaFunction) => number): void {
    const { api, main } = this;
    this.pushField(main, name);
    const original = this.#exports.__indirect_function_table.get(api.lua_tocfunction(main, -1));
    const upvalues = api.lua_getupvalue(main, -1, 1) === 0 ? 0 : 1;
    this.pushFunction(main, (state) => body(state, original), upvalues);
    api.lua_replace(main, -2);
    this.setField(main, name);
  }

  /** Raises a Lua error with the position of the caller. */
  fail(state: State, message: string): never {
    this.reserveStack(state);
    this.api.luaL_where(state, 1);
    this.pushText(state, message);
    this.api.lua_concat(state, 2);
    return this.api.lua_error(state);
  }

  failArgument(state: State, index: number, message: string): never {
    return this.api.luaL_argerror(state, index, this.cString(message));
  }

  /** Returns temporary memory, which must be released before the next string is pushed through this class. */
  allocate(bytes: number): number {
    if (bytes <= SCRATCH_BYTES) return this.#scratch;
    this.checkSize('its memory', bytes);
    this.spend(bytes);
    return this.api.malloc(bytes);
  }

  release(pointer: number): void {
    if (pointer !== this.#scratch) this.api.free(pointer);
  }

  #adapted(body: LuaFunction): unknown {
    return new WebAssembly.Instance(this.#adapter, { '': { '': body } }).exports['f'];
  }

  #grow(neededBytes: number): void {
    this.checkSize('its memory', neededBytes);
    const bytes = Math.min(1.25 * neededBytes, this.#maxBytes);
    this.#exports.memory.grow(Math.ceil((bytes - this.memory.bytes.length) / PAGE_BYTES));
    this.memory = new Block(Buffer.from(this.#exports.memory.buffer));
  }

  /** The functions that Emscripten's C library expects from its host. */
  #imports(): object {
    const provided: Readonly<Record<string, (a: number, b: number, c: number) => unknown>> = {
      invoke_vii: (slot, a, b) => {
        const exports = this.#exports;
        const stack = exports.stackSave();
        try {
          exports.__indirect_function_table.get(slot)(a, b);
        } catch (error) {
          if (error !== LONG_JUMP) throw error;
          exports.stackRestore(stack);
          exports.setThrew(1, 0);
        }
      },
      _emscripten_throw_longjmp: () => {
        throw LONG_JUMP;
      },
      emscripten_memcpy_js: (to, from, length) => {
        this.spend(length);
        this.memory.bytes.copyWithin(to, from, from + length);
      },
      emscripten_resize_heap: (bytes) => {
        this.#grow(bytes >>> 0);
        return 1;
      },
      // The C library asks for the size of the environment when it starts. The results stay 0.
      environ_sizes_get: () => 0,
      environ_get: () => 0,
    };
    const refused = (name: string) => (): never => {
      throw new ScriptStopped(`it needs the system call ${name}.`);
    };
    const host = new Proxy({}, { get: (_, name: string) => provided[name] ?? refused(name) });
    return { env: host, wasi_snapshot_preview1: host };
  }
}
