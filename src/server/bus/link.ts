/**
 * Messages to one other node: a queue, and a connection that this side dials when there is something to send.
 *
 *   IDLE ──send──> DIALING ──opened──> OPEN
 *    ^                │ failed           │ lost          the queue is dropped in both cases
 *    │                v                  v
 *    └──queue empty── WAITING <──────────┘               after the wait, a message in the queue ─> DIALING
 *
 *   OPEN ──replace──> ENDING ──the other node has read everything──> DIALING, or IDLE        the queue is kept
 *
 * Queued messages are outdated by the next attempt, so they are dropped. A slow node fills only its own queue.
 */
import type { Backoff } from '../../base/index.js';
import type { BusError } from './bus-error.js';
import type { Protection } from './bus-security.js';
import type { Channel, ChannelEvents } from './channel.js';
import { FrameType } from './frame.js';
import type { PeerInfo } from './handshake.js';
import { OutgoingQueue, type SharedBytes } from './outgoing-queue.js';

export interface LinkEvents {
  /** Undefined if the address is unknown. */
  dial(link: Link, events: ChannelEvents): Channel | undefined;
  opened(link: Link, peer: PeerInfo): void;
  failed(link: Link, why: BusError): void;
}

export class Link {
  /** A node id, or '@HOST:PORT' until it is known. */
  target: string;
  readonly aliases = new Set<string>();
  readonly queue: OutgoingQueue;
  readonly #backoff: Backoff;
  readonly #events: LinkEvents;
  #channel: Channel | undefined;
  #isReplacing = false;
  #waitMs: number | undefined;
  #dialAtMs = Number.POSITIVE_INFINITY;

  constructor(target: string, shared: SharedBytes, backoff: Backoff, events: LinkEvents) {
    this.target = target;
    this.queue = new OutgoingQueue(shared);
    this.#backoff = backoff;
    this.#events = events;
  }

  get isOpen(): boolean {
    return this.#channel?.isOpen ?? false;
  }

  /** Undefined unless a connection is open and stays open. */
  get protection(): Protection | undefined {
    return this.#isReplacing ? undefined : this.#channel?.protection;
  }

  /** It has no connection and nothing to send, and can be removed. */
  get isIdle(): boolean {
    return this.#channel === undefined && this.#waitMs === undefined && this.queue.length === 0;
  }

  /** Sends the queue of another link to the same node. */
  take(queue: OutgoingQueue): void {
    for (let body = queue.shift(); body !== undefined; body = queue.shift()) this.send(body);
  }

  send(body: Buffer): void {
    this.queue.push(body);
    if (this.#channel !== undefined) this.#flush();
    else if (this.#waitMs === undefined) this.#dial();
  }

  tick(nowMs: number): void {
    this.#channel?.tick(nowMs);
    if (this.#waitMs === undefined) return;
    if (this.#dialAtMs === Number.POSITIVE_INFINITY) this.#dialAtMs = nowMs + this.#waitMs;
    if (nowMs < this.#dialAtMs) return;
    this.#waitMs = undefined;
    this.#dialAtMs = Number.POSITIVE_INFINITY;
    if (this.queue.length > 0) this.#dial();
  }

  /** Ends the wait before the next dial at the next tick. */
  skipWait(): void {
    if (this.#waitMs !== undefined) this.#dialAtMs = Number.NEGATIVE_INFINITY;
  }

  /** Replaces the open connection with a new one. No message is lost or reordered. */
  replace(): void {
    this.#isReplacing = true;
    this.#channel?.end();
  }

  close(why: BusError): void {
    this.#isReplacing = false;
    this.#channel?.close(why);
    this.queue.clear();
  }

  #dial(): void {
    this.#channel = this.#events.dial(this, {
      opened: (peer) => {
        this.#backoff.reset();
        this.#events.opened(this, peer);
        this.#flush();
      },
      // Nothing comes on this connection: the other node dials its own.
      frame: () => {},
      drained: () => this.#flush(),
      closed: (why) => this.#closed(why),
    });
    if (this.#channel === undefined) this.#wait();
  }

  #closed(why: BusError): void {
    if (this.#isReplacing) {
      this.#isReplacing = false;
      this.#channel = undefined;
      if (this.queue.length > 0) this.#dial();
    } else {
      this.#wait();
      this.#events.failed(this, why);
    }
  }

  #wait(): void {
    this.#channel = undefined;
    this.queue.clear();
    this.#waitMs = this.#backoff.nextMs();
  }

  #flush(): void {
    while (this.#channel?.hasRoom) {
      const body = this.queue.shift();
      if (body === undefined) return;
      this.#channel.send(FrameType.MESSAGE, body);
    }
  }
}
