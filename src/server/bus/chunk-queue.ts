/** Received chunks as one sequence of bytes. Each byte is copied at most once. */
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

  /** Fills `target` with the first bytes and removes them. */
  takeInto<T extends Uint8Array>(target: T): T {
    this.length -= target.length;
    let filled = 0;
    let used = 0;
    while (filled < target.length) {
      const chunk = this.#chunks[used];
      const part = chunk.subarray(0, target.length - filled);
      target.set(part, filled);
      filled += part.length;
      if (part.length === chunk.length) used++;
      else this.#chunks[used] = chunk.subarray(part.length);
    }
    this.#chunks.splice(0, used);
    return target;
  }
}
