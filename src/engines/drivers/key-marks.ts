/**
 * Lets each write of a key reach the values that were built from it. Such a value has a tag for the key (keys/key-tags.pure.ts).
 * Invalidating a tag involves all shards, so a write does that only if the key has a *mark*:
 *
 *   a loader   marks the key, reads it ──────────────────── stores its value with the tag of the key
 *   a write                   changes the key, and finds the mark in the same step ──> invalidates the tag
 *
 * A write that finds no mark came before the loader's read. A mark outlasts the values that need it, and losing it is safe:
 *
 * - On Redis, the mark is the key of the tag itself, and a value whose tag has no key counts as deleted.
 * - A node never evicts marks. After it has taken over keys, it reports that to each write, until one has deleted all such values.
 *
 * If the tag cannot be invalidated, the write fails as a whole, so it is retried like any other. See decision 0088.
 */
import { ShortLivedMap } from '../../base/index.js';
import { type ClientError, isDenied } from '../errors/errors.js';
import { warnOnce } from '../errors/warnings.js';
import { ANY_KEY, groupOfTag, type KeyTags } from '../keys/key-tags.pure.js';
import { tagIn, tagName } from '../keys/tag-names.pure.js';
import type { InvalidationKind } from './invalidation-kind.pure.js';

/** A driver reports 'unknown' if the write could not see the marks. */
export type MarkReport = 'marked' | 'unknown' | LostMarks;

export interface LostMarks {
  /** Tells the node that the values which needed its lost marks have been deleted. */
  onReset(): void;
}

/** The calls of an `Engine` that concern marks. */
export interface MarkedEngine {
  readonly cluster?: unknown;
  /** Marks a key for at least `ms`. */
  mark(key: string, ms: number, deadlineMs: number): Promise<void>;
  /** Called only after a write has reported 'unknown'. */
  isMarked(key: string, deadlineMs: number): Promise<boolean>;
  /**
   * Deletes or expires all values that have a tag. If a load with that tag is in flight, its fill will be refused. With
   * several nodes, the call rejects if any of them fails.
   */
  invalidateTag(tag: string, kind: InvalidationKind, deadlineMs: number): Promise<void>;
}

interface Watch {
  writes: number;
  report: MarkReport | undefined;
}

export class KeyMarks {
  readonly tags: KeyTags;
  readonly #engine: () => MarkedEngine;
  readonly #forget: (tag: string) => void;
  /** The keys that are being written. Overlapping writes share their reports. */
  readonly #watches = new ShortLivedMap<string, Watch>();

  /** @param forget Drops the values with the tag of this name from the memory of this process. */
  constructor(tags: KeyTags, engine: () => MarkedEngine, forget: (tag: string) => void = () => {}) {
    this.tags = tags;
    this.#engine = engine;
    this.#forget = forget;
  }

  mark(name: string, ms: number, deadlineMs: number): Promise<void> {
    return this.#engine().mark(name, ms, deadlineMs);
  }

  /** Returns true if a driver has to report the marks of a key that it writes. */
  isWatched(name: string): boolean {
    return this.#watches.size > 0 && this.#watches.get(name) !== undefined;
  }

  /** A driver calls this before the write resolves. */
  report(name: string, report: MarkReport): void {
    const watch = this.#watches.get(name);
    if (watch !== undefined && typeof watch.report !== 'object') watch.report = report;
  }

  /**
   * Sends a write, and then invalidates the values that were built from its key. The deadline applies to each step.
   *
   * @param onFailure If this is set, the write succeeds even if those values could not be invalidated.
   */
  write<T>(
    name: string,
    kind: InvalidationKind,
    deadlineMs: number,
    send: () => Promise<T>,
    onFailure?: (tags: readonly string[]) => Promise<unknown>,
  ): Promise<T> {
    const watch = this.#watches.get(name) ?? { writes: 0, report: undefined };
    const onResult = (result: T): T | Promise<T> => {
      this.#endWatch(name, watch);
      if (watch.report === undefined) return result;
      const reached = this.followUp(name, watch.report, kind, deadlineMs);
      const tags = typeof watch.report === 'object' ? [ANY_KEY] : this.#tagsOf(name);
      return (onFailure === undefined ? reached : reached.catch(() => onFailure(tags))).then(() => result);
    };
    const onError = (error: unknown): never => {
      this.#endWatch(name, watch);
      throw error;
    };
    if (watch.writes++ === 0) this.#watches.set(name, watch);
    try {
      return send().then(onResult, onError);
    } catch (error) {
      return onError(error);
    }
  }

  /** Invalidates the values that have the group of the tag with this name instead of the tag. Call it right after sending the tag. */
  invalidateGroupOf(name: string, kind: InvalidationKind, deadlineMs: number): Promise<void> | undefined {
    const tag = tagIn(this.tags.prefix, name);
    const group = tag && groupOfTag(tag);
    return group ? this.#invalidate(group, kind, deadlineMs, warnIfDenied) : undefined;
  }

  /** Deletes all values that were built from any key. Call this after keys have been deleted without their names. */
  deleteDependents(deadlineMs: number): Promise<void> {
    return this.#invalidate(ANY_KEY, 'delete', deadlineMs, warnIfDenied);
  }

  /** This is public so that a mutant can override it. */
  async followUp(
    name: string,
    report: MarkReport,
    kind: InvalidationKind,
    deadlineMs: number,
  ): Promise<void> {
    if (typeof report === 'object') return this.reset(report, deadlineMs);
    if (report === 'unknown' && !(await this.#engine().isMarked(name, deadlineMs).catch(warnIfDenied)))
      return;
    // A value with groups can be rebuilt from one that has the tag of the key, so that one has to go first.
    for (const tag of this.#tagsOf(name)) await this.#invalidate(tag, kind, deadlineMs);
  }

  /** This is public so that a mutant can override it. */
  async reset({ onReset }: LostMarks, deadlineMs: number): Promise<void> {
    try {
      await this.deleteDependents(deadlineMs);
      onReset();
    } catch (error) {
      // Each node of a ring starts this way, and must accept writes while another one is down. The next write tries again.
      if (this.#engine().cluster !== undefined) throw error;
    }
  }

  #endWatch(name: string, watch: Watch): void {
    if (--watch.writes === 0) this.#watches.delete(name);
  }

  #tagsOf(name: string): readonly string[] {
    return [this.tags.tagOf(name), this.tags.groupOf(name)];
  }

  /** The server does not notify a client of its own changes, so the values are dropped here, even if the outcome is unknown. */
  #invalidate(
    tag: string,
    kind: InvalidationKind,
    deadlineMs: number,
    onError: (error: ClientError) => void = rethrow,
  ): Promise<void> {
    const name = tagName(this.tags.prefix, tag);
    return this.#engine()
      .invalidateTag(name, kind, deadlineMs)
      .then(
        () => this.#forget(name),
        (error) => {
          this.#forget(name);
          onError(error);
        },
      );
  }
}

function rethrow(error: unknown): never {
  throw error;
}

/** A user who may not touch tags can still write keys, as long as none of them is known to have a mark. */
function warnIfDenied(error: ClientError): void {
  if (!isDenied(error)) throw error;
  warnOnce({
    code: 'MARKS_DENIED',
    message: `A value that is built from other cached values can stay stale after a write of this cache, because the server has denied a command. Let the user of the cache write all keys with its prefix, and on Nuthatch also run LEASE.DELTAG. ${error.message}`,
  });
}
