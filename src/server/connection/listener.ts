/**
 * Listens, and opens a session for each connection, if there are not too many. With a certificate only TLS is accepted.
 *
 * In a cluster, other nodes open their streams to this port too. The first byte tells those from clients.
 */
import { once } from 'node:events';
import { type AddressInfo, createServer, type Server, type Socket } from 'node:net';
import { Block } from '../../base/index.js';
import type { CommandNode, CommandSession } from '../dispatch/command-node.js';
import type { Intake } from '../dispatch/intake.js';
import { LogLimit } from '../log-limit.js';
import { certificateWarnings } from './certificate-chain.js';
import { SPARE_DESCRIPTORS } from './descriptor-limit.js';
import { type Receive, serveConnections } from './fast-sockets.js';
import { nextReadBytes, READ_BYTES } from './read-size.js';
import { STREAM_MARK } from './stream-mark.js';
import { Handshakes, MAX_HANDSHAKES } from './tls-acceptor.js';
import type { TlsOptions } from './tls-options.js';
import { TlsWire, type Wire } from './wire.js';

/** The first byte of a TLS handshake; no command begins with it. */
const TLS_HANDSHAKE = 0x16;
const NO_TLS = '-ERR this port does not speak TLS\r\n';
/** Further refusals are logged at the level `debug`. */
const MAX_WARNINGS = 1_000;
/** A full cluster node waits this long for the first byte before it refuses a connection, which may be a stream. */
const FULL_WAIT_MS = 250;
/** How long a cluster node with TLS waits for the first byte. */
const TLS_WAIT_MS = 10_000;
/** One read of a stream takes a whole batch, and keeps clients waiting for a few milliseconds at most. */
const STREAM_READ_BYTES = 1024 * 1024;

type ListenerNode = Pick<CommandNode, 'options' | 'clock' | 'log' | 'config' | 'stats' | 'sessions'> & {
  readonly intake: Intake;
};

export class Listener {
  /** Takes the streams of other nodes. Undefined on a standalone node. */
  streams: { accept(socket: Socket): (chunk: Buffer) => void } | undefined;
  readonly #node: ListenerNode;
  readonly #server: Server;
  readonly #logLimit = new LogLimit({ maxLines: MAX_WARNINGS });
  readonly #handshakes: Handshakes | undefined;
  /** The connections that have no session, and whose first byte is awaited. The oldest comes first. */
  readonly #undecided = new Map<Socket, { readonly timer: NodeJS.Timeout; readonly giveUp: () => void }>();

