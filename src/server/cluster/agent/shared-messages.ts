/**
 * Memory in which the main thread writes replication messages for the worker. A new buffer for each would keep the garbage
 * collector busy for a tenth of the time of a primary.
 *
 *   | count of messages in use | message | message | message | free ...
 *
 * Messages are written one behind the other, and from the start again when none is in use. So most of the memory is
 * never touched. A message for which there is no room needs a buffer of its own.
 */

/** A replication window for each of two replicas. */
const BYTES = 4 * 1024 * 1024;
const COUNT_BYTES = 8;

export class SharedMessages {
  readonly memory: SharedArrayBuffer;
  readonly #inUse: Int32Array;
  #end = COUNT_BYTES;

  constructor(memory = new SharedArrayBuffer(BYTES)) {
    this.memory = memory;
    this.#inUse = new Int32Array(memory, 0, 1);
  }

  /** On the main thread: room for a message, which must be released; undefined if there is none. */
  take(length: number): Uint8Array | undefined {
    if (Atomics.load(this.#inUse, 0) === 0) this.#end = COUNT_BYTES;
    const at = this.#end;
    if (at + length > this.memory.byteLength) return undefined;
    this.#end += length;
    Atomics.add(this.#inUse, 0, 1);
    return this.at(at, length);
  }

  at(at: number, length: number): Uint8Array {
    return new Uint8Array(this.memory, at, length);
  }

  has(message: Uint8Array): boolean {
    return message.buffer === this.memory;
  }

  /** On either thread, once for each message. Does nothing for one with a buffer of its own. */
  release(message: Uint8Array): void {
    if (this.has(message)) Atomics.sub(this.#inUse, 0, 1);
  }
}
