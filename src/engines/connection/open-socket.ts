/**
 * Opens a plain or TLS socket and converts its errors to `ClientError`. The socket reuses one buffer for all reads.
 * Once the socket has connected, it does not keep the process alive.
 */
import type { LookupAddress } from 'node:dns';
import { connect as connectPlain, isIP, type OnReadOpts, type Socket } from 'node:net';
import { connect as connectSecure, TLSSocket } from 'node:tls';
import { Block } from '../../base/index.js';
import { hostLookups, lookupOption } from '../../network/index.js';
import { ClientError } from '../errors/errors.js';
import type { TimeSource } from '../time/time-source.js';
import { isSocketPath, type ResolvedConnectionOptions } from './connection-options.js';
import { retryRoundsOf } from './retry-rounds.js';

const READ_BYTES = 64 * 1024;
const KEEP_ALIVE_MS = 10_000;

const resolving = new WeakSet<Socket>();

export interface SocketEvents {
  /** Called when the socket has connected and the TLS handshake, if any, is done. */
  onOpen(): void;
  /** Called with new data, which is in the first `end` bytes of `block`. The data is valid only during this call. */
  onData(block: Block, end: number): void;
  /** Called when the socket fails or closes. It may be called more than once. */
  onError(error: ClientError): void;
}

export type SocketOptions = Pick<ResolvedConnectionOptions, 'host' | 'port' | 'address' | 'tls'> & {
  readonly time?: TimeSource;
} & Partial<Pick<ResolvedConnectionOptions, 'announcement' | 'question'>>;

export function openSocket(options: SocketOptions, events: SocketEvents): Socket {
  const { host, port, address, tls, time } = options;
  // If a TLS socket of Deno 2.9 has had to try a second IP address, it reports reads without filling the buffer.
  const reusesBuffer = tls === undefined || !('deno' in process.versions);
  const common = {
    ...(isSocketPath(host) ? { path: host } : { host, port }),
    lookup: lookupOption((name) => lookUp(name, () => socket, time)),
    noDelay: true,
    keepAlive: true,
    keepAliveInitialDelay: KEEP_ALIVE_MS,
    ...(reusesBuffer && { onread: readsIntoOneBuffer(events) }),
  };
  // Server Name Indication allows only host names, not IP addresses.
  const name = tls?.servername ?? (isIP(host) === 0 && !isSocketPath(host) ? host : undefined);
  const secure = { ...common, ...tls, ...(name !== undefined && { servername: name }) };
  const socket: Socket = tls === undefined ? connectPlain(common) : connectSecure(secure);
  if (!reusesBuffer) socket.on('data', (chunk: Buffer) => events.onData(new Block(chunk), chunk.length));
  socket.once(tls === undefined ? 'connect' : 'secureConnect', events.onOpen);
  // Call `unref` only after the socket has connected. While connecting, Node.js may try another IP address and replace
  // the socket's handle.
  socket.once('connect', () => socket.unref());
  socket.on('error', (cause) => events.onError(socketError(socket, options, cause)));
  socket.once('close', () => {
    // Servers that run on Node.js send no TLS alert when they reject a certificate.
    const mayBeRejected = tls?.cert !== undefined && socket.bytesRead === 0;
    const hint = mayBeRejected ? ' It may have rejected the client certificate.' : '';
    events.onError(
      new ClientError('CONNECTION_LOST', `The server at ${address} closed the connection.${hint}`),
    );
  });
  return socket;
}

function readsIntoOneBuffer(events: SocketEvents): OnReadOpts {
  const block = new Block(Buffer.allocUnsafeSlow(READ_BYTES));
  return {
    buffer: block.bytes,
    callback: (length) => {
      events.onData(block, length);
      return true;
    },
  };
}

/**
 * A lookup cannot be cancelled, and can keep the process alive after the attempt to connect has ended. It therefore delays the
 * end of the current retry round (see retry-rounds.ts).
 */
async function lookUp(
  host: string,
  socketOf: () => Socket,
  time: TimeSource | undefined,
): Promise<LookupAddress[]> {
  const endRound = time && retryRoundsOf(time).prolong();
  const attempt = new AbortController();
  const addresses = hostLookups.lookUp(host, attempt.signal);
  // `net.connect` calls this function before it returns the socket.
  await undefined;
  const socket = socketOf().once('close', () => attempt.abort());
  resolving.add(socket);
  try {
    return await addresses;
  } finally {
    resolving.delete(socket);
    void hostLookups.settled(host).then(endRound);
  }
}

