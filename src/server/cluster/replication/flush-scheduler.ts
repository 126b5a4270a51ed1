/**
 * Decides when a primary sends new writes to its replicas: at the end of the turn of the event loop while they are few,
 * and every GATHER_MS under load, since messages are expensive.
 */
import { WriteRate } from './write-rate.js';

const GATHER_MS = 25;

export class FlushScheduler {
  readonly #send: () => void;
  readonly #load = new WriteRate();
  #isDue = false;
  #gathering: NodeJS.Timeout | undefined;

  constructor(send: () => void) {
    this.#send = send;
  }

  /** `count`: all writes so far. */
  wrote(count: number): void {
    if (!this.#load.isHigh(performance.now(), count)) this.flushSoon();
    else if (this.#gathering === undefined) this.#gathering = setTimeout(this.#send, GATHER_MS);
    else this.#gathering.refresh();
  }

  /** In the next turn: more writes may come until then. */
  flushSoon(): void {
    if (this.#isDue) return;
    this.#isDue = true;
    setImmediate(() => {
      this.#isDue = false;
      this.#send();
    });
  }

  stop(): void {
    clearTimeout(this.#gathering);
  }
}
