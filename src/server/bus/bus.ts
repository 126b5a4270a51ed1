/**
 * Connections between nodes. A message arrives whole and in order, from the node that it names, or it is lost.
 *
 *   send(n2, m)           ─> link to n2 ─> queue ─> connection dialed by this node ─> n2: message(n1, m)
 *   send(@host:port, m)   ─> the same; once that node is known to be n2, this is the link to n2
 *   openStream(n2, kind)  ─> a connection of its own ─> n2: stream(n1, channel)
 *
 * A node has two buses. That of the worker listens on the bus port, and carries messages. That of the main thread carries
 * streams, and is given the connections that arrive for it on the client port.
 *
 * Each direction has its own connection, dialed by the sender. So simultaneous dials are no special case, and both
 * nodes learn whether they can reach each other. The price is a second socket per pair.
 *
 * When the secret or the use of TLS changes, the dialer ends each outdated connection in good order, and dials again. The
 * acceptor closes the connections that it no longer accepts, of which none are left if no pass was skipped.
 */
import { randomBytes } from 'node:crypto';
import type { LookupAddress } from 'node:dns';
import { once } from 'node:events';
import { createServer, type Server, type Socket } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import {
  addressText,
  Backoff,
  type BackoffShape,
  type RandomSource,
  splitAddress,
} from '../../base/index.js';
import { hostLookups, lookupOption } from '../../network/index.js';
import type { NodeId } from '../../topology/index.js';
import type { Log } from '../config/options.js';
import { isLoopback } from '../connection/addresses.js';
import type { CertificateFacts } from '../connection/tls-options.js';
import { LogLimit } from '../log-limit.js';
import { BusError } from './bus-error.js';
import type { BusSecurity, BusTls } from './bus-security.js';
import { Channel, type ChannelEvents, HANDSHAKE_MS } from './channel.js';
import { type Frame, FrameType, MAX_MESSAGE_BYTES } from './frame.js';
import { Handshake, type PeerInfo, type Purpose, type StreamPurpose } from './handshake.js';
import { Link } from './link.js';
import type { SharedBytes } from './outgoing-queue.js';

/** The largest cluster has 1,000 nodes, each known by its id and perhaps by an address. */
const MAX_LINKS = 2_048;
/** Messages and publications of all nodes, and replication of some. */
const MAX_INCOMING = 4_096;
/** Connections in their handshake, which takes milliseconds. Beyond this the oldest is closed. */
const MAX_HANDSHAKES = 128;
/** A TLS handshake costs about a millisecond, and a thousand at once would delay the renewal of the write lease. */
const MAX_REPLACED_PER_TICK = 4;
/** While DNS is slow, an address of this age is good enough, because the handshake shows which node is there. */
const KNOWN_ADDRESS_MS = 300_000;
const LOG_AGAIN_MS = 600_000;

const REDIAL_BACKOFF: BackoffShape = { firstMs: 100, maxMs: 3_000, jitter: 'equal' };

export interface StreamListener {
  /** May throw a BusError, which closes the connection. */
  frame(frame: Frame): void;
  closed(): void;
}

/** A bus refuses the connections for which it has no function here. */
export interface BusEvents {
  /** Any JSON object of that node. */
  message?(from: NodeId, message: object): void;
  /** May throw a BusError, which closes the connection. */
  stream?(from: PeerInfo, channel: Channel): StreamListener;
  /** A connection that carries the messages to or from this node has fallen silent. */
  silent?(node: NodeId): void;
}

export interface BusOptions {
  readonly node: NodeId;
  /** The incarnation of this node, if it opens streams. */
  readonly life?: string;
  readonly security: BusSecurity;
  readonly random: RandomSource;
  readonly log: Log;
  /** Undefined until this node belongs to a cluster. */
  readonly cluster: () => string | undefined;
  /** HOST:PORT of a node's bus, if known. */
  readonly addressOf: (node: NodeId) => string | undefined;
  /** The two buses of a node share one queue of lookups, so that of the main thread passes them to the other. */
  readonly lookUp?: (host: string) => Promise<LookupAddress[]>;
  readonly events: BusEvents;
}

