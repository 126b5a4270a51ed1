/**
 * Decodes a logical replication stream in version 2 of the `pgoutput` format, and encodes the replies. See the chapters
 * "Streaming Replication Protocol" and "Logical Replication Message Formats" in PostgreSQL's manual.
 *
 *   keepalive   k  position(8) time(8) wantsReply(1)
 *   data        w  position(8) position(8) time(8)  type(1) body
 *   tuple       K|O|N  columns(2)  and for each column: n (null) | u (unchanged) | t length(4) text
 *
 * A large transaction arrives in parts while it is still running. Within a part, each body begins with a transaction ID.
 *
 * Only the values of key and look-up columns are converted to strings. A message is valid only until the next one arrives.
 */
import type { LogMessage, LogPositions } from '../database/log-messages.pure.js';

const BODY = 26;
const [KEEPALIVE, NEW_TUPLE, TEXT, UNCHANGED] = [...'kNtu'].map((letter) => letter.charCodeAt(0));

/** The position of each column in a tuple, and whether it belongs to the replica identity. */
type Columns = ReadonlyMap<string, { readonly index: number; readonly isKey: boolean }>;

export class PgOutputDecoder {
  /** All transactions can share these, because PostgreSQL describes a relation again whenever it uses another definition. */
  readonly #relations = new Map<number, Columns>();
  #xid = 0;
  #isInPart = false;

  /** Returns undefined for the messages that do not matter, such as those about types and origins. */
  decode(data: Buffer): LogMessage | undefined {
    if (data[0] === KEEPALIVE)
      return { kind: 'keepalive', lsn: data.readBigUInt64BE(1), wantsReply: data[17] === 1 };
    const type = String.fromCharCode(data[BODY - 1]);
    switch (type) {
      case 'B':
        this.#xid = data.readUInt32BE(BODY + 16);
        return { kind: 'begin', xid: this.#xid };
      case 'C':
        return { kind: 'commit', xid: this.#xid, lsn: data.readBigUInt64BE(BODY + 9) };
      case 'S':
        this.#isInPart = true;
        return { kind: 'begin', xid: data.readUInt32BE(BODY) };
      case 'E':
        this.#isInPart = false;
        return { kind: 'pause' };
      case 'c':
        return { kind: 'commit', xid: data.readUInt32BE(BODY), lsn: data.readBigUInt64BE(BODY + 13) };
      case 'A': {
        // If only a savepoint is rolled back, its rows are invalidated needlessly.
        const xid = data.readUInt32BE(BODY);
        return xid === data.readUInt32BE(BODY + 4) ? { kind: 'abort', xid } : undefined;
      }
      default:
        return this.#decodeChange(type, this.#isInPart ? data.subarray(4) : data);
    }
  }

  #decodeChange(type: string, data: Buffer): LogMessage | undefined {
    switch (type) {
      case 'I':
      case 'U':
      case 'D': {
        const relation = data.readUInt32BE(BODY);
        const columns = this.#relations.get(relation);
        return {
          kind: 'row',
          relation,
          isInsert: type === 'I',
          valuesOf(name) {
            const column = columns?.get(name);
            return column && (type === 'I' || column.isKey) ? valuesAt(data, column.index, true) : undefined;
          },
          newValuesOf(name) {
            const column = columns?.get(name);
            return column && valuesAt(data, column.index, false);
          },
        };
      }
      case 'R':
        this.#relations.set(data.readUInt32BE(BODY), columnsOf(data));
        return { kind: 'relation' };
      case 'T': {
        const length = data.readUInt32BE(BODY);
        return {
          kind: 'truncate',
          relations: Array.from({ length }, (_, i) => data.readUInt32BE(BODY + 5 + 4 * i)),
        };
      }
      case 'M': {
        const end = data.indexOf(0, BODY + 9);
        // Other programs can send large messages, but a mark is short.
        const content = data.toString('utf8', end + 5, end + 105);
        return { kind: 'message', prefix: data.toString('utf8', BODY + 9, end), content };
      }
      default:
        return undefined;
    }
  }
}

/** Encodes a standby status update. The time is left at 0, because PostgreSQL only displays it. */
export function encodeStatus({ received, confirmed }: LogPositions): Buffer {
  const data = Buffer.alloc(34);
  data.write('r');
  data.writeBigUInt64BE(received, 1);
  data.writeBigUInt64BE(confirmed, 9);
  data.writeBigUInt64BE(confirmed, 17);
  return data;
}

function columnsOf(data: Buffer): Columns {
  // The count follows the schema, the name and the kind of replica identity.
  let at = data.indexOf(0, data.indexOf(0, BODY + 4) + 1) + 2;
  const count = data.readUInt16BE(at);
  const columns = new Map<string, { index: number; isKey: boolean }>();
  at += 2;
  for (let index = 0; index < count; index++) {
    const end = data.indexOf(0, at + 1);
    columns.set(data.toString('utf8', at + 1, end), { index, isKey: (data[at] & 1) === 1 });
    at = end + 9;
  }
  return columns;
}

/**
 * Returns the values of a column in the tuples of a change, or undefined if the log lacks one. An update has an old tuple only if the
 * replica identity is FULL, or if one of its columns has changed or is stored out of line.
 */
function valuesAt(data: Buffer, column: number, includesOld: boolean): string[] | undefined {
  const values: string[] = [];
  for (let at = BODY + 4; at < data.length; ) {
    const isNew = data[at] === NEW_TUPLE;
    const hasOldValue = includesOld && isNew && at > BODY + 4;
    const count = data.readUInt16BE(at + 1);
    at += 3;
    for (let index = 0; index < count; index++) {
      const form = data[at++];
      const isWanted = index === column && (includesOld || isNew);
      if (isWanted && form === UNCHANGED && !hasOldValue) return undefined;
      if (form !== TEXT) continue;
      const end = at + 4 + data.readUInt32BE(at);
      if (isWanted) values.push(data.toString('utf8', at + 4, end));
      at = end;
    }
  }
  return values;
}
