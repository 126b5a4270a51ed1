/**
 * Represents one server for a router, by wrapping the server's driver in a circuit breaker. While the server is not
 * responding, calls fail immediately instead of waiting for their deadline. If there is only one standalone server, its
 * ServerNode also serves as the router.
 *
 *   read, fill, renew    are sent only if the circuit breaker admits them. Otherwise they reject with NODE_DOWN.
 *   all other calls      are always sent, because they release load leases or invalidate keys.
 *
 * A call counts as a failure if it misses its deadline, or if the connection is missing or broken. An error reply
 * counts as a success, and an error that arose in this process does not count at all. An open circuit breaker ends its
 * pause early when a new connection is established. It also does so when the server replies to a call that bypasses the
 * breaker, such as an invalidation. If the application makes no call that could be the probe, the node makes one itself.
 * Otherwise, the first burst after an outage would bypass the server, however long ago it had recovered.
 *
 * A new node delays its calls until its first connection attempt has succeeded or failed (startup-wait.ts).
 */
import { CoarseClock, type RandomSource } from '../../base/index.js';
import type { Answer } from '../drivers/answer.js';
import type { EngineListener, Payload, ReadHandler, ReadMode } from '../drivers/engine.js';
import { forwardingListener, handleRead, returnUncounted } from '../drivers/engine.js';
import { ServerBehind } from '../drivers/server-behind.js';
import { ClientError, type ClientErrorCode, ReplyFailure } from '../errors/errors.js';
import type { Timer, TimeSource } from '../time/time-source.js';
import {
  CircuitBreaker,
  type CircuitGeneration,
  type CircuitOptions,
  type CircuitState,
} from './circuit-breaker.pure.js';
import { DelegatingEngine, type EngineCall } from './delegating-engine.js';
import type { EngineSource } from './engine-source.js';
import { StartupWait } from './startup-wait.js';

export interface ServerNodeOptions {
  readonly time: TimeSource;
  readonly random: RandomSource;
  readonly circuit?: CircuitOptions;
}

/**
 * Specifies when the circuit breaker lets a call through:
 *
 *   'if admitted'   Only with its permission.
 *   'as a step'     Also while it is half-open. Use this for a step of another call, because that call may be the probe.
 *   'always'        In every state.
 */
export type Admission = 'if admitted' | 'as a step' | 'always';

const NO_ANSWER: ReadonlySet<ClientErrorCode> = new Set([
  'DEADLINE',
  'NOT_CONNECTED',
  'CONNECT_FAILED',
  'CONNECTION_LOST',
  'UNRESPONSIVE',
  'PROTOCOL',
]);

const IDLE_PROBE_MS = 1_000;

export class ServerNode<Source extends EngineSource = EngineSource> extends DelegatingEngine {
  /** Provides the current driver for the server. */
  readonly source: Source;
  readonly #time: TimeSource;
  readonly #startup: StartupWait;
  readonly #breaker: CircuitBreaker;
  readonly #outcomes: Outcomes;
  #openCircuitError: ClientError | undefined;
  /** The node's own probe repeats the last read, because the key must belong to this server, and the user must have access to it. */
  #lastKey: string | undefined;
  #longestDeadlineMs = 0;
  #probeTimer: Timer | undefined;
  #isClosed = false;

  /** @param connect Starts connecting. It receives a listener that forwards events to both this node and `listener`. */
  constructor(
    connect: (listener: EngineListener) => Source,
    listener: EngineListener,
    { time, random, circuit }: ServerNodeOptions,
  ) {
    super();
    this.#time = time;
    this.#startup = new StartupWait(time);
    this.#breaker = new CircuitBreaker(time.now(), random, circuit);
    this.#outcomes = new Outcomes(this.#breaker, time, this.#planProbe);
    this.source = connect({
      ...forwardingListener(listener, (problem, node, server) => {
        if (problem === undefined) this.onReachable();
        else this.#startup.end();
        listener.onReachability(problem, node, server);
      }),
      onSocketConnected: () => {
        this.#startup.onSocketConnected();
        listener.onSocketConnected?.();
      },
    });
  }

  get description(): string {
    return this.source.engine.description;
  }

  get circuit(): CircuitState {
    return this.#breaker.state;
  }

  nodeOf(key: string): number {
    return this.source.engine.nodeOf(key);
  }

  homeOf(key: string): number {
    return this.source.engine.homeOf(key);
  }

  ready(): Promise<void> {
    return this.source.ready();
  }

