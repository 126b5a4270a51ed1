import { realQueueMicrotask, type Timer, type TimeSource } from '../../../time.js';
import type { ClientAdapter } from './client-adapter.js';
import { followClient } from './client-events.js';

const POLL_MS = 20;

/**
 * Reports when a client becomes ready, and when it no longer is. A client without events is checked when a call finds
 * that it is not ready, and then every POLL_MS until it is.
 */
export class ClientWatch {
  readonly #client: ClientAdapter;
  readonly #time: TimeSource;
  readonly #told: (isReady: boolean) => void;
  readonly #unfollow: (() => void) | undefined;
  #wasReady: boolean | undefined;
  #timer: Timer | undefined;
  #isClosed = false;

  /** Calls `told` later, even if the client is ready now. */
  constructor(client: ClientAdapter, time: TimeSource, told: (isReady: boolean) => void) {
    this.#client = client;
    this.#time = time;
    this.#told = told;
    this.#unfollow = client.events === undefined ? undefined : followClient(client.events, this.#note);
    realQueueMicrotask(() => {
      if (client.isReady) this.#note(true);
      else this.look();
    });
  }

  look(): void {
    if (this.#unfollow !== undefined || this.#timer !== undefined || this.#isClosed) return;
    const { isReady } = this.#client;
    // It may just be connecting for the first time.
    if (isReady || this.#wasReady === true) this.#note(isReady);
    if (isReady) return;
    this.#timer = this.#time.later(
      () => {
        this.#timer = undefined;
        this.look();
      },
      POLL_MS,
      false,
    );
  }

  close(): void {
    this.#isClosed = true;
    this.#unfollow?.();
    this.#timer?.cancel();
  }

  readonly #note = (isReady: boolean): void => {
    if (this.#isClosed || isReady === this.#wasReady) return;
    this.#wasReady = isReady;
    this.#told(isReady);
  };
}
