/**
 * Keeps the invalidations that have been started but not acknowledged, in case the process exits or crashes.
 *
 * An invalidation may be waiting for an earlier write or for a retry. On exit, every one is therefore sent at once, even if it
 * has been sent before. That is safe, because invalidations are idempotent, and no earlier write can be retried any more.
 *
 * Nothing can confirm that they arrive, and a scan cannot run without replies. The process therefore also prints a warning.
 */
import { LinkedList, type ListEntry } from '../../base/index.js';
import {
  cancelOnExit,
  type Engine,
  type InvalidationKind,
  isShortLivedTagName,
  type KeyMarks,
  MemoryDriver,
  sendOnExit,
  warnOnExit,
} from '../../engines/index.js';
import { ATTEMPT_MS, sendInvalidation } from './send-invalidation.js';

export interface StartedInvalidation {
  /** The name of a key, a tag or a prefix on the server. */
  readonly name: string;
  readonly kind: InvalidationKind | 'clear';
}

/** It is undefined for an invalidation that need not be sent on exit. */
export type Unacknowledged = ListEntry<StartedInvalidation> | undefined;

interface Source {
  readonly engine: Engine;
  readonly marks: KeyMarks;
}

export class UnacknowledgedInvalidations {
  readonly #source: Source;
  readonly #started = new LinkedList<StartedInvalidation>();

  constructor(source: Source) {
    this.#source = source;
  }

  add(invalidation: StartedInvalidation): Unacknowledged {
    // Only `nuthatch/postgres` deletes short-lived tags, and its next reader repeats the deletes that were lost.
    if (isShortLivedTagName(invalidation.name)) return undefined;
    // The values of an in-memory cache are gone when the process exits.
    if (this.#source.engine instanceof MemoryDriver) return undefined;
    if (this.#started.isEmpty) sendOnExit(this.#onExit);
    return this.#started.add(invalidation);
  }

  delete(entry: Unacknowledged): void {
    if (this.#started.remove(entry) && this.#started.isEmpty) cancelOnExit(this.#onExit);
  }

  readonly #onExit = (): void => {
    // A socket takes only so much in one write, and the newest invalidations are the least likely to have been sent.
    for (const { name, kind } of this.#started.values().reverse())
      if (kind !== 'clear')
        sendInvalidation(this.#source.engine, this.#source.marks, name, kind, ATTEMPT_MS).catch(() => {});
    warnOnExit({
      code: 'EXIT_BEFORE_INVALIDATION',
      message:
        'The process is exiting before the server has acknowledged an invalidation, so the cache may keep a stale value. Await the call, or cache.close(), before you call process.exit().',
    });
  };
}
