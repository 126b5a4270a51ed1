/**
 * A connection to one server. The connection reconnects automatically until it is closed. Each socket is handled by a
 * `Link` (pipelined-link.ts), and the connection creates a new link whenever the current one fails.
 *
 *            connect()            handshake done
 *   idle ─────────────> connecting ──────────> ready
 *                        ^      │                │
 *         backoff elapsed│      │failed          │socket lost, server silent, protocol error, or primary moved
 *                        │      v                v
 *                        └──── waiting <─────────┘            any state ──close()──> closed
 *
 * - There is no offline queue. If the connection is not ready, calls are rejected immediately. Only `ready()` waits for
 *   the connection.
 * - The delay before a reconnection is random, and its upper limit doubles with each failure. The limit is reset only
 *   after the connection has been ready for STABLE_MS, because a server may complete the handshake and then hang up.
 * - The process stays alive while a call or `ready()` is pending. An idle connection or a backoff timer does not keep
 *   it alive, but an attempt to connect does, until its deadline. If an attempt takes a long time to fail, the retry is
 *   therefore scheduled to run at the same time as the retries of other connections. The process can exit between these
 *   rounds of retries (see retry-rounds.ts).
 * - Time during which the event loop is blocked does not count against `connectDeadlineMs`.
 */
import { Backoff } from '../../base/index.js';
import { ClientError } from '../errors.js';
import { responsiveTimer } from '../responsive-time.js';
import { SharedWait } from '../shared-wait.js';
import { realQueueMicrotask } from '../time.js';
import { optionsForAttempt } from './announced-address.js';
import { optionsAt, resolveConnectionOptions } from './connection-options.js';
import { greet, setUp } from './handshake.js';
import { wrongNodeError } from './node-check.js';
import { Link } from './pipelined-link.js';
import { retryRoundsOf } from './retry-rounds.js';
const noOptions = Object.freeze({});
/** The backoff is reset once the connection has been ready for this long. */
const STABLE_MS = 5_000;
/**
 * If an attempt to connect fails within this time, its retry needs no retry round, because such short attempts rarely
 * overlap.
 */
const SLOW_ATTEMPT_MS = 100;
/**
 * Sends a command without expecting a reply (see `Link.sendNow`). This is a function rather than a method, so that it
 * stays out of the public API of `Connection`.
 */
