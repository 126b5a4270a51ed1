/**
 * Decides which lines a node logs about something that may happen again and again. Every limit on log lines uses this.
 *
 * Lines are counted by their kind, such as the peer that they are about. The period of a kind begins with its first
 * line, and the first line after that period begins the next one.
 */
import { BoundedMap } from '../base/index.js';

/** Beyond this number of kinds, the one whose period began first is forgotten. */
const MAX_KINDS = 1_024;

export interface LogLimitOptions {
  /** By default, a period lasts until `clear` is called. */
  readonly periodMs?: number;
  /** The number of lines that a kind may have in one period. Default: 1. */
  readonly maxLines?: number;
  /** How many of those lines may have the same text. Default: 1. */
  readonly maxRepeats?: number;
}

interface Period {
  readonly startMs: number;
  lines: number;
  /** How often each text has passed. */
  readonly repeats: Map<string, number>;
}

export class LogLimit {
  readonly #options: Required<LogLimitOptions>;
  readonly #periods = new BoundedMap<string, Period>(MAX_KINDS);

  constructor({ periodMs = Number.POSITIVE_INFINITY, maxLines = 1, maxRepeats = 1 }: LogLimitOptions = {}) {
    this.#options = { periodMs, maxLines, maxRepeats };
  }

  /** Returns true if the line may be logged, and then counts it. `nowMs` is a monotonic time. */
  passes(kind: string, nowMs = 0, text = ''): boolean {
    const { maxLines, maxRepeats } = this.#options;
    const period = this.#periodOf(kind, nowMs);
    const repeats = period.repeats.get(text) ?? 0;
    if (period.lines >= maxLines || repeats >= maxRepeats) return false;
    period.lines++;
    period.repeats.set(text, repeats + 1);
    return true;
  }

  /** Ends the periods of all kinds. */
  clear(): void {
    this.#periods.clear();
  }

  #periodOf(kind: string, nowMs: number): Period {
    const periods = this.#periods;
    const current = periods.get(kind);
    if (current !== undefined && nowMs - current.startMs < this.#options.periodMs) return current;
    const next: Period = { startMs: nowMs, lines: 0, repeats: new Map() };
    periods.set(kind, next);
    return next;
  }
}
