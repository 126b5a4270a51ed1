import { realQueueMicrotask, type Timer, type TimeSource } from '../../../time/time-source.js';
import type { ClientAdapter, ClientEvents } from './client-adapter.js';

const POLL_MS = 20;

/**
 * Reports when an application's client becomes ready, and when it stops being ready. A client without events is polled
 * instead. Polling starts when a call finds that the client is not ready, and repeats every POLL_MS until the client is
 * ready.
 */
export class ClientWatch {
  readonly #client: ClientAdapter;
  readonly #time: TimeSource;
  readonly #onChange: (isReady: boolean) => void;
  readonly #unfollow: (() => void) | undefined;
  #wasReady: boolean | undefined;
  #timer: Timer | undefined;
  #isClosed = false;

  /** `onChange` is always called asynchronously, even if the client is already ready. */
  constructor(client: ClientAdapter, time: TimeSource, onChange: (isReady: boolean) => void) {
    this.#client = client;
    this.#time = time;
    this.#onChange = onChange;
    this.#unfollow = client.events === undefined ? undefined : followClient(client.events, this.#report);
    realQueueMicrotask(() => {
      if (client.isReady) this.#report(true);
      else this.look();
    });
  }

  look(): void {
    if (this.#unfollow !== undefined || this.#timer !== undefined || this.#isClosed) return;
    const { isReady } = this.#client;
    // Do not report a client that has never been ready, because it may still be opening its first connection.
    if (isReady || this.#wasReady === true) this.#report(isReady);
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

  readonly #report = (isReady: boolean): void => {
    if (this.#isClosed || isReady === this.#wasReady) return;
    this.#wasReady = isReady;
    this.#onChange(isReady);
  };
}

/**
 * The events that signal a lost connection. The `error` event is left out, because listening for it would change how
 * the client behaves.
 */
const LOST = ['close', 'end', 'reconnecting'] as const;

/**
 * Shares one listener per event among all caches that use a client, because an EventEmitter warns when an event has
 * more than ten listeners.
 */
class ClientFollowers {
  readonly callbacks = new Set<(isReady: boolean) => void>();
  readonly #client: ClientEvents;

  constructor(client: ClientEvents) {
    this.#client = client;
    client.on('ready', this.#ready);
    for (const event of LOST) client.on(event, this.#lost);
  }

  end(): void {
    this.#client.off('ready', this.#ready);
    for (const event of LOST) this.#client.off(event, this.#lost);
  }

  readonly #ready = (): void => {
    for (const onChange of [...this.callbacks]) onChange(true);
  };

  readonly #lost = (): void => {
    for (const onChange of [...this.callbacks]) onChange(false);
  };
}

const followed = new WeakMap<ClientEvents, ClientFollowers>();

/** Calls `onChange` when the client connects or disconnects. Returns a function that unsubscribes. */
function followClient(client: ClientEvents, onChange: (isReady: boolean) => void): () => void {
  const followers = followed.get(client) ?? new ClientFollowers(client);
  followed.set(client, followers);
  followers.callbacks.add(onChange);
  return () => {
    if (!followers.callbacks.delete(onChange) || followers.callbacks.size > 0) return;
    followed.delete(client);
    followers.end();
  };
}
