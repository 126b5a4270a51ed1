/**
 * An engine behind a circuit: while its node does not answer, calls fail at once and cost no deadline.
 *
 *   read, fill, renew     admitted by the circuit; if it is open they reject with NODE_DOWN, and nothing was sent
 *   everything else       always sent, since these calls give leases back or invalidate
 *
 * Deadlines and missing or broken connections are failures. Error replies are not, and errors of this process do not
 * count. A new connection, or an answer to a call that needed no admission, ends the pause of an open circuit.
 */
import { CoarseClock, type RandomSource } from '../../base/index.js';
import type { Answer, Engine, EngineListener, Payload, ReadHandler, ReadMode } from '../drivers/engine.js';
import { forwardingListener, handleRead } from '../drivers/engine.js';
import { ClientError, type ClientErrorCode, ReplyFailure } from '../errors.js';
import type { TimeSource } from '../time.js';
import {
  CircuitBreaker,
  type CircuitOptions,
  type CircuitState,
  type CircuitTicket,
} from './circuit-breaker.pure.js';
import type { EngineCall } from './delegating-engine.js';
import { StartingEngine } from './starting-engine.js';

export interface GuardedEngineOptions {
  readonly time: TimeSource;
  readonly random: RandomSource;
  readonly circuit?: CircuitOptions;
}

const NO_ANSWER: ReadonlySet<ClientErrorCode> = new Set([
  'DEADLINE',
  'NOT_CONNECTED',
  'CONNECT_FAILED',
  'CONNECTION_LOST',
  'UNRESPONSIVE',
  'PROTOCOL',
]);

export class ServerNode extends StartingEngine {
  readonly #engine: Engine;
  /** Gets the calls: `#engine`, or that of its server, once it is known. */
  #callee: Engine;
  readonly #time: TimeSource;
  readonly #circuit: CircuitBreaker;
  readonly #reports: Reports;
  #refusal: ClientError | undefined;

  /** `make` gets a host that also informs the circuit. */
  constructor(make: (host: EngineListener) => Engine, host: EngineListener, options: GuardedEngineOptions) {
    super(options.time);
    this.#time = options.time;
    this.#circuit = new CircuitBreaker(options.time.now(), options.random, options.circuit);
    this.#reports = new Reports(this.#circuit, options.time);
    const inner = forwardingListener(host, (problem, node, server) => {
      this.startup.over();
      if (problem === undefined) this.#heard();
      host.onReachability(problem, node, server);
    });
    const reached = (): void => {
      this.startup.reached();
      host.onSocketConnected?.();
    };
    const redirected = (engine: Engine): void => {
      this.#callee = engine;
    };
    this.#engine = make({ ...inner, onSocketConnected: reached, redirected });
    this.#callee = this.#engine;
  }

  get description(): string {
    return this.#engine.description;
  }

  get circuit(): CircuitState {
    return this.#circuit.state;
  }

  nodeOf(key: string): number {
    return this.#engine.nodeOf(key);
  }

  homeOf(key: string): number {
    return this.#engine.homeOf(key);
  }

  ready(): Promise<void> {
    return this.#engine.ready();
  }

  protected readNow<R>(key: string, mode: ReadMode, deadlineMs: number, reading: ReadHandler<R>): Promise<R> {
    const ticket = this.#admits();
    if (ticket === 0) return handleRead(this.#refused(), reading);
    return this.#callee.read(key, mode, deadlineMs, new GuardedReading(this.#reports, ticket, reading));
  }

  override fill(key: string, token: string, payload: Payload, deadlineMs: number): Promise<boolean> {
    const fill = (): Promise<boolean> => this.#callee.fill(key, token, payload, deadlineMs);
    return this.started(deadlineMs, () => this.#admitted(fill));
  }

  override renew(key: string, token: string, deadlineMs: number): Promise<boolean> {
    return this.#admitted(() => this.#callee.renew(key, token, deadlineMs));
  }

  protected passNow<T>(_key: string, deadlineMs: number, call: EngineCall<T>): Promise<T> {
    return this.#listened(call(this.#callee, deadlineMs));
  }

  close(): void {
    this.#engine.close();
    this.startup.over();
  }

  #admits(): CircuitTicket {
    return this.#circuit.closedTicket || this.#circuit.admits(this.#time.now());
  }

  /** For calls that are not methods of `Engine`. `isAdmitted`: they are sent in any state of the circuit. */
  guard<T>(deadlineMs: number, call: () => Promise<T>, isAdmitted = false): Promise<T> {
    return this.started(deadlineMs, () => (isAdmitted ? this.#listened(call()) : this.#admitted(call)));
  }

  #admitted<T>(call: () => Promise<T>): Promise<T> {
    const ticket = this.#admits();
    if (ticket === 0) return this.#refused();
    const outcome = call();
    outcome.then(
      () => this.#reports.succeeded(ticket),
      (error) => this.#reports.failed(ticket, error),
    );
    return outcome;
  }

  #listened<T>(call: Promise<T>): Promise<T> {
    call.then(this.#heard, (error) => {
      if (error instanceof ReplyFailure) this.#heard();
    });
    return call;
  }

  readonly #heard = (): void => this.#circuit.heard(this.#time.now());

  #refused(): Promise<never> {
    const message = `${this.#engine.description} did not answer recently, and is not asked for a moment`;
    this.#refusal ??= new ClientError('NODE_DOWN', message);
    return Promise.reject(this.#refusal);
  }
}

class Reports {
  readonly #circuit: CircuitBreaker;
  readonly #time: TimeSource;
  /** Successes are frequent, and counted by seconds. */
  readonly #clock: CoarseClock;

  constructor(circuit: CircuitBreaker, time: TimeSource) {
    this.#circuit = circuit;
    this.#time = time;
    this.#clock = new CoarseClock(
      () => time.now(),
      (run, ms) => time.later(run, ms, false),
    );
  }

  succeeded(ticket: CircuitTicket): void {
    this.#circuit.succeeded(ticket, this.#clock.now());
  }

  failed(ticket: CircuitTicket, error: unknown): void {
    if (isUnanswered(error)) this.#circuit.failed(ticket, this.#time.now());
    else if (error instanceof ReplyFailure) this.#circuit.succeeded(ticket, this.#time.now());
  }
}

class GuardedReading<R> implements ReadHandler<R> {
  readonly #reports: Reports;
  readonly #ticket: CircuitTicket;
  readonly #reading: ReadHandler<R>;

  constructor(reports: Reports, ticket: CircuitTicket, reading: ReadHandler<R>) {
    this.#reports = reports;
    this.#ticket = ticket;
    this.#reading = reading;
  }

  onAnswer(answer: Answer): R | Promise<R> {
    this.#reports.succeeded(this.#ticket);
    return this.#reading.onAnswer(answer);
  }

  onError(error: unknown): R | Promise<R> {
    this.#reports.failed(this.#ticket, error);
    return this.#reading.onError(error);
  }
}

function isUnanswered(error: unknown): boolean {
  return error instanceof ClientError && NO_ANSWER.has(error.code);
}
