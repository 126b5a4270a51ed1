/** The error classes of the client, the table of error codes, and the classification of the server's error replies. */
interface ErrorKind {
    readonly retryable: boolean;
    readonly meaning: string;
}
/**
 * All error codes of the client. Each entry says what the code means, and whether errors with that code are `retryable`
 * by default.
 *
 * @example
 * clientErrors.DEADLINE; // { retryable: true, meaning: 'The server did not answer within the deadline.' }
 */
export declare const clientErrors: Readonly<{
    OPTIONS: ErrorKind;
    ARGUMENT: ErrorKind;
    DEADLINE: ErrorKind;
    OVERLOADED: ErrorKind;
    NOT_CONNECTED: ErrorKind;
    CONNECT_FAILED: ErrorKind;
    CONNECTION_LOST: ErrorKind;
    UNRESPONSIVE: ErrorKind;
    PROTOCOL: ErrorKind;
    NODE_DOWN: ErrorKind;
    TOO_LARGE: ErrorKind;
    CLOSED: ErrorKind;
    AUTHENTICATION: ErrorKind;
    UNSUPPORTED_SERVER: ErrorKind;
    TLS_REFUSED: ErrorKind;
    SETUP_REFUSED: ErrorKind;
    REPLY: ErrorKind;
    VALUE: ErrorKind;
    NO_LEASE: ErrorKind;
    LOAD_FAILED: ErrorKind;
    LOAD_TIMEOUT: ErrorKind;
    LOAD_CYCLE: ErrorKind;
    LOAD_SHED: ErrorKind;
    INVALIDATION_PENDING: ErrorKind;
    KEYS_FAILED: ErrorKind;
}>;
/** The `code` of a {@link ClientError}. {@link clientErrors} describes each code. */
export type ClientErrorCode = keyof typeof clientErrors;
/** The optional properties of a new {@link ClientError}. */
export interface ClientErrorDetails {
    /** The error that caused this one. */
    readonly cause?: unknown;
    /** Whether the server may have executed the command. Default: `false`. */
    readonly mayHaveRun?: boolean;
    /** Whether the same call may succeed later. Default: the entry for the code in {@link clientErrors}. */
    readonly retryable?: boolean;
    /** The HTTP status of the error that caused this one. */
    readonly status?: number | undefined;
    /** The same, if that error had a `statusCode`. */
    readonly statusCode?: number | undefined;
}
/**
 * The base class of all errors that the client creates. Use `code` to tell errors apart, because the wording of
 * messages may change. If another error caused this one, it is available as `cause`.
 *
 * @example
 * try {
 *   await cache.increment('visits');
 * } catch (error) {
 *   const isSafeToRetry = error instanceof ClientError && error.retryable && !error.mayHaveRun;
 * }
 */
export declare class ClientError extends Error {
    readonly name: string;
    /** The kind of error, such as `'DEADLINE'`. */
    readonly code: ClientErrorCode;
    /** True if the same call may succeed later. */
    readonly retryable: boolean;
    /**
     * True if the server may have executed the command, in which case a retry could execute it twice. False if the
     * server has certainly not executed any part of it.
     */
    readonly mayHaveRun: boolean;
    /** For `LOAD_FAILED` and `KEYS_FAILED`, the HTTP status of the loader's error, if it had one. */
    readonly status?: number;
    /** The same as `status`, if the loader's error had a `statusCode` or was an `HttpException` of NestJS. */
    readonly statusCode?: number;
    /**
     * It is `false` if the error has a `statusCode`. As in the package http-errors, this tells a web framework to respond with
     * the status, but not with the message, which names the key.
     */
    readonly expose?: false;
    /**
     * @param code The kind of error.
     * @param message A description for people. Control characters in it are escaped.
     * @param details The cause, and values for `retryable`, `mayHaveRun`, `status` and `statusCode`.
     */
    constructor(code: ClientErrorCode, message: string, details?: ClientErrorDetails);
}
/**
 * Escapes characters that could forge a line in a log or control a terminal. This is necessary because messages contain
 * keys, and keys may come from the application's users.
 */
