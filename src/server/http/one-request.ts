/**
 * Serves one HTTP request on a connection, and then closes it.
 *
 * The server of node:http is not used, because it parses all pipelined requests that have arrived before it returns to
 * the event loop, and cannot be stopped in between. Here, a connection gets one reply whatever it sends, so clients
 * never wait for more than a few requests.
 */
import { STATUS_CODES } from 'node:http';
import type { Socket } from 'node:net';

const MAX_HEAD_BYTES = 16 * 1024;
/** What follows the head is discarded up to this size, because closing with unread data would reset the connection. */
const MAX_READ_BYTES = 64 * 1024;
/** No connection stays open for longer than this. */
const TIMEOUT_MS = 10_000;
const REQUEST_LINE = /^([A-Z-]+) (\S+) HTTP\/1\.[01]\r?$/;

export interface Reply {
  readonly status: number;
  readonly body: string;
  /** The media type of the body. The default is plain text. */
  readonly type?: string;
}

/** The socket must allow half-open connections, since a client may end its side before the reply is ready. */
export function serveOneRequest(socket: Socket, replyTo: (path: string) => Promise<Reply>): void {
  const timer = setTimeout(() => socket.destroy(), TIMEOUT_MS).unref();
  let head: string | undefined = '';
  const send = (reply: Reply, hasBody = true): void => {
    if (socket.writable) socket.end(headOf(reply) + (hasBody ? reply.body : ''));
  };
  socket.on('close', () => clearTimeout(timer)).on('error', () => {});
  socket.on('end', () => head === undefined || socket.destroy());
  socket.on('data', (chunk: Buffer) => {
    if (socket.bytesRead >= MAX_READ_BYTES) socket.pause();
    if (head === undefined) return;
    head += chunk.toString('latin1', 0, MAX_HEAD_BYTES - head.length);
    const request = parse(head);
    if (request === undefined) return;
    head = undefined;
    if ('status' in request) send(request);
    else void replyTo(request.path).then((reply) => send(reply, request.method === 'GET'));
  });
}

/** Returns the request, or the reply that refuses it, or undefined if more must arrive. No header affects a reply. */
function parse(head: string): { method: string; path: string } | Reply | undefined {
  const lineEnd = head.indexOf('\n');
  if (lineEnd >= 0) {
    const [, method, target] = REQUEST_LINE.exec(head.slice(0, lineEnd)) ?? [];
    if (method === undefined) return { status: 400, body: 'This port speaks HTTP/1.1.\n' };
    if (method !== 'GET' && method !== 'HEAD') return { status: 405, body: 'Use GET or HEAD.\n' };
    if (/\n\r?\n/.test(head)) return { method, path: target.split('?', 1)[0].replace(/\/$/, '') };
  }
  // A client that begins with a TLS handshake would otherwise wait for the timeout.
  if (!/^[A-Z]/.test(head)) return { status: 400, body: 'This port speaks HTTP/1.1, without TLS.\n' };
  if (head.length < MAX_HEAD_BYTES) return undefined;
  return { status: 431, body: `The headers of a request must not exceed ${MAX_HEAD_BYTES} bytes.\n` };
}

function headOf({ status, body, type = 'text/plain; charset=utf-8' }: Reply): string {
  return [
    `HTTP/1.1 ${status} ${STATUS_CODES[status]}`,
    `content-type: ${type}`,
    `content-length: ${Buffer.byteLength(body)}`,
    'cache-control: no-store',
    'allow: GET, HEAD',
    'connection: close',
    '\r\n',
  ].join('\r\n');
}
