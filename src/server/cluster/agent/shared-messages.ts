/**
 * A ring of shared memory, in which one thread writes replication messages for the other. There is one for each direction.
 *
 *   | in use? message | in use? message | free ...      | in use? message | in use? message | too short |
 *                                       └ end           └ oldest
 *
 * A new buffer for each message would cost page faults and garbage collections. Also, the first time that a thread transfers
 * a buffer, V8 discards all the optimized code of that thread that uses typed arrays.
 *
 * Messages may be released in any order. Writing starts at the beginning again whenever none is in use, so light traffic
 * touches little of the memory. A message that does not fit needs its own buffer.
 */
import { isArrayBuffer } from 'node:util/types';
import { assert } from '../../../base/index.js';

/** This is enough for the window of a move, or for those of two replicas, and for the batches that exceed them. */
const BYTES = 6 * 1024 * 1024;
const WORD_BYTES = 4;

export class SharedMessages {
  readonly memory: SharedArrayBuffer;
  readonly #words: Int32Array;
  /** Where the messages that may still be in use have their flags, the oldest first. These positions count words. */
  readonly #starts: number[] = [];
  #end = 0;

  constructor(memory = new SharedArrayBuffer(BYTES)) {
    this.memory = memory;
    this.#words = new Int32Array(memory);
  }

  /**
   * Returns room for a message, which must later be released, or undefined if there is none. Only the writing thread calls
   * this.
   */
  take(length: number): Uint8Array | undefined {
    const starts = this.#starts;
    while (starts.length > 0 && Atomics.load(this.#words, starts[0]) === 0) starts.shift();
    const words = 1 + Math.ceil(length / WORD_BYTES);
    const start = this.#findRoom(words);
    if (start === undefined) return undefined;
    starts.push(start);
    this.#end = start + words;
    Atomics.store(this.#words, start, 1);
    return this.at((start + 1) * WORD_BYTES, length);
  }

  at(at: number, length: number): Uint8Array {
    return new Uint8Array(this.memory, at, length);
  }

  has(message: Uint8Array): boolean {
    return message.buffer === this.memory;
  }

  /** Either thread calls this once for each message. It does nothing for a message that has its own buffer. */
  release(message: Uint8Array): void {
    if (this.has(message)) Atomics.store(this.#words, message.byteOffset / WORD_BYTES - 1, 0);
  }

  #findRoom(words: number): number | undefined {
    const { length } = this.#words;
    if (this.#starts.length === 0) return words <= length ? 0 : undefined;
    const oldest = this.#starts[0];
    const hasWrapped = this.#end <= oldest;
    if (this.#end + words <= (hasWrapped ? oldest : length)) return this.#end;
    return !hasWrapped && words <= oldest ? 0 : undefined;
  }
}

/** Returns the buffer of a message, so that it can be transferred. */
export function ownBuffer({ byteLength, buffer }: Uint8Array): ArrayBuffer {
  assert(
    isArrayBuffer(buffer) && byteLength === buffer.byteLength,
    'a message has a buffer of its own, which it fills',
  );
  return buffer;
}
