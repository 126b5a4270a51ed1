/**
 * Subscriptions of this node's clients, and delivery to them. PUBLISH to other nodes: publications.ts.
 *
 *   channel, pattern     PUBLISH reaches each subscriber once per matching subscription
 *   shard channel        only SPUBLISH reaches it
 *
 * Names are byte strings. A message is encoded once per protocol version and copied to each receiver. It is lost for
 * clients that are not connected or exceed their output limit. PUBLISH costs one lookup and one match per pattern.
 */
import { Block, byteString } from '../../base/index.js';
import { freshBlocks, GlobPattern, ReplyWriter } from '../../resp/index.js';
import type { Limits } from '../connection/limits.js';
import type { Outbox } from '../connection/outbox.js';
import { Mode, type Session } from '../connection/session.js';
import type { Keyspace } from '../keyspace/keyspace.js';
import type { KeyEventPublisher } from '../keyspace/keyspace-notifications.js';
import type { Stats } from '../observe/stats.js';
import type { Publication } from './publication-codec.js';

const kinds = ['channel', 'pattern', 'shard'] as const;
export type SubscriptionKind = (typeof kinds)[number];

/** The names of their commands in replies, and of their messages. */
const words = {
  channel: { subscribe: 'subscribe', unsubscribe: 'unsubscribe', message: 'message' },
  pattern: { subscribe: 'psubscribe', unsubscribe: 'punsubscribe', message: 'pmessage' },
  shard: { subscribe: 'ssubscribe', unsubscribe: 'sunsubscribe', message: 'smessage' },
} as const;

/** The memory of a subscription, without its name: mostly the set of its subscribers. */
const SUBSCRIPTION_BYTES = 360;
/** The objects of a compiled pattern. */
const PATTERN_BYTES = 720;
const FRAME_BYTES = 4096;

export interface PubSubNode {
  readonly limits: Limits;
  readonly outbox: Outbox;
  readonly keyspace: Keyspace;
  readonly stats: Stats;
  beginEvent(session: undefined): void;
  endEvent(): void;
}

