/**
 * A monotonic clock that takes 1 to 2 ns instead of the 46 of the host's. It keeps the time for 64 reads or 5 ms,
 * whatever ends first.
 *
 * Both limits are needed: in a loop that only awaits settled promises no timer fires, and after an idle time a count
 * alone would return an old time. The timer does not keep the process alive, and runs only while the clock is read.
 *
 * The time is at most 5 ms late while the event loop turns, and 64 reads within one turn. It never goes back. Like
 * every monotonic clock on Linux it stops while the machine is suspended.
 */

const READS_PER_REFRESH = 64;
const KEPT_MS = 5;

export class CoarseClock {
  readonly #read: () => number;
  readonly #later: (run: () => void, ms: number) => void;
  #keptMs = 0;
  /** When the clock was read first since the timer ran. */
  #firstMs = 0;
  #readsLeft = 0;
  #timerRuns = false;

  /** `read`: the exact clock. `later`: runs a function once after some ms. */
  constructor(read: () => number, later: (run: () => void, ms: number) => void) {
    this.#read = read;
    this.#later = later;
  }

  now(): number {
    if (this.#readsLeft > 0) {
      this.#readsLeft--;
      return this.#keptMs;
    }
    return this.exact();
  }

  /** How long the timer has not run although the clock is being read. */
  get heldUpMs(): number {
    return this.#keptMs - this.#firstMs;
  }

  /** Reads the host's clock. */
  exact(): number {
    this.#keptMs = this.#read();
    this.#readsLeft = READS_PER_REFRESH - 1;
    if (!this.#timerRuns) {
      this.#timerRuns = true;
      this.#firstMs = this.#keptMs;
      this.#later(() => this.#forget(), KEPT_MS);
    }
    return this.#keptMs;
  }

  #forget(): void {
    this.#timerRuns = false;
    this.#readsLeft = 0;
  }
}
