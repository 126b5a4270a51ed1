import type { CacheContext } from '../cache-context.js';
import type { Answer } from '../drivers/engine.js';
import type { Caller } from './caller.js';
import type { GetOrLoad } from './get-or-load.js';
import { KeyRead } from './key-read.js';
import type { Load } from './single-flight.pure.js';

/** The read with which a load begins. It is one object for each read, instead of two closures. */
export class FirstRead extends KeyRead<void> {
  readonly #reader: GetOrLoad;
  readonly #load: Load<Caller>;
  /** See LoadWaiters. */
  readonly #since: number;
  readonly #sentMs: number;

  constructor(context: CacheContext, reader: GetOrLoad, load: Load<Caller>) {
    super(context, load.key, 'lease');
    this.#reader = reader;
    this.#load = load;
    this.#since = context.waiters.sequence;
    // Only the near cache needs the age of an answer.
    this.#sentMs = context.near?.askedAt(load.key) ?? 0;
  }

  onAnswer(answer: Answer): void {
    this.#reader.answered(this.#load, answer, this.#since, this.#sentMs);
  }

  protected unanswered(error: unknown): Promise<void> {
    return this.#reader.failed(this.#load, error);
  }
}
