/**
 * Writes encoded commands to a socket, with at most one write in progress. If the kernel does not accept all the data,
 * the socket keeps a reference to the buffer until the write completes. New commands are then encoded into a second
 * buffer, which is written once the first one is free. A slow server therefore receives larger writes instead of more
 * writes.
 */
import type { Socket } from 'node:net';
import { TLSSocket } from 'node:tls';
import { type Argument, CommandEncoder } from './command-encoder.js';

const skipReply = ['CLIENT', 'REPLY', 'SKIP'];
const NOTHING = new Uint8Array(0);

export class SocketWriter {
  encoder = new CommandEncoder();
  #spare: CommandEncoder | undefined;
  #held: CommandEncoder | undefined;
  readonly #socket: Socket;
  /** True for a TLS socket, which completes every write asynchronously even if the kernel has room. */
  readonly holdsAll: boolean;

  constructor(socket: Socket) {
    this.#socket = socket;
    this.holdsAll = socket instanceof TLSSocket;
  }

  /**
   * Encodes a command, preceded by CLIENT REPLY SKIP so that the server does not reply. If too many bytes are still
   * unsent, the method drops the command and returns false.
   */
  encodeUnanswered(args: readonly Argument[], maxUnsentBytes: number): boolean {
    const { encoder } = this;
    if (encoder.length > maxUnsentBytes) return false;
    encoder.encode(skipReply, Number.POSITIVE_INFINITY);
    encoder.encode(args, Number.POSITIVE_INFINITY);
    return true;
  }

  /** True while a write is in progress, so that `flush` cannot write. */
  get isBusy(): boolean {
    return this.#held !== undefined;
  }

  /** Writes the encoded commands. Returns false if there are none, or if the previous write is still in progress. */
  flush(): boolean {
    const { encoder } = this;
    if (encoder.length === 0 || this.#held !== undefined) return false;
    // A write callback costs an extra tick, so pass a callback only when the write does not complete synchronously.
    this.#socket.write(encoder.view(), this.holdsAll ? this.#written : undefined);
    if (this.#socket.writableLength === 0) {
      encoder.clear();
    } else {
      if (!this.holdsAll) this.#socket.write(NOTHING, this.#written);
      this.#held = encoder;
      this.encoder = this.#spare ?? new CommandEncoder();
      this.#spare = undefined;
    }
    return true;
  }

  /** Called when an asynchronous write has completed, so that `flush` can write again. */
  onFree: () => void = () => {};

  readonly #written = (error?: Error | null): void => {
    if (this.#held === undefined || error || this.#socket.writableLength > 0) return;
    this.#held.clear();
    this.#spare = this.#held;
    this.#held = undefined;
    this.onFree();
  };
}