export let sendNow;
/** Reconnects if the topology now lists another node than the one that has answered (see node-check.ts). */
export let checkNodeAgain;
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
export class Connection {
    static {
        sendNow = (connection, args) => connection.#readyLink?.sendNow(args);
        checkNodeAgain = (connection) => connection.#checkNodeAgain();
    }
    #options;
    #address;
    #backoff;
    #refusedBackoff;
    #owner;
    #state = 'idle';
    #server;
    /** The ids with which a cluster node has identified itself on `#readyLink`. */
    #nodeIds = [];
    /** The current link, which may still be connecting. */
    #link;
    /** The current link, once it has completed the handshake. It is `undefined` in every state but 'ready'. */
    #readyLink;
    /** The error with which calls are rejected while the connection is not ready. */
    #unavailableError;
    #timer;
    #readySinceMs = 0;
    #attemptStartMs = 0;
    /** Tells `RetryRounds` that the current attempt is over. It is set only if the attempt belongs to a round. */
    #leaveRound;
    /** The value of `endpoint.moves` when the current link was created. */
    #endpointMoves = 0;
    #readiness;
    /**
     * Creates the connection without connecting. Call `connect()` or `ready()` to connect.
     *
     * @param options The server's address, the credentials, and the limits of the connection.
     * @throws {ClientOptionsError} If any option is invalid.
     */
    constructor(options = {}) {
        const all = resolveConnectionOptions(options);
        const { firstRetryMs, maxRetryMs, refusedRetryMs, random } = all;
        this.#options = all;
        this.#address = all.address;
        this.#backoff = new Backoff({ firstMs: firstRetryMs, maxMs: maxRetryMs, jitter: 'full' }, random);
        this.#refusedBackoff = new Backoff({ firstMs: refusedRetryMs, maxMs: refusedRetryMs, jitter: 'equal' }, random);
        this.#owner = {
            onOpen: (link) => {
                all.onReached();
                greet(link, link.options, (server, nodeIds) => this.#onGreeted(link, server, nodeIds));
            },
            onPush: all.onPush,
            onErrorReply: (link, failure) => this.#onErrorReply(link, failure),
            onFailure: (link, error) => this.#onFailure(link, error),
        };
        const late = () => this.#readyTimeoutError();
        this.#readiness = new SharedWait({ time: all.time, ms: all.connectDeadlineMs, createError: late });
        this.#unavailableError = notConnected(`Not connected to ${this.#address}. Call connect() or ready() first.`);
    }
    /** The current state of the connection. */
    get state() {
        return this.#state;
    }
    /** The server information from the handshake, or `undefined` while the connection is not ready. */
    get server() {
        return this.#server;
    }
    /** The number of calls in flight, including calls that have timed out but whose reply has not arrived yet. */
    get pendingCalls() {
        return this.#readyLink?.pendingCalls ?? 0;
    }
    /** The total size of the commands in flight, in bytes. */
    get pendingBytes() {
        return this.#readyLink?.pendingBytes ?? 0;
    }
    /**
     * How long the connection has been waiting for the server, in milliseconds. The time is measured from when the oldest
     * call was sent, and restarts whenever reply data arrives. The value is 0 when no call is in flight.
     */
    get silentMs() {
        return this.#readyLink?.silentMs() ?? 0;
    }
    /** Starts to connect in the background. Calling it again has no effect. */
    connect() {
        if (this.#state !== 'idle')
            return;
        const { endpoint, predecessor } = this.#options;
        endpoint?.add(this.#renew);
        if (predecessor?.state === 'ready')
            this.#takeOver(predecessor);
        else
            this.#attempt();
    }
    /**
     * Reconnects now instead of waiting for the backoff. Use this method when you know that the server is reachable
     * again. The method has no effect after an error that is not retryable, such as a wrong password.
     */
    hurry() {
        if (this.#state !== 'waiting' || !isRetryable(this.#unavailableError.cause))
            return;
        this.#timer?.cancel();
        this.#attempt();
    }
    /**
     * Connects if necessary, and resolves as soon as commands can be sent.
     *
     * @throws {ClientError} Rejects with `CONNECT_FAILED` after `connectDeadlineMs`. If a retry is unlikely to help, it
     * rejects immediately with the code `AUTHENTICATION`, `UNSUPPORTED_SERVER`, `TLS_REFUSED`, `SETUP_REFUSED` or
     * `CLOSED`.
     */
    ready() {
        if (this.#state === 'ready')
            return Promise.resolve();
        if (this.#state === 'closed')
            return Promise.reject(this.#unavailableError);
        if (this.#state === 'waiting' && !isRetryable(this.#unavailableError.cause)) {
            return Promise.reject(this.#unavailableError.cause);
        }
        this.connect();
        return this.#readiness.promise;
    }
    /**
     * Sends a command and resolves to its reply. Commands from the same tick of the event loop are written together.
     *
     * @param args The command's name and arguments. They are copied immediately, so you may reuse them.
     * @param options The deadline, and how to decode the reply.
     * @throws {ReplyFailure} Rejects with this error if the server replies with an error.
     * @throws {ClientError} Rejects with the code `DEADLINE`, `NOT_CONNECTED`, `CONNECTION_LOST`, `OVERLOADED`,
     * `TOO_LARGE`, `ARGUMENT` or `CLOSED` if the command cannot be sent or gets no reply.
     */
    call(args, options) {
        const link = this.#readyLink;
        if (link === undefined)
            return failure(this.#unavailableError, options);
        if (isForbidden(args))
            return failure(forbiddenCommand(args), options);
        const promise = new Promise(capture);
        link.send(args, (options ?? noOptions), newestResolve, newestReject);
        return promise;
    }
    /**
     * Subscribes to a Pub/Sub channel, whose messages are then passed to `onPush`. The subscription is not restored after
     * a reconnection.
     *
     * @param channel The name of the channel.
     * @param deadlineMs How long to wait for the confirmation, in milliseconds. Default: the connection's `deadlineMs`.
     * @throws {ClientError} Rejects with the same errors as `call`.
     */
    subscribe(channel, deadlineMs) {
        const link = this.#readyLink;
        if (link === undefined)
            return Promise.reject(this.#unavailableError);
        return new Promise((resolve, reject) => {
            link.send(['SUBSCRIBE', channel], { deadlineMs, pushKind: 'subscribe' }, resolve, reject);
        });
    }
    /**
     * Closes the connection permanently. Calls in flight are rejected with `CLOSED`.
     *
     * @param lastCommand A command to send just before closing. The server does not reply to it.
     */
    close(lastCommand) {
        if (lastCommand !== undefined)
            this.#readyLink?.sendNow(lastCommand);
        this.#close(this.#link);
    }
    /** `linkToClose` is `undefined` if there is no link, or if another connection has taken it over. */
    #close(linkToClose) {
        if (this.#state === 'closed')
            return;
        const error = new ClientError('CLOSED', `The connection to ${this.#address} has been closed.`);
        this.#state = 'closed';
        this.#unavailableError = error;
        this.#server = undefined;
        this.#readyLink = undefined;
        this.#endAttempt();
        this.#options.endpoint?.remove(this.#renew);
        linkToClose?.fail(error);
        this.#options.onEvent({ kind: 'closed' });
        this.#readiness.end(error);
    }
    #attempt(leaveRound) {
        this.#state = 'connecting';
        this.#attemptStartMs = this.#options.time.now();
        this.#leaveRound = leaveRound;
        this.#unavailableError = notConnected(`Still connecting to ${this.#address}.`, this.#unavailableError.cause);
        const { endpoint } = this.#options;
        if (endpoint?.locate === undefined) {
            this.#open(this.#options);
            return;
        }
        endpoint.locate().then((place) => {
            if (this.#state !== 'connecting')
                return;
            this.#options.onReached();
            this.#open(optionsAt(this.#options, place));
        }, (error) => this.#onFailure(undefined, error));
    }
    #open(options) {
        let translated;
        try {
            translated = optionsForAttempt(options);
        }
        catch (error) {
            // Like any other failure, this one is reported only after `connect()` has returned.
            realQueueMicrotask(() => this.#onFailure(undefined, error));
            return;
        }
        this.#begin(new Link(translated, this.#owner));
    }
    #endAttempt() {
        this.#timer?.cancel();
        this.#leaveRound?.();
        this.#leaveRound = undefined;
    }
    #takeOver(predecessor) {
        const link = predecessor.#readyLink;
        const server = predecessor.#server;
        link.passTo(this.#owner);
        predecessor.#close(undefined);
        this.#state = 'connecting';
        this.#attemptStartMs = this.#options.time.now();
        this.#begin(link);
        setUp(link, this.#options, () => this.#onGreeted(link, server, predecessor.#nodeIds));
    }
    #begin(link) {
        const { time, connectDeadlineMs, password, endpoint, address } = link.options;
        this.#endpointMoves = endpoint?.moves ?? 0;
        this.#link = link;
        const onTimeout = () => {
            const hint = link.isWithoutTls()
                ? ' The server does not answer the TLS handshake. Check that this is its TLS port, or use redis:// instead of rediss://.'
                : typeof password === 'function'
                    ? ' This includes the time that the password function took.'
                    : '';
            const message = `Could not connect to ${address} within ${connectDeadlineMs} ms.${hint}`;
            link.fail(new ClientError('CONNECT_FAILED', message));
        };
        this.#timer = responsiveTimer(time, onTimeout, connectDeadlineMs, false);
    }
    #onGreeted(link, server, nodeIds) {
        if (link !== this.#link || this.#state !== 'connecting')
            return;
        const { endpoint } = this.#options;
        if (server.mode !== 'cluster' && endpoint?.accepts(server, this.#endpointMoves) === false) {
            link.fail(primaryMoved(link));
            return;
        }
        const wrongNode = wrongNodeError(link.options, server.mode, nodeIds);
        if (wrongNode !== undefined) {
            link.fail(wrongNode);
            return;
        }
        this.#endAttempt();
        this.#state = 'ready';
        this.#nodeIds = nodeIds;
        this.#server = server;
        this.#readyLink = link;
        this.#readySinceMs = this.#options.time.now();
        // Resolve `ready()` before calling `onEvent`. That callback may let a new connection take over the link, and the
        // takeover closes this connection.
        this.#readiness.end();
        this.#options.onEvent({ kind: 'ready', server });
    }
    #checkNodeAgain() {
        const link = this.#readyLink;
        if (link === undefined || this.#server === undefined)
            return;
        const wrongNode = wrongNodeError(link.options, this.#server.mode, this.#nodeIds);
        if (wrongNode !== undefined)
            link.fail(wrongNode);
    }
    #onErrorReply(link, { replyCode }) {
        const { endpoint, time } = this.#options;
        if (link !== this.#readyLink || endpoint === undefined || this.#server?.mode === 'cluster')
            return;
        if (endpoint.isMoved(replyCode, time.now()))
            this.#renew();
    }
    /** Reconnects because the primary has moved. */
    #renew = () => {
        this.#backoff.reset();
        if (this.#readyLink === undefined)
            this.hurry();
        else
            this.#readyLink.fail(primaryMoved(this.#readyLink));
    };
    #onFailure(link, reason) {
        if (link !== this.#link || this.#state === 'closed')
            return;
        const { time, onEvent, connectDeadlineMs } = this.#options;
        const wasReady = this.#state === 'ready';
        if (wasReady && time.now() - this.#readySinceMs >= STABLE_MS)
            this.#backoff.reset();
        const error = wasReady ? reason : this.#connectFailure(reason);
        const retryInMs = (error.retryable ? this.#backoff : this.#refusedBackoff).nextMs();
        this.#endAttempt();
        this.#link = undefined;
        this.#readyLink = undefined;
        this.#server = undefined;
        this.#state = 'waiting';
        this.#unavailableError = notConnected(`Not connected to ${this.#address}. ${error.message}`, error);
        const wasSlow = !wasReady && time.now() - this.#attemptStartMs >= SLOW_ATTEMPT_MS;
        this.#timer = wasSlow
            ? retryRoundsOf(time).schedule((end) => this.#attempt(end), retryInMs, connectDeadlineMs)
            : time.later(() => this.#attempt(), retryInMs, false);
        onEvent({ kind: 'broken', error, wasReady, retryInMs });
        if (!error.retryable)
            this.#readiness.end(error);
    }
    #connectFailure(reason) {
        if (reason.code !== 'CONNECTION_LOST' && reason.code !== 'UNRESPONSIVE')
            return reason;
        return new ClientError('CONNECT_FAILED', reason.message, { cause: reason.cause ?? reason });
    }
    #readyTimeoutError() {
        const { cause } = this.#unavailableError;
        const last = cause instanceof ClientError ? ` ${cause.message}` : '';
        const message = `The connection to ${this.#address} was not ready within ${this.#options.connectDeadlineMs} ms.${last}`;
        return new ClientError('CONNECT_FAILED', message, { cause });
    }
}
/**
 * `capture` stores the resolve and reject functions of the newest promise here. Using a closure in `call` instead would
 * allocate an extra object for every call.
 */
let newestResolve = () => { };
let newestReject = () => { };
function capture(resolve, reject) {
    newestResolve = resolve;
    newestReject = reject;
}
function failure(error, options) {
    const failed = options?.failed;
    return failed === undefined ? Promise.reject(error) : Promise.reject(error).catch(failed);
}
function notConnected(message, cause) {
    return new ClientError('NOT_CONNECTED', message, { cause });
}
function primaryMoved({ options }) {
    const message = `The server at ${options.address} is not the current primary, so the client is reconnecting. If this keeps happening, use the address of the primary.`;
    return new ClientError('CONNECTION_LOST', message);
}
function isRetryable(error) {
    return !(error instanceof ClientError) || error.retryable;
}
/**
 * Commands that would break a shared connection. They either get no ordinary reply, or change the connection for all
 * callers.
 */
const forbiddenCommands = new Set([
    'HELLO',
    'MONITOR',
    'PSUBSCRIBE',
    'PSYNC',
    'PUNSUBSCRIBE',
    'QUIT',
    'RESET',
    'SELECT',
    'SSUBSCRIBE',
    'SUBSCRIBE',
    'SUNSUBSCRIBE',
    'SYNC',
    'UNSUBSCRIBE',
]);
const SHORTEST_FORBIDDEN_NAME = 4;
/**
 * The most recent command name that passed the check. Consecutive calls usually send the same command, so remembering
 * its name saves a lookup in `forbiddenCommands`.
 */
let lastAllowedName = '';
function isForbidden(args) {
    const name = args[0];
    if (name === lastAllowedName)
        return false;
    if (typeof name !== 'string' || name.length < SHORTEST_FORBIDDEN_NAME)
        return false;
    const upper = name.toUpperCase();
    if (forbiddenCommands.has(upper))
        return true;
    if (upper !== 'CLIENT') {
        lastAllowedName = name;
        return false;
    }
    const subcommand = args[1];
    return typeof subcommand === 'string' && subcommand.toUpperCase() === 'REPLY';
}
function forbiddenCommand(args) {
    const message = `${String(args[0])} is not allowed here, because it would affect every caller that shares the connection. Use a connection option such as setup, or a separate connection.`;
    return new ClientError('ARGUMENT', message);
}
//# sourceMappingURL=connection.js.map