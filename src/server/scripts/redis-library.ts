/** The table `redis` that scripts see. Its error messages are those of Redis 7.0. */
import { createHash } from 'node:crypto';
import { Block, copyBytes, writeByteString } from '../../base/index.js';
import { formatDouble, Request } from '../../resp/index.js';
import { COMPATIBLE_VERSION, NUTHATCH_VERSION } from '../version.js';
import { type LuaFunction, type State, Type } from './lua/lua-api.js';
import type { LuaVm } from './lua/lua-vm.js';
import { shortened } from './lua-to-reply.js';
import { pushReply, wrap } from './reply-to-lua.js';
import type { ScriptRun } from './script-run.js';

/** Requests up to this size reuse one block. */
const REUSED_BYTES = 16 * 1024;
/** The most characters that `formatDouble` returns. */
const NUMBER_BYTES = 25;
const MINUS = 0x2d;
const logLevels = ['debug', 'debug', 'info', 'warn'] as const;

const constants: Readonly<Record<string, number | string>> = {
  LOG_DEBUG: 0,
  LOG_VERBOSE: 1,
  LOG_NOTICE: 2,
  LOG_WARNING: 3,
  REDIS_VERSION: COMPATIBLE_VERSION,
  REDIS_VERSION_NUM: COMPATIBLE_VERSION.split('.').reduce((sum, part) => 256 * sum + Number(part), 0),
  NUTHATCH_VERSION,
};

export class RedisLibrary {
  readonly #vm: LuaVm;
  readonly #run: () => ScriptRun;
  readonly #request = new Request();
  readonly #block = Block.ofLength(REUSED_BYTES);

  /** @param run Returns the script that is running. */
  constructor(vm: LuaVm, run: () => ScriptRun) {
    this.#vm = vm;
    this.#run = run;
  }

  push(): void {
    const vm = this.#vm;
    const { api, main } = vm;
    vm.pushLibrary(main, {
      call: (state) => (this.#call(state) ? 1 : api.lua_error(state)),
      pcall: (state) => {
        this.#call(state);
        return 1;
      },
      // An error without a code gets the code ERR.
      error_reply: this.#reply('err', (text) => (text.includes(' ') ? '' : 'ERR ') + text.replace(/^-/, '')),
      status_reply: this.#reply('ok', (text) => text),
      sha1hex: (state) => this.#sha1hex(state),
      setresp: (state) => this.#setresp(state),
      log: (state) => this.#log(state),
      // Nodes always replicate the effects of a script.
      replicate_commands(state) {
        api.lua_pushboolean(state, 1);
        return 1;
      },
    });
    for (const [name, value] of Object.entries(constants)) {
      if (typeof value === 'number') api.lua_pushnumber(main, value);
      else vm.pushText(main, value);
      vm.setField(main, name);
    }
  }

  /** Executes a command and pushes its reply. Returns false if that is an error. */
  #call(state: State): boolean {
    const vm = this.#vm;
    const run = this.#run();
    const problem = this.#readRequest(state);
    if (problem !== undefined) {
      this.#pushError(state, problem);
      return false;
    }
    const at = run.execute(this.#request);
    const { out } = run.session;
    const isError = out.block.bytes[at] === MINUS;
    this.#request.block = this.#block;
    pushReply(vm, state, out.block, at);
    out.truncate(at);
    vm.checkTime();
    return !isError;
  }

  /** Copies the arguments into `#request`, or returns the reason why they are not a request. */
  #readRequest(state: State): string | undefined {
    const vm = this.#vm;
    const { api } = vm;
    const count = api.lua_gettop(state);
    if (count === 0) return 'Please specify at least one argument for this redis lib call';
    const { maxBulkBytes } = this.#run().session.node.config;
    let bytes = 0;
    for (let i = 1; i <= count; i++) {
      const type = api.lua_type(state, i);
      if (type !== Type.STRING && type !== Type.NUMBER)
        return 'Lua redis lib command arguments must be strings or integers';
      const length = type === Type.STRING ? api.lua_objlen(state, i) : NUMBER_BYTES;
      if (length > maxBulkBytes) return 'string exceeds maximum allowed size (proto-max-bulk-len)';
      bytes += length;
    }
    vm.checkSize('the arguments of a command', bytes);
    const request = this.#request;
    request.block = bytes <= REUSED_BYTES ? this.#block : Block.ofLength(bytes);
    request.count = 0;
    for (let i = 1, at = 0; i <= count; at += request.lengths[i - 1], i++)
      request.push(at, this.#copyArgument(state, i, at));
    return undefined;
  }

  /** Returns the length of the argument. */
  #copyArgument(state: State, index: number, at: number): number {
    const { api, memory } = this.#vm;
    const { block } = this.#request;
    if (api.lua_type(state, index) === Type.STRING) {
      const length = api.lua_objlen(state, index);
      copyBytes(block, at, memory, api.lua_tolstring(state, index, 0), length);
      return length;
    }
    // Lua's own conversion would keep only 14 digits.
    const text = formatDouble(api.lua_tonumber(state, index));
    writeByteString(block, at, text);
    return text.length;
  }

  #reply(field: 'ok' | 'err', format: (text: string) => string): LuaFunction {
    const vm = this.#vm;
    return (state) => {
      if (vm.api.lua_gettop(state) === 1 && vm.api.lua_type(state, 1) === Type.STRING) {
        vm.pushText(state, format(shortened(vm.text(state, 1))));
        wrap(vm, state, field);
      } else this.#pushError(state, 'wrong number or type of arguments');
      return 1;
    };
  }

  #sha1hex(state: State): number {
    const vm = this.#vm;
    const { api } = vm;
    if (api.lua_gettop(state) !== 1) this.#raise(state, 'wrong number of arguments');
    const at = api.lua_tolstring(state, 1, 0);
    const length = at === 0 ? 0 : api.lua_objlen(state, 1);
    vm.pushText(state, sha1(vm.memory.bytes.subarray(at, at + length)));
    vm.checkTime();
    return 1;
  }

  #setresp(state: State): number {
    const { api } = this.#vm;
    if (api.lua_gettop(state) !== 1) this.#raise(state, 'redis.setresp() requires one argument.');
    const protocol = api.lua_tonumber(state, 1);
    if (protocol !== 2 && protocol !== 3) return this.#raise(state, 'RESP version must be 2 or 3.');
    this.#run().protocol = protocol;
    return 0;
  }

  #log(state: State): number {
    const vm = this.#vm;
    const { api } = vm;
    const count = api.lua_gettop(state);
    if (count < 2) this.#raise(state, 'redis.log() requires two arguments or more.');
    if (api.lua_type(state, 1) !== Type.NUMBER)
      this.#raise(state, 'First argument must be a number (log level).');
    const level = logLevels[api.lua_tonumber(state, 1)] ?? this.#raise(state, 'Invalid debug level.');
    let message = '';
    for (let i = 2; i <= count; i++)
      if (api.lua_isstring(state, i) !== 0) message = shortened(`${message} ${vm.text(state, i)}`);
    this.#run().log(level, message.slice(1));
    vm.checkTime();
    return 0;
  }

  #pushError(state: State, message: string): void {
    this.#vm.pushText(state, `ERR ${message}`);
    wrap(this.#vm, state, 'err');
  }

  #raise(state: State, message: string): never {
    this.#pushError(state, message);
    return this.#vm.api.lua_error(state);
  }
}

export function sha1(bytes: Uint8Array): string {
  return createHash('sha1').update(bytes).digest('hex');
}
