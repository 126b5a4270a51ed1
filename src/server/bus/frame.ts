/**
 * Frames on connections between nodes. Memory grows with the bytes received, never with an announced length.
 *
 *   length   version  type   body        tag
 *   4 bytes  1        1      0 or more   32 or 16, after the handshake (frame-mac.ts)
 *   └ of all that follows, big endian
 */
import { MAX_TOPOLOGY_BYTES } from '../../topology/index.js';
import { BusError } from './bus-error.js';
import { ChunkQueue } from './chunk-queue.js';

/** Raised when the meaning of frames changes. Both sides must have the same. */
export const BUS_VERSION = 1;

/** A whole topology and the rest of its message. */
export const MAX_MESSAGE_BYTES = MAX_TOPOLOGY_BYTES + 1024 * 1024;
/** A hello has about 400 bytes. */
export const MAX_HANDSHAKE_FRAME_BYTES = 2048;

export const TAG_BYTES = 32;
const LENGTH_BYTES = 4;
const HEAD_BYTES = 2;

export const FrameType = {
  /** Identity and challenge. */
  HELLO: 1,
  /** Proof that the sender knows the secret. */
  PROOF: 2,
  /** The connection is refused; the body has the reason. */
  REFUSED: 3,
  MESSAGE: 4,
  /** Sent when there is nothing else to send. Its body may be an offer: see channel.ts. */
  ALIVE: 5,
  BYTES: 6,
  END: 7,
  /** Like BYTES, but with a tag that is faster to compute. Only for nodes that have offered to read it. */
  BULK: 8,
} as const;

/** A received frame. A large body stays in the chunks in which it arrived, so that a stream need not copy it. */
export class Frame {
  readonly type: number;
  readonly parts: readonly Buffer[];

  constructor(type: number, parts: readonly Buffer[]) {
    this.type = type;
    this.parts = parts;
  }

  get body(): Buffer {
    return this.parts.length === 1 ? this.parts[0] : Buffer.concat(this.parts);
  }
}

/** A frame, with room for a tag. It is written to `buffer` if that is large enough. */
export function frameOf(type: number, body: Uint8Array, tagBytes = 0, buffer?: Buffer): Buffer {
  const length = LENGTH_BYTES + HEAD_BYTES + body.length + tagBytes;
  const bytes =
    buffer !== undefined && buffer.length >= length ? buffer.subarray(0, length) : Buffer.allocUnsafe(length);
  bytes.writeUInt32BE(HEAD_BYTES + body.length + tagBytes, 0);
  bytes[LENGTH_BYTES] = BUS_VERSION;
  bytes[LENGTH_BYTES + 1] = type;
  bytes.set(body, LENGTH_BYTES + HEAD_BYTES);
  return bytes;
}

export class FrameReader {
  /** Limit for a body with its tag. */
  maxBytes: number;
  readonly #received = new ChunkQueue();

  constructor(maxBytes: number) {
    this.maxBytes = maxBytes;
  }

  push(chunk: Buffer): void {
    this.#received.push(chunk);
  }

  /** The next complete frame, with its tag still in the body. Throws BusError. */
  next(): Frame | undefined {
    const received = this.#received;
    if (received.length < LENGTH_BYTES) return undefined;
    const length = received.peekUint32();
    if (length < HEAD_BYTES || length > this.maxBytes + HEAD_BYTES)
      throw new BusError('garbage', `a frame of ${length} bytes, not 2 to ${this.maxBytes + HEAD_BYTES}`);
    if (received.length === LENGTH_BYTES) return undefined;
    const version = received.byteAt(LENGTH_BYTES);
    if (version !== BUS_VERSION)
      throw new BusError('version', `version ${version}, and ours is ${BUS_VERSION}`);
    if (received.length < LENGTH_BYTES + length) return undefined;
    const type = received.take(LENGTH_BYTES + HEAD_BYTES)[LENGTH_BYTES + 1];
    return new Frame(type, received.takeParts(length - HEAD_BYTES));
  }
}
