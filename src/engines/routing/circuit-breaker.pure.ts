/**
 * A circuit breaker decides whether calls are sent to a node. While a node is down, every call to it has to wait for
 * its deadline (200 ms by default). Once the circuit is open, calls are rejected immediately instead.
 *
 *              maxFailuresInRow, or failureShare of the window
 *     closed ------------------------------------------------> open <--------+
 *       ^                                                       |            | the probe fails:
 *       | the probe succeeds          the pause is over: the    |            | a longer pause
 *       |                             next call is the probe    v            |
 *       +--------------------------------------------------- half-open ------+
 *
 * - A failure is a timeout, or a connection that breaks or is refused. An error reply counts as a success, because it
 *   shows that the node is alive.
 * - Each admitted call receives the current generation, and reports its result with it. The result is ignored if the state
 *   has changed in the meantime. A hundred calls that time out together therefore open the circuit only once, and none
 *   of them can be mistaken for the probe.
 * - If a probe has not reported its result after `probeMs`, the next call becomes a new probe.
 * - The pause doubles each time the circuit opens, up to a limit. Jitter keeps clients from all probing at the same
 *   time. The pause is reset once the circuit has stayed closed for `windowMs`.
 * - Invalidations are sent in every state. A reply to an invalidation shows that the node is up, and so does a new
 *   connection. The caller reports either event with `recordSignOfLife`, which ends the pause early.
 */
import { assert, backoffMs, type RandomSource } from '../../base/index.js';

/** Settings for the circuit breaker, which stops sending calls to a node that keeps failing. */
export interface CircuitOptions {
  /** The number of consecutive failures that opens the circuit. The default is 5. */
  readonly maxFailuresInRow: number;
  /**
   * The circuit opens when this fraction of the calls within `windowMs` has failed. The value must be greater than 0
   * and at most 1. The default is 0.5.
   */
  readonly failureShare: number;
  /** The number of calls that the window must contain before `failureShare` applies. The default is 20. */
  readonly minCalls: number;
  /**
   * The length of the sliding window in which calls are counted, in milliseconds. The window advances in ten steps, so
   * it can be up to a tenth shorter. The default is 10,000.
   */
  readonly windowMs: number;
  /**
   * How long the circuit stays open before the first probe, in milliseconds. The pause doubles after each failed probe,
   * and jitter shortens it by up to half. The default is 500.
   */
  readonly firstPauseMs: number;
  /**
   * The longest pause between probes, in milliseconds. A node that has recovered is tried again within this time. The
   * default is 5,000.
   */
  readonly mostPauseMs: number;
  /**
   * How long to wait for the result of a probe before another one is allowed, in milliseconds. This should be longer
   * than the deadline of a call. The default is 1,000.
   */
  readonly probeMs: number;
}

export const circuitDefaults: CircuitOptions = Object.freeze({
  maxFailuresInRow: 5,
  failureShare: 0.5,
  minCalls: 20,
  windowMs: 10_000,
  firstPauseMs: 500,
  mostPauseMs: 5_000,
  probeMs: 1_000,
});

export type CircuitState = 'closed' | 'open' | 'half-open';

/** Identifies the state in which a call was admitted. The value 0 means that the call was rejected. */
export type CircuitGeneration = number;

const WINDOW_PARTS = 10;

export class CircuitBreaker {
  readonly #options: CircuitOptions;
  readonly #random: RandomSource;
  readonly #calls: CallWindow;
  #state: CircuitState = 'closed';
  /** The current generation. It is incremented for every change of state and for every probe. */
  #generation: CircuitGeneration = 1;
  #failuresInRow = 0;
  protected opensInRow = 0;
  #closedAtMs: number;
  #pausedUntilMs = 0;
  #probeUntilMs = 0;

  constructor(nowMs: number, random: RandomSource, options: CircuitOptions = circuitDefaults) {
    this.#options = options;
    this.#random = random;
    this.#calls = new CallWindow(options.windowMs / WINDOW_PARTS);
    this.#closedAtMs = nowMs;
  }

  /**
   * The current state. The circuit stays open even after its pause has ended, until the next call is admitted as the
   * probe.
   */
  get state(): CircuitState {
    return this.#state;
  }

  /** The current generation if the circuit is closed, and otherwise 0. Unlike `admits`, this does not need the time. */
  get closedGeneration(): CircuitGeneration {
    return this.#state === 'closed' ? this.#generation : 0;
  }

