/**
 * The write side of a connection: two forms over streams, and a fast one in fast-sockets.ts.
 *
 *   write(bytes) --the kernel took all--> true: the bytes may be reused
 *        |
 *        +--it did not--> false: the wire holds them, and nothing may be written until `onSent`
 */
import type { Socket } from 'node:net';

export interface Wire {
  write(bytes: Uint8Array): boolean;
  /** After an error nothing can be sent. */
  onSent: (error?: Error | null) => void;
}

/** The stream calls back for each write, even if the kernel took all at once, which `writableLength` shows. */
export class StreamWire implements Wire {
  onSent: (error?: Error | null) => void = ignore;
  readonly #socket: Socket;
  #isHolding = false;
  readonly #written = (error?: Error | null): void => {
    if (!this.#isHolding || (!error && this.#socket.writableLength > 0)) return;
    this.#isHolding = false;
    this.onSent(error);
  };

  constructor(socket: Socket) {
    this.#socket = socket;
  }

  write(bytes: Uint8Array): boolean {
    this.#socket.write(bytes, this.#written);
    this.#isHolding = this.#socket.writableLength > 0;
    return !this.#isHolding;
  }
}

/** Limits the encrypted copy for a slow client. */
const PIECE_BYTES = 256 * 1024;

/**
 * TLS encrypts each write into a buffer, and never tells at once that the kernel took it. So every write is held, and a
 * large one is encrypted piece by piece.
 */
export class TlsWire implements Wire {
  onSent: (error?: Error | null) => void = ignore;
  readonly #socket: Socket;
  #bytes: Uint8Array = NOTHING;
  readonly #written = (error?: Error | null): void => {
    if (!error && this.#bytes.length > 0) {
      this.#writePiece();
      return;
    }
    this.#bytes = NOTHING;
    this.onSent(error);
  };

  constructor(socket: Socket) {
    this.#socket = socket;
  }

  write(bytes: Uint8Array): boolean {
    this.#bytes = bytes;
    this.#writePiece();
    return false;
  }

  #writePiece(): void {
    const piece = this.#bytes.subarray(0, PIECE_BYTES);
    this.#bytes = this.#bytes.subarray(piece.length);
    this.#socket.write(piece, this.#written);
  }
}

const NOTHING = new Uint8Array(0);

function ignore(): void {}
