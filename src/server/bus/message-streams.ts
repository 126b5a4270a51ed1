/**
 * One-way message streams of one kind (stream-kinds.ts): one to each node that this node sends to, and one from each
 * that sends to it. A node that exceeds the limits loses its stream.
 */
import type { Duplex } from 'node:stream';
import { Backoff, type BackoffShape, type RandomSource } from '../../base/index.js';
import type { Incarnation, NodeId, NodeLife } from '../../topology/index.js';
import type { Log } from '../config/options.js';
import { LogLimit } from '../log-limit.js';
import { BusError } from './bus-error.js';
import { ByteBudget } from './byte-budget.js';
import { MessageReader, type Room, readHello, writeHello } from './message-frames.js';
import { MessageSender } from './message-sender.js';
import type { StreamKind } from './stream-kinds.js';

const REOPEN_BACKOFF: BackoffShape = { firstMs: 100, maxMs: 1_000, jitter: 'equal' };

export interface StreamsOptions {
  readonly kind: StreamKind;
  readonly life: Incarnation;
  readonly cluster: () => string | undefined;
  readonly open: (to: NodeId) => Promise<Duplex>;
  readonly random: RandomSource;
  readonly log: Log;
  /** Provides the memory for the message that `take` receives next. */
  readonly room?: Room | undefined;
  /** Takes over a message. Returns false if there is no room. */
  readonly take: (from: NodeLife, message: Uint8Array) => boolean;
  /** More of an incomplete message has arrived since the last tick. */
  readonly progress: (from: NodeLife) => void;
  /** The message was sent or dropped, and its memory is not needed by this stream any more. */
  readonly settled: (message: Uint8Array, isSent: boolean) => void;
}

interface Receiver {
  readonly stream: Duplex;
  readonly reader: MessageReader;
  /** Undefined until the first message. */
  life: NodeLife | undefined;
  /** Something has arrived since the last tick. */
  hasProgress: boolean;
}

export class MessageStreams {
  readonly #options: StreamsOptions;
  protected readonly senders = new Map<NodeId, MessageSender>();
  protected readonly receivers = new Map<NodeId, Receiver>();
  readonly #logLimit = new LogLimit();
  readonly #budget: ByteBudget;

  constructor(options: StreamsOptions) {
    this.#options = options;
    this.#budget = new ByteBudget(options.kind.budgetBytes);
  }

  /** Takes over the message, which may be lost. */
  send(to: NodeId, message: Uint8Array): void {
    const sender = message.length > this.#options.kind.maxMessageBytes ? undefined : this.#senderTo(to);
    if (sender === undefined) this.#options.settled(message, false);
    else sender.send(message);
  }

  /** Another node has opened a stream. */
  accept(from: NodeId, stream: Duplex): void {
    const { maxStreams, maxMessageBytes } = this.#options.kind;
    this.#forget(from, this.receivers.get(from));
    const [oldest] = this.receivers;
    if (this.receivers.size >= maxStreams && oldest !== undefined) this.#forget(...oldest);
    const reader = new MessageReader(maxMessageBytes);
    const receiver: Receiver = { stream, reader, life: undefined, hasProgress: false };
    this.receivers.set(from, receiver);
    stream.on('data', (chunk: Buffer) => this.#receive(from, receiver, chunk));
    stream.on('end', () => this.#forget(from, receiver));
    stream.on('close', () => this.#forget(from, receiver));
  }

  tick(nowMs: number): void {
    for (const [to, sender] of this.senders) {
      sender.tick(nowMs);
      if (!sender.isIdle(nowMs)) continue;
      sender.close();
      this.senders.delete(to);
    }
    for (const receiver of this.receivers.values()) {
      const { life, hasProgress, reader } = receiver;
      receiver.hasProgress = false;
      if (life !== undefined && hasProgress && reader.partialBytes > 0) this.#options.progress(life);
    }
  }

  close(): void {
    for (const sender of this.senders.values()) sender.close();
    this.senders.clear();
    for (const [from, receiver] of this.receivers) this.#forget(from, receiver);
  }

  #senderTo(to: NodeId): MessageSender | undefined {
    const { kind, open, life, cluster, random, settled } = this.#options;
    const clusterId = cluster();
    if (clusterId === undefined) return undefined;
    const known = this.senders.get(to);
    if (known !== undefined || this.senders.size >= kind.maxStreams) return known;
    const sender = new MessageSender({
      to,
      open: () => open(to),
      hello: () => writeHello({ life, cluster: clusterId }),
      backoff: new Backoff(REOPEN_BACKOFF, random),
      maxQueuedBytes: kind.maxQueuedBytes,
      budget: this.#budget,
      settled,
    });
    this.senders.set(to, sender);
    return sender;
  }

  #receive(from: NodeId, receiver: Receiver, chunk: Buffer): void {
    if (this.receivers.get(from) !== receiver) return;
    try {
      receiver.hasProgress = true;
      receiver.reader.push(chunk);
      for (;;) {
        const message = receiver.reader.next(receiver.life === undefined ? undefined : this.#options.room);
        if (message === undefined) break;
        if (receiver.life === undefined) {
          receiver.life = this.#lifeOf(from, message);
          // The node is back, so the answer to its first message must not be dropped.
          this.senders.get(from)?.endWait();
        } else if (!this.#options.take(receiver.life, message))
          throw new BusError('full', 'the other node sends faster than this node can process');
      }
      if (this.#partialBytes > this.#options.kind.maxPartialBytes)
        throw new BusError('full', 'too many large messages are in flight');
    } catch (error) {
      if (!(error instanceof BusError)) throw error;
      this.#logFailure(from, error);
      this.#forget(from, receiver);
    }
  }

  #lifeOf(node: NodeId, message: Uint8Array): NodeLife {
    const { life, cluster } = readHello(message);
    const own = this.#options.cluster();
    // A node that does not know its cluster yet refuses too. The stream will be opened again.
    if (own !== cluster) throw new BusError('cluster');
    return { node, incarnation: life };
  }

  /** Once for each node and reason. */
  #logFailure(from: NodeId, why: BusError): void {
    const { log, kind } = this.#options;
    if (this.#logLimit.passes(`${from} ${why.code}`))
      log.warn(`The ${kind.name} stream from ${from} was closed and will be reopened: ${why.message}.`);
  }

  get #partialBytes(): number {
    let bytes = 0;
    for (const { reader } of this.receivers.values()) bytes += reader.partialBytes;
    return bytes;
  }

  #forget(from: NodeId, receiver: Receiver | undefined): void {
    if (receiver === undefined || this.receivers.get(from) !== receiver) return;
    this.receivers.delete(from);
    receiver.stream.destroy();
  }
}
