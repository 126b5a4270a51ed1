/**
 * The shared memory in which the main thread writes replication messages for the worker. With a new buffer for each
 * message, a primary would spend a tenth of its time on garbage collection.
 *
 *   | count of messages in use | message | message | message | free ...
 *
 * Messages are appended, and writing starts at the beginning again whenever none is in use, so most of the memory is
 * never touched. A message that does not fit needs its own buffer.
 */

/** This is enough for the replication windows of two replicas. */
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

  /**
   * Returns room for a message, which must later be released, or undefined if there is none. Only the main thread calls
   * this.
   */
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

  /** Either thread calls this once for each message. It does nothing for a message that has its own buffer. */
  release(message: Uint8Array): void {
    if (this.has(message)) Atomics.sub(this.#inUse, 0, 1);
  }
}