  read<R>(key: string, mode: ReadMode, deadlineMs: number, handler: ReadHandler<R>): Promise<R> {
    if (this.#startup.isWaiting) return this.#readLater(key, mode, deadlineMs, handler);
    this.#lastKey = key;
    if (deadlineMs > this.#longestDeadlineMs) this.#longestDeadlineMs = deadlineMs;
    const generation = this.#admit();
    if (generation === 0) return handleRead(this.#rejectUnsent(), handler);
    return this.source.engine.read(
      key,
      mode,
      deadlineMs,
      new CountedRead(this.#outcomes, generation, handler),
    );
  }

  /** This is a separate method so that `read` does not allocate a closure once the startup wait has ended. */
  #readLater<R>(key: string, mode: ReadMode, deadlineMs: number, handler: ReadHandler<R>): Promise<R> {
    return this.#startup.run(deadlineMs, () => this.read(key, mode, deadlineMs, handler));
  }

  override fill(key: string, token: string, payload: Payload, deadlineMs: number): Promise<boolean> {
    return this.send('if admitted', deadlineMs, () =>
      this.source.engine.fill(key, token, payload, deadlineMs),
    );
  }

  override mark(key: string, ms: number, deadlineMs: number): Promise<void> {
    return this.send('as a step', deadlineMs, () => this.source.engine.mark(key, ms, deadlineMs));
  }

  override renew(key: string, token: string, deadlineMs: number): Promise<boolean> {
    return this.#sendIfAdmitted(() => this.source.engine.renew(key, token, deadlineMs));
  }

  /**
   * Waits for the initial connection to this node, then sends the call through its circuit breaker. The call need not
   * be a method of `Engine`.
   */
  send<T>(admission: Admission, deadlineMs: number, call: () => Promise<T>): Promise<T> {
    if (this.#startup.isWaiting) return this.#sendLater(admission, deadlineMs, call);
    const isExempt = admission === 'always' || (admission === 'as a step' && this.circuit === 'half-open');
    return isExempt ? this.#sendAlways(call) : this.#sendIfAdmitted(call);
  }

  #sendLater<T>(admission: Admission, deadlineMs: number, call: () => Promise<T>): Promise<T> {
    return this.#startup.run(deadlineMs, () => this.send(admission, deadlineMs, call));
  }

  /** Records that the server has just replied, for example to the handshake of a new connection. */
  readonly onReachable = (): void => {
    if (this.#startup.isWaiting) this.#startup.end();
    this.#breaker.recordSignOfLife(this.#time.now());
  };

  close(): void {
    this.#isClosed = true;
    this.#probeTimer?.cancel();
    this.source.close();
    this.#startup.end();
  }

  protected delegate<T>(_key: string, deadlineMs: number, call: EngineCall<T>): Promise<T> {
    return this.send('always', deadlineMs, () => call(this.source.engine, deadlineMs));
  }

  readonly #planProbe = (): void => {
    if (this.circuit !== 'closed' && !this.#isClosed)
      this.#probeTimer ??= this.#time.later(this.#probe, IDLE_PROBE_MS, false);
  };

  readonly #probe = (): void => {
    this.#probeTimer = undefined;
    this.#planProbe();
    if (this.circuit !== 'open' || this.#lastKey === undefined) return;
    this.read(this.#lastKey, 'look', this.#longestDeadlineMs, returnUncounted).catch(() => {
      // The circuit breaker has either refused the read or counted its failure.
    });
  };

  /** Returns 0 if the circuit breaker does not admit a call now. */
  #admit(): CircuitGeneration {
    return this.#breaker.closedGeneration || this.#breaker.admits(this.#time.now());
  }

  #sendIfAdmitted<T>(call: () => Promise<T>): Promise<T> {
    const generation = this.#admit();
    if (generation === 0) return this.#rejectUnsent();
    const outcome = call();
    outcome.then(
      () => this.#outcomes.onSuccess(generation),
      (error) => this.#outcomes.onError(generation, error),
    );
    return outcome;
  }

  #sendAlways<T>(call: () => Promise<T>): Promise<T> {
    const outcome = call();
    outcome.then(this.onReachable, this.#onUncountedError);
    return outcome;
  }

  readonly #onUncountedError = (error: unknown): void => {
    if (error instanceof ReplyFailure) this.onReachable();
  };

  #rejectUnsent(): Promise<never> {
    this.#openCircuitError ??= new ClientError(
      'NODE_DOWN',
      `The circuit breaker is open, because ${this.description} has not answered recently. The client will try it again shortly.`,
    );
    return Promise.reject(this.#openCircuitError);
  }
}

/** Reports the outcomes of admitted calls to the circuit breaker. */
class Outcomes {
  readonly #breaker: CircuitBreaker;
  readonly #time: TimeSource;
  /**
   * A cheap, low-resolution clock that timestamps successful calls. These calls are frequent, and a resolution of one
   * second is enough to count them.
   */
  readonly #clock: CoarseClock;
  readonly #onFailure: () => void;

  constructor(breaker: CircuitBreaker, time: TimeSource, onFailure: () => void) {
    this.#onFailure = onFailure;
    this.#breaker = breaker;
    this.#time = time;
    this.#clock = new CoarseClock(
      () => time.now(),
      (run, ms) => time.later(run, ms, false),
    );
  }

  onSuccess(generation: CircuitGeneration): void {
    this.#breaker.succeeded(generation, this.#clock.now());
  }

  onError(generation: CircuitGeneration, error: unknown): void {
    if (error instanceof ClientError && NO_ANSWER.has(error.code)) {
      this.#breaker.failed(generation, this.#time.now());
      this.#onFailure();
    } else if (error instanceof ReplyFailure || error instanceof ServerBehind)
      this.#breaker.succeeded(generation, this.#time.now());
  }
}

/** Reports the outcome of a read to the circuit breaker, and then passes the outcome to the caller's handler. */
class CountedRead<R> implements ReadHandler<R> {
  readonly #outcomes: Outcomes;
  readonly #generation: CircuitGeneration;
  readonly #handler: ReadHandler<R>;

  constructor(outcomes: Outcomes, generation: CircuitGeneration, handler: ReadHandler<R>) {
    this.#outcomes = outcomes;
    this.#generation = generation;
    this.#handler = handler;
  }

  get isUncounted(): boolean | undefined {
    return this.#handler.isUncounted;
  }

  onAnswer(answer: Answer): R | Promise<R> {
    this.#outcomes.onSuccess(this.#generation);
    return this.#handler.onAnswer(answer);
  }

  onError(error: unknown): R | Promise<R> {
    this.#outcomes.onError(this.#generation, error);
    return this.#handler.onError(error);
  }
}
