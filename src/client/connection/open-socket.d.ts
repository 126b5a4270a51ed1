import { type Socket } from 'node:net';
import { Block } from '../../base/index.js';
import { ClientError } from '../errors.js';
import type { TimeSource } from '../time.js';
import { type ResolvedConnectionOptions } from './connection-options.js';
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
};
export declare function openSocket(options: SocketOptions, events: SocketEvents): Socket;
/**
 * Resets the connection to an unresponsive server, so that the kernel discards unsent data. Otherwise, a value that is
 * still being sent could reach the server after a delete that was sent on the next connection.
 *
 * `socket.resetAndDestroy()` would wait for the pending writes, so this function does not call it. Instead, this
 * function sets the internal flag that `resetAndDestroy()` uses. If Node.js ignores the flag, the socket is closed
 * normally. TLS sockets, Unix sockets (which have no remote address) and sockets that are still connecting are always
 * closed normally.
 */
export declare function dropSocket(socket: Socket): void;
/**
 * Returns true if the TCP connection is open but the server has not responded to the TLS handshake. This is how Redis
 * behaves on a port without TLS.
 */
export declare function isWithoutTls(socket: Socket): boolean;
