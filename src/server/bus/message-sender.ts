/**
 * Sends messages of one kind to one other node, over a connection that is opened when needed.
 *
 *   IDLE ──send──> OPENING ──opened──> OPEN
 *    ^                │ failed           │ lost          the queue is dropped in both cases
 *    └──after a wait── WAITING <─────────┘               new messages are dropped while waiting
 *
 *   OPEN ──the bus ends an outdated connection──> ENDING ──closed──> OPENING, or IDLE        the queue is kept
 *
 * When too much is unsent, new messages are dropped: a replica that repeats its request must not displace the answer
 * that is being sent.
 */
import type { Backoff } from '../../base/index.js';
import { BusError } from './bus-error.js';
import type { Channel, ChannelEvents } from './channel.js';
import { FrameType } from './frame.js';

/** An idle connection is closed after this time. A primary sends something every 100 ms. */
const IDLE_MS = 30_000;

export interface SenderOptions {
  /** Returns undefined if the address of the node is unknown. */
  readonly open: (events: ChannelEvents) => Channel | undefined;
  readonly backoff: Backoff;
  readonly maxQueuedBytes: number;
  /** The message was sent or dropped, and its memory is not needed here any more. */
  readonly settled: (message: Uint8Array, isSent: boolean) => void;
}

export class MessageSender {
  readonly #options: SenderOptions;
  #channel: Channel | undefined;
  #waitMs: number | undefined;
  #openAtMs = Number.POSITIVE_INFINITY;
  #sentAtMs: number | undefined;
  /** The messages that wait for a connection. */
  readonly #queue: Uint8Array[] = [];
  /** The bytes of those messages, and of those that the kernel has not taken yet. */
  #unsentBytes = 0;

  constructor(options: SenderOptions) {
    this.#options = options;
  }

  /** Nothing was sent for long, so it can be removed. */
  isIdle(nowMs: number): boolean {
    this.#sentAtMs ??= nowMs;
    return this.#unsentBytes === 0 && nowMs - this.#sentAtMs >= IDLE_MS;
  }

  send(message: Uint8Array): void {
    if (this.#waitMs !== undefined || this.#unsentBytes > this.#options.maxQueuedBytes) {
      this.#options.settled(message, false);
      return;
    }
    this.#sentAtMs = undefined;
    this.#unsentBytes += message.length;
    if (this.#channel?.isWritable === true) this.#write(this.#channel, message);
    else {
      this.#queue.push(message);
      if (this.#channel === undefined) this.#open();
    }
  }

  tick(nowMs: number): void {
    if (this.#waitMs === undefined) return;
    if (this.#openAtMs === Number.POSITIVE_INFINITY) this.#openAtMs = nowMs + this.#waitMs;
    if (nowMs >= this.#openAtMs) this.endWait();
  }

  /** Lets the next message open a connection. */
  endWait(): void {
    this.#waitMs = undefined;
    this.#openAtMs = Number.POSITIVE_INFINITY;
  }

  close(): void {
    this.#dropQueue();
    this.#channel?.close(new BusError('lost'));
  }

  #open(): void {
    const channel: Channel | undefined = this.#options.open({
      opened: () => {
        this.#options.backoff.reset();
        for (const message of this.#queue.splice(0)) this.#write(channel as Channel, message);
      },
      // Nothing comes on this connection: the other node dials its own.
      frame: () => {},
      drained: () => {},
      closed: () => {
        this.#channel = undefined;
        if (channel?.isEnding !== true) this.#wait();
        else if (this.#queue.length > 0) this.#open();
      },
    });
    this.#channel = channel;
    if (channel === undefined) this.#wait();
  }

  #write(channel: Channel, message: Uint8Array): void {
    let isSettled = false;
    const settle = (error?: Error | null): void => {
      if (!isSettled) this.#settle(message, !error);
      isSettled = true;
    };
    // Even if the kernel has taken everything, the callback comes only in the next tick.
    if (channel.send(FrameType.MESSAGE, message, settle)) settle();
  }

  #wait(): void {
    this.#waitMs = this.#options.backoff.nextMs();
    this.#dropQueue();
  }

  #dropQueue(): void {
    for (const message of this.#queue.splice(0)) this.#settle(message, false);
  }

  #settle(message: Uint8Array, isSent: boolean): void {
    this.#unsentBytes -= message.length;
    this.#options.settled(message, isSent);
  }
}
