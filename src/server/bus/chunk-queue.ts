import { freeBuffers } from './free-buffers.js';

/** Received chunks as one sequence of bytes. It takes the chunks over, and copies each byte at most once. */
export class ChunkQueue {
  length = 0;
  readonly #chunks: Buffer[] = [];

  push(chunk: Buffer): void {
    this.#chunks.push(chunk);
    this.length += chunk.length;
  }

  /** The first four bytes as a big-endian number. */
  peekUint32(): number {
    let number = 0;
    for (let i = 0; i < 4; i++) number = number * 256 + this.byteAt(i);
    return number;
  }

  byteAt(index: number): number {
    let i = 0;
    while (index >= this.#chunks[i].length) index -= this.#chunks[i++].length;
    return this.#chunks[i][index];
  }

  /** Removes and returns the first bytes. They are copied only if they are spread over several chunks. */
  take(bytes: number): Buffer {
    const [first] = this.#chunks;
    if (first.length < bytes) return this.takeInto(Buffer.allocUnsafe(bytes));
    this.length -= bytes;
    if (first.length === bytes) this.#chunks.shift();
    else this.#chunks[0] = first.subarray(bytes);
    return first.subarray(0, bytes);
  }

  /** Fills `target` with the first bytes and removes them. The chunks that held them may be freed. */
  takeInto<T extends Uint8Array>(target: T): T {
    const parts = this.takeParts(target.length);
    const bytes = Buffer.from(target.buffer, target.byteOffset, target.length);
    let filled = 0;
    for (const part of parts) {
      // `set` would copy to shared memory byte by byte.
      bytes.fill(part, filled, filled + part.length);
      filled += part.length;
    }
    freeBuffers(parts);
    return target;
  }

  /** Removes and returns the first bytes, without copying them. */
  takeParts(bytes: number): Buffer[] {
    const chunks = this.#chunks;
    this.length -= bytes;
    let left = bytes;
    let whole = 0;
    while (left > 0 && chunks[whole].length <= left) left -= chunks[whole++].length;
    const parts = chunks.splice(0, whole);
    if (left > 0) {
      parts.push(chunks[0].subarray(0, left));
      chunks[0] = chunks[0].subarray(left);
    }
    return parts;
  }
}
