/**
 * Messages in a one-way stream to another node: length (4 bytes, big endian), then content. The first one is a hello,
 * which names the sender: {"life":"7-9f3a01c2","cluster":"c1"}. Memory grows with the bytes received, not with an
 * announced length.
 */
import {
  aString,
  fields,
  type Incarnation,
  isIncarnation,
  isRefusal,
  parseData,
} from '../../topology/index.js';
import { BusError } from './bus-error.js';
import { ChunkQueue } from './chunk-queue.js';

/** A hello has about 80 bytes. */
const MAX_HELLO_BYTES = 1024;
export const LENGTH_BYTES = 4;

/** A copy of at most `maxBytes` of a message from `at` on, in `buffer` if given. The first piece starts with the length. */
export function pieceOf(message: Uint8Array, at: number, maxBytes: number, buffer?: Buffer): Uint8Array {
  const part = message.subarray(at, at + maxBytes);
  const from = at === 0 ? LENGTH_BYTES : 0;
  const piece = buffer?.subarray(0, from + part.length) ?? Buffer.allocUnsafe(from + part.length);
  if (at === 0) piece.writeUInt32BE(message.length, 0);
  // `set` would copy from shared memory byte by byte.
  return piece.fill(part, from);
}

export interface StreamHello {
  readonly life: Incarnation;
  readonly cluster: string;
}

export function writeHello(hello: StreamHello): Uint8Array {
  return Buffer.from(JSON.stringify(hello));
}

const helloSchema = fields<StreamHello>({ life: aString, cluster: aString });

/** Throws BusError. */
export function readHello(bytes: Uint8Array): StreamHello {
  const hello = parseData(helloSchema, Buffer.from(bytes).toString('utf8'), 'the first message of a stream');
  if (isRefusal(hello)) throw new BusError('garbage', hello.refused);
  if (!isIncarnation(hello.life)) throw new BusError('garbage', 'a stream without a valid incarnation');
  return hello;
}

/** Returns memory of this length for a message, or undefined if the message needs its own buffer. */
export type Room = (length: number) => Uint8Array | undefined;

/** Reassembles messages from chunks. */
export class MessageReader {
  readonly #maxMessageBytes: number;
  #maxBytes = MAX_HELLO_BYTES;
  readonly #received = new ChunkQueue();

  constructor(maxMessageBytes: number) {
    this.#maxMessageBytes = maxMessageBytes;
  }

  /** Received bytes of an incomplete message. */
  get partialBytes(): number {
    return this.#received.length;
  }

  push(chunk: Buffer): void {
    this.#received.push(chunk);
  }

  /** The next complete message; the first is a hello. Throws BusError. */
  next(room?: Room): Uint8Array | undefined {
    const received = this.#received;
    if (received.length < LENGTH_BYTES) return undefined;
    const length = received.peekUint32();
    if (length > this.#maxBytes)
      throw new BusError('garbage', `a message of ${length} bytes exceeds the limit of ${this.#maxBytes}`);
    if (received.length < LENGTH_BYTES + length) return undefined;
    this.#maxBytes = this.#maxMessageBytes;
    received.take(LENGTH_BYTES);
    // Not from the pool of Node.js, since the buffer is transferred to another thread.
    return received.takeInto(room?.(length) ?? new Uint8Array(Buffer.allocUnsafeSlow(length).buffer));
  }
}
