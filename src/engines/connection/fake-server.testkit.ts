/**
 * A fake server that sends only what the test tells it to, and a clock that only the test advances.
 *
 *   const server = await FakeServer.start();
 *   const peer = await server.peer();        waits for the next connection
 *   await peer.greet();                      answers the handshake
 *   await peer.request()                     waits for the next command, and returns its arguments
 *   peer.write('$1\r\nv\r\n')                sends arbitrary bytes
 *
 * Tests never sleep. Each wait ends as soon as its condition is met, or fails after MAX_WAIT_MS.
 */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { createServer, type Server, type Socket } from 'node:net';
import { createServer as createTlsServer, type TlsOptions } from 'node:tls';
import { Block } from '../../base/index.js';
import { bulkText, READY, type Reply, ReplyReader } from '../../resp/index.js';
import type { Timer, TimeSource } from '../time/time-source.js';

export { eventually } from '#test/harness/eventually.js';

const MAX_WAIT_MS = 10_000;

export const GREETING =
  '%7\r\n$6\r\nserver\r\n$5\r\nredis\r\n$7\r\nversion\r\n$5\r\n7.4.0\r\n$5\r\nproto\r\n:3\r\n$2\r\nid\r\n:17\r\n$4\r\nmode\r\n$10\r\nstandalone\r\n$4\r\nrole\r\n$6\r\nmaster\r\n$7\r\nmodules\r\n*0\r\n';

/** A queue whose reader waits for the next item. */
class Inbox<T> {
  readonly #items: T[] = [];
  #wake: () => void = () => {};

  put(item: T): void {
    this.#items.push(item);
    this.#wake();
  }

  get size(): number {
    return this.#items.length;
  }

  async take(what: string): Promise<T> {
    if (this.#items.length === 0) {
      await new Promise<void>((resolve) => {
        const timer = setTimeout(resolve, MAX_WAIT_MS);
        this.#wake = () => {
          clearTimeout(timer);
          resolve();
        };
      });
    }
    const item = this.#items.shift();
    assert.ok(item !== undefined, `no ${what} has arrived`);
    return item;
  }
}

export class FakePeer {
  readonly socket: Socket;
  readonly #requests = new Inbox<string[]>();
  readonly #ends = new Inbox<true>();
  /** The number of commands in each chunk that the socket has read. */
  readonly chunks: number[] = [];

  constructor(socket: Socket) {
    this.socket = socket;
    const reader = ReplyReader.of(bulkText);
    socket.on('data', (chunk: Buffer) => {
      reader.feed(new Block(chunk), 0, chunk.length);
      let commands = 0;
      while (reader.next() === READY) {
        commands++;
        this.#requests.put((reader.reply as Reply<string>[]).map(String));
      }
      this.chunks.push(commands);
    });
    socket.on('error', () => {});
    socket.on('close', () => this.#ends.put(true));
  }

  /** Waits for the next command, and returns its arguments as Latin-1 strings. */
  async request(): Promise<string[]> {
    return this.#requests.take('command');
  }

  /** Waits for the next command, which must be preceded by CLIENT REPLY SKIP. */
  async unansweredRequest(): Promise<string[]> {
    assert.deepEqual(await this.request(), ['CLIENT', 'REPLY', 'SKIP']);
    return this.request();
  }

  /** The number of commands that have arrived but that the test has not read yet. */
  get unread(): number {
    return this.#requests.size;
  }

  /** Sends one byte for each character of the string. */
  write(bytes: string): void {
    this.socket.write(Buffer.from(bytes, 'latin1'));
  }

  /** Answers the handshake and returns its commands. `more` is the number of commands after the usual three. */
  async greet(more = 0): Promise<string[][]> {
    const commands: string[][] = [];
    for (let i = 0; i < 3 + more; i++) commands.push(await this.request());
    this.write(GREETING + '+OK\r\n'.repeat(2 + more));
    return commands;
  }

  /** Answers the command with which a driver asks for the tags of values. */
  async answerTags(reply = '+OK\r\n'): Promise<void> {
    assert.deepEqual(await this.request(), ['LEASE.TAGS', 'ON']);
    this.write(reply);
  }

  /** Answers the commands that precede the first read whose value a near cache wants from a Nuthatch node. */
  async answerProbe(): Promise<void> {
    assert.deepEqual(await this.request(), ['CLIENT', 'TRACKING', 'ON', 'NOLOOP', 'OPTIN']);
    this.write('+OK\r\n');
    await this.answerTags();
    assert.deepEqual(await this.request(), ['LEASE.PUSHES', '0', '0']);
    assert.deepEqual(await this.request(), ['CLIENT', 'CACHING', 'YES']);
    this.write('*2\r\n:0\r\n:0\r\n+OK\r\n');
  }

  /** Waits until the client has closed the connection. */
  async closed(): Promise<void> {
    await this.#ends.take('end of the connection');
  }

  close(): void {
    this.socket.destroy();
  }
}

export class FakeServer {
  readonly port: number;
  readonly #server: Server;
  readonly #peers = new Inbox<FakePeer>();
  readonly #sockets = new Set<Socket>();

