/** Counts the lines that could not be written, and writes their number once that is possible again. */
import type { Writer } from './file-writer.js';

const RETRY_MS = 1000;

export class LineWriter {
  /** The number of lines that have been dropped so far. */
  dropped = 0;
  /** The time at which the last of them was dropped, in milliseconds since 1970, or 0. */
  lastDropMs = 0;
  readonly #writer: Writer;
  readonly #format: (message: string) => string;
  #reported = 0;
  #isReporting = false;

  /** @param format Turns the message about dropped lines into a line of this output. */
  constructor(writer: Writer, format: (message: string) => string) {
    this.#writer = writer;
    this.#format = format;
  }

  write(line: string, onDropped?: () => void): void {
    this.#writer.write(line, (error) => {
      if (!error) return;
      this.countDropped();
      onDropped?.();
    });
  }

  countDropped(): void {
    this.dropped++;
    this.lastDropMs = Date.now();
    this.#reportLater();
  }

  #reportLater(): void {
    if (this.#isReporting || this.#reported === this.dropped) return;
    this.#isReporting = true;
    setTimeout(() => this.#report(), RETRY_MS).unref();
  }

  #report(): void {
    const { dropped } = this;
    const count = dropped - this.#reported;
    const lines = count === 1 ? '1 line was' : `${count} lines were`;
    const message = `${lines} dropped, because the log could not be written. Check its disk, or the program that reads it.`;
    this.#writer.write(this.#format(message), (error) => {
      if (!error) this.#reported = dropped;
      this.#isReporting = false;
      this.#reportLater();
    });
  }
}
