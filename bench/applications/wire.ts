/**
 * Records the statements that a process sends to PostgreSQL, from the bytes on its sockets.
 *
 * A proxy would add to the latency of each statement. This only keeps the buffers, and decodes them when it is asked to,
 * which is while no CPU time is measured.
 */
import { createHash } from 'node:crypto';
import { Socket } from 'node:net';

/** One round trip, which ends with the message ReadyForQuery. */
export interface Statement {
  /** The time of sending, on a clock that all processes share. */
  readonly atNs: number;
  readonly text: string;
  /** The hash of the text and the values. */
  readonly key: string;
  /** The hash of the rows. */
  readonly result: string;
  /** The text of the statement that has begun its transaction. */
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

class Recording {
  /** The first message, which has the name of the application. */
  #startup: string | undefined;
  /** pg writes only whole messages. */
  #sent: { atNs: number; bytes: Buffer }[] = [];
  #received: Buffer[] = [];
  /** The first entry stands for the startup. */
  readonly #unanswered: Pick<Statement, 'atNs' | 'text' | 'key'>[] = [{ atNs: 0, text: '', key: '' }];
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
    let [text, request] = ['', createHash('md5')];
    for (const { atNs, bytes } of this.#sent.splice(0))
      readMessages(bytes, (type, body) => {
        request.update(body);
        // These are the messages Query, Parse and Sync.
        if (type === 'Q' || type === 'P') text = body.toString().split('\0')[type === 'Q' ? 0 : 1];
        if (type !== 'Q' && type !== 'S') return;
        this.#unanswered.push({ atNs, text, key: request.digest('base64') });
        [text, request] = ['', createHash('md5')];
      });

    const statements: Statement[] = [];
    const isOnOwnConnection = this.#startup?.includes('application_name\0nuthatch') ?? false;
    const rest = readMessages(Buffer.concat(this.#received), (type, body) => {
      if (type === 'D') this.#rows.update(body);
      if (type !== 'Z') return;
      const sent = this.#unanswered.shift();
      const result = this.#rows.digest('base64');
      if (sent?.atNs) statements.push({ ...sent, result, transaction: this.#transaction, isOnOwnConnection });
      this.#rows = createHash('md5');
      this.#transaction = body.toString() === 'I' ? undefined : (this.#transaction ?? sent?.text);
    });
    this.#received = [rest];
    return statements;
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
