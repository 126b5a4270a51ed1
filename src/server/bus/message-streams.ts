/**
 * One-way message streams of one kind (stream-kinds.ts): one to each node that this node sends to, and one from each
 * that sends to it. Each message is one frame. A node that exceeds the limits loses its stream.
 */
import { Backoff, type BackoffShape, type RandomSource } from '../../base/index.js';
import { isIncarnation, type NodeId, type NodeLife } from '../../topology/index.js';
import type { StreamListener } from './bus.js';
import { BusError } from './bus-error.js';
import type { Channel, ChannelEvents } from './channel.js';
import { FrameType } from './frame.js';
import type { PeerInfo } from './handshake.js';
import { MessageSender } from './message-sender.js';
import type { StreamKind } from './stream-kinds.js';

const REOPEN_BACKOFF: BackoffShape = { firstMs: 100, maxMs: 1_000, jitter: 'equal' };

export interface StreamsOptions {
  readonly kind: StreamKind;
  readonly cluster: () => string | undefined;
  readonly open: (to: NodeId, events: ChannelEvents) => Channel | undefined;
  readonly random: RandomSource;
  /** Receives a message, whose bytes are valid only during the call. */
  readonly take: (from: NodeLife, message: Uint8Array) => void;
  /** More of an incomplete message has arrived since the last tick. */
  readonly progress: (from: NodeLife) => void;
  /** The message was sent or dropped, and its memory is not needed by this stream any more. */
  readonly settled: (message: Uint8Array, isSent: boolean) => void;
}

interface Receiver {
  readonly channel: Channel;
  readonly life: NodeLife;
  /** How much of an incomplete message had arrived at the last tick. */
  partialBytes: number;
}

export class MessageStreams {
  readonly #options: StreamsOptions;
  readonly #senders = new Map<NodeId, MessageSender>();
  readonly #receivers = new Map<NodeId, Receiver>();

  constructor(options: StreamsOptions) {
    this.#options = options;
  }

  /** Takes over the message, which may be lost. */
  send(to: NodeId, message: Uint8Array): void {
    const sender = message.length > this.#options.kind.maxMessageBytes ? undefined : this.#senderTo(to);
    if (sender === undefined) this.#options.settled(message, false);
    else sender.send(message);
  }

  /** Another node has opened a stream. Throws BusError. */
  accept({ node, life: incarnation, cluster }: PeerInfo, channel: Channel): StreamListener {
    if (incarnation === undefined || !isIncarnation(incarnation))
      throw new BusError('garbage', 'a stream without a valid incarnation');
    const { kind, take } = this.#options;
    const receivers = this.#receivers;
    receivers.get(node)?.channel.close(new BusError('lost', 'the other node has opened a new connection'));
    const [oldest] = receivers.values();
    if (receivers.size >= kind.maxStreams) oldest?.channel.close(new BusError('full'));
    const life = { node, incarnation };
    receivers.set(node, { channel, life, partialBytes: 0 });
    channel.allowLongFrames(kind.maxMessageBytes);
    // The node is back, so the answer to its first message must not be dropped.
    this.#senders.get(node)?.endWait();
    return {
      frame: ({ type, body }) => {
        if (type !== FrameType.MESSAGE) throw new BusError('garbage', `a frame of type ${type} in a stream`);
        const own = this.#options.cluster();
        // A node that does not know its cluster yet drops the message.
        if (own === undefined) return;
        if (own !== cluster) throw new BusError('cluster');
        take(life, body);
      },
      closed: () => void receivers.delete(node),
    };
  }

  tick(nowMs: number): void {
    for (const [to, sender] of this.#senders) {
      sender.tick(nowMs);
      if (!sender.isIdle(nowMs)) continue;
      sender.close();
      this.#senders.delete(to);
    }
    let allBytes = 0;
    for (const receiver of this.#receivers.values()) {
      const { partialBytes } = receiver.channel;
      allBytes += partialBytes;
      if (partialBytes > 0 && allBytes > this.#options.kind.maxPartialBytes)
        receiver.channel.close(new BusError('full', 'too many large messages are in flight'));
      else if (partialBytes > 0 && partialBytes !== receiver.partialBytes)
        this.#options.progress(receiver.life);
      receiver.partialBytes = partialBytes;
    }
  }

  #senderTo(to: NodeId): MessageSender | undefined {
    const known = this.#senders.get(to);
    const { kind, open, random, settled } = this.#options;
    if (known !== undefined || this.#senders.size >= kind.maxStreams) return known;
    const sender = new MessageSender({
      open: (events) => open(to, events),
      backoff: new Backoff(REOPEN_BACKOFF, random),
      maxQueuedBytes: kind.maxQueuedBytes,
      settled,
    });
    this.#senders.set(to, sender);
    return sender;
  }
}
