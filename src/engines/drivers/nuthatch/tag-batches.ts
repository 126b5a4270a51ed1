/**
 * Collects the tags that are invalidated in the same tick, so that they can be sent to a Nuthatch node in one command.
 *
 * The batches are sent in a microtask, or earlier if their owner calls `flush`. All calls in a batch have the same
 * kind and deadline, and they share its outcome. The exception is an error that a single tag may have caused. A node
 * refuses such a command as a whole, so each of its tags is then sent again by itself.
 */
import { cancelOnExit, sendOnExit } from '../../connection/process-exit.js';
import { ClientError, isDenied } from '../../errors/errors.js';
import { leftMs, type TimeSource } from '../../time/time-source.js';
import type { InvalidationKind } from '../invalidation-kind.pure.js';

/** With these limits, a command keeps the node busy for less than a millisecond. */
export const MAX_BATCH_TAGS = 500;
const MAX_BATCH_CHARS = 32_768;

export type SendTags = (tags: readonly string[], kind: InvalidationKind, deadlineMs: number) => Promise<void>;

export class TagBatches {
  readonly #time: TimeSource;
  readonly #send: SendTags;
  #unsent: Batch[] = [];

  constructor(time: TimeSource, send: SendTags) {
    this.#time = time;
    this.#send = send;
  }

  /** Resolves when the invalidation of the tag has been acknowledged. */
  add(tag: string, kind: InvalidationKind, deadlineMs: number): Promise<void> {
    // Deadlines that are computed from the clock differ by fractions of a millisecond.
    const batch = this.#batchFor(tag, kind, Math.round(deadlineMs));
    batch.tags.push(tag);
    batch.chars += tag.length;
    return batch.outcome.catch((error) => {
      if (batch.tags.length === 1 || !mayConcernOneTag(error)) throw error;
      return this.#send([tag], kind, leftMs(batch.endMs, this.#time));
    });
  }

  /** Sends the collected tags now. Call this before a read or a write, so that it does not overtake them. */
  readonly flush = (): void => {
    const batches = this.#unsent;
    if (batches.length === 0) return;
    this.#unsent = [];
    cancelOnExit(this.flush);
    for (const batch of batches) {
      batch.endMs = this.#time.now() + batch.deadlineMs;
      batch.settle(this.#send(batch.tags, batch.kind, batch.deadlineMs));
    }
  };

  #batchFor(tag: string, kind: InvalidationKind, deadlineMs: number): Batch {
    const open = this.#unsent.findLast((batch) => batch.kind === kind && batch.deadlineMs === deadlineMs);
    if (open !== undefined && open.tags.length < MAX_BATCH_TAGS && open.chars + tag.length <= MAX_BATCH_CHARS)
      return open;
    if (this.#unsent.length === 0) {
      void Promise.resolve().then(this.flush);
      sendOnExit(this.flush);
    }
    const batch = new Batch(kind, deadlineMs);
    this.#unsent.push(batch);
    return batch;
  }
}

class Batch {
  readonly kind: InvalidationKind;
  readonly deadlineMs: number;
  /** The deadline as a time. It is set when the batch is sent. */
  endMs = 0;
  readonly tags: string[] = [];
  chars = 0;
  readonly outcome: Promise<void>;
  settle!: (sent: Promise<void>) => void;

  constructor(kind: InvalidationKind, deadlineMs: number) {
    this.kind = kind;
    this.deadlineMs = deadlineMs;
    this.outcome = new Promise((resolve) => {
      this.settle = resolve;
    });
  }
}

function mayConcernOneTag(error: unknown): boolean {
  return isDenied(error) || (error instanceof ClientError && error.code === 'TOO_LARGE');
}
