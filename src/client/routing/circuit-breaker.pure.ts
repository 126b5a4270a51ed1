/**
 * Decides whether calls are sent to a node. A dead node costs each caller its deadline (200 ms) until the circuit
 * opens.
 *
 *              maxFailuresInRow, or failureShare of the window
 *     closed ------------------------------------------------> open <--------+
 *       ^                                                       |            | the probe fails:
 *       | the probe succeeds          the pause is over: the    |            | a longer pause
 *       |                             next call is the probe    v            |
 *       +--------------------------------------------------- half-open ------+
 *
 * - Failures are timeouts and broken or refused connections. Error replies are successes.
 * - Calls report with the ticket that admitted them, and count only in the state that gave it. So a hundred calls that
 *   time out together open the circuit once, and cannot pass for the probe.
 * - A probe that never reports is given up after `probeMs`.
 * - Pauses double up to a limit, with jitter against simultaneous probes. They start short again after a closed window.
 * - Invalidations are sent in any state. Their answers, and new connections, are reported by `heard`.
 */
import { assert, backoffMs, type RandomSource } from '../../base/index.js';

export interface CircuitOptions {
  /** Failures in a row that open the circuit. */
  readonly maxFailuresInRow: number;
  /** Failures among the calls of the window that open the circuit; above 0, at most 1. */
  readonly failureShare: number;
  /** Fewer calls in the window than this do not open it. */
  readonly minCalls: number;
  /** Length of the window, up to a tenth less. */
  readonly windowMs: number;
  /** The first pause. Each further one is twice as long; half of a pause is jitter. */
  readonly firstPauseMs: number;
  /** The longest pause, after which a node that is back is used again. */
  readonly mostPauseMs: number;
  /** How long a probe may take: longer than the deadline of a call. */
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

/** The state in which a call was admitted; 0: it was not. */
export type CircuitTicket = number;

const WINDOW_PARTS = 10;

export class CircuitBreaker {
  readonly #options: CircuitOptions;
  readonly #random: RandomSource;
  readonly #calls: CallWindow;
  #state: CircuitState = 'closed';
  /** Raised with each state and probe. */
  #ticket: CircuitTicket = 1;
  #failuresInRow = 0;
  #opensInRow = 0;
  #closedAtMs: number;
  #pausedUntilMs = 0;
  #probeUntilMs = 0;
  #opens = 0;

  constructor(nowMs: number, random: RandomSource, options: CircuitOptions = circuitDefaults) {
    this.#options = options;
    this.#random = random;
    this.#calls = new CallWindow(options.windowMs / WINDOW_PARTS);
    this.#closedAtMs = nowMs;
  }

  /** An open circuit becomes half-open with the first probe, not when its pause is over. */
  get state(): CircuitState {
    return this.#state;
  }

  get opens(): number {
    return this.#opens;
  }

  /** 0 unless closed. Saves reading the clock. */
  get closedTicket(): CircuitTicket {
    return this.#state === 'closed' ? this.#ticket : 0;
  }

  /** 0: the call must not be sent. Tickets have to be reported. */
  admits(nowMs: number): CircuitTicket {
    if (this.#state === 'closed') return this.#ticket;
    if (nowMs < (this.#state === 'open' ? this.#pausedUntilMs : this.#probeUntilMs)) return 0;
    this.#state = 'half-open';
    this.#probeUntilMs = nowMs + this.#options.probeMs;
    return ++this.#ticket;
  }

  succeeded(ticket: CircuitTicket, nowMs: number): void {
    if (!this.#counts(ticket)) return;
    this.#failuresInRow = 0;
    if (this.#state === 'closed') this.#calls.add(nowMs, false);
    else this.#close(nowMs);
  }

  failed(ticket: CircuitTicket, nowMs: number): void {
    if (!this.#counts(ticket)) return;
    if (this.#state === 'half-open') {
      this.#open(nowMs);
      return;
    }
    this.#failuresInRow++;
    this.#calls.add(nowMs, true);
    if (this.#failuresInRow >= this.#options.maxFailuresInRow || this.#isFailing()) this.#open(nowMs);
  }

  /** Reports another sign that the node is alive, which ends the pause of an open circuit. */
  heard(nowMs: number): void {
    if (this.#state === 'open') this.#pausedUntilMs = Math.min(this.#pausedUntilMs, nowMs);
  }

  #counts(ticket: CircuitTicket): boolean {
    if (ticket === this.#ticket) return this.#state !== 'open';
    assert(ticket > 0 && ticket < this.#ticket, `ticket ${ticket} was given by this circuit`);
    return false;
  }

  #isFailing(): boolean {
    const { calls, failures } = this.#calls;
    return calls >= this.#options.minCalls && failures >= calls * this.#options.failureShare;
  }

  #open(nowMs: number): void {
    const { windowMs, firstPauseMs, mostPauseMs } = this.#options;
    const shape = { firstMs: firstPauseMs, maxMs: mostPauseMs, jitter: 'equal' } as const;
    if (this.#state === 'closed' && nowMs - this.#closedAtMs >= windowMs) this.#opensInRow = 0;
    this.#state = 'open';
    this.#ticket++;
    this.#opens++;
    this.#opensInRow++;
    this.#pausedUntilMs = nowMs + backoffMs(this.#opensInRow, shape, this.#random);
  }

  #close(nowMs: number): void {
    this.#state = 'closed';
    this.#ticket++;
    this.#closedAtMs = nowMs;
    this.#failuresInRow = 0;
    this.#calls.clear();
  }
}

class CallWindow {
  calls = 0;
  failures = 0;
  readonly #partMs: number;
  /** The calls of a part, followed by its failures. */
  readonly #counts = new Uint32Array(2 * WINDOW_PARTS);
  #part = Number.NEGATIVE_INFINITY;
  #at = 0;

  constructor(partMs: number) {
    this.#partMs = partMs;
  }

  add(nowMs: number, isFailure: boolean): void {
    const part = Math.floor(nowMs / this.#partMs);
    if (part > this.#part) this.#moveTo(part);
    this.#counts[this.#at]++;
    this.calls++;
    if (!isFailure) return;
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
