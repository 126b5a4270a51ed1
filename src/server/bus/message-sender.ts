/**
 * Sends messages of one kind to one other node, over a stream that is opened when needed.
 *
 *   IDLE ──send──> OPENING ──opened──> OPEN
 *    ^                │ failed           │ lost          the queue is dropped in both cases
 *    └──after a wait── WAITING <─────────┘               new messages are dropped while waiting
 *
 *   OPEN ──outdated, after a whole message──> ENDING ──closed──> OPENING, or IDLE        the queue is kept
 *
 * When the queue is full, new messages are dropped: a replica that repeats its request must not displace the answer
 * that is being sent. Large messages are sent in pieces, within a budget that all senders share: authenticating 512 MiB
 * at once would delay heartbeats by seconds.
 */
import type { Duplex } from 'node:stream';
import type { Backoff } from '../../base/index.js';
import type { NodeId } from '../../topology/index.js';
import type { ByteBudget } from './byte-budget.js';
import { MAX_CHUNK_BYTES, OUTDATED } from './byte-stream.js';
import { LENGTH_BYTES, pieceOf } from './message-frames.js';
import { SpareBuffer } from './spare-buffer.js';

/** With the length of its message, a piece fits into one frame. */
const PIECE_BYTES = MAX_CHUNK_BYTES - LENGTH_BYTES;
/** A small piece costs as much time as this many bytes. */
const LEAST_PIECE_BYTES = 4 * 1024;
/** An idle stream is closed after this time. A primary sends something every 100 ms. */
const IDLE_MS = 30_000;

const spareBuffer = new SpareBuffer(MAX_CHUNK_BYTES);

export interface SenderOptions {
  readonly to: NodeId;
  readonly open: () => Promise<Duplex>;
  /** The first message of a stream. */
  readonly hello: () => Uint8Array;
  readonly backoff: Backoff;
  readonly maxQueuedBytes: number;
  readonly budget: ByteBudget;
  /** The message was sent or dropped, and its memory is not needed here any more. */
  readonly settled: (message: Uint8Array, isSent: boolean) => void;
}

export class MessageSender {
  readonly #options: SenderOptions;
  protected stream: Duplex | undefined;
  #isOpening = false;
  #isOutdated = false;
  #isClosed = false;
  #waitMs: number | undefined;
  #openAtMs = Number.POSITIVE_INFINITY;
  #sentAtMs: number | undefined;
  #queue: Uint8Array[] = [];
  /** Sent bytes of the first message in the queue. */
  #sentBytes = 0;
  protected queuedBytes = 0;
  readonly #resume = (): void => this.#pump();

  constructor(options: SenderOptions) {
    this.#options = options;
  }

  /** Nothing was sent for long, so it can be removed. */
  isIdle(nowMs: number): boolean {
    this.#sentAtMs ??= nowMs;
    return this.queuedBytes === 0 && nowMs - this.#sentAtMs >= IDLE_MS;
  }

  send(message: Uint8Array): void {
    const { maxQueuedBytes, settled } = this.#options;
    if (this.#isClosed || this.#waitMs !== undefined || this.queuedBytes > maxQueuedBytes) {
      settled(message, false);
      return;
    }
    this.#sentAtMs = undefined;
    this.#queue.push(message);
    this.queuedBytes += message.length;
    if (this.stream !== undefined) this.#pump();
    else if (!this.#isOpening) void this.#begin();
  }

  tick(nowMs: number): void {
    if (this.#waitMs === undefined) return;
    if (this.#openAtMs === Number.POSITIVE_INFINITY) this.#openAtMs = nowMs + this.#waitMs;
    if (nowMs >= this.#openAtMs) this.endWait();
  }

  /** Lets the next message open a stream. */
  endWait(): void {
    this.#waitMs = undefined;
    this.#openAtMs = Number.POSITIVE_INFINITY;
  }

  close(): void {
    this.#isClosed = true;
    this.#clear();
    this.stream?.destroy();
    this.stream = undefined;
  }

  async #begin(): Promise<void> {
    this.#isOpening = true;
    let stream: Duplex | undefined;
    try {
      stream = await this.#options.open();
    } catch {
      // The bus has logged the reason.
    }
    this.#isOpening = false;
    if (this.#isClosed || stream === undefined || stream.destroyed) {
      stream?.destroy();
      this.#drop(undefined);
      return;
    }
    this.stream = stream;
    this.#isOutdated = false;
    const opened = stream;
    opened.on('drain', this.#resume);
    opened.on('close', () => this.#drop(opened));
    // The other side sends nothing but the end.
    opened.on('end', () => this.#drop(opened));
    opened.on(OUTDATED, () => {
      this.#isOutdated = true;
      this.#pump();
    });
    opened.resume();
    const hello = this.#options.hello();
    opened.write(pieceOf(hello, 0, hello.length));
    this.#pump();
  }

  #pump(): void {
    const { budget, backoff } = this.#options;
    const stream = this.stream;
    while (stream !== undefined && stream === this.stream && !stream.writableNeedDrain) {
      if (this.#isOutdated && this.#sentBytes === 0) {
        // The other side closes the stream when it has read everything.
        if (!stream.writableEnded) stream.end();
        return;
      }
      const message = this.#queue[0];
      if (message === undefined) return;
      if (!budget.hasLeft) {
        budget.wait(this.#resume);
        return;
      }
      const bytes = Math.min(PIECE_BYTES, message.length - this.#sentBytes);
      budget.take(Math.max(LENGTH_BYTES + bytes, LEAST_PIECE_BYTES));
      backoff.reset();
      if (bytes < LEAST_PIECE_BYTES) stream.write(this.#takePiece(message, bytes, undefined));
      else spareBuffer.write(stream, (buffer) => this.#takePiece(message, bytes, buffer));
    }
  }

  /** Returns a copy of the next bytes of the first message in the queue. */
  #takePiece(message: Uint8Array, bytes: number, buffer: Buffer | undefined): Uint8Array {
    const piece = pieceOf(message, this.#sentBytes, bytes, buffer);
    this.#sentBytes += bytes;
    this.queuedBytes -= bytes;
    if (this.#sentBytes === message.length) {
      this.#queue.shift();
      this.#sentBytes = 0;
      this.#options.settled(message, true);
    }
    return piece;
  }

  #drop(stream: Duplex | undefined): void {
    if (stream !== this.stream) return;
    this.stream = undefined;
    stream?.destroy();
    if (!stream?.writableEnded) {
      this.#clear();
      this.#waitMs = this.#options.backoff.nextMs();
    } else if (this.#queue.length > 0) void this.#begin();
  }

  #clear(): void {
    const queue = this.#queue;
    this.#queue = [];
    this.#sentBytes = 0;
    this.queuedBytes = 0;
    for (const message of queue) this.#options.settled(message, false);
  }
}
