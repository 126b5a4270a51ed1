import { type ConnectionOptions as TlsConnectionOptions } from 'node:tls';
import { type RandomSource } from '../../base/index.js';
import { type Reply, type ReplyLimits } from '../../resp/index.js';
import { type TimeSource } from '../time.js';
import type { Argument } from './command-encoder.js';
import type { Connection } from './connection.js';
import type { ConnectionEvent } from './connection-event.js';
import type { Endpoint, ServerPlace } from './endpoint.js';
import type { TranslateAddress } from './nat-map.js';
/**
 * The TLS options of a connection. They are a subset of the options of `tls.connect` in Node.js.
 *
 * @example
 * createCache({ url: 'rediss://cache.example.com', connection: { tls: { ca: readFileSync('ca.pem') } } });
 */
export type TlsOptions = Pick<TlsConnectionOptions, 'ca' | 'cert' | 'key' | 'passphrase' | 'servername' | 'rejectUnauthorized' | 'minVersion' | 'checkServerIdentity'>;
/**
 * A function that returns the password for each new connection. Use it for credentials that expire, such as IAM tokens.
 *
 * @example
 * createCache({ url: 'rediss://app@cache.example.com', connection: { password: () => fetchToken() } });
 */
export type PasswordSource = () => string | Promise<string>;
/** The address of a server and the credentials for it. These are the settings that a URL can contain. */
export interface ServerAddress {
    /** A host name, an IP address, or the absolute path of a Unix socket. Default: `'127.0.0.1'`. */
    host?: string;
    /** The TCP port. Default: `6379`. */
    port?: number;
    /** The user to log in as. If you set it, you must also set a password. Default: `'default'`. */
    username?: string;
    /** The password. By default, the client does not log in. */
    password?: string;
    /** The number of the database to select. Default: `0`. */
    database?: number;
    /**
     * Set this to `true` or to an object with TLS options to enable TLS. The server's certificate is verified unless
     * `rejectUnauthorized` is `false`. Default: `false`.
     */
    tls?: boolean | TlsOptions;
}
/** The options of a {@link Connection}. */
export interface ConnectionOptions extends Omit<ServerAddress, 'password'> {
    /**
     * The password, or a function that returns it. The function may be async. The function is called for every attempt to
     * connect, and the time that it takes counts towards `connectDeadlineMs`. By default, the client does not log in.
     */
    password?: string | PasswordSource;
    /**
     * An object that tracks which server is the primary, such as a `SentinelGroup`. It lets the connection switch to the
     * new primary after a failover. All connections to the same primary should share one endpoint. Default: none.
     */
    endpoint?: Endpoint;
    /**
     * A cache sets this option if the server's address comes from a cluster or a Sentinel. `translate` applies the cache's
     * `natMap`, and `seedHost` is the host through which the cache found the cluster. `node` identifies the cluster
     * node that must answer. Default: none.
     */
    announcement?: {
        readonly translate: TranslateAddress | undefined;
        readonly seedHost?: string | undefined;
        readonly node?: {
            /** Returns the id of the node, or undefined while the topology does not list it. */
            id(): string | undefined;
            /** The command that asks a server for its id. */
            readonly command: readonly string[];
            /** Returns the ids of the nodes that the server stands for, given its reply. Only a proxy has more than one. */
            idsIn(reply: string): readonly string[];
        };
    };
    /** The name of the connection in `CLIENT LIST`. It must be printable ASCII without spaces. Default: none. */
    clientName?: string;
    /**
     * Commands that are sent after every connect and reconnect, before any call. If the server rejects one of them, the
     * attempt to connect fails. Default: none.
     */
    setup?: readonly (readonly Argument[])[];
    /**
     * Commands that are sent after the `setup` commands. If one of them fails, the error reply is ignored. Default: none.
     */
    optionalSetup?: readonly (readonly Argument[])[];
    /**
     * An extra command that is pipelined with the handshake to save a round trip. Its reply or error is available as
     * `connection.server.answer`. Default: none.
     */
    question?: readonly Argument[];
    /**
     * An existing connection whose socket this connection should reuse. If the existing connection is ready, `connect()`
     * takes over its socket and then closes the old connection. Both connections must have the same options, except for
     * the setup commands and the callbacks. Default: none.
     */
    predecessor?: Connection;
    /**
     * How long a call waits for its reply, in milliseconds. A call can override this with its own deadline. Default:
     * `200`.
     */
    deadlineMs?: number;
    /**
     * How long an attempt to connect may take, in milliseconds, including TLS and login. This is also the timeout of
     * `ready()`. Default: `2000`.
     */
    connectDeadlineMs?: number;
    /**
     * The client reconnects if the server sends no reply for this many milliseconds while a command is in flight. If the
     * oldest command has a longer deadline, that deadline applies instead. Default: `1000`.
     */
    maxSilenceMs?: number;
    /**
     * The maximum number of commands in flight. A command that has timed out still counts towards this limit until its
     * reply arrives. Default: `65536`.
     */
    maxPendingCalls?: number;
    /** The maximum total size of the commands in flight, in bytes. No single command can be larger. Default: 64 MiB. */
    maxPendingBytes?: number;
    /**
     * The longest delay before the first attempt to reconnect, in milliseconds. The actual delay is a random value up to
     * this limit. The limit doubles after each failure. Default: `50`.
     */
    firstRetryMs?: number;
    /** The longest delay between any two attempts to reconnect, in milliseconds. Default: `2000`. */
    maxRetryMs?: number;
    /**
     * The longest delay before reconnecting after a non-retryable error, such as a wrong password. The actual delay is
     * random, between half of this value and the full value. The unit is milliseconds. Default: `30000`.
     */
    refusedRetryMs?: number;
    /** The limits that the server's replies must stay within. Default: the limits of the RESP parser. */
    replyLimits?: ReplyLimits;
    /**
     * Called for each RESP3 push message. The argument is an array that holds the kind of the message and then its
     * content. Strings are decoded as UTF-8. Pushes and replies are handled in the order in which the server sent them.
     * If this function throws, the client reconnects. By default, push messages are ignored.
     */
    onPush?: (items: Reply<string>[]) => void;
    /**
     * Called after the socket has connected and before the handshake. It is also called when a Sentinel has reported the
     * server's address. The function must not throw.
     */
    onReached?: () => void;
    /**
     * Called when the connection becomes ready, breaks or is closed. If the event causes calls to be rejected, this
     * function runs before their callers see the rejection. The function must not throw.
     */
    onEvent?: (event: ConnectionEvent) => void;
    /** The clock and timers to use. Default: the real ones. */
    time?: TimeSource;
    /** The source of randomness for the delays between attempts. Default: a randomly seeded generator. */
    random?: RandomSource;
}
type Optional = 'password' | 'clientName' | 'random' | 'endpoint' | 'announcement' | 'question' | 'predecessor';
type CheckedOptions = Required<Omit<ConnectionOptions, Optional>> & {
    password: string | PasswordSource | undefined;
    endpoint: Endpoint | undefined;
    announcement: ConnectionOptions['announcement'];
    question: readonly Argument[] | undefined;
    predecessor: Connection | undefined;
    clientName: string | undefined;
    random: RandomSource | undefined;
};
export type ResolvedConnectionOptions = Readonly<Omit<CheckedOptions, 'tls' | 'random'> & {
    random: RandomSource;
    /** The server's address as it appears in error messages. */
    address: string;
    /** The options for `tls.connect`, or `undefined` for a plain connection. */
    tls: TlsConnectionOptions | undefined;
}>;
export declare const connectionDefaults: Readonly<CheckedOptions>;
/**
 * Validates the options and applies their defaults.
 *
 * @throws {ClientOptionsError} If any option is invalid.
 */
export declare function resolveConnectionOptions(options?: ConnectionOptions): ResolvedConnectionOptions;
/** Returns a copy of the options with the address replaced by the one that the endpoint found. */
export declare function optionsAt(options: ResolvedConnectionOptions, { host, port }: ServerPlace): ResolvedConnectionOptions;
/** Formats an address for messages, such as "10.0.0.1:6379", "[::1]:6379" or "/run/redis.sock". */
export declare function formatAddress(host: string, port: number): string;
export declare function isSocketPath(host: string): boolean;
export {};
