/**
 * The load generator of the web benchmark. Each connection sends its next request when the last one has been answered,
 * and the next one is due. Latency counts from that due time, so it includes any wait for a free connection.
 *
 * It polls for responses. Otherwise, a cache that answers at once would pay for waking it for each response, while one
 * that answers many requests after one reply of its server would not.
 *
 * It shares a core with the cache server, so it uses plain sockets, and understands only the responses of
 * application-process.ts. It checks that each response has the products that were requested.
 */
import { once } from 'node:events';
import { connect } from 'node:net';
import { FINE_POLL_MS, runAt, whilePolling } from '../load/polling.js';
import type { Database } from './database.js';
import { StaleReads } from './stale-reads.js';
import type { PageRequest, Requests } from './workload.js';

/** The benchmark fails if no response arrives for this long. */
const SILENCE_MS = 30_000;
/** This is a tenth of the time of the fastest request, so the application does not run out of requests between two polls. */
const POLL_MS_PER_CONNECTION = 0.004;
const readBuffer = Buffer.allocUnsafe(4096);

export class Tally {
  requests = 0;
  staleReads = 0;
  /** How long the application waited for each invalidation. */
  readonly deletesMs: number[] = [];
  /** The latency of each request that had a due time. */
  readonly latenciesMs: number[] = [];
}

export class HttpLoad {
  readonly #database: Database;
  readonly #staleReads = new StaleReads();
  readonly #connections: Connection[];

  /** Spreads the connections evenly over the ports. */
  static async open(ports: readonly number[], connections: number, database: Database): Promise<HttpLoad> {
    const opening = Array.from({ length: connections }, (_, i) => openConnection(ports[i % ports.length]));
    return new HttpLoad(await Promise.all(opening), database);
  }

  private constructor(connections: Connection[], database: Database) {
    this.#connections = connections;
    this.#database = database;
  }

  /** Sends all requests, waits for the last response, and adds what happened to the tally. */
  async run(requests: Requests, tally = new Tally()): Promise<Tally> {
    let answered = tally.requests;
    const watchdog = setInterval(() => {
      if (tally.requests === answered) this.close();
      answered = tally.requests;
    }, SILENCE_MS);
    try {
      const sending = this.#connections.map((connection) => this.#send(connection, requests, tally));
      await whilePolling(
        Math.max(FINE_POLL_MS, POLL_MS_PER_CONNECTION * sending.length),
        Promise.all(sending),
      );
    } finally {
      clearInterval(watchdog);
    }
    tally.staleReads += this.#staleReads.take();
    return tally;
  }

  close(): void {
    for (const connection of this.#connections) connection.close();
  }

  async #send(connection: Connection, requests: Requests, tally: Tally): Promise<void> {
    for (let request = requests(); request !== undefined; request = requests()) {
      const { ids, changed, dueMs } = request;
      if (dueMs !== undefined) await new Promise<void>((resolve) => runAt(dueMs, resolve));
      const version = changed === undefined ? 0 : this.#change(changed);
      const response = connection.get(pathOf(request, version));
      const body = await (dueMs === undefined ? response : whilePolling(FINE_POLL_MS, response));
      if (dueMs !== undefined) tally.latenciesMs.push(performance.now() - dueMs);
      tally.requests++;
      const numbers = JSON.parse(body) as number[];
      const timeNs = numbers[0];
      if (changed !== undefined) {
        this.#staleReads.acknowledge(changed, version, timeNs);
        tally.deletesMs.push(numbers[1 + 2 * ids.length]);
      }
      for (let i = 0; i < ids.length; i++) {
        if (numbers[1 + 2 * i] !== ids[i])
          throw new Error(`The response to ${pathOf(request, version)} is ${body}.`);
        this.#staleReads.read(ids[i], numbers[2 + 2 * i], timeNs);
      }
    }
  }

  #change(id: number): number {
    const version = this.#staleReads.change(id);
    this.#database.write(id, version);
    return version;
  }
}

function pathOf({ ids, changed }: PageRequest, version: number): string {
  return `/${ids[0]}/${ids[1]}/${ids[2]}${changed === undefined ? '' : `/${changed}/${version}`}`;
}

interface Connection {
  /** Resolves to the body of the response. Only one request may be in flight. */
  get(path: string): Promise<string>;
  close(): void;
}

async function openConnection(port: number): Promise<Connection> {
  let received = '';
  let waiting: { resolve(body: string): void; reject(error: Error): void } | undefined;
  const callback = (length: number): boolean => {
    received += readBuffer.toString('latin1', 0, length);
    // The body is a flat array, and the headers contain no brackets.
    if (received.endsWith(']')) waiting?.resolve(received.slice(received.lastIndexOf('[')));
    return true;
  };
  const socket = connect({
    host: '127.0.0.1',
    port,
    noDelay: true,
    onread: { buffer: readBuffer, callback },
  });
  await once(socket, 'connect');
  const fail = (cause?: unknown): void =>
    waiting?.reject(new Error('The application has exited, or has stopped answering.', { cause }));
  socket.on('error', fail).on('close', () => fail());
  return {
    get: (path) =>
      new Promise((resolve, reject) => {
        received = '';
        waiting = { resolve, reject };
        if (socket.destroyed) fail();
        else socket.write(`GET ${path} HTTP/1.1\r\nHost: shop\r\n\r\n`, 'latin1');
      }),
    close: () => socket.destroy(),
  };
}
