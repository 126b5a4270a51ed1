/**
 * Records the statements that a process sends to PostgreSQL, from the bytes on its sockets.
 *
 * A proxy would add to the latency of each statement. This only keeps the buffers, and decodes them when it is asked to,
 * which is while no CPU time is measured.
 */
import { createHash } from 'node:crypto';
import { Socket } from 'node:net';

/** A Query message, even if it has several commands, or a statement of the extended protocol that is executed or only parsed. */
export interface Statement {
  /** The time of sending, on a clock that all processes share. */
  readonly atNs: number;
  readonly text: string;
  /** It is equal for equal texts and values, and empty if the statement was only parsed. */
  readonly key: string;
  /** The hash of the rows of its round trip. */
  readonly result: string;
  /** The text of the statement that has begun its transaction. The statements of one round trip share a transaction. */
  readonly transaction: string | undefined;
  /** True if it has used a connection that `nuthatch/postgres` has opened for itself. */
  readonly isOnOwnConnection: boolean;
}

/** Starts recording. The returned function returns the statements that have finished since its last call. */
export function recordStatements(port: number): () => Statement[] {
  const recordings: Recording[] = [];
  const { connect } = Socket.prototype;
  Socket.prototype.connect = function (this: Socket, ...given: unknown[]) {
    Reflect.apply(connect, this, given);
    if (Number(given[0]) === port) recordings.push(new Recording(this));
    return this;
  };
  return () => recordings.flatMap((recording) => recording.take());
}

type Sent = Pick<Statement, 'atNs' | 'text' | 'key'>;

export class Recording {
  /** The first message, which has the name of the application. */
  #startup: string | undefined;
  /** pg writes only whole messages. */
  #sent: { atNs: number; bytes: Buffer }[] = [];
  #received: Buffer[] = [];
  /** The texts of the prepared statements, by their names. */
  readonly #prepared = new Map<string, string>();
  /** The statements of the round trip that is being sent. */
  readonly #batch: Sent[] = [];
  /** The round trips in flight. The first one stands for the startup. */
  readonly #unanswered: Sent[][] = [[]];
  #rows = createHash('md5');
  #transaction: string | undefined;

  constructor(socket: Socket) {
    const { write, push } = socket;
    socket.write = (bytes: Buffer, ...rest: unknown[]) => {
      if (this.#startup === undefined) this.#startup = bytes.toString();
      else this.#sent.push({ atNs: Number(process.hrtime.bigint()), bytes });
      return Reflect.apply(write, socket, [bytes, ...rest]);
    };
    socket.push = (bytes: Buffer | null) => {
      // The parser of pg overwrites the buffers that it receives.
      if (bytes !== null) this.#received.push(Buffer.from(bytes));
      return push.call(socket, bytes);
    };
  }

  take(): Statement[] {
    for (const { atNs, bytes } of this.#sent.splice(0))
      readMessages(bytes, (type, body) => this.#readSent(type, body, atNs));

    const statements: Statement[] = [];
    const isOnOwnConnection = this.#startup?.includes('application_name\0nuthatch') ?? false;
    const rest = readMessages(Buffer.concat(this.#received), (type, body) => {
      if (type === 'D') this.#rows.update(body);
      if (type !== 'Z') return;
      const batch = this.#unanswered.shift() ?? [];
      const result = this.#rows.digest('base64');
      for (const one of batch) {
        statements.push({ ...one, result, transaction: this.#transaction, isOnOwnConnection });
        this.#transaction ??= one.text;
      }
      this.#rows = createHash('md5');
      if (body.toString() === 'I') this.#transaction = undefined;
    });
    this.#received = [rest];
    return statements;
  }

  /** Reads the messages Query, Parse, Bind and Sync. */
  #readSent(type: string, body: Buffer, atNs: number): void {
    const [first, second] = body.toString().split('\0', 2);
    if (type === 'Q') this.#batch.push({ atNs, text: first, key: first });
    if (type === 'P') {
      this.#prepared.set(first, second);
      this.#batch.push({ atNs, text: second, key: '' });
    }
    if (type === 'B') {
      const text = this.#prepared.get(second) ?? '';
      const values = body.subarray(Buffer.byteLength(first + second) + 2);
      // The message completes a statement that has just been parsed, or runs one that was prepared earlier.
      const last = this.#batch.at(-1);
      if (last?.key === '' && last.text === text) this.#batch.pop();
      this.#batch.push({ atNs, text, key: createHash('md5').update(text).update(values).digest('base64') });
    }
    if (type === 'Q' || type === 'S') this.#unanswered.push(this.#batch.splice(0));
  }
}

/** Returns the bytes of an incomplete message at the end. */
function readMessages(bytes: Buffer, onMessage: (type: string, body: Buffer) => void): Buffer {
  let at = 0;
  while (at + 5 <= bytes.length && at + 1 + bytes.readInt32BE(at + 1) <= bytes.length) {
    const end = at + 1 + bytes.readInt32BE(at + 1);
    onMessage(String.fromCharCode(bytes[at]), bytes.subarray(at + 5, end));
    at = end;
  }
  return bytes.subarray(at);
}