  constructor(node: ListenerNode) {
    this.#node = node;
    const { tls } = node.options;
    // A client may end its side before it has all replies.
    this.#server = createServer({ noDelay: true, allowHalfOpen: true });
    this.#handshakes =
      tls &&
      new Handshakes(tls, {
        secured: (socket) => this.#acceptSecured(socket),
        refused: (address, reason) => {
          node.stats.aclDenials.tls++;
          this.#logRefusal(address, reason);
        },
      });
    if (tls === undefined) return;
    this.#warnOfValidity(tls);
    // A connection takes a file descriptor during its handshake, before it counts as a client.
    const { clients, descriptors } = node.config.capacity;
    this.#server.maxConnections = clients + SPARE_DESCRIPTORS / 2;
    this.#server.on('drop', (peer) => {
      node.stats.rejectedConnections++;
      this.#logRefusal(peer?.remoteAddress, `this process may open only ${descriptors} files (ulimit -n)`);
    });
  }

  /** Resolves with the port; rejects with the system's error. */
  async listen(port: number): Promise<number> {
    const server = this.#server;
    const { host, backlog, publicSocketsOnly } = this.#node.options;
    await once(server.listen({ host, port, backlog }), 'listening');
    server.on('error', (error) => this.#node.log.error(`Failed to accept a connection: ${error.message}.`));
    const handshakes = this.#handshakes;
    if (handshakes !== undefined) server.on('connection', (socket) => this.#acceptTls(socket, handshakes));
    else serveConnections(server, publicSocketsOnly, (socket, wire) => this.#acceptPlain(socket, wire));
    return (server.address() as AddressInfo).port;
  }

  close(): void {
    this.#server.close();
  }

  closeHandshakes(): void {
    this.#handshakes?.closeAll();
    for (const socket of this.#undecided.keys()) socket.destroy();
  }

  renewTls(tls: TlsOptions): void {
    this.#handshakes?.renew(tls);
    this.#warnOfValidity(tls);
  }

  /** Warns only once per address and reason, since misconfigured clients retry forever. */
  #logRefusal(address: string | undefined, reason: string): void {
    const message = `Disconnected a client at ${address ?? 'an unknown address'} because ${reason}.`;
    this.#node.log[this.#logLimit.passes('refused', 0, message) ? 'warn' : 'debug'](message);
  }

  #warnOfValidity(tls: TlsOptions): void {
    const { options, clock, log } = this.#node;
    for (const warning of certificateWarnings(tls, options.cluster?.announceHost, clock.wallMs()))
      log.warn(warning);
  }

  #acceptPlain(socket: Socket, wire: Wire): Receive {
    const node = this.#node;
    if (this.streams !== undefined && this.#isFull) return this.#acceptOnlyStream(socket);
    const session = this.#open(socket, wire);
    if (session === undefined) return ignore;
    let readBytes = READ_BYTES;
    const receive: Receive = (block, end) => {
      node.intake.receive(session, block, end);
      // After a read that fills its buffer, libuv reads up to 31 more times before it turns to other sockets.
      if (end === readBytes && end > READ_BYTES) node.intake.pauseForOthers(session);
      const nextBytes = nextReadBytes(node, session.reader.pendingBytes, session.holds !== 0);
      readBytes = nextBytes ?? readBytes;
      return nextBytes;
    };
    let take: Receive = (block, end) => {
      if (this.streams !== undefined && block.bytes[0] === STREAM_MARK) {
        node.sessions.release(session);
        take = this.#acceptStream(socket);
      } else take = block.bytes[0] === TLS_HANDSHAKE ? ignore : receive;
      if (take === ignore) this.#refuseTls(socket);
      return take(block, end);
    };
    return (block, end) => take(block, end);
  }

  /** Clients must not be able to keep a replica from connecting. */
  #acceptOnlyStream(socket: Socket): Receive {
    this.#awaitFirstByte(socket, FULL_WAIT_MS, SPARE_DESCRIPTORS / 2, () => this.#refuseClient(socket));
    let take: Receive = (block, end) => {
      take = ignore;
      if (!this.#decide(socket)) return undefined;
      if (block.bytes[0] === STREAM_MARK) take = this.#acceptStream(socket);
      else this.#refuseClient(socket);
      return take(block, end);
    };
    return (block, end) => take(block, end);
  }

  #acceptTls(socket: Socket, handshakes: Handshakes): void {
    if (this.streams === undefined) {
      handshakes.begin(socket);
      return;
    }
    this.#awaitFirstByte(socket, TLS_WAIT_MS, MAX_HANDSHAKES, () => socket.destroy());
    socket.once('end', () => this.#decide(socket) && socket.destroy());
    socket.once('data', (first: Buffer) => {
      if (!this.#decide(socket)) return;
      if (first[0] === STREAM_MARK) {
        const receive = this.#acceptStream(socket);
        socket.on('data', (chunk: Buffer) => receive(new Block(chunk), chunk.length));
        receive(new Block(first), first.length);
      } else {
        socket.pause().unshift(first);
        handshakes.begin(socket);
      }
    });
  }

  /** Calls `giveUp` unless `#decide` is called within `waitMs`, and before `most` other connections wait. */
  #awaitFirstByte(socket: Socket, waitMs: number, most: number, giveUp: () => void): void {
    const expire = (): void => void (this.#decide(socket) && giveUp());
    const [oldest] = this.#undecided.values();
    if (this.#undecided.size >= most) oldest?.giveUp();
    this.#undecided.set(socket, { timer: setTimeout(expire, waitMs).unref(), giveUp: expire });
    socket.on('error', ignore).once('close', () => this.#decide(socket));
  }

  /** Returns false if the connection was given up before. */
  #decide(socket: Socket): boolean {
    clearTimeout(this.#undecided.get(socket)?.timer);
    return this.#undecided.delete(socket);
  }

  /** Returns the function that receives the bytes of the stream, beginning with its mark. */
  #acceptStream(socket: Socket): Receive {
    socket.allowHalfOpen = false;
    const receive = this.streams?.accept(socket) ?? ignore;
    let from = 1;
    return (block, end) => {
      if (end > from) receive((block.bytes as Buffer).subarray(from, end));
      from = 0;
      // After a read that fills its buffer, libuv reads up to 31 more times before it turns to other sockets.
      if (end === STREAM_READ_BYTES) {
        socket.pause();
        setImmediate(() => socket.resume());
      }
      return STREAM_READ_BYTES;
    };
  }

  get #isFull(): boolean {
    return this.#node.sessions.size >= this.#node.config.maxClients;
  }

  #refuseClient(socket: Socket): void {
    this.#node.stats.rejectedConnections++;
    socket.end('-ERR max number of clients reached\r\n');
    socket.destroySoon();
  }

  #refuseTls(socket: Socket): void {
    this.#logRefusal(socket.remoteAddress, 'it uses TLS, but this node has no certificate (--tls-cert)');
    socket.end(NO_TLS);
    socket.destroySoon();
  }

  #acceptSecured(socket: Socket): void {
    const session = this.#open(socket, new TlsWire(socket));
    if (session === undefined) return;
    const { intake } = this.#node;
    socket.on('data', (chunk: Buffer) => intake.receive(session, new Block(chunk), chunk.length));
  }

  #open(socket: Socket, wire: Wire): CommandSession | undefined {
    const node = this.#node;
    socket.on('error', ignore);
    if (this.#isFull) {
      this.#refuseClient(socket);
      return undefined;
    }
    node.stats.connections++;
    socket.setNoDelay(true);
    if (node.config.tcpKeepAliveMs > 0) socket.setKeepAlive(true, node.config.tcpKeepAliveMs);
    const session = node.sessions.open(socket, wire);
    socket.on('end', () => node.intake.end(session));
    socket.on('close', () => node.sessions.close(session));
    return session;
  }
}

/** The 'close' event follows. */
function ignore(): undefined {}
