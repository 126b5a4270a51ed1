/** Appends text to a file without blocking, in the order in which it was written. */

/** Is called when a string has been written completely, or with an error when it has been dropped. */
export type Written = (error?: Error | null) => void;

export const DROPPED = new Error('The text could not be written.');

export interface Writer {
  write(text: string, written: Written): void;
}

/** Writes some of the bytes, and resolves with their number. */
type Append = (bytes: Buffer) => Promise<number>;

interface Waiting {
  readonly text: string;
  readonly written: Written;
}

const NEWLINE = 0x0a;

export class FileWriter implements Writer {
  readonly #append: Append;
  readonly #waiting: Waiting[] = [];
  #isWriting = false;
  /** True if the disk became full in the middle of a line. */
  #isTorn = false;

  constructor(append: Append) {
    this.#append = append;
  }

  write(text: string, written: Written): void {
    this.#waiting.push({ text, written });
    if (!this.#isWriting) void this.#writeAll();
  }

  /** Removes and returns the text that still waits for an earlier write. */
  takeWaiting(): string {
    return textOf(this.#waiting.splice(0));
  }

  async #writeAll(): Promise<void> {
    this.#isWriting = true;
    while (this.#waiting.length > 0) {
      const batch = this.#waiting.splice(0);
      const start = this.#isTorn ? '\n' : '';
      let rest = (await this.#writeBytes(Buffer.from(start + textOf(batch)))) - start.length;
      for (const { text, written } of batch) {
        rest -= Buffer.byteLength(text);
        written(rest >= 0 ? null : DROPPED);
      }
    }
    this.#isWriting = false;
  }

  /** Resolves with the number of bytes that were written before the first error. */
  async #writeBytes(bytes: Buffer): Promise<number> {
    let count = 0;
    while (count < bytes.length) {
      const more = await this.#append(bytes.subarray(count)).catch(() => 0);
      if (more === 0) break;
      count += more;
      this.#isTorn = bytes[count - 1] !== NEWLINE;
    }
    return count;
  }
}

function textOf(batch: readonly Waiting[]): string {
  return batch.map(({ text }) => text).join('');
}
