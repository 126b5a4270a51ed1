/** A socket, plain or TLS, that reads into one buffer (`onread`). Once connected, it does not keep the process alive. */
import dns from 'node:dns';
import { connect as connectPlain, isIP, type LookupFunction, type Socket } from 'node:net';
import { connect as connectSecure, TLSSocket } from 'node:tls';
import { Block } from '../../base/index.js';
import { ClientError } from '../errors.js';
import type { TimeSource } from '../time.js';
import { isSocketPath, type ResolvedConnectionOptions } from './connection-options.js';
import { type RetryRounds, retryRoundsOf } from './retry-rounds.js';

const READ_BYTES = 64 * 1024;
const KEEP_ALIVE_MS = 10_000;

export interface SocketEvents {
  /** After the TLS handshake, if any. */
  opened(): void;
  /** `block` has `end` new bytes, valid during this call. */
  receive(block: Block, end: number): void;
  /** May be called more than once. */
  failed(error: ClientError): void;
}

export type SocketOptions = Pick<ResolvedConnectionOptions, 'host' | 'port' | 'address' | 'tls'> & {
  readonly time?: TimeSource;
};

export function openSocket(options: SocketOptions, events: SocketEvents): Socket {
  const block = new Block(Buffer.allocUnsafeSlow(READ_BYTES));
  const { host, port, address, tls, time } = options;
  const common = {
    ...(isSocketPath(host) ? { path: host } : { host, port }),
    ...(time !== undefined && { lookup: lookupWithin(retryRoundsOf(time)) }),
    noDelay: true,
    keepAlive: true,
    keepAliveInitialDelay: KEEP_ALIVE_MS,
    onread: {
      buffer: block.bytes,
      callback: (length: number): boolean => {
        events.receive(block, length);
        return true;
      },
    },
  };
  // SNI allows host names only.
  const name = tls?.servername ?? (isIP(host) === 0 && !isSocketPath(host) ? host : undefined);
  const secure = { ...common, ...tls, ...(name !== undefined && { servername: name }) };
  const socket = tls === undefined ? connectPlain(common) : connectSecure(secure);
  socket.once(tls === undefined ? 'connect' : 'secureConnect', events.opened);
  // Until then Node.js may replace the socket by one of another address family.
  socket.once('connect', () => socket.unref());
  socket.on('error', (cause) => events.failed(socketError(socket, address, cause)));
  socket.once('close', () => {
    events.failed(new ClientError('CONNECTION_LOST', `The server at ${address} closed the connection.`));
  });
  return socket;
}

/** A lookup cannot be cancelled, so it can keep the process alive for longer than its attempt to connect lasts. */
function lookupWithin(rounds: RetryRounds): LookupFunction {
  return (host, options, callback) => {
    const end = rounds.prolong();
    try {
      dns.lookup(host, options, (...result) => {
        end();
        callback(...result);
      });
    } catch (error) {
      end();
      throw error;
    }
  };
}

function socketError(socket: Socket, address: string, cause: Error): ClientError {
  if (isRefusedCertificate(socket, cause)) {
    const message = `The TLS certificate of ${address} was rejected (${cause.message}). Check tls.ca and tls.servername.`;
    return new ClientError('TLS_REFUSED', message, { cause });
  }
  if (alertOfCertificate.test((cause as NodeJS.ErrnoException).code ?? '')) {
    const message = `The server at ${address} requires a client certificate, or rejected the one that was sent (${words(cause)}). Check tls.cert and tls.key.`;
    return new ClientError('TLS_REFUSED', message, { cause });
  }
  if ((cause as NodeJS.ErrnoException).code === 'ERR_SSL_WRONG_VERSION_NUMBER') {
    const message = `The server at ${address} does not use TLS on this port (${words(cause)}). Connect to its TLS port, or use redis:// instead of rediss://.`;
    return new ClientError('CONNECTION_LOST', message, { cause });
  }
  return new ClientError('CONNECTION_LOST', `The connection to ${address} failed (${words(cause)}).`, {
    cause,
  });
}

/** TLS alerts of servers that check the certificates of clients. */
const alertOfCertificate = /ALERT_(CERTIFICATE_|BAD_CERTIFICATE|UNKNOWN_CA)/;

/** Internal to Node.js. */
interface Resettable {
  resetAndClosing: boolean;
}

/**
 * Closes the socket to a silent server so that the kernel drops unsent data. Otherwise a value that is still being sent
 * could arrive after a delete that used the next connection.
 *
 * `resetAndDestroy` would wait for these writes, so the flag that it sets is set here. Without support in Node.js the
 * socket is closed normally; so are sockets with TLS, Unix sockets (without a remote address), and sockets that are
 * connecting.
 */
export function dropSocket(socket: Socket): void {
  if (!(socket instanceof TLSSocket) && !socket.connecting && socket.remoteAddress !== undefined) {
    (socket as Socket & Resettable).resetAndClosing = true;
  }
  socket.destroy();
}

/** The server has taken the connection, and does not answer in TLS. Redis is silent at a port without TLS. */
export function isWithoutTls(socket: Socket): boolean {
  // Before it is agreed, there is no cipher, whatever the type says.
  return socket instanceof TLSSocket && !socket.connecting && !socket.getCipher();
}

/** With the check disabled, the socket has an authorizationError too, and may fail later for other reasons. */
function isRefusedCertificate(socket: Socket, cause: NodeJS.ErrnoException): boolean {
  if (!(socket instanceof TLSSocket) || !socket.authorizationError) return false;
  return String(socket.authorizationError) === (cause.code ?? cause.message);
}

/** An AggregateError has no message of its own. OpenSSL's `reason` is without numbers and file names. */
function words(cause: Error & { readonly reason?: unknown }): string {
  if (cause instanceof AggregateError) return cause.errors.map((each: Error) => each.message).join(', ');
  return typeof cause.reason === 'string' ? cause.reason : cause.message;
}
