/**
 * Frames on connections between nodes. Memory grows with the bytes received, never with an announced length.
 *
 *   length   version  type   body        tag
 *   4 bytes  1        1      0 or more   16, after the handshake (frame-mac.ts)
 *   └ of all that follows, big endian
 */
import { MAX_TOPOLOGY_BYTES } from '../../topology/index.js';
import { BusError } from './bus-error.js';

/** Raised when the meaning of frames changes. Both sides must have the same. */
export const BUS_VERSION = 2;

/** A whole topology and the rest of its message. */
export const MAX_MESSAGE_BYTES = MAX_TOPOLOGY_BYTES + 1024 * 1024;
/** A hello has about 400 bytes. */
export const MAX_HANDSHAKE_FRAME_BYTES = 2048;

export const TAG_BYTES = 16;
const LENGTH_BYTES = 4;
const HEAD_BYTES = 2;
const BODY_AT = LENGTH_BYTES + HEAD_BYTES;
/** A reader reuses a buffer of up to this size, which holds any batch of ordinary values. */
const KEPT_BYTES = 2 * 1024 * 1024;

const nothing = Buffer.alloc(0);

export const FrameType = {
  /** Identity and challenge. */
  HELLO: 1,
  /** Proof that the sender knows the secret. */
  PROOF: 2,
  /** The connection is refused; the body has the reason. */
  REFUSED: 3,
  MESSAGE: 4,
  /** Sent when there is nothing else to send. */
  ALIVE: 5,
} as const;

export interface Frame {
  readonly type: number;
  /** The body of a received frame is valid only until the next one is read. */
  readonly body: Buffer;
}

/** Returns the start of a frame, followed by `roomBytes` of the `restBytes` that its body and tag have. */
export function headOf(type: number, restBytes: number, roomBytes = 0): Buffer {
  const bytes = Buffer.allocUnsafe(BODY_AT + roomBytes);
  bytes.writeUInt32BE(HEAD_BYTES + restBytes, 0);
  bytes[LENGTH_BYTES] = BUS_VERSION;
  bytes[LENGTH_BYTES + 1] = type;
  return bytes;
}

export function frameOf(type: number, body: Uint8Array, tag: Uint8Array = nothing): Buffer {
  const bytes = headOf(type, body.length + tag.length, body.length + tag.length);
  bytes.set(body, BODY_AT);
  bytes.set(tag, BODY_AT + body.length);
  return bytes;
}

/** Reads a frame in place if it lies within one chunk, and otherwise collects its bytes. */
export class FrameReader {
  /** Limit for a body with its tag. */
  maxBytes: number;
  /** The received bytes of an incomplete frame. */
  partialBytes = 0;
  #partial: Buffer = nothing;
  #chunk: Buffer = nothing;
  #at = 0;

  constructor(maxBytes: number) {
    this.maxBytes = maxBytes;
  }

  /** The chunk may be reused once `next` has returned undefined. */
  push(chunk: Buffer): void {
    this.#chunk = chunk;
    this.#at = 0;
  }

  /** The next complete frame, with its tag still in the body. Throws BusError. */
  next(): Frame | undefined {
    const chunk = this.#chunk;
    const at = this.#at;
    if (this.partialBytes === 0) {
      const end = at + this.#lengthOf(chunk, at, chunk.length - at);
      if (end <= chunk.length) {
        this.#at = end;
        return { type: chunk[at + BODY_AT - 1], body: chunk.subarray(at + BODY_AT, end) };
      }
    }
    for (;;) {
      const partial = this.#partial;
      const length = this.#lengthOf(partial, 0, this.partialBytes);
      if (this.partialBytes === length) {
        this.partialBytes = 0;
        if (partial.length > KEPT_BYTES) this.shrink();
        return { type: partial[BODY_AT - 1], body: partial.subarray(BODY_AT, length) };
      }
      if (this.#at === chunk.length) break;
      this.#collect(length);
    }
    this.push(nothing);
    return undefined;
  }

  /** Releases the memory for collecting frames. Only between two frames. */
  shrink(): void {
    this.#partial = nothing;
  }

  /** Copies what the chunk has of a frame with this length. */
  #collect(length: number): void {
    const bytes = Math.min(length - this.partialBytes, this.#chunk.length - this.#at);
    const needed = this.partialBytes + bytes;
    if (needed > this.#partial.length) {
      const larger = Buffer.allocUnsafeSlow(Math.min(4 * needed, Math.max(length, KEPT_BYTES)));
      this.#partial.copy(larger, 0, 0, this.partialBytes);
      this.#partial = larger;
    }
    this.partialBytes += this.#chunk.copy(this.#partial, this.partialBytes, this.#at, this.#at + bytes);
    this.#at += bytes;
  }

  /** The length of the frame of which `known` bytes have arrived, or the least possible one. */
  #lengthOf(bytes: Buffer, at: number, known: number): number {
    if (known < LENGTH_BYTES) return BODY_AT;
    const length = bytes.readUInt32BE(at);
    if (length < HEAD_BYTES || length > this.maxBytes + HEAD_BYTES)
      throw new BusError('garbage', `a frame of ${length} bytes, not 2 to ${this.maxBytes + HEAD_BYTES}`);
    if (known > LENGTH_BYTES && bytes[at + LENGTH_BYTES] !== BUS_VERSION)
      throw new BusError('version', `version ${bytes[at + LENGTH_BYTES]}, and ours is ${BUS_VERSION}`);
    return LENGTH_BYTES + length;
  }
}