export class PubSub implements KeyEventPublisher {
  readonly #node: PubSubNode;
  readonly #subscribers = {
    channel: new Map<string, Set<Session>>(),
    pattern: new Map<string, Set<Session>>(),
    shard: new Map<string, Set<Session>>(),
  };
  readonly #compiled = new Map<string, GlobPattern>();
  /** The current message, encoded for each protocol version. */
  readonly #frames: { readonly 2: ReplyWriter; readonly 3: ReplyWriter };

  constructor(node: PubSubNode) {
    this.#node = node;
    const frame = (protocol: 2 | 3): ReplyWriter => {
      const writer = new ReplyWriter(freshBlocks, FRAME_BYTES);
      writer.protocol = protocol;
      return writer;
    };
    this.#frames = { 2: frame(2), 3: frame(3) };
    node.keyspace.events.publisher = this;
  }

  subscribe(session: Session, kind: SubscriptionKind, name: string): void {
    // Earlier events are not for this subscriber.
    this.#publishKeyEvents();
    // Nothing would ever remove the subscription of a closed session.
    if (session.closed) return;
    session.subscriptions ??= { channel: new Set(), pattern: new Set(), shard: new Set(), bytes: 0 };
    const own = session.subscriptions;
    if (!own[kind].has(name)) {
      own[kind].add(name);
      this.#add(session, kind, name);
      own.bytes += this.#bytesOf(kind, name);
    }
    if (session.protocol === 2) session.modes |= Mode.SUBSCRIBED;
    this.#confirm(session, kind, words[kind].subscribe, name);
    this.#node.limits.account(session);
  }

  unsubscribe(session: Session, kind: SubscriptionKind, name: string): void {
    this.#leave(session, kind, name);
    this.#confirm(session, kind, words[kind].unsubscribe, name);
    this.#settle(session);
  }

  /** In the order of subscribing. */
  unsubscribeAll(session: Session, kind: SubscriptionKind): void {
    const names = [...(session.subscriptions?.[kind] ?? [])];
    if (names.length === 0) this.#confirm(session, kind, words[kind].unsubscribe, undefined);
    for (const name of names) this.unsubscribe(session, kind, name);
  }

  /** For RESET, or when the connection is closed: without replies. */
  forget(session: Session): void {
    const own = session.subscriptions;
    if (own === undefined) return;
    for (const kind of kinds) for (const name of [...own[kind]]) this.#leave(session, kind, name);
    this.#settle(session);
  }

  /** Unsubscribes clients from shard channels that another node serves now, so that they subscribe there. */
  leaveShardChannels(keeps: (channel: Block) => boolean): void {
    for (const [channel, sessions] of [...this.#subscribers.shard]) {
      if (keeps(Block.of(channel))) continue;
      for (const session of [...sessions]) {
        this.#node.outbox.push(session);
        this.unsubscribe(session, 'shard', channel);
      }
    }
  }

  /** Called after HELLO. */
  protocolChanged(session: Session): void {
    if (session.subscriptions !== undefined && session.protocol === 2) session.modes |= Mode.SUBSCRIBED;
    else session.modes &= ~Mode.SUBSCRIBED;
  }

  /**
   * Returns the number of deliveries.
   *
   * @param key The key of a keyspace notification, which reaches only the users who may see that key.
   */
  publish(kind: 'channel' | 'shard', publication: Publication, key?: string): number {
    this.#publishKeyEvents();
    const { block, channelAt, channelLength, messageAt, messageLength } = publication;
    const channel = byteString(block, channelAt, channelLength);
    const { outbox } = this.#node;
    const send = (sessions: ReadonlySet<Session>, word: string, pattern: string | undefined): number => {
      this.#frames[2].truncate(0);
      this.#frames[3].truncate(0);
      let count = 0;
      for (const session of sessions) {
        if (key !== undefined && !session.user.maySee(key)) continue;
        const frame = this.#frames[session.protocol];
        if (frame.length === 0) {
          frame.push(pattern === undefined ? 3 : 4);
          frame.bulkText(word);
          if (pattern !== undefined) frame.bulkText(pattern);
          frame.bulkText(channel);
          frame.bulk(block, messageAt, messageLength);
        }
        // May close the receiver, which removes it from the set that is being iterated: a Set allows that.
        outbox.tryPush(session, frame.length)?.raw(frame.block, 0, frame.length);
        outbox.flushLarge(session);
        count++;
      }
      return count;
    };
    const subscribers = this.#subscribers[kind].get(channel);
    let count = subscribers === undefined ? 0 : send(subscribers, words[kind].message, undefined);
    if (kind === 'channel') {
      for (const [pattern, compiled] of this.#compiled) {
        if (!compiled.matches(block, channelAt, channelLength)) continue;
        const sessions = this.#subscribers.pattern.get(pattern);
        if (sessions !== undefined) count += send(sessions, words.pattern.message, pattern);
      }
    }
    this.#frames[2].reset();
    this.#frames[3].reset();
    return count;
  }

  get hasSubscribers(): boolean {
    return this.#subscribers.channel.size + this.#subscribers.pattern.size > 0;
  }

  publishSoon(): void {
    queueMicrotask(() => {
      this.#node.beginEvent(undefined);
      this.#publishKeyEvents();
      this.#node.endEvent();
    });
  }

  /** Only for subscribers of this node, also in a cluster, as in Redis. */
  #publishKeyEvents(): void {
    const { keyspace, stats } = this.#node;
    const { events } = keyspace;
    if (events.dropped > 0) {
      stats.publicationsDropped += events.dropped;
      events.dropped = 0;
    }
    events.publish((channel, message, key) => {
      const [channelLength, messageLength] = [channel.length, message.length];
      const block = Block.of(channel + message);
      const parts = { channelAt: 0, channelLength, messageAt: channelLength, messageLength };
      this.publish('channel', { block, ...parts }, key);
    });
  }

  get patternCount(): number {
    return this.#subscribers.pattern.size;
  }

  channelCount(kind: 'channel' | 'shard'): number {
    return this.#subscribers[kind].size;
  }

  subscriberCount(kind: 'channel' | 'shard', channel: string): number {
    return this.#subscribers[kind].get(channel)?.size ?? 0;
  }

  channels(kind: 'channel' | 'shard'): Iterable<string> {
    return this.#subscribers[kind].keys();
  }

  #add(session: Session, kind: SubscriptionKind, name: string): void {
    const all = this.#subscribers[kind];
    let sessions = all.get(name);
    if (sessions === undefined) {
      sessions = new Set();
      all.set(name, sessions);
      if (kind === 'pattern') this.#compiled.set(name, new GlobPattern(Block.of(name), 0, name.length));
    }
    sessions.add(session);
  }

  /** Each subscriber is charged in full, since the others may leave. The subscription must exist. */
  #bytesOf(kind: SubscriptionKind, name: string): number {
    const compiled = kind === 'pattern' ? this.#compiled.get(name) : undefined;
    return SUBSCRIPTION_BYTES + name.length + (compiled === undefined ? 0 : PATTERN_BYTES + compiled.bytes);
  }

  #leave(session: Session, kind: SubscriptionKind, name: string): void {
    const own = session.subscriptions;
    if (own === undefined || !own[kind].delete(name)) return;
    own.bytes -= this.#bytesOf(kind, name);
    const sessions = this.#subscribers[kind].get(name);
    sessions?.delete(session);
    if (sessions === undefined || sessions.size > 0) return;
    this.#subscribers[kind].delete(name);
    if (kind === 'pattern') this.#compiled.delete(name);
  }

  #settle(session: Session): void {
    const own = session.subscriptions;
    if (own === undefined || own.channel.size + own.pattern.size + own.shard.size > 0) return;
    session.subscriptions = undefined;
    session.modes &= ~Mode.SUBSCRIBED;
    this.#node.limits.account(session);
  }

  /** The reply for one name; in RESP3 a push, which is sent even with muted replies. */
  #confirm(session: Session, kind: SubscriptionKind, word: string, name: string | undefined): void {
    const own = session.subscriptions;
    const out = session.unmuted ?? session.out;
    out.push(3);
    out.bulkText(word);
    if (name === undefined) out.nil();
    else out.bulkText(name);
    if (own === undefined) out.integer(0);
    else out.integer(kind === 'shard' ? own.shard.size : own.channel.size + own.pattern.size);
  }
}
