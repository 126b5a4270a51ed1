/**
 * A connection to one server that is made again whenever it is lost, until it is closed.
 *
 *            connect()              greeted
 *   idle ─────────────> connecting ──────────> ready
 *                        ^      │                │
 *            backoff over│      │failed          │socket lost, silence, protocol error, the primary has moved
 *                        │      v                v
 *                        └──── waiting <─────────┘            any ──close()──> closed
 *
 * - There is no offline queue: calls are rejected at once unless the connection is ready. Only `ready()` waits.
 * - The backoff is random, up to a limit that doubles. The limit is reset only after the connection was ready for
 *   PROVEN_MS: a server may greet and then hang up.
 * - The process stays alive for calls and `ready()`, not for an idle connection or a wait. An attempt keeps it alive
 *   until its deadline, so after a slow failure the next attempt is coordinated with others: see retry-rounds.ts.
 * - The time in which the thread is blocked does not count against `connectDeadlineMs`.
 */
import { Backoff } from '../../base/index.js';
import type { BulkDecoder, Reply } from '../../resp/index.js';
import { ClientError, type ReplyFailure } from '../errors.js';
import { responsiveTimer } from '../responsive-time.js';
import { SharedWait } from '../shared-wait.js';
import type { Timer } from '../time.js';
import type { Argument } from './command-encoder.js';
import type { ServerGreeting } from './connection-event.js';
import type { ConnectionOptions, ResolvedConnectionOptions } from './connection-options.js';
import { optionsAt, resolveConnectionOptions } from './connection-options.js';
import { greet, setUp } from './handshake.js';
import { Link, type LinkOwner } from './link.js';
import type { LateAnswer, LinkCallOptions, Settle } from './pending-calls.js';
import { isRefused } from './refused-commands.js';
import { retryRoundsOf } from './retry-rounds.js';

/** Options of a call. Make them once for many calls. */
export interface CallOptions<B = Uint8Array, R = Reply<B>> {
  /** Default: the connection's `deadlineMs`. */
  readonly deadlineMs?: number;
  /** Decodes each bulk from the read buffer. Default: a copy of the bytes. */
  readonly decode?: BulkDecoder<B>;
  /** Converts the whole answer. Runs in the order of the stream, before later pushes are handled. */
  readonly take?: (reply: Reply<B>) => R;
}

export interface ConnectionCallOptions<B = Uint8Array, R = Reply<B>> extends CallOptions<B, R> {
  /** Converts an error to a result, which saves a second promise. */
  readonly failed?: (error: unknown) => R | Promise<R>;
  /** Reads an answer that comes after the deadline. Default: it is skipped. */
  readonly late?: LateAnswer;
}

export type ConnectionState = 'idle' | 'connecting' | 'ready' | 'waiting' | 'closed';

const noOptions: LinkCallOptions = Object.freeze({});
const PROVEN_MS = 5_000;
/** Attempts that fail sooner than this rarely overlap, so they need not wait for others. */
const SLOW_ATTEMPT_MS = 100;

/** See `Link.sendNow`. No method, since programs can use `Connection`, too. */
export let sendNow: (connection: Connection, args: readonly Argument[]) => void;

export class Connection {
  static {
    sendNow = (connection, args) => connection.#live?.sendNow(args);
  }

  readonly #options: ResolvedConnectionOptions;
  readonly #address: string;
  readonly #backoff: Backoff;
  readonly #refusedBackoff: Backoff;
  readonly #owner: LinkOwner;
  #state: ConnectionState = 'idle';
  #server: ServerGreeting | undefined;
  /** Ready or being made. */
  #link: Link | undefined;
  /** Undefined unless ready. */
  #live: Link | undefined;
  /** The error for calls while there is no link. */
  #absence: ClientError;
  #timer: Timer | undefined;
  #readySinceMs = 0;
  #attemptStartMs = 0;
  /** Set while the attempt is part of a round. */
  #leaveRound: (() => void) | undefined;
  /** `endpoint.moves` when the newest link was made. */
  #endpointMoves = 0;
  readonly #readiness: SharedWait;

