/**
 * The reader's side of the channel. A *grant* lets a process serve results from its memory until its lease ends. With it, the reader
 * promises to confirm no mark before that process has received the deleted tags.
 *
 * A successor has to keep that promise, so there are no grants while an *outsider* could take over the log. That is a process without a
 * channel. It can become the spare only after one of its marks has been confirmed.
 */
import { CLOCK_MARGIN, HELD_MS } from './deliveries.pure.js';

/** A reader grants only this long after sending a mark that it has read itself. One that has been replaced therefore stops. */
const READING_MS = 1_500;
/** An outsider that has sent no mark for this long has ended, or is too far behind to become the spare. */
const OUTSIDER_MS = 10_000;
/** A process with followed loaders that has sent no mark for this long has ended, or has stopped trusting the cache. */
const LOADERS_MS = 60_000;
/** Every running process sends a mark within this time, so a successor that has read the log up to then knows the outsiders. */
const TAKEOVER_MS = 1_500;
/** If nobody has had a grant for this long, tags are not published. The next grant then makes its process drop all results. */
const UNUSED_MS = 60_000;

export class Grants {
  /** By this time, all grants so far have ended, including those of a predecessor that has not noticed its replacement. */
  endMs = Number.NEGATIVE_INFINITY;
  #isReader = false;
  /** Only a mark that was sent from this time on shows that this process is still the reader. */
  #fromMs = Number.NEGATIVE_INFINITY;
  /** Grants are given until this time. */
  #untilMs = Number.NEGATIVE_INFINITY;
  #outsiderMs = Number.NEGATIVE_INFINITY;
  #loadersMs = Number.NEGATIVE_INFINITY;

  /** @param isTakeover False only if this process has created the slot, and knows of no earlier reader. */
  beginTerm(isTakeover: boolean, nowMs: number): void {
    this.#isReader = true;
    this.#untilMs = Number.NEGATIVE_INFINITY;
    if (isTakeover) this.pause(nowMs + TAKEOVER_MS);
    this.endMs = nowMs + CLOCK_MARGIN * READING_MS + HELD_MS;
  }

  endTerm(): void {
    this.#isReader = false;
  }

  /** Gives no grants until this process has read a mark that it sends from `fromMs` on. A replaced reader never does. */
  pause(fromMs: number): void {
    this.#fromMs = Math.max(this.#fromMs, fromMs);
    this.#untilMs = Number.NEGATIVE_INFINITY;
  }

  /** Call this when the reader has confirmed a mark of its own process. */
  onOwnMark(sentMs: number): void {
    if (sentMs >= this.#fromMs) this.#untilMs = sentMs + READING_MS;
  }

  /** Returns true if there may be grants, which must then be ended before the outsider's mark is confirmed. */
  onOutsider(nowMs: number): boolean {
    const isNew = !this.hasOutsider(nowMs);
    this.#outsiderMs = nowMs;
    return isNew;
  }

  hasOutsider(nowMs: number): boolean {
    return nowMs < this.#outsiderMs + OUTSIDER_MS;
  }

  /** Returns true if there may be grants which say that no process runs followed loaders. */
  onLoaders(nowMs: number): boolean {
    const isNew = !this.hasLoaders(nowMs);
    this.#loadersMs = nowMs;
    return isNew;
  }

  hasLoaders(nowMs: number): boolean {
    return nowMs < this.#loadersMs + LOADERS_MS;
  }

  /** Returns true if a grant is given. */
  give(nowMs: number): boolean {
    if (!this.#knowsAll(nowMs)) return false;
    this.endMs = Math.max(this.endMs, nowMs + HELD_MS);
    return true;
  }

  /** Returns true if the reader is certain that no process runs followed loaders. It can then delete tags in fewer steps. */
  hasOnlyQueries(nowMs: number): boolean {
    return this.#knowsAll(nowMs) && !this.hasLoaders(nowMs);
  }

  isReading(nowMs: number): boolean {
    return nowMs < this.#untilMs;
  }

  areUnused(nowMs: number): boolean {
    return nowMs >= this.endMs + UNUSED_MS;
  }

  /** Returns true if this process is the reader, has heard from all others, and all of them have a channel. */
  #knowsAll(nowMs: number): boolean {
    return this.#isReader && this.isReading(nowMs) && !this.hasOutsider(nowMs);
  }
}
