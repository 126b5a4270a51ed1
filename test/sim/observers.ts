/** Passes events to the checkers, counts marks and writes the trace. */
import type { NodeId } from '#layers/topology';
import type { Checker, Moment } from './checker.js';
import { describeData, type TraceSink, type TraceWhat, traceLine } from './trace.js';

export class Observers<F> {
  readonly #checkers: readonly Checker<F>[];
  readonly #factCheckers: readonly Checker<F>[];
  readonly #markCheckers: readonly Checker<F>[];
  readonly #sink: TraceSink | undefined;
  readonly #traced: ReadonlySet<string> | undefined;
  readonly marks = new Map<string, number>();
  /** The checker called last, for the name of a violation. */
  asked = '';

  /** `traced`: the kinds of lines that `sink` wants; by default all. */
  constructor(checkers: readonly Checker<F>[], sink: TraceSink | undefined, traced?: ReadonlySet<string>) {
    this.#checkers = checkers;
    this.#factCheckers = checkers.filter(({ onFact }) => onFact !== undefined);
    this.#markCheckers = checkers.filter(({ onMark }) => onMark !== undefined);
    this.#sink = sink;
    this.#traced = traced;
  }

  /** To be checked first where the details of a line cost time. */
  traces(what: TraceWhat): boolean {
    return this.#sink !== undefined && (this.#traced?.has(what) ?? true);
  }

  trace(nowUs: number, node: string, what: TraceWhat, details = ''): void {
    if (this.traces(what)) this.#sink?.(traceLine(nowUs, node, what, details));
  }

  fact(fact: F, moment: Moment): void {
    if (this.traces('fact')) this.trace(moment.nowMs * 1000, moment.node, 'fact', describeData(fact));
    for (const checker of this.#factCheckers) {
      this.asked = checker.name;
      checker.onFact?.(fact, moment);
    }
  }

  /** Returns the count of this mark. */
  mark(name: string, peer: NodeId | undefined, moment: Moment): number {
    const count = this.count(name);
    if (this.traces('mark')) {
      this.trace(moment.nowMs * 1000, moment.node, 'mark', `${name}@${count}${peer ? ` about ${peer}` : ''}`);
    }
    for (const checker of this.#markCheckers) {
      this.asked = checker.name;
      checker.onMark?.(name, moment);
    }
    return count;
  }

  /** For marks of the world itself. */
  count(name: string): number {
    const count = (this.marks.get(name) ?? 0) + 1;
    this.marks.set(name, count);
    return count;
  }

  started(moment: Moment): void {
    for (const checker of this.#checkers) {
      this.asked = checker.name;
      checker.onStart?.(moment);
    }
  }

  crashed(moment: Moment): void {
    for (const checker of this.#checkers) {
      this.asked = checker.name;
      checker.onCrash?.(moment);
    }
  }

  lastFault(nowMs: number): void {
    for (const checker of this.#checkers) {
      this.asked = checker.name;
      checker.onLastFault?.(nowMs);
    }
  }

  healed(nowMs: number): void {
    for (const checker of this.#checkers) {
      this.asked = checker.name;
      checker.onHeal?.(nowMs);
    }
  }

  ended(nowMs: number): void {
    for (const checker of this.#checkers) {
      this.asked = checker.name;
      checker.onEnd?.(nowMs);
    }
  }
}
