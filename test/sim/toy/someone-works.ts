/** When faults have ended, a node works within a bound. */
import { type Checker, type Moment, Violation } from '../checker.js';
import type { LeaseFact } from './lease-program.js';

/** Several elections, since votes can be split again and again. */
const BOUND_MS = 12_000;

export class SomeoneWorks implements Checker<LeaseFact> {
  readonly name = 'someone-works';
  #healedMs = Number.POSITIVE_INFINITY;
  #hasWorked = false;

  onFact(_fact: LeaseFact, { nowMs }: Moment): void {
    if (nowMs >= this.#healedMs && nowMs <= this.#healedMs + BOUND_MS) this.#hasWorked = true;
  }

  onHeal(nowMs: number): void {
    this.#healedMs = nowMs;
  }

  /** Shorter runs prove nothing. */
  onEnd(nowMs: number): void {
    if (this.#hasWorked || nowMs < this.#healedMs + BOUND_MS) return;
    throw new Violation(`no node worked within ${BOUND_MS} ms after faults ended, at ${this.#healedMs} ms`);
  }
}
