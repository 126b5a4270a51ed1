/**
 * The keys that the value of one loader is built from, at any depth, and the times until which they are marked
 * (engines/drivers/key-marks.ts).
 *
 * A loader marks a key before it reads it. It also inherits the keys of the values that it reads, whose marks only last a little
 * longer than those values. Before its value is stored, it therefore extends every mark that would end too early.
 */
import {
  ANY_KEY,
  isTagOfOneKey,
  type KeyMarks,
  leaseClock,
  ReplyFailure,
  SITES,
} from '../../engines/index.js';
import type { LoadServices } from './load-services.js';

/** A mark outlasts each value by this much, so that a loader which has just read that value has time to extend it. */
const MARGIN_MS = 600_000;
/** A value that is built from more keys is not stored. */
const MAX_KEYS = 100_000;

interface Mark {
  untilMs: number;
  /** It is set while the command for `untilMs` is in flight. */
  sent: Promise<void> | undefined;
}

export class KeyDependencies {
  /** False if a write of some key may find no mark. */
  areMarked = true;
  readonly #cache: LoadServices;
  readonly #now: () => number;
  readonly #marks = new Map<string, Mark>();
  /** The inherited tags that stand for many keys. */
  readonly #wider = new Set<string>();

  constructor(cache: LoadServices) {
    this.#cache = cache;
    this.#now = leaseClock(cache.time);
  }

  /**
   * Returns a promise if the keys may not be read yet. It never rejects.
   *
   * @param marks Those of the cache that is read.
   * @param lifeMs How long the value may be kept.
   * @param loadMs How long the loader may still run.
   */
  mark(marks: KeyMarks, names: Iterable<string>, lifeMs: number, loadMs = 0): Promise<unknown> | undefined {
    const nowMs = this.#now();
    // Twice the lifetime lets a value with groups serve other loaders for all of its own lifetime. See `tags`.
    const neededMs = 2 * lifeMs + MARGIN_MS;
    const pending: Promise<void>[] = [];
    for (const name of names) {
      const mark = this.#markOf(name);
      if (mark === undefined || !this.areMarked) break;
      if (mark.untilMs < nowMs + neededMs) this.#send(marks, name, mark, neededMs + loadMs);
      if (mark.sent !== undefined) pending.push(mark.sent);
    }
    return pending.length === 0 ? undefined : Promise.all(pending);
  }

  /** Adds a tag for which `isKeyTag` is true. */
  inherit(tag: string): void {
    if (!isTagOfOneKey(tag)) return void this.#wider.add(tag);
    const mark = this.#markOf(this.#cache.dispatcher.marks.tags.keyIn(tag));
    // The result of a failed load has no extended marks, so only half of the margin is counted on.
    if (mark?.untilMs === Number.NEGATIVE_INFINITY) mark.untilMs = this.#now() + MARGIN_MS / 2;
  }

  /** Call this when the loader has returned. It returns a promise if its value may not be stored yet. */
  extend(lifeMs: number): Promise<unknown> | undefined {
    if (this.#leftMs < 0) this.areMarked = false;
    return this.mark(this.#cache.dispatcher.marks, this.#marks.keys(), lifeMs);
  }

  /**
   * Returns the tags of the value. If those of single keys do not fit, it returns groups. A loader that inherits groups cannot
   * extend their marks, so the value then also needs a deadline within `leftMs`.
   */
  tags(fits: (tags: readonly string[]) => boolean): {
    readonly tags: readonly string[];
    readonly leftMs?: number;
  } {
    if (this.#marks.size + this.#wider.size === 0) return { tags: [] };
    const { marks } = this.#cache.dispatcher;
    const names = [...this.#marks.keys()];
    const wider = new Set(this.#wider).add(ANY_KEY);
    const single = [...names.map((name) => marks.tags.tagOf(name)), ...wider];
    if (fits(single)) return { tags: single };
    for (const tag of [...SITES, ...names.map((name) => marks.tags.groupOf(name))]) wider.add(tag);
    return { tags: [...wider], leftMs: this.#leftMs };
  }

  get #leftMs(): number {
    let untilMs = Number.POSITIVE_INFINITY;
    for (const mark of this.#marks.values()) untilMs = Math.min(untilMs, mark.untilMs);
    return untilMs - this.#now();
  }

  #markOf(name: string): Mark | undefined {
    if (!this.#marks.has(name) && this.#marks.size < MAX_KEYS)
      this.#marks.set(name, { untilMs: Number.NEGATIVE_INFINITY, sent: undefined });
    const mark = this.#marks.get(name);
    if (mark === undefined) this.areMarked = false;
    return mark;
  }

  #send(marks: KeyMarks, name: string, mark: Mark, ms: number): void {
    const { dispatcher, reporter } = this.#cache;
    const onError = (error: unknown): void => {
      // If the server is unreachable, the read reports that.
      if (this.areMarked && error instanceof ReplyFailure && !error.retryable)
        reporter.cacheError('fill', reporter.keyOf(name), error);
      this.areMarked = false;
    };
    mark.untilMs = this.#now() + ms;
    // The server's clock may run up to 5 % faster.
    const sent = marks
      .mark(name, Math.ceil(1.05 * ms), dispatcher.deadlineMs)
      .catch(onError)
      .then(() => {
        if (mark.sent === sent) mark.sent = undefined;
      });
    mark.sent = sent;
  }
}