  /**
   * Returns the generation if the call may be sent, and otherwise 0. Pass it to `succeeded` or `failed` afterwards.
   */
  admits(nowMs: number): CircuitGeneration {
    if (this.#state === 'closed') return this.#generation;
    if (nowMs < (this.#state === 'open' ? this.#pausedUntilMs : this.#probeUntilMs)) return 0;
    this.#state = 'half-open';
    this.#probeUntilMs = nowMs + this.#options.probeMs;
    return ++this.#generation;
  }

  succeeded(generation: CircuitGeneration, nowMs: number): void {
    if (!this.#counts(generation)) return;
    this.#failuresInRow = 0;
    if (this.#state === 'closed') this.#calls.addCall(nowMs);
    else this.#close(nowMs);
  }

  failed(generation: CircuitGeneration, nowMs: number): void {
    if (!this.#counts(generation)) return;
    if (this.#state === 'half-open') {
      this.#open(nowMs);
      return;
    }
    this.#failuresInRow++;
    this.#calls.addFailedCall(nowMs);
    if (this.#failuresInRow >= this.#options.maxFailuresInRow || this.#isFailing()) this.#open(nowMs);
  }

  /**
   * Ends the pause of an open circuit. Call this when there is other evidence that the node is up, such as a new
   * connection.
   */
  recordSignOfLife(nowMs: number): void {
    if (this.#state === 'open') this.#pausedUntilMs = Math.min(this.#pausedUntilMs, nowMs);
  }

  #counts(generation: CircuitGeneration): boolean {
    if (generation === this.#generation) return this.#state !== 'open';
    assert(
      generation > 0 && generation < this.#generation,
      `The generation ${generation} was not issued by this circuit breaker.`,
    );
    return false;
  }

  #isFailing(): boolean {
    const { calls, failures } = this.#calls;
    return calls >= this.#options.minCalls && failures >= calls * this.#options.failureShare;
  }

  #open(nowMs: number): void {
    const { windowMs, firstPauseMs, mostPauseMs } = this.#options;
    const shape = { firstMs: firstPauseMs, maxMs: mostPauseMs, jitter: 'equal' } as const;
    if (this.#state === 'closed' && nowMs - this.#closedAtMs >= windowMs) this.opensInRow = 0;
    this.#state = 'open';
    this.#generation++;
    this.opensInRow++;
    this.#pausedUntilMs = nowMs + backoffMs(this.opensInRow, shape, this.#random);
  }

  #close(nowMs: number): void {
    this.#state = 'closed';
    this.#generation++;
    this.#closedAtMs = nowMs;
    this.#failuresInRow = 0;
    this.#calls.clear();
  }
}

/** Counts calls and failures in a sliding window, which consists of WINDOW_PARTS parts of equal length. */
class CallWindow {
  calls = 0;
  failures = 0;
  readonly #partMs: number;
  /** A ring buffer with two counters for each part of the window: first its calls, then its failures. */
  readonly #counts = new Uint32Array(2 * WINDOW_PARTS);
  #part = Number.NEGATIVE_INFINITY;
  #at = 0;

  constructor(partMs: number) {
    this.#partMs = partMs;
  }

  addCall(nowMs: number): void {
    const part = Math.floor(nowMs / this.#partMs);
    if (part > this.#part) this.#moveTo(part);
    this.#counts[this.#at]++;
    this.calls++;
  }

  addFailedCall(nowMs: number): void {
    this.addCall(nowMs);
    this.#counts[this.#at + 1]++;
    this.failures++;
  }

  clear(): void {
    this.#counts.fill(0);
    this.calls = 0;
    this.failures = 0;
  }

  #moveTo(part: number): void {
    if (part - this.#part >= WINDOW_PARTS) this.clear();
    else for (let next = this.#part + 1; next <= part; next++) this.#drop(this.#place(next));
    this.#part = part;
    this.#at = this.#place(part);
  }

  #drop(at: number): void {
    this.calls -= this.#counts[at];
    this.failures -= this.#counts[at + 1];
    this.#counts[at] = 0;
    this.#counts[at + 1] = 0;
  }

  #place(part: number): number {
    return 2 * (((part % WINDOW_PARTS) + WINDOW_PARTS) % WINDOW_PARTS);
  }
}
