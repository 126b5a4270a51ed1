/**
 * Splits bytes into replies, and decodes them.
 *
 * It does not use `src/resp`, because tests would then share its bugs. Frames are kept as bytes, so that the
 * replies of two servers can be compared byte by byte.
 */

/** A decoded reply. `type` is its first byte. A null reply has the value `null`. */
export interface Reply {
  readonly type: string;
  readonly value: string | null | readonly Reply[];
}

/** Splits a stream of replies into frames. */
export class FrameScanner {
  #pending: Buffer = Buffer.alloc(0);
  #chunks: Buffer[] = [];

  /** Adds received bytes, and returns the frames that are now complete. */
  feed(chunk: Buffer): Buffer[] {
    this.#chunks.push(chunk);
    // A large reply arrives in many chunks, which are joined only when the next frame may be complete.
    let bytes = this.#pending.length;
    for (const part of this.#chunks) bytes += part.length;
    if (bytes < this.#wanted) return [];
    this.#pending = Buffer.concat([this.#pending, ...this.#chunks]);
    this.#chunks = [];
    const frames: Buffer[] = [];
    let at = 0;
    for (;;) {
      const end = frameEnd(this.#pending, at);
      if (end < 0) {
        this.#wanted = -end - at;
        break;
      }
      frames.push(this.#pending.subarray(at, end));
      at = end;
    }
    this.#pending = this.#pending.subarray(at);
    return frames;
  }

  /** The bytes of an incomplete frame. */
  get rest(): Buffer {
    return Buffer.concat([this.#pending, ...this.#chunks]);
  }

  #wanted = 0;
}

/** Formats bytes as a string literal for error messages, and truncates them after `limit`. */
export function show(bytes: Buffer | string, limit = 400): string {
  const text = typeof bytes === 'string' ? bytes : bytes.toString('latin1');
  const cut = text.length > limit ? text.slice(0, limit) : text;
  let shown = '';
  for (const char of cut) {
    const code = char.charCodeAt(0);
    if (char === '\r') shown += '\\r';
    else if (char === '\n') shown += '\\n';
    else if (char === '"' || char === '\\') shown += `\\${char}`;
    else if (code < 32 || code > 126) shown += `\\x${code.toString(16).padStart(2, '0')}`;
    else shown += char;
  }
  return cut === text ? `"${shown}"` : `"${shown}"... (${text.length} bytes)`;
}

/** Decodes a complete frame. */
export function decode(frame: Buffer): Reply {
  const [reply, end] = decodeAt(frame, 0);
  if (end !== frame.length)
    throw new Error(`${frame.length - end} bytes are left after the reply ${show(frame)}`);
  return reply;
}

/** The values of a reply without their types: strings, null and arrays of them. */
export type Plain = string | null | readonly Plain[];

export function plain(reply: Reply): Plain {
  return Array.isArray(reply.value)
    ? reply.value.map((item: Reply) => plain(item))
    : (reply.value as string | null);
}

/** Encodes a request as clients do, as an array of bulk strings. */
export function encodeRequest(args: readonly (string | Buffer)[]): Buffer {
  const parts: Buffer[] = [Buffer.from(`*${args.length}\r\n`, 'latin1')];
  for (const arg of args) {
    const bytes = typeof arg === 'string' ? Buffer.from(arg, 'latin1') : arg;
    parts.push(Buffer.from(`$${bytes.length}\r\n`, 'latin1'), bytes, Buffer.from('\r\n', 'latin1'));
  }
  return Buffer.concat(parts);
}

/**
 * Returns the offset at which the frame that starts at `at` ends. If the frame is incomplete, the result is negative,
 * and its absolute value is the minimum size that the buffer must reach.
 */
function frameEnd(bytes: Buffer, at: number): number {
  const line = bytes.indexOf('\r\n', at, 'latin1');
  if (line < 0) return -(bytes.length + 1);
  let end = line + 2;
  const type = String.fromCharCode(bytes[at]);
  const head = bytes.toString('latin1', at + 1, line);
  switch (type) {
    case '+':
    case '-':
    case ':':
    case '_':
    case ',':
    case '#':
    case '(':
      return end;
    case '$':
    case '=':
    case '!': {
      const length = Number(head);
      if (length < 0) return end;
      end += length + 2;
      return end <= bytes.length ? end : -end;
    }
    case '*':
    case '~':
    case '>':
    case '%': {
      const count = Number(head) * (type === '%' ? 2 : 1);
      for (let i = 0; i < count; i++) {
        if (end >= bytes.length) return -(end + 1);
        end = frameEnd(bytes, end);
        if (end < 0) return end;
      }
      return end;
    }
    default:
      throw new Error(`These bytes do not start a RESP reply: ${show(bytes.subarray(at))}`);
  }
}

function decodeAt(bytes: Buffer, at: number): [Reply, number] {
  const line = bytes.indexOf('\r\n', at, 'latin1');
  const type = String.fromCharCode(bytes[at]);
  const head = bytes.toString('latin1', at + 1, line);
  let end = line + 2;
  if (type === '_') return [{ type, value: null }, end];
  if ('+-:,#('.includes(type)) return [{ type, value: head }, end];
  const count = Number(head);
  if (count < 0) return [{ type, value: null }, end];
  if ('$=!'.includes(type))
    return [{ type, value: bytes.toString('latin1', end, end + count) }, end + count + 2];
  const items: Reply[] = [];
  for (let i = type === '%' ? count * 2 : count; i > 0; i--) {
    const [item, next] = decodeAt(bytes, end);
    items.push(item);
    end = next;
  }
  return [{ type, value: items }, end];
}
