/**
 * Warns when calls keep missing their deadline. A server that is healthy but far away is never reported as unreachable,
 * and reads fall back to their loaders. Without this warning, an application could run without any hits and not notice.
 */
import { warnOnce } from '../../engines/index.js';

/** Timeouts within this time count as one, because a single pause makes all calls in flight time out. */
const MIN_GAP_MS = 1_000;
/** After this long without a timeout, the count starts again. */
const MAX_GAP_MS = 60_000;
/** A server that hangs causes fewer timeouts than this, because the client then closes the connection. */
const MISSES_TO_WARN = 10;

export class SlowServerWarning {
  readonly #deadlineMs: number;
  #misses = 0;
  #countedMs = Number.NEGATIVE_INFINITY;

  /** @param deadlineMs The `deadline` option of the cache. */
  constructor(deadlineMs: number) {
    this.#deadlineMs = deadlineMs;
  }

  deadlineMissed(nowMs: number): void {
    const gapMs = nowMs - this.#countedMs;
    if (gapMs < MIN_GAP_MS) return;
    this.#countedMs = nowMs;
    this.#misses = gapMs > MAX_GAP_MS ? 1 : this.#misses + 1;
    if (this.#misses !== MISSES_TO_WARN) return;
    warnOnce({
      code: 'SLOW_SERVER',
      message: `Calls to the cache keep missing the deadline of ${this.#deadlineMs} ms, so reads go to the database, and their results may not be stored.`,
      detail:
        'If the server is healthy, raise the `deadline` option to at least five times the round-trip time, because one call can need several round trips.',
    });
  }
}
