/**
 * Reads of values with tags. The tag header is compared with the keys of the tags first.
 *
 *   no tag has changed     a fresh value is the answer
 *   anything else          the script decides, with the result of the comparison as arguments
 *
 * Only its header says which tags a value has. Unless the server reports changes of tags, headers of recently read keys
 * are remembered, so that the next read asks for the value and its tags at once, in one round trip.
 */
import { isOverloaded } from '../../../batch/backpressure.js';
import { ReplyFailure } from '../../../errors.js';
import type { TimeSource } from '../../../time.js';
import { withTicket } from '../../answer.js';
import type { Answer, ReadHandler, ReadMode } from '../../engine.js';
import { leftMs } from '../../left-ms.js';
import { RecentMap } from './recent-map.js';
import { type CheckedTags, CURRENT, type TagTracker } from './tag-tracker.js';

/** The tags of a value that is asked for. */
export interface AskedTags extends CheckedTags {
  /** For the answer. It is drawn before the tags are read, so that later changes keep the value out of near caches. */
  readonly ticket: number;
}

/** Asks the script. */
export type AskScript = <R>(
  key: string,
  mode: ReadMode,
  deadlineMs: number,
  reading: ReadHandler<R>,
  tags?: AskedTags,
) => Promise<R>;

/** Tags that a value had when it was last read, which are being compared. */
export interface ExpectedTags {
  readonly header: string;
  readonly ticket: number;
  readonly checked: Promise<CheckedTags>;
}

/** Some 300 bytes each, and up to twice as many. */
const LEAST_REMEMBERED = 10_000;

export class TaggedReads {
  readonly tags: TagTracker;
  readonly #time: TimeSource;
  readonly #ask: AskScript;
  readonly #drawTicket: () => number;
  /** Tag headers by key. */
  readonly #remembered = new RecentMap<string>(LEAST_REMEMBERED);

  constructor(tags: TagTracker, time: TimeSource, ask: AskScript, drawTicket: () => number) {
    this.tags = tags;
    this.#time = time;
    this.#ask = ask;
    this.#drawTicket = drawTicket;
  }

  /** False: no value with tags was read yet. */
  get areUsed(): boolean {
    return !this.#remembered.isEmpty;
  }

  /** Called when the value is asked for. */
  expect(key: string, endMs: number): ExpectedTags | undefined {
    const header = this.#remembered.get(key);
    return header === undefined ? undefined : this.#check(header, endMs);
  }

  /** For a value that was just read, whose tags are known to be unchanged. */
  unchanged(header: string): ExpectedTags {
    const checked = Promise.resolve({ header, staleMs: CURRENT, newHeader: header });
    return { header, ticket: this.#drawTicket(), checked };
  }

  /** The value has no tags any more. */
  forget(key: string): void {
    this.#remembered.delete(key);
  }

  /** `header`: the tag header of the value. `hit`: the answer if no tag has changed. */
  read<R>(
    header: string,
    key: string,
    mode: ReadMode,
    endMs: number,
    reading: ReadHandler<R>,
    expected?: ExpectedTags,
    hit?: Answer,
  ): Promise<R> {
    const { ticket, checked } = expected?.header === header ? expected : this.#check(header, endMs);
    if (this.#remembered.get(key) !== header) this.#remembered.set(key, header);
    const compared = (tags: CheckedTags): R | Promise<R> => {
      if (hit === undefined || tags.staleMs >= 0)
        return this.#ask(key, mode, leftMs(endMs, this.#time), reading, { ...tags, ticket });
      try {
        return reading.onAnswer(withTicket(hit, ticket));
      } catch (error) {
        return reading.onError(error);
      }
    };
    // Tags that were asked for together with the value may not have found room on the connection. Now there is some.
    const failed = (error: unknown): R | Promise<R> =>
      isOverloaded(error) && checked === expected?.checked
        ? this.read(header, key, mode, endMs, reading)
        : reading.onError(error);
    return checked.then(compared, failed);
  }

  /** For a script that writes what it reads. `tags`: its arguments for compare-tags.ts, none at first. */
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
    return { header, ticket: this.#drawTicket(), checked: this.tags.check(header, endMs) };
  }
}

/** The tag header, if the script has refused to answer because it was not compared. */
export function tagHeaderIn(error: unknown): string | undefined {
  return error instanceof ReplyFailure && error.replyCode === 'TAGGED'
    ? error.reply.slice(error.replyCode.length + 1)
    : undefined;
}

/** For the read script, which gets no Infinity. */
export function tagArguments({ header, staleMs, newHeader }: CheckedTags): (string | number)[] {
  return [header, staleMs === Number.POSITIVE_INFINITY ? 'gone' : staleMs, newHeader];
}
