/**
 * Writes commands to the socket, one write at a time. If the kernel does not take everything, the socket keeps that
 * buffer, and calls are encoded into a second one, which is written when the first is free. So a slow server gets
 * larger writes, not more.
 */
import type { Socket } from 'node:net';
import { TLSSocket } from 'node:tls';
import { type Argument, CommandEncoder } from './command-encoder.js';

const skipReply = ['CLIENT', 'REPLY', 'SKIP'];
const NOTHING = new Uint8Array(0);

export class Outlet {
  encoder = new CommandEncoder();
  #spare: CommandEncoder | undefined;
  #held: CommandEncoder | undefined;
  readonly #socket: Socket;
  /** A TLS socket completes every write later, even if the kernel has room. */
  readonly #holdsAll: boolean;

  constructor(socket: Socket) {
    this.#socket = socket;
    this.#holdsAll = socket instanceof TLSSocket;
  }

  /** False: it was dropped, since more than `maxUnsentBytes` wait. */
  encodeUnanswered(args: readonly Argument[], maxUnsentBytes: number): boolean {
    const { encoder } = this;
    if (encoder.length > maxUnsentBytes) return false;
    encoder.encode(skipReply, Number.POSITIVE_INFINITY);
    encoder.encode(args, Number.POSITIVE_INFINITY);
    return true;
  }

  /** False: nothing was written, or the last write is still held. */
  flush(): boolean {
    const { encoder } = this;
    if (encoder.length === 0 || this.#held !== undefined) return false;
    // A callback costs a tick, so it is asked for only when the write is held.
    this.#socket.write(encoder.view(), this.#holdsAll ? this.#written : undefined);
    if (this.#socket.writableLength === 0) {
      encoder.clear();
    } else {
      if (!this.#holdsAll) this.#socket.write(NOTHING, this.#written);
      this.#held = encoder;
      this.encoder = this.#spare ?? new CommandEncoder();
      this.#spare = undefined;
    }
    return true;
  }

  /** Called when a held write has ended. */
  onFree: () => void = () => {};

  readonly #written = (error?: Error | null): void => {
    if (this.#held === undefined || error || this.#socket.writableLength > 0) return;
    this.#held.clear();
    this.#spare = this.#held;
    this.#held = undefined;
    this.onFree();
  };
}