  /** Does not connect. Throws a ClientOptionsError. */
  constructor(options: ConnectionOptions = {}) {
    const all = resolveConnectionOptions(options);
    const { firstRetryMs, maxRetryMs, refusedRetryMs, random } = all;
    this.#options = all;
    this.#address = all.address;
    this.#backoff = new Backoff({ firstMs: firstRetryMs, maxMs: maxRetryMs, jitter: 'full' }, random);
    this.#refusedBackoff = new Backoff(
      { firstMs: refusedRetryMs, maxMs: refusedRetryMs, jitter: 'equal' },
      random,
    );
    this.#owner = {
      opened: (link) => {
        all.onReached();
        greet(link, link.options, (server) => this.#greeted(link, server));
      },
      push: all.onPush,
      refused: (link, failure) => this.#refused(link, failure),
      failed: (link, error) => this.#failed(link, error),
    };
    const late = (): Error => this.#tooLate();
    this.#readiness = new SharedWait({ time: all.time, ms: all.connectDeadlineMs, late });
    this.#absence = notConnected(`Not connected to ${this.#address}. Call connect() or ready() first.`);
  }

  get state(): ConnectionState {
    return this.#state;
  }

  get server(): ServerGreeting | undefined {
    return this.#server;
  }

  /** Calls without an answer, including those past their deadline. */
  get pendingCalls(): number {
    return this.#live?.pendingCalls ?? 0;
  }

  get pendingBytes(): number {
    return this.#live?.pendingBytes ?? 0;
  }

  /** How long the oldest call has waited without any byte of an answer, in ms; 0 if none waits. */
  get silentMs(): number {
    return this.#live?.silentMs() ?? 0;
  }

  /** Does nothing after the first time. */
  connect(): void {
    if (this.#state !== 'idle') return;
    const { endpoint, predecessor } = this.#options;
    endpoint?.add(this.#renew);
    if (predecessor?.state === 'ready') this.#takeOver(predecessor);
    else this.#attempt();
  }

  /** Skips the wait before the next attempt. For a server that is known to be reachable. */
  hurry(): void {
    if (this.#state !== 'waiting' || !isRetryable(this.#absence.cause)) return;
    this.#timer?.cancel();
    this.#attempt();
  }

  /**
   * Connects if necessary, and resolves when calls can be sent. Rejects after `connectDeadlineMs`; at once with
   * AUTHENTICATION, UNSUPPORTED_SERVER, TLS_REFUSED, SETUP_REFUSED or CLOSED, which retries rarely solve.
   */
  ready(): Promise<void> {
    if (this.#state === 'ready') return Promise.resolve();
    if (this.#state === 'closed') return Promise.reject(this.#absence);
    if (this.#state === 'waiting' && !isRetryable(this.#absence.cause)) {
      return Promise.reject(this.#absence.cause);
    }
    this.connect();
    return this.#readiness.promise;
  }

  /**
   * Sends a command together with others of this tick, and resolves to its answer. Rejects with a ClientError: REPLY (a
   * ReplyFailure) for an error reply, DEADLINE, NOT_CONNECTED, CONNECTION_LOST, OVERLOADED, ARGUMENT or CLOSED.
   * Arguments are copied at once.
   */
  call<B = Uint8Array, R = Reply<B>>(
    args: readonly Argument[],
    options?: ConnectionCallOptions<B, R>,
  ): Promise<R> {
    const link = this.#live;
    if (link === undefined) return failure(this.#absence, options);
    if (isRefused(args)) return failure(refusal(args), options);
    const promise = new Promise<unknown>(capture);
    link.send(args, (options ?? noOptions) as LinkCallOptions, newestResolve, newestReject);
    return promise as Promise<R>;
  }

  /** Subscribes to a channel until the connection is lost. Messages arrive as pushes. Rejects as `call` does. */
  subscribe(channel: string, deadlineMs?: number): Promise<unknown> {
    const link = this.#live;
    if (link === undefined) return Promise.reject(this.#absence);
    return new Promise((resolve, reject) => {
      link.send(['SUBSCRIBE', channel], { deadlineMs, pushKind: 'subscribe' }, resolve, reject);
    });
  }

  /** `lastCommand` is still sent, but not answered. */
  close(lastCommand?: readonly Argument[]): void {
    if (lastCommand !== undefined) this.#live?.sendNow(lastCommand);
    this.#close(true);
  }

  #close(isSocketClosed: boolean): void {
    if (this.#state === 'closed') return;
    const error = new ClientError('CLOSED', `The connection to ${this.#address} has been closed.`);
    this.#state = 'closed';
    this.#absence = error;
    this.#server = undefined;
    this.#live = undefined;
    this.#endAttempt();
    this.#options.endpoint?.remove(this.#renew);
    if (isSocketClosed) this.#link?.fail(error);
    this.#options.onEvent({ kind: 'closed' });
    this.#readiness.end(error);
  }

  #attempt(leaveRound?: () => void): void {
    this.#state = 'connecting';
    this.#attemptStartMs = this.#options.time.now();
    this.#leaveRound = leaveRound;
    this.#absence = notConnected(`Still connecting to ${this.#address}.`, this.#absence.cause);
    const { endpoint } = this.#options;
    if (endpoint?.locate === undefined) {
      this.#begin(new Link(this.#options, this.#owner));
      return;
    }
    endpoint.locate().then(
      (place) => {
        if (this.#state !== 'connecting') return;
        this.#options.onReached();
        this.#begin(new Link(optionsAt(this.#options, place), this.#owner));
      },
      (error: ClientError) => this.#failed(undefined, error),
    );
  }

  #endAttempt(): void {
    this.#timer?.cancel();
    this.#leaveRound?.();
    this.#leaveRound = undefined;
  }

  #takeOver(predecessor: Connection): void {
    const link = predecessor.#live as Link;
    const server = predecessor.#server as ServerGreeting;
    link.passTo(this.#owner);
    predecessor.#close(false);
    this.#state = 'connecting';
    this.#attemptStartMs = this.#options.time.now();
    this.#begin(link);
    setUp(link, this.#options, () => this.#greeted(link, server));
  }

  #begin(link: Link): void {
    const { time, connectDeadlineMs, password, endpoint, address } = link.options;
    this.#endpointMoves = endpoint?.moves ?? 0;
    this.#link = link;
    const late = (): void => {
      const hint = link.isWithoutTls()
        ? ' The server does not answer the TLS handshake. Check that this is its TLS port, or use redis:// instead of rediss://.'
        : typeof password === 'function'
          ? ' This includes the time that the password function took.'
          : '';
      const message = `Could not connect to ${address} within ${connectDeadlineMs} ms.${hint}`;
      link.fail(new ClientError('CONNECT_FAILED', message));
    };
    this.#timer = responsiveTimer(time, late, connectDeadlineMs, false);
  }

  #greeted(link: Link, server: ServerGreeting): void {
    if (link !== this.#link || this.#state !== 'connecting') return;
    const { endpoint } = this.#options;
    if (server.mode !== 'cluster' && endpoint?.accepts(server, this.#endpointMoves) === false) {
      link.fail(primaryMoved(link));
      return;
    }
    this.#endAttempt();
    this.#state = 'ready';
    this.#server = server;
    this.#live = link;
    this.#readySinceMs = this.#options.time.now();
    // Before `onEvent`, which may pass the link to a successor and so close this connection.
    this.#readiness.end();
    this.#options.onEvent({ kind: 'ready', server });
  }

  #refused(link: Link, { replyCode }: ReplyFailure): void {
    const { endpoint, time } = this.#options;
    if (link !== this.#live || endpoint === undefined || this.#server?.mode === 'cluster') return;
    if (endpoint.isMoved(replyCode, time.now())) this.#renew();
  }

  readonly #renew = (): void => {
    this.#backoff.reset();
    if (this.#live === undefined) this.hurry();
    else this.#live.fail(primaryMoved(this.#live));
  };

  #failed(link: Link | undefined, reason: ClientError): void {
    if (link !== this.#link || this.#state === 'closed') return;
    const { time, onEvent, connectDeadlineMs } = this.#options;
    const wasReady = this.#state === 'ready';
    if (wasReady && time.now() - this.#readySinceMs >= PROVEN_MS) this.#backoff.reset();
    const error = wasReady ? reason : this.#connectFailure(reason);
    const retryInMs = (error.retryable ? this.#backoff : this.#refusedBackoff).nextMs();
    this.#endAttempt();
    this.#link = undefined;
    this.#live = undefined;
    this.#server = undefined;
    this.#state = 'waiting';
    this.#absence = notConnected(`Not connected to ${this.#address}. ${error.message}`, error);
    const wasSlow = !wasReady && time.now() - this.#attemptStartMs >= SLOW_ATTEMPT_MS;
    this.#timer = wasSlow
      ? retryRoundsOf(time).schedule((end) => this.#attempt(end), retryInMs, connectDeadlineMs)
      : time.later(() => this.#attempt(), retryInMs, false);
    onEvent({ kind: 'broken', error, wasReady, retryInMs });
    if (!error.retryable) this.#readiness.end(error);
  }

  #connectFailure(reason: ClientError): ClientError {
    if (reason.code !== 'CONNECTION_LOST' && reason.code !== 'UNRESPONSIVE') return reason;
    return new ClientError('CONNECT_FAILED', reason.message, { cause: reason.cause ?? reason });
  }

  #tooLate(): ClientError {
    const { cause } = this.#absence;
    const last = cause instanceof ClientError ? ` ${cause.message}` : '';
    const message = `The connection to ${this.#address} was not ready within ${this.#options.connectDeadlineMs} ms.${last}`;
    return new ClientError('CONNECT_FAILED', message, { cause });
  }
}

/** The functions of the newest promise. A closure in `call` would cost an object per call. */
let newestResolve: Settle = () => {};
let newestReject: Settle = () => {};
function capture(resolve: Settle, reject: Settle): void {
  newestResolve = resolve;
  newestReject = reject;
}

function failure<B, R>(error: ClientError, options: ConnectionCallOptions<B, R> | undefined): Promise<R> {
  const failed = options?.failed;
  return failed === undefined ? Promise.reject(error) : Promise.reject(error).catch(failed);
}

function notConnected(message: string, cause?: unknown): ClientError {
  return new ClientError('NOT_CONNECTED', message, { cause });
}

function primaryMoved({ options }: Link): ClientError {
  const message = `The server at ${options.address} is not the current primary, so the client is reconnecting. If this keeps happening, use the address of the primary.`;
  return new ClientError('CONNECTION_LOST', message);
}

function isRetryable(error: unknown): boolean {
  return !(error instanceof ClientError) || error.retryable;
}

function refusal(args: readonly Argument[]): ClientError {
  const message = `${String(args[0])} is not allowed here, because it would affect every caller that shares the connection. Use a connection option such as setup, or a separate connection.`;
  return new ClientError('ARGUMENT', message);
}