export interface BusAddress {
  readonly host: string;
  readonly port: number;
  /** The host at which other nodes reach this one. */
  readonly announced: string;
}

/** How a node's connections with other nodes are protected. It shows how far a rotation has come. */
export interface BusStatus {
  /** The current value of the option `cluster.busTls`. */
  readonly tls: BusTls;
  /** True if the node also accepts a secondary cluster secret. */
  readonly hasSecondarySecret: boolean;
  /** True if the node has swapped its present two secrets while it was running. A restart resets this. */
  readonly hasSwappedSecrets: boolean;
  /** The number of open connections with other nodes, in both directions. */
  readonly connections: number;
  /** How many of those connections do not use TLS. */
  readonly plainConnections: number;
  /** How many of those connections were authenticated with what is now the node's secondary secret. */
  readonly secondarySecretConnections: number;
  /** The node's certificate and the authorities that it trusts. This field is absent if `tls` is `'off'`. */
  readonly certificate?: CertificateFacts;
}

/** Returns the status of a node from those of its two buses. */
export function joinedStatus(one: BusStatus, other: BusStatus | undefined): BusStatus {
  if (other === undefined) return one;
  return {
    ...one,
    connections: one.connections + other.connections,
    plainConnections: one.plainConnections + other.plainConnections,
    secondarySecretConnections: one.secondarySecretConnections + other.secondarySecretConnections,
  };
}

/** How long a port may be in use by a node that is still stopping, or by a program that looks for free ports. */
const PORT_WAIT_MS = 1_000;
const PORT_RETRY_MS = 50;

export class Bus {
  readonly #options: BusOptions;
  readonly #instance = randomBytes(8).toString('hex');
  readonly #server: Server;
  readonly #links = new Map<string, Link>();
  protected readonly shared: SharedBytes = { bytes: 0 };
  readonly #handshaking = new Set<Channel>();
  /** Connections dialed by others, and streams. */
  readonly #channels = new Set<Channel>();
  /** The streams that this node has opened, until it ends them. */
  readonly #ownStreams = new Set<Channel>();
  /** For each node the connection on which its messages come, and its address. */
  readonly #senders = new Map<NodeId, { readonly channel: Channel; readonly address: string }>();
  readonly #lookups = new Set<AbortController>();
  readonly #logLimit = new LogLimit({ periodMs: LOG_AGAIN_MS });
  #security: BusSecurity;
  #hasSwappedSecrets = false;
  #nowMs = 0;
  #address = '';
  #isClosed = false;

  constructor(options: BusOptions) {
    this.#options = options;
    this.#security = options.security;
    this.#server = createServer((socket) => socket.on('data', this.accept(socket)));
  }

  /** Resolves with the port. A bus without a secret listens on loopback only. */
  async listen({ host, port, announced }: BusAddress): Promise<number> {
    if (!this.#security.secret.isGiven && !isLoopback(host)) {
      throw new Error(
        `The bus cannot listen on ${host} without a cluster secret, because anyone who can connect could take over the cluster. ` +
          'Set the same secret on all nodes (openssl rand -hex 32), or listen on 127.0.0.1.',
      );
    }
    const server = this.#server;
    const giveUpMs = performance.now() + PORT_WAIT_MS;
    while (!server.listening) {
      try {
        server.listen({ host, port });
        await once(server, 'listening');
      } catch (error) {
        const isInUse = (error as NodeJS.ErrnoException).code === 'EADDRINUSE';
        if (!isInUse || performance.now() >= giveUpMs) throw error;
        await sleep(PORT_RETRY_MS);
      }
    }
    server.on('error', ({ message }) =>
      this.#options.log.error(`Failed to accept a connection from another node: ${message}.`),
    );
    const bound = server.address();
    const actual = bound !== null && typeof bound === 'object' ? bound.port : port;
    this.#address = addressText(announced, actual);
    return actual;
  }

