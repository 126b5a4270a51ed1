/**
 * Reads values that have tags. The value's tag header is first compared with the current states of the tags. If no tag
 * has changed and the value is fresh, the read is a hit. In all other cases, the result of the comparison is passed to
 * the read script, which determines the answer.
 *
 * The client finds out a value's tags only from its header, so reading the tags would normally take a second round
 * trip. To avoid that, the client remembers the headers of recently read keys, unless the server reports changes to
 * tags. The next read then requests the value and its tags together.
 */
import { ReplyFailure } from '../../../errors/errors.js';
import type { TimeSource } from '../../../time/time-source.js';
import { leftMs } from '../../../time/time-source.js';
import type { Answer } from '../../answer.js';
import { withTags } from '../../answer.js';
import { isNested, type ReadHandler, type ReadMode } from '../../engine.js';
import { RecentMap } from './recent-map.js';
import { type CheckedTags, CURRENT, type TagTracker } from './tag-invalidation.js';

/** The result of checking a value's tags before the value is read with the script. */
export interface AskedTags extends CheckedTags {
  /**
   * The stamp for the answer. It is drawn before the tags are read, so that any later change keeps the value out of
   * the near cache.
   */
  readonly stamp: number;
}

/** Reads a key with the read script. */
export type AskScript = <R>(
  key: string,
  mode: ReadMode,
  deadlineMs: number,
  handler: ReadHandler<R>,
  tags?: AskedTags,
) => Promise<R>;

/** A tag comparison that is in flight. It uses the tag header that the value had when it was last read. */
export interface ExpectedTags {
  readonly header: string;
  readonly stamp: number;
  readonly checked: Promise<CheckedTags>;
}

/** Each header takes about 300 bytes, and up to twice this number of headers may be kept. */
const MIN_REMEMBERED_HEADERS = 10_000;

export class TaggedReads {
  readonly tags: TagTracker;
  readonly #time: TimeSource;
  readonly #ask: AskScript;
  readonly #stamp: () => number;
  readonly #isKeptNear: (key: string) => boolean;
  /** The tag headers of recently read values, by key. */
  readonly #remembered = new RecentMap<string>(MIN_REMEMBERED_HEADERS);

  constructor(
    tags: TagTracker,
    time: TimeSource,
    ask: AskScript,
    stamp: () => number,
    isKeptNear: (key: string) => boolean,
  ) {
    this.tags = tags;
    this.#time = time;
    this.#ask = ask;
    this.#stamp = stamp;
    this.#isKeptNear = isKeptNear;
  }

  /** False until a value with tags has been read. */
  get areUsed(): boolean {
    return !this.#remembered.isEmpty;
  }

  /** Returns true if the answer for a key must list the tags of its value, for the near cache or for a loader. */
  needsNames(key: string, mode: ReadMode): boolean {
    return this.#isKeptNear(key) || isNested(mode);
  }

  /** Returns the tags for the answer of a key whose value has this tag header. */
  namesIn(header: string, key: string, mode: ReadMode): Answer['tags'] {
    return this.needsNames(key, mode) ? this.tags.namesIn(header) : undefined;
  }

  /** Call this when a value is requested. If its tag header is remembered, the comparison starts right away. */
  expect(key: string, endMs: number): ExpectedTags | undefined {
    const header = this.#remembered.get(key);
    return header === undefined ? undefined : this.#check(header, endMs);
  }

  /**
   * Returns a comparison that is already complete. Use it when a value has just been read and its tags are known to be
   * unchanged.
   */
  unchanged(header: string): ExpectedTags {
    const checked = Promise.resolve({ header, staleMs: CURRENT, newHeader: header });
    return { header, stamp: this.#stamp(), checked };
  }

  /** Call this when a value turns out to have no tags any more. */
  forget(key: string): void {
    this.#remembered.delete(key);
  }

  /** Completes the read of a value that has this tag header. `hit` is the answer to use if no tag has changed. */
  read<R>(
    header: string,
    key: string,
    mode: ReadMode,
    endMs: number,
    handler: ReadHandler<R>,
    expected?: ExpectedTags,
    hit?: Answer,
  ): Promise<R> {
    const { stamp, checked } = expected?.header === header ? expected : this.#check(header, endMs);
    if (this.#remembered.get(key) !== header) this.#remembered.set(key, header);
    const compared = (tags: CheckedTags): R | Promise<R> => {
      if (hit === undefined || tags.staleMs >= 0)
        return this.#ask(key, mode, leftMs(endMs, this.#time), handler, { ...tags, stamp });
      try {
        return handler.onAnswer(withTags(hit, this.namesIn(header, key, mode), stamp));
      } catch (error) {
        return handler.onError(error);
      }
    };
    return checked.then(compared, (error) => handler.onError(error));
  }

  /**
   * Runs a script that both reads and writes a key. `call` receives the arguments for apply-tag-changes.ts. These
   * arguments are empty on the first attempt, and are filled in if the script reports that the value has tags.
   */
  async write<R>(
    deadlineMs: number,
    call: (tags: (string | number)[], deadlineMs: number) => Promise<R>,
  ): Promise<R> {
    const endMs = this.#time.now() + deadlineMs;
    for (let tags: (string | number)[] = []; ; ) {
      try {
        return await call(tags, leftMs(endMs, this.#time));
      } catch (error) {
        const header = tagHeaderIn(error);
        if (header === undefined) throw error;
        tags = tagArguments(await this.tags.check(header, endMs));
      }
    }
  }

  #check(header: string, endMs: number): ExpectedTags {
    return { header, stamp: this.#stamp(), checked: this.tags.check(header, endMs) };
  }
}

/**
 * Extracts the value's tag header from a TAGGED error. A script returns this error if the client has not yet compared
 * that header with the current states of the tags.
 */
export function tagHeaderIn(error: unknown): string | undefined {
  return error instanceof ReplyFailure && error.replyCode === 'TAGGED'
    ? error.reply.slice(error.replyCode.length + 1)
    : undefined;
}

/** Returns true if the read script was given a comparison of tags, but the value has been replaced by one without tags. */
export function isUntagged(error: unknown): boolean {
  return error instanceof ReplyFailure && error.replyCode === 'UNTAGGED';
}

/**
 * Converts a comparison to the arguments of apply-tag-changes.ts. Infinity cannot be passed to a script, so it is sent
 * as 'gone'.
 */
export function tagArguments({ header, staleMs, newHeader }: CheckedTags): (string | number)[] {
  return [header, staleMs === Number.POSITIVE_INFINITY ? 'gone' : staleMs, newHeader];
}
