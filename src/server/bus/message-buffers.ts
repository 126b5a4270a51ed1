/** Memory for outgoing messages. New memory for each large one would cost page faults and garbage collections. */

/** Node.js has a pool for smaller buffers. */
const POOLED_FROM_BYTES = 4 * 1024;
/** Enough for any batch of ordinary values. Only the part that messages have reached takes memory. */
const BUFFER_BYTES = 2 * 1024 * 1024;
/** A buffer stays in use only while the kernel has not taken all of its message. */
const MAX_BUFFERS = 6;

/** Returns memory of this length for a message. Its content is undefined. */
export type Room = (length: number) => Uint8Array;

export class MessageBuffers {
  readonly #all: ArrayBufferLike[] = [];
  readonly #free: ArrayBufferLike[] = [];

  readonly take: Room = (length) => {
    if (length < POOLED_FROM_BYTES || length > BUFFER_BYTES) return Buffer.allocUnsafe(length);
    if (this.#free.length === 0 && this.#all.length < MAX_BUFFERS) {
      this.#free.push(Buffer.allocUnsafeSlow(BUFFER_BYTES).buffer);
      this.#all.push(this.#free[0]);
    }
    const buffer = this.#free.pop();
    return buffer === undefined ? Buffer.allocUnsafe(length) : Buffer.from(buffer, 0, length);
  };

  /** Call this once for each message, when nothing reads it any more. */
  release({ buffer }: Uint8Array): void {
    if (this.#all.includes(buffer)) this.#free.push(buffer);
  }
}