  /** Each link once, although it may have several names. */
  get links(): readonly Link[] {
    return [...new Set(this.#links.values())];
  }

  get status(): BusStatus {
    const { busTls, secret, acceptedSecrets, certificate } = this.#security;
    const open = [...this.links, ...this.#channels].flatMap(({ protection }) => protection ?? []);
    return {
      tls: busTls,
      hasSecondarySecret: acceptedSecrets.length > 1,
      hasSwappedSecrets: this.#hasSwappedSecrets,
      connections: open.length,
      plainConnections: open.filter(({ isTls }) => !isTls).length,
      secondarySecretConnections: open.filter((one) => !one.secret.equals(secret)).length,
      ...(certificate !== undefined && { certificate }),
    };
  }

  /** The connections follow within the next ticks. */
  setSecurity(next: BusSecurity): void {
    if (next.acceptedSecrets.length === 1) this.#hasSwappedSecrets = false;
    else if (!next.secret.equals(this.#security.secret)) this.#hasSwappedSecrets = !this.#hasSwappedSecrets;
    this.#security = next;
  }

  /** To a node, or to the unknown node at '@HOST:PORT'. Messages that cannot be sent are dropped. */
  send(to: NodeId, message: object): void {
    if (this.#isClosed || to === this.#options.node) return;
    const body = Buffer.from(JSON.stringify(message));
    if (body.length <= MAX_MESSAGE_BYTES) this.#linkTo(to)?.send(body);
    else this.#options.log.error(`Dropped a message to ${to} because it is too long (${body.length} bytes).`);
  }

  /** Performs a handshake with the node at HOST:PORT, and resolves with the reason if that fails. */
  greet(address: string, withinMs: number): Promise<BusError | undefined> {
    return new Promise((resolve) => {
      const timer = setTimeout(() => channel?.close(new BusError('silent')), withinMs);
      const channel = this.#dial(`@${address}`, 'messages', {
        opened: () => {
          resolve(undefined);
          channel?.end();
        },
        frame: () => {},
        drained: () => {},
        closed: (why) => {
          clearTimeout(timer);
          resolve(why);
        },
      });
      if (channel === undefined) resolve(new BusError('lost'));
    });
  }

  /** Closes the streams with a node that has fallen silent on the other bus, unless they show that it is back. */
  closeSilentStreams(node: NodeId): void {
    for (const channel of this.#channels) if (channel.peer?.node === node) channel.closeIfSilent();
  }

  /** Returns undefined if the address of the node is unknown. */
  openStream(to: NodeId, purpose: StreamPurpose, events: ChannelEvents): Channel | undefined {
    const channel: Channel | undefined = this.#dial(to, purpose, {
      ...events,
      closed: (why) => {
        this.#channels.delete(channel as Channel);
        this.#ownStreams.delete(channel as Channel);
        this.#logFailure(to, why);
        events.closed(why);
      },
    });
    if (channel !== undefined) for (const set of [this.#channels, this.#ownStreams]) set.add(channel);
    return channel;
  }

  tick(nowMs: number): void {
    this.#nowMs = nowMs;
    for (const link of this.links) {
      link.tick(nowMs);
      if (link.isIdle) this.#remove(link);
    }
    for (const channel of [...this.#handshaking, ...this.#channels]) channel.tick(nowMs);
    this.#followSecurity();
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    const closed = new Promise<void>((resolve) => this.#server.close(() => resolve()));
    const why = new BusError('lost', 'this node is shutting down');
    for (const link of this.#links.values()) link.close(why);
    for (const channel of [...this.#handshaking, ...this.#channels]) channel.close(why);
    for (const lookup of this.#lookups) lookup.abort();
    await closed;
  }

  /** Runs in every tick, because a handshake that began before a change may complete after it. */
  #followSecurity(): void {
    const security = this.#security;
    for (const channel of this.#channels) {
      const { protection } = channel;
      if (protection !== undefined && !security.accepts(protection))
        channel.close(new BusError('lost', 'this node no longer accepts its secret or its use of TLS'));
    }
    let left = MAX_REPLACED_PER_TICK;
    const isDue = ({ protection }: Link | Channel): boolean =>
      protection !== undefined && !security.dials(protection) && left-- > 0;
    for (const channel of this.#ownStreams) {
      if (!isDue(channel)) continue;
      this.#ownStreams.delete(channel);
      channel.end();
    }
    for (const link of this.#links.values()) if (isDue(link)) link.replace();
  }

  #linkTo(target: string): Link | undefined {
    const known = this.#links.get(target);
    if (known !== undefined || this.#links.size >= MAX_LINKS) return known;
    const link = new Link(target, this.shared, new Backoff(REDIAL_BACKOFF, this.#options.random), {
      dial: (dialing, events) => this.#dial(dialing.target, 'messages', events),
      opened: (dialed, { node }) => this.#identified(dialed, node),
      failed: (dialed, why) => this.#fail(dialed, why),
    });
    this.#links.set(target, link);
    return link;
  }

  #dial(target: string, purpose: Purpose, events: ChannelEvents): Channel | undefined {
    const address = target.startsWith('@') ? target.slice(1) : this.#addressOf(target);
    const targetAddress = address === undefined ? undefined : splitAddress(address);
    if (targetAddress === undefined || this.#isClosed) return undefined;
    const to = target.startsWith('@') ? undefined : target;
    const handshake = new Handshake('dialer', this.#security, this.#ownInfo(purpose, to));
    const lookup = lookupOption(this.#options.lookUp ?? ((host) => this.lookUp(host)));
    const socket = this.#security.connect({ ...targetAddress, lookup }, purpose !== 'messages');
    return new Channel(socket, handshake, events);
  }

  /** Gives up when the attempt to connect would, and logs that. */
  lookUp(host: string): Promise<LookupAddress[]> {
    const attempt = new AbortController();
    const { signal } = attempt;
    const timer = setTimeout(() => attempt.abort(), HANDSHAKE_MS);
    this.#lookups.add(attempt);
    return hostLookups
      .lookUp(host, signal, KNOWN_ADDRESS_MS)
      .catch((error) => {
        if (signal.aborted && !this.#isClosed && this.#logLimit.passes(`${host} dns`, this.#nowMs))
          this.#options.log.warn(
            `DNS has not answered the lookup of ${host} within ${HANDSHAKE_MS / 1000} s. Check the name servers of this machine.`,
          );
        throw error;
      })
      .finally(() => {
        clearTimeout(timer);
        this.#lookups.delete(attempt);
      });
  }

  #addressOf(node: NodeId): string | undefined {
    return this.#options.addressOf(node) ?? this.#senders.get(node)?.address;
  }

  /** The node at a dialed address is now known. This link replaces an older one to it. */
  #identified(link: Link, node: NodeId): void {
    const address = link.target;
    if (address === node) return;
    const older = this.#links.get(node);
    link.target = node;
    const addresses = [address, ...(older?.aliases ?? [])];
    if (older !== undefined) {
      link.take(older.queue);
      this.#remove(older);
      older.close(new BusError('lost', 'this node has opened a new connection'));
    }
    for (const one of addresses) {
      link.aliases.add(one);
      this.#links.set(one, link);
    }
    this.#links.set(node, link);
  }

  /** Another node may take its addresses. */
  #fail(link: Link, why: BusError): void {
    for (const alias of link.aliases) this.#links.delete(alias);
    link.aliases.clear();
    this.#logFailure(link.target, why);
    if (why.code === 'silent') this.#options.events.silent?.(link.target);
  }

  #remove(link: Link): void {
    for (const name of [link.target, ...link.aliases]) {
      if (this.#links.get(name) === link) this.#links.delete(name);
    }
    link.aliases.clear();
  }

  /** Takes over an incoming connection, and returns the function to which the caller passes its bytes. */
  accept(socket: Socket): (chunk: Buffer) => void {
    const from = `${socket.remoteAddress ?? 'an unknown address'}`;
    if (this.#channels.size >= MAX_INCOMING || this.#isClosed) {
      socket.destroy();
      this.#logFailure(from, new BusError(this.#isClosed ? 'lost' : 'full'));
      return () => {};
    }
    const self = this.#ownInfo('messages', undefined);
    const handshake = new Handshake('acceptor', this.#security, self);
    let listener: StreamListener | undefined;
    const channel: Channel = new Channel(socket, handshake, {
      opened: (peer) => {
        this.#handshaking.delete(channel);
        this.#channels.add(channel);
        listener =
          peer.purpose === 'messages'
            ? this.#receivesFrom(peer, channel)
            : this.#options.events.stream?.(peer, channel);
        if (listener === undefined) throw new BusError('garbage', `${peer.purpose} on the wrong port`);
      },
      frame: (frame) => listener?.frame(frame),
      drained: () => {},
      closed: (why) => {
        this.#handshaking.delete(channel);
        this.#channels.delete(channel);
        listener?.closed();
        this.#logFailure(from, why);
        if (why.code === 'silent' && channel.peer) this.#options.events.silent?.(channel.peer.node);
      },
    });
    this.#handshaking.add(channel);
    const [oldest] = this.#handshaking;
    if (this.#handshaking.size > MAX_HANDSHAKES) oldest?.close(new BusError('full'));
    return (chunk) => channel.receive(chunk);
  }

  /** A node sends on one connection: the older one is of an earlier incarnation, or broken. */
  #receivesFrom({ node, address }: PeerInfo, channel: Channel): StreamListener | undefined {
    if (this.#options.events.message === undefined) return undefined;
    const older = this.#senders.get(node);
    this.#senders.set(node, { channel, address });
    older?.channel.close(new BusError('lost', 'the other node has opened a new connection'));
    // Otherwise, a node that has restarted would get no answers for seconds.
    this.#links.get(node)?.skipWait();
    return {
      frame: (frame) => this.#receive(node, channel, frame),
      closed: () => {
        if (this.#senders.get(node)?.channel === channel) this.#senders.delete(node);
      },
    };
  }

  #receive(from: NodeId, channel: Channel, { type, body }: Frame): void {
    const message = type === FrameType.MESSAGE ? parseObject(body) : undefined;
    if (message === undefined) {
      channel.close(new BusError('garbage', `a frame of type ${type} from ${from}, which is not a message`));
    } else this.#options.events.message?.(from, message);
  }

  #ownInfo(purpose: Purpose, to: NodeId | undefined): PeerInfo {
    const { node, life, cluster } = this.#options;
    return { node, life, instance: this.#instance, address: this.#address, cluster: cluster(), purpose, to };
  }

  /** Lost connections are normal, and reported by membership. */
  #logFailure(peer: string, why: BusError): void {
    const { log } = this.#options;
    const isNormal = why.code === 'lost' || why.code === 'silent' || why.code === 'self';
    const text = `There is no bus connection with ${peer.replace(/^@/, '')}: ${why.message}.`;
    if (isNormal) log.debug(text);
    else if (this.#logLimit.passes(`${peer} ${why.code}`, this.#nowMs)) log.warn(text);
  }
}

function parseObject(body: Buffer): object | undefined {
  try {
    const value: unknown = JSON.parse(body.toString('utf8'));
    return typeof value === 'object' && value !== null ? value : undefined;
  } catch {
    return undefined;
  }
}
