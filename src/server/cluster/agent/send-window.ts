/** Provides flow control between the threads, by limiting the bytes that were sent but not yet received. */
import type { Received, SharedState } from './shared-state.js';

export class SendWindow {
  readonly #maxBytes: number;
  readonly #shared: SharedState;
  readonly #counter: Received;
  /** Wraps around, like the counter of received bytes. */
  #sentBytes = 0;

  constructor(maxBytes: number, shared: SharedState, counter: Received) {
    this.#maxBytes = maxBytes;
    this.#shared = shared;
    this.#counter = counter;
  }

  /** Returns whether there is room, and if so, counts `bytes` as sent. The last message may exceed the window. */
  trySend(bytes: number): boolean {
    if ((this.#sentBytes - this.#shared.received(this.#counter)) >>> 0 > this.#maxBytes) return false;
    this.#sentBytes = (this.#sentBytes + bytes) | 0;
    return true;
  }
}