export declare function printable(message: string): string;
/**
 * Reports invalid options, with the code `OPTIONS`. One error lists all the mistakes that were found.
 *
 * @example
 * try {
 *   createCache({ url: 'redis://localhost', jitter: 2 });
 * } catch (error) {
 *   if (error instanceof ClientOptionsError) console.log(error.problems);
 *   // ['jitter must be a number from 0 to 0.9, but is 2.']
 * }
 */
export declare class ClientOptionsError extends ClientError {
    readonly name = "ClientOptionsError";
    /** A description of each mistake. */
    readonly problems: readonly string[];
    constructor(problems: readonly string[]);
}
/**
 * Reports that a loader was not run, in order to protect the database. The code is `LOAD_SHED`. This error occurs only
 * while the loader group is at its concurrency limit. The load is rejected if the group's queue is full, or if the load
 * has waited in the queue for `maxQueuedMs`.
 *
 * @example
 * try {
 *   return await cache.getOrLoad(key, loader);
 * } catch (error) {
 *   if (error instanceof LoadShed) return new Response('Try again later', { status: 503 });
 *   throw error;
 * }
 */
export declare class LoadShed extends ClientError {
    readonly name = "LoadShed";
    /** The name of the loader group that rejected the load. */
    readonly group: string;
    /**
     * @param group The name of the loader group.
     * @param why The reason, as a clause that can follow the word "because".
     */
    constructor(group: string, why: string);
}
/**
 * Reports that the server did not acknowledge an invalidation in time, so readers may still get the stale value. The
 * code is `INVALIDATION_PENDING`. The client keeps retrying in the background, unless the message says otherwise. Set
 * `allowPending` if the call should resolve instead.
 */
export declare class InvalidationPending extends ClientError {
    readonly name = "InvalidationPending";
    /** The key whose invalidation has not been acknowledged. */
    readonly key: string;
    /**
     * @param key The key that was to be invalidated.
     * @param afterMs How long the call waited, in milliseconds.
     * @param cause The error of the last attempt, if there was one.
     */
    constructor(key: string, afterMs: number, cause: unknown);
}
/**
 * Reports that the server replied to a command with an error. The code is `REPLY`, or `TOO_LARGE` if the server
 * rejected a key as too long. `retryable` and `mayHaveRun` are derived from `replyCode`.
 *
 * @example
 * cache.on('cacheError', ({ error }) => {
 *   if (error instanceof ReplyFailure && error.replyCode === 'OOM') console.warn('The cache server is full.');
 * });
 */
export declare class ReplyFailure extends ClientError {
    readonly name = "ReplyFailure";
    /** The server's complete error reply, such as "WRONGTYPE Operation against ...". */
    readonly reply: string;
    /**
     * The first word of the reply, such as "MOVED". If a command inside a Lua script failed, this is the error code of
     * that command. If the user may not run that command, it is "NOPERM".
     */
    readonly replyCode: string;
    /**
     * @param command The name of the command that failed.
     * @param reply The server's error reply.
     * @param replyCode The first word of the reply.
     */
    constructor(command: string, reply: string, replyCode: string);
}
/**
 * Returns true if the error means that the server did not reply. After such an error, the next call would probably fail
 * too.
 */
export declare function isUnanswered(error: unknown): boolean;
/** Returns true if the server's access control list (ACL) does not allow the request. */
export declare function isDenied(error: unknown): error is ReplyFailure;
export declare function isOutOfMemory(error: unknown): boolean;
/** Returns true if a cluster node has refused a fill, because it may not write at the moment. */
export declare function isCutOff(error: unknown): boolean;
/** Returns true if a cluster node has executed a write, but could not acknowledge it. */
export declare function isUncertain(error: unknown): boolean;
export declare function isUnknownCommand(error: unknown): boolean;
export {};
