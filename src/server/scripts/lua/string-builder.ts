import { Block, copyBytes, writeByteString } from '../../../base/index.js';
import type { State } from './lua-api.js';
import type { LuaVm } from './lua-vm.js';

/** Collects the bytes of a Lua string outside of the Lua heap, within the script's limits on time and memory. */
export class StringBuilder {
  length = 0;
  #block = Block.ofLength(64);
  readonly #vm: LuaVm;

  constructor(vm: LuaVm) {
    this.#vm = vm;
  }

  add(text: string): void {
    const at = this.#extend(text.length);
    writeByteString(this.#block, at, text);
  }

  addByte(byte: number): void {
    const at = this.#extend(1);
    this.#block.bytes[at] = byte;
  }

  /** Adds bytes from the memory of the Lua instance. */
  addMemory(pointer: number, length: number): void {
    const at = this.#extend(length);
    copyBytes(this.#block, at, this.#vm.memory, pointer, length);
  }

  push(state: State): void {
    this.#vm.pushBytes(state, this.#block, 0, this.length);
  }

  /** Returns the position of the new bytes. */
  #extend(bytes: number): number {
    const at = this.length;
    this.length += bytes;
    this.#vm.spend(16 + bytes);
    if (this.length <= this.#block.bytes.length) return at;
    this.#vm.checkSize('its memory', this.length);
    const grown = Block.ofLength(Math.max(this.length, 2 * at));
    copyBytes(grown, 0, this.#block, 0, at);
    this.#block = grown;
    return at;
  }
}
