/** Buses on loopback whose time a test controls, and a proxy between them that a test can hold, cut and falsify. */
import { once } from 'node:events';
import { type AddressInfo, connect, createServer, type Socket } from 'node:net';
import type { TestContext } from 'vitest';
import { eventually } from '#test/harness/eventually.js';
import { Random } from '../../base/index.js';
import { STREAM_MARK } from '../connection/stream-mark.js';
import { recordingLog } from '../data-directory/states.testkit.js';
import { Bus } from './bus.js';
import { BusSecurity, type BusSettings } from './bus-security.js';
import { MessageStreams } from './message-streams.js';
import { REPLICATION } from './stream-kinds.js';

/** Distinguishes a hang from slowness, in ms. */
const HANG_MS = 20_000;

/** Lets the network work until the condition holds. */
export async function until(condition: () => boolean, meanwhile = () => {}): Promise<void> {
  const check = (): boolean => {
    if (condition()) return true;
    meanwhile();
    return false;
  };
  await eventually(check, String(condition), { timeoutMs: HANG_MS });
}

export interface TestBus {
  readonly bus: Bus;
  readonly log: ReturnType<typeof recordingLog>;
  /** 'from: message' as JSON. */
  readonly heard: string[];
  readonly streams: MessageStreams;
  /** 'from/incarnation text' for each message of a stream. */
  readonly streamed: string[];
  /** The senders of partly received messages, at each tick. */
  readonly arriving: string[];
  /** Whether each message of `streams` was sent. */
  readonly settled: boolean[];
  /** Stands for the client port. */
  readonly streamPort: number;
  readonly port: number;
  readonly address: string;
  /** Log lines other than debug. */
  readonly told: () => readonly string[];
}

export interface BusForm extends Partial<BusSettings> {
  readonly cluster?: string;
  readonly life?: string;
  readonly port?: number;
}

export const SECRET = 'a secret of these tests';

export class TestNet {
  /** Addresses of the nodes. */
  readonly addresses = new Map<string, string>();
  readonly streamAddresses = new Map<string, string>();
  readonly #streams = new Map<Bus, MessageStreams>();
  readonly #t: TestContext;
  #buses: Bus[] = [];
  #nowMs = 0;

  constructor(t: TestContext) {
    this.#t = t;
  }

  async start(node: string, form: BusForm = {}): Promise<TestBus> {
    const { cluster, port = 0 } = form;
    const log = recordingLog();
    const heard: string[] = [];
    const [streamed, arriving, settled]: [string[], string[], boolean[]] = [[], [], []];
    let addresses = this.addresses;
    const streams: MessageStreams = new MessageStreams({
      kind: REPLICATION,
      cluster: () => cluster,
      random: new Random(1),
      open: (to, events) => {
        addresses = this.streamAddresses;
        const channel = bus.openStream(to, REPLICATION.purpose, events);
        addresses = this.addresses;
        return channel;
      },
      take: (from, message) => streamed.push(`${from.node}/${from.incarnation} ${Buffer.from(message)}`),
      progress: (from) => arriving.push(from.node),
      settled: (_, isSent) => settled.push(isSent),
    });
    const bus: Bus = new Bus({
      node,
      ...(form.life !== undefined && { life: form.life }),
      security: new BusSecurity({ secret: SECRET, ...form }),
      random: new Random(1),
      log,
      cluster: () => cluster,
      addressOf: (other) => addresses.get(other),
      events: {
        message: (from, message) => heard.push(`${from}: ${JSON.stringify(message)}`),
        stream: (peer, channel) => streams.accept(peer, channel),
      },
    });
    this.#t.onTestFinished(() => bus.close());
    const actual = await bus.listen({ host: '127.0.0.1', port, announced: '127.0.0.1' });
    this.#buses.push(bus);
    const address = `127.0.0.1:${actual}`;
    this.addresses.set(node, address);
    const server = createServer((socket) => {
      const receive = bus.accept(socket);
      socket.once('data', (first) => {
        socket.on('data', receive);
        if (first.length > 1) receive(first.subarray(1));
      });
    }).listen(0, '127.0.0.1');
    await once(server, 'listening');
    this.#t.onTestFinished(() => void server.close());
    const streamPort = (server.address() as AddressInfo).port;
    this.streamAddresses.set(node, `127.0.0.1:${streamPort}`);
    this.#streams.set(bus, streams);
    const told = () => log.lines.filter((line) => !line.startsWith('debug'));
    return { bus, log, heard, streams, streamed, arriving, settled, streamPort, port: actual, address, told };
  }

  /** Time passes for all, in ticks. */
  advance(ms: number, buses: readonly Bus[] = this.#buses): void {
    for (const endMs = this.#nowMs + ms; this.#nowMs < endMs; ) {
      this.#nowMs += 50;
      for (const bus of buses) {
        bus.tick(this.#nowMs);
        this.#streams.get(bus)?.tick(this.#nowMs);
      }
    }
  }
}

/** Returns what arrives of a frame from the dialer, given with its number. */
export type Falsify = (frame: Buffer, number: number) => readonly Buffer[] | 'cut';

/** A proxy before a bus. */
export class Wire {
  readonly address: string;
  isHeld = false;
  readonly sockets: Socket[] = [];

  private constructor(address: string) {
    this.address = address;
  }

  static async before(
    t: TestContext,
    port: number,
    falsify: Falsify = (frame) => [frame],
    back: (chunk: Buffer, number: number) => Buffer = (chunk) => chunk,
  ): Promise<Wire> {
    let wire: Wire | undefined;
    const server = createServer((dialer) => {
      const acceptor = connect(port, '127.0.0.1');
      wire?.sockets.push(dialer, acceptor);
      for (const [socket, other] of [
        [dialer, acceptor],
        [acceptor, dialer],
      ] as const) {
        socket.on('error', () => {});
        socket.on('close', () => other.destroy());
      }
      let number = 0;
      let rest: Buffer = Buffer.alloc(0);
      dialer.on('data', (chunk) => {
        rest = Buffer.concat([rest, chunk]);
        if (number === 0 && rest[0] === STREAM_MARK) {
          acceptor.write(rest.subarray(0, 1));
          rest = rest.subarray(1);
        }
        while (rest.length >= 4 && rest.length >= 4 + rest.readUInt32BE(0)) {
          const end = 4 + rest.readUInt32BE(0);
          const passes = falsify(rest.subarray(0, end), number++);
          rest = rest.subarray(end);
          if (passes === 'cut') acceptor.destroy();
          else for (const frame of passes) acceptor.write(frame);
        }
      });
      let chunks = 0;
      acceptor.on('data', (chunk) => dialer.write(back(chunk, chunks++)));
      if (wire?.isHeld) wire.hold();
    });
    await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
    const { port: own } = server.address() as { port: number };
    wire = new Wire(`127.0.0.1:${own}`);
    const { sockets } = wire;
    t.onTestFinished(() => {
      for (const socket of sockets) socket.destroy();
      server.close();
    });
    return wire;
  }

  /** Nothing arrives any more, and no side is told. */
  hold(): void {
    this.isHeld = true;
    for (const socket of this.sockets) socket.pause();
  }
}
