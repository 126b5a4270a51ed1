/** Limits the bytes that several senders process per turn of the event loop. The others continue in later turns. */
export class ByteBudget {
  readonly #bytes: number;
  #left: number;
  readonly #waiting = new Set<() => void>();
  #isDue = false;

  constructor(bytes: number) {
    this.#bytes = bytes;
    this.#left = bytes;
  }

  get hasLeft(): boolean {
    return this.#left > 0;
  }

  take(bytes: number): void {
    this.#left -= bytes;
  }

  /** Calls `resume` once, in a later turn. */
  wait(resume: () => void): void {
    this.#waiting.add(resume);
    this.#nextTurn();
  }

  #nextTurn(): void {
    if (this.#isDue || this.#waiting.size === 0) return;
    this.#isDue = true;
    setImmediate(() => {
      this.#isDue = false;
      this.#left = this.#bytes;
      for (const resume of this.#waiting) {
        if (!this.hasLeft) break;
        // If it waits again, it comes after all others.
        this.#waiting.delete(resume);
        resume();
      }
      this.#nextTurn();
    });
  }
}