  private constructor(server: Server, port: number) {
    this.#server = server;
    this.port = port;
    server.on('connection', (socket: Socket) => this.#sockets.add(socket));
    server.on('tlsClientError', () => {});
  }

  /** Starts a server on a free port. It uses TLS if `tls` is passed. */
  static async start(tls?: TlsOptions): Promise<FakeServer> {
    const server: Server = tls === undefined ? createServer() : createTlsServer(tls);
    server.listen(0, '127.0.0.1');
    await once(server, 'listening');
    const address = server.address();
    assert.ok(address !== null && typeof address === 'object');
    const fake = new FakeServer(server, address.port);
    server.on(tls === undefined ? 'connection' : 'secureConnection', (socket: Socket) => {
      fake.#peers.put(new FakePeer(socket));
    });
    return fake;
  }

  /** Waits for the next connection. */
  async peer(): Promise<FakePeer> {
    return this.#peers.take('connection');
  }

  /** Resets all connections, as if the server had crashed. */
  reset(): void {
    for (const socket of this.#sockets) socket.resetAndDestroy();
  }

  async stop(): Promise<void> {
    for (const socket of this.#sockets) socket.destroy();
    // This is not awaited, because a TLS server finishes closing only after all handshakes, which may take two minutes.
    this.#server.close();
  }
}

interface ManualTimer extends Timer {
  readonly run: () => void;
  readonly dueMs: number;
  readonly keepsAlive: boolean;
}

/** A clock with timers that moves only when the test calls `advance` or `holdUp`. */
export class ManualTime implements TimeSource {
  #nowMs = 1_000;
  readonly #timers = new Set<ManualTimer>();

  now(): number {
    return this.#nowMs;
  }

  later(run: () => void, ms: number, keepsAlive: boolean): Timer {
    const timer: ManualTimer = {
      run,
      dueMs: this.#nowMs + ms,
      keepsAlive,
      cancel: () => {
        this.#timers.delete(timer);
      },
    };
    this.#timers.add(timer);
    return timer;
  }

  /** The number of timers that would keep the process alive. */
  get alive(): number {
    return [...this.#timers].filter((timer) => timer.keepsAlive).length;
  }

  /** Advances the clock without running any timers, as if the event loop were blocked. */
  holdUp(ms: number): void {
    this.#nowMs += ms;
  }

  /** Advances the clock, and runs the timers that are due. */
  advance(ms: number): void {
    const untilMs = this.#nowMs + ms;
    for (;;) {
      const [next] = [...this.#timers].sort((a, b) => a.dueMs - b.dueMs);
      if (next === undefined || next.dueMs > untilMs) break;
      this.#timers.delete(next);
      this.#nowMs = Math.max(this.#nowMs, next.dueMs);
      next.run();
    }
    this.#nowMs = untilMs;
  }
}
