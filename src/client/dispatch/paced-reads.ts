/**
 * Spreads a burst of reads over time. If all of them were sent at once, no call would finish before the first commands of all
 * others had been answered. Every load lease would be held for the whole burst, and could expire.
 *
 * The waiting reads are sent in turns, oldest first. Each turn tops up the reads in flight to one batch window. It also sends
 * some reads if none have been answered, so that a node that hangs does not hold up the reads of other nodes.
 */
import type { TimeSource } from '../../engines/index.js';

const TURN_MS = 1;
/** Reads begin to wait once this many windows of them are in flight, so that a few batches can run side by side. */
const BURST_WINDOWS = 4;
const MIN_WINDOWS_PER_TURN = 0.1;
/** Each turn takes at least this share of the waiting keys, so that constant traffic cannot make their number grow without limit. */
const MIN_SHARE_PER_TURN = 0.002;

export class PacedReads {
  /** The number of reads that the engine has yet to answer. The Dispatcher keeps it up to date. */
  inFlight = 0;
  readonly #time: TimeSource;
  readonly #windowKeys: number;
  readonly #waiting = new Map<string, (() => void)[]>();
  #isTurnPlanned = false;

  constructor(time: TimeSource, windowKeys: number) {
    this.#time = time;
    this.#windowKeys = windowKeys;
  }

  /** True if a new read has to wait for its turn. */
  get isBurst(): boolean {
    return this.inFlight >= BURST_WINDOWS * this.#windowKeys;
  }

  get isWaiting(): boolean {
    return this.#waiting.size > 0;
  }

  /** Calls `send` when it is the turn of this read. */
  add<R>(name: string, send: () => Promise<R>): Promise<R> {
    return new Promise((resolve) => {
      const reads = this.#waiting.get(name) ?? [];
      // An exception must reject this read, and not reach the timer or the write that sends it.
      const sendOrReject = async (): Promise<R> => send();
      reads.push(() => resolve(sendOrReject()));
      this.#waiting.set(name, reads);
      this.#planTurn();
    });
  }

  /** Sends the waiting reads of a key now, so that a later write cannot overtake them. Returns their number. */
  sendForKey(name: string): number {
    const reads = this.#waiting.get(name);
    if (reads === undefined) return 0;
    this.#waiting.delete(name);
    for (const send of reads) send();
    return reads.length;
  }

  #planTurn(): void {
    if (this.#isTurnPlanned) return;
    this.#isTurnPlanned = true;
    this.#time.later(this.#takeTurn, TURN_MS, true);
  }

  readonly #takeTurn = (): void => {
    this.#isTurnPlanned = false;
    let room = Math.max(
      this.#windowKeys - this.inFlight,
      MIN_WINDOWS_PER_TURN * this.#windowKeys,
      MIN_SHARE_PER_TURN * this.#waiting.size,
    );
    for (const name of this.#waiting.keys()) {
      room -= this.sendForKey(name);
      if (room <= 0) break;
    }
    if (this.isWaiting) this.#planTurn();
  };
}
