import type { BulkDecoder, Reply } from '../../resp/index.js';
import type { Argument } from './command-encoder.js';
import type { ServerGreeting } from './connection-event.js';
import type { ConnectionOptions } from './connection-options.js';
import type { LateAnswer } from './pending-calls.js';
/**
 * The options of {@link Connection.call}. To avoid an allocation per call, create the object once and reuse it.
 *
 * @typeParam B The type to which bulk strings are decoded.
 * @typeParam R The type to which the call resolves.
 */
export interface CallOptions<B = Uint8Array, R = Reply<B>> {
    /** How long to wait for the reply, in milliseconds. Default: the connection's `deadlineMs`. */
    readonly deadlineMs?: number;
    /** Decodes each bulk string of the reply directly from the read buffer. By default, the bytes are copied. */
    readonly decode?: BulkDecoder<B>;
    /**
     * Converts the complete reply to the result of the call. The function runs as soon as the reply has been read, before
     * any later push message is handled. If it throws, the call is rejected with that error.
     */
    readonly take?: (reply: Reply<B>) => R;
}
/** Additional call options that the drivers use. */
export interface ConnectionCallOptions<B = Uint8Array, R = Reply<B>> extends CallOptions<B, R> {
    /**
     * Converts an error to a result. It works like `.catch()`, but avoids allocating a second promise when the call
     * succeeds.
     */
    readonly failed?: (error: unknown) => R | Promise<R>;
    /** Handles a reply that arrives after the deadline. By default, such a reply is discarded. */
    readonly late?: LateAnswer;
}
/**
 * The state of a {@link Connection}.
 *
 * - `'idle'`: Neither `connect()` nor `ready()` has been called yet.
 * - `'connecting'`: The socket is being opened, or the handshake is in progress.
 * - `'ready'`: Commands can be sent.
 * - `'waiting'`: The connection has failed, and is waiting before it reconnects.
 * - `'closed'`: `close()` has been called. This state is final.
 */
export type ConnectionState = 'idle' | 'connecting' | 'ready' | 'waiting' | 'closed';
/**
 * Sends a command without expecting a reply (see `Link.sendNow`). This is a function rather than a method, so that it
 * stays out of the public API of `Connection`.
 */
export declare let sendNow: (connection: Connection, args: readonly Argument[]) => void;
/** Reconnects if the topology now lists another node than the one that has answered (see node-check.ts). */
export declare let checkNodeAgain: (connection: Connection) => void;
/**
 * A pipelined RESP3 connection to one server, which reconnects automatically until you close it. It has no offline
 * queue, so a call is rejected immediately while the connection is down.
 *
 * @example
 * const connection = new Connection(parseRedisUrl('redis://localhost:6379'));
 * await connection.ready();
 * const value = await connection.call(['GET', 'greeting'], { decode: utf8Text });
 * connection.close();
 */
export declare class Connection {
    #private;
    /**
     * Creates the connection without connecting. Call `connect()` or `ready()` to connect.
     *
     * @param options The server's address, the credentials, and the limits of the connection.
     * @throws {ClientOptionsError} If any option is invalid.
     */
    constructor(options?: ConnectionOptions);
    /** The current state of the connection. */
    get state(): ConnectionState;
    /** The server information from the handshake, or `undefined` while the connection is not ready. */
    get server(): ServerGreeting | undefined;
    /** The number of calls in flight, including calls that have timed out but whose reply has not arrived yet. */
    get pendingCalls(): number;
    /** The total size of the commands in flight, in bytes. */
    get pendingBytes(): number;
    /**
     * How long the connection has been waiting for the server, in milliseconds. The time is measured from when the oldest
     * call was sent, and restarts whenever reply data arrives. The value is 0 when no call is in flight.
     */
    get silentMs(): number;
    /** Starts to connect in the background. Calling it again has no effect. */
    connect(): void;
    /**
     * Reconnects now instead of waiting for the backoff. Use this method when you know that the server is reachable
     * again. The method has no effect after an error that is not retryable, such as a wrong password.
     */
    hurry(): void;
    /**
     * Connects if necessary, and resolves as soon as commands can be sent.
     *
     * @throws {ClientError} Rejects with `CONNECT_FAILED` after `connectDeadlineMs`. If a retry is unlikely to help, it
     * rejects immediately with the code `AUTHENTICATION`, `UNSUPPORTED_SERVER`, `TLS_REFUSED`, `SETUP_REFUSED` or
     * `CLOSED`.
     */
    ready(): Promise<void>;
    /**
     * Sends a command and resolves to its reply. Commands from the same tick of the event loop are written together.
     *
     * @param args The command's name and arguments. They are copied immediately, so you may reuse them.
     * @param options The deadline, and how to decode the reply.
     * @throws {ReplyFailure} Rejects with this error if the server replies with an error.
     * @throws {ClientError} Rejects with the code `DEADLINE`, `NOT_CONNECTED`, `CONNECTION_LOST`, `OVERLOADED`,
     * `TOO_LARGE`, `ARGUMENT` or `CLOSED` if the command cannot be sent or gets no reply.
     */
    call<B = Uint8Array, R = Reply<B>>(args: readonly Argument[], options?: ConnectionCallOptions<B, R>): Promise<R>;
    /**
     * Subscribes to a Pub/Sub channel, whose messages are then passed to `onPush`. The subscription is not restored after
     * a reconnection.
     *
     * @param channel The name of the channel.
     * @param deadlineMs How long to wait for the confirmation, in milliseconds. Default: the connection's `deadlineMs`.
     * @throws {ClientError} Rejects with the same errors as `call`.
     */
    subscribe(channel: string, deadlineMs?: number): Promise<unknown>;
    /**
     * Closes the connection permanently. Calls in flight are rejected with `CLOSED`.
     *
     * @param lastCommand A command to send just before closing. The server does not reply to it.
     */
    close(lastCommand?: readonly Argument[]): void;
}