/** Returns true if the socket is still waiting for the addresses of its host. */
export function isResolving(socket: Socket): boolean {
  return resolving.has(socket);
}

/** Says which URL scheme turns TLS on if it is off, or off if it is on. */
export function otherScheme({ tls, announcement, question }: SocketOptions): string {
  const usesSentinel = announcement?.sentinelHosts !== undefined || question?.[0] === 'SENTINEL';
  const end = usesSentinel ? '+sentinel://' : '://';
  return tls === undefined ? `rediss${end} instead of redis${end}` : `redis${end} instead of rediss${end}`;
}

function socketError(socket: Socket, options: SocketOptions, cause: NodeJS.ErrnoException): ClientError {
  const { address, tls } = options;
  if (isRefusedCertificate(socket, cause)) {
    const remedy = cause.code === 'CERT_HAS_EXPIRED' ? 'Renew it.' : 'Check tls.ca and tls.servername.';
    const message = `The TLS certificate of ${address} was rejected (${cause.message}). ${remedy}`;
    return new ClientError('TLS_REFUSED', message, { cause });
  }
  if (alertOfCertificate.test(cause.code ?? '')) {
    const message = `The server at ${address} requires a client certificate, or rejected the one that was sent (${describe(cause)}). Check tls.cert and tls.key.`;
    return new ClientError('TLS_REFUSED', message, { cause });
  }
  if (cause.code === 'ERR_SSL_WRONG_VERSION_NUMBER') {
    const message = `The server at ${address} does not use TLS on this port (${describe(cause)}). Connect to its TLS port, or use ${otherScheme(options)}.`;
    return new ClientError('CONNECTION_LOST', message, { cause });
  }
  // On a TLS port, Redis and Valkey reset a connection without TLS before they have sent anything.
  const mayNeedTls = tls === undefined && cause.code === 'ECONNRESET' && socket.bytesRead === 0;
  const hint = mayNeedTls ? ` If the server requires TLS, use ${otherScheme(options)}.` : '';
  const message = `The connection to ${address} failed (${describe(cause)}).${hint}`;
  return new ClientError('CONNECTION_LOST', message, { cause });
}

/** Matches the TLS alerts with which a server rejects a missing or invalid client certificate. */
const alertOfCertificate = /ALERT_(CERTIFICATE_|BAD_CERTIFICATE|UNKNOWN_CA)/;

/** An undocumented property of Node.js sockets. */
interface Resettable {
  resetAndClosing: boolean;
}

/**
 * Resets the connection to an unresponsive server, so that the kernel discards unsent data. Otherwise, a value that is
 * still being sent could reach the server after a delete that was sent on the next connection.
 *
 * `socket.resetAndDestroy()` would wait for the pending writes, so this function does not call it. Instead, this
 * function sets the internal flag that `resetAndDestroy()` uses. If Node.js ignores the flag, the socket is closed
 * normally. TLS sockets, Unix sockets (which have no remote address) and sockets that are still connecting are always
 * closed normally.
 */
export function dropSocket(socket: Socket): void {
  if (!(socket instanceof TLSSocket) && !socket.connecting && socket.remoteAddress !== undefined) {
    (socket as Socket & Resettable).resetAndClosing = true;
  }
  socket.destroy();
}

/**
 * Returns true if the TCP connection is open but the server has not responded to the TLS handshake. This is how Redis
 * behaves on a port without TLS.
 */
export function isWithoutTls(socket: Socket): boolean {
  // Despite its declared type, `getCipher` returns nothing until a cipher has been negotiated.
  return socket instanceof TLSSocket && !socket.connecting && !socket.getCipher();
}

/**
 * Returns true if `cause` means that the server's certificate failed verification. Checking `authorizationError` is not
 * enough. That property is also set if `rejectUnauthorized` is false, and the socket may then fail for another reason.
 */
function isRefusedCertificate(socket: Socket, cause: NodeJS.ErrnoException): boolean {
  if (!(socket instanceof TLSSocket) || !socket.authorizationError) return false;
  return String(socket.authorizationError) === (cause.code ?? cause.message);
}

/**
 * Describes a socket error briefly. An AggregateError has no message of its own, so its parts are listed. For OpenSSL
 * errors, `reason` is used because it leaves out error numbers and source file names.
 */
function describe(cause: Error & { readonly reason?: unknown }): string {
  if (cause instanceof AggregateError) return cause.errors.map((each: Error) => each.message).join(', ');
  return typeof cause.reason === 'string' ? cause.reason : cause.message;
}
