/** A buffer that is reused for large writes. New memory for each write would keep the garbage collector busy. */
import type { Writable } from 'node:stream';

export class SpareBuffer {
  readonly #bytes: number;
  /** Undefined before the first write, and while a stream still needs the buffer. */
  #spare: Buffer | undefined;

  constructor(bytes: number) {
    this.#bytes = bytes;
  }

  /** Writes the bytes that `fill` returns. It may put them into the buffer that it receives. */
  write(stream: Writable, fill: (buffer: Buffer) => Uint8Array): void {
    const buffer = this.#spare ?? Buffer.allocUnsafeSlow(this.#bytes);
    this.#spare = undefined;
    let isInUse = true;
    const release = (): void => {
      if (isInUse) this.#spare = buffer;
      isInUse = false;
    };
    stream.write(fill(buffer), release);
    // Even if the write has completed at once, its callback comes only in the next tick.
    if (stream.writableLength === 0) release();
  }
}
