/**
 * The database of the torture, in the parent: each row is only a version, and each write increases it. Processes use a
 * socket that no network fault affects.
 *
 *   request   | op, 1 byte | key, 4 | id, 4 |          reply   | id, 4 | version, 4 |
 *
 * `lock` writes, and other writes of the row wait until it is unlocked, as in a transaction. So a caller of `set`
 * stores what it wrote before the next write. The locks of a dead process are released, and what it may still store is
 * reported.
 */
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { connect, createServer, type Server, type Socket } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { countWhile, nowNs } from '../harness/rows.js';

const READ_ROW = 1;
const WRITE_ROW = 2;
const LOCK_ROW = 3;
const UNLOCK_ROW = 4;
const REQUEST_BYTES = 9;
const REPLY_BYTES = 8;

interface Writer {
  readonly client: RowClientState;
  readonly id: number;
  readonly keeps: boolean;
}

interface RowClientState {
  readonly socket: Socket;
  rest: Buffer;
  readonly locked: Set<number>;
}

interface TableRow {
  version: number;
  /** By version. */
  readonly writtenNs: number[];
  holder: RowClientState | undefined;
  readonly waiting: Writer[];
}

export class RowServer {
  /** Of the socket. */
  readonly path: string;
  readonly #folder: string;
  readonly #server: Server;
  readonly #rows: TableRow[];
  readonly #orphaned: (key: number, version: number) => void;

  private constructor(keys: number, orphaned: (key: number, version: number) => void) {
    this.#folder = mkdtempSync(join(tmpdir(), 'nuthatch-torture-'));
    this.path = join(this.#folder, 'rows');
    this.#server = createServer((socket) => this.#serve(socket));
    this.#orphaned = orphaned;
    this.#rows = Array.from({ length: keys }, () => ({
      version: 0,
      writtenNs: [],
      holder: undefined,
      waiting: [],
    }));
  }

  static async start(keys: number, orphaned: (key: number, version: number) => void): Promise<RowServer> {
    const rows = new RowServer(keys, orphaned);
    rows.#server.listen(rows.path);
    await once(rows.#server, 'listening');
    return rows;
  }

  /** At that time. */
  versionAt(key: number, ns: number): number {
    return countWhile(this.#rows[key].writtenNs, (writtenNs) => writtenNs <= ns);
  }

  stop(): void {
    this.#server.close();
    rmSync(this.#folder, { recursive: true, force: true });
  }

  #serve(socket: Socket): void {
    const client: RowClientState = { socket, rest: Buffer.alloc(0), locked: new Set() };
    socket.on('error', () => {});
    socket.on('close', () => this.#gone(client));
    socket.on('data', (chunk: Buffer) => {
      const bytes = client.rest.length === 0 ? chunk : Buffer.concat([client.rest, chunk]);
      socket.cork();
      let at = 0;
      for (; at + REQUEST_BYTES <= bytes.length; at += REQUEST_BYTES) {
        this.#request(client, bytes[at], bytes.readUInt32LE(at + 1), bytes.readUInt32LE(at + 5));
      }
      socket.uncork();
      client.rest = bytes.subarray(at);
    });
  }

  #request(client: RowClientState, op: number, key: number, id: number): void {
    const row = this.#rows[key];
    if (op === READ_ROW) {
      reply(client, id, row.version);
    } else if (op === UNLOCK_ROW) {
      client.locked.delete(key);
      this.#unlock(row, key);
    } else {
      row.waiting.push({ client, id, keeps: op === LOCK_ROW });
      this.#writeNext(row, key);
    }
  }

  #writeNext(row: TableRow, key: number): void {
    while (row.holder === undefined) {
      const writer = row.waiting.shift();
      if (writer === undefined) return;
      if (writer.client.socket.destroyed) continue;
      row.version++;
      row.writtenNs.push(nowNs());
      if (writer.keeps) {
        row.holder = writer.client;
        writer.client.locked.add(key);
      }
      reply(writer.client, writer.id, row.version);
    }
  }

  #unlock(row: TableRow, key: number): void {
    row.holder = undefined;
    this.#writeNext(row, key);
  }

  #gone(client: RowClientState): void {
    for (const key of client.locked) {
      const row = this.#rows[key];
      this.#orphaned(key, row.version);
      this.#unlock(row, key);
    }
  }
}

function reply({ socket }: RowClientState, id: number, version: number): void {
  const bytes = Buffer.allocUnsafe(REPLY_BYTES);
  bytes.writeUInt32LE(id, 0);
  bytes.writeUInt32LE(version, 4);
  if (!socket.destroyed) socket.write(bytes);
}

/** The connection of a process. */
export class RowClient {
  readonly #socket: Socket;
  readonly #waiting = new Map<number, (version: number) => void>();
  #rest: Buffer = Buffer.alloc(0);
  #nextId = 0;
  #isCorked = false;

  private constructor(socket: Socket) {
    this.#socket = socket;
    socket.on('data', (chunk: Buffer) => this.#take(chunk));
    // The parent has ended.
    socket.on('close', () => process.exit(0));
    socket.on('error', () => process.exit(0));
  }

  static async open(path: string): Promise<RowClient> {
    const socket = connect(path);
    await once(socket, 'connect');
    return new RowClient(socket);
  }

  read(key: number): Promise<number> {
    return this.#ask(READ_ROW, key);
  }

  write(key: number): Promise<number> {
    return this.#ask(WRITE_ROW, key);
  }

  /** Writes, and blocks other writes until `unlock`. */
  lock(key: number): Promise<number> {
    return this.#ask(LOCK_ROW, key);
  }

  unlock(key: number): void {
    this.#send(UNLOCK_ROW, key, 0);
  }

  #ask(op: number, key: number): Promise<number> {
    const id = ++this.#nextId;
    this.#send(op, key, id);
    return new Promise((resolve) => this.#waiting.set(id, resolve));
  }

  #send(op: number, key: number, id: number): void {
    const bytes = Buffer.allocUnsafe(REQUEST_BYTES);
    bytes[0] = op;
    bytes.writeUInt32LE(key, 1);
    bytes.writeUInt32LE(id, 5);
    if (!this.#isCorked) {
      this.#isCorked = true;
      this.#socket.cork();
      setImmediate(() => {
        this.#isCorked = false;
        this.#socket.uncork();
      });
    }
    this.#socket.write(bytes);
  }

  #take(chunk: Buffer): void {
    const bytes = this.#rest.length === 0 ? chunk : Buffer.concat([this.#rest, chunk]);
    let at = 0;
    for (; at + REPLY_BYTES <= bytes.length; at += REPLY_BYTES) {
      const id = bytes.readUInt32LE(at);
      const done = this.#waiting.get(id);
      this.#waiting.delete(id);
      done?.(bytes.readUInt32LE(at + 4));
    }
    this.#rest = bytes.subarray(at);
  }
}
