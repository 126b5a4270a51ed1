/**
 * Reads with GET, which costs the server a small part of what the script costs that grants leases. Most reads are hits.
 *
 *   a fresh value                                is the answer
 *   no key, and no lease is asked for            is the answer too
 *   a fresh value whose tags are unchanged       is the answer, if the server reports changes of tags
 *   another value with tags                      is compared with their keys: drivers/redis/tags/tagged-reads.ts
 *   anything else                                the script is asked, which decides by itself
 *
 * The header of a value (open-key.ts) says until when it is fresh, on the server's clock. That clock is read once a
 * second. Our estimate is up to a round trip ahead, so no value is served for too long.
 */
import type { Block } from '../../../base/index.js';
import type { Reply } from '../../../resp/index.js';
import type { ConnectionCallOptions } from '../../connection/connection.js';
import { latin1Text, utf8Text } from '../../connection/string-decoders.js';
import { ReplyFailure } from '../../errors.js';
import type { Serializer } from '../../values/serializer.js';
import { type Answer, hitAnswer, missAnswer } from '../answer.js';
import type { EngineListener, ReadHandler, ReadMode } from '../engine.js';
import { decodeValue } from '../lease-reply.js';
import { leftMs } from '../left-ms.js';
import type { RedisDriverParts } from './redis-driver-parts.js';
import { MAGIC, TAGS_HEAD, tagsEnd } from './tags/tag-format.js';
import type { AskScript, ExpectedTags, TaggedReads } from './tags/tagged-reads.js';
import type { UnsentValues } from './tags/unsent-values.js';

/** The clocks of two machines drift apart by less than a tenth of a ms in this time. */
const CLOCK_MS = 1_000;
const CLOCK_DEADLINE_MS = 1_000;
const MAX_JUMP_MS = 5;
const MAX_SPARE = 1_024;

export class DirectReads {
  readonly parts: RedisDriverParts;
  readonly serializer: Serializer;
  readonly host: EngineListener;
  readonly node: number;
  readonly ask: AskScript;
  readonly tagged: TaggedReads;
  readonly unsent: UnsentValues;
  /** Server's wall clock minus our monotonic one. NaN: unknown, so nothing is known to be fresh. */
  offsetMs = Number.NaN;
  #clockMs = Number.NEGATIVE_INFINITY;
  /** Our wall clock minus our monotonic one. */
  #aheadMs = 0;
  #isRefused = false;
  readonly #spare: DirectRead<unknown>[] = [];

  constructor(
    parts: RedisDriverParts,
    serializer: Serializer,
    host: EngineListener,
    node: number,
    ask: AskScript,
    tagged: TaggedReads,
    unsent: UnsentValues,
  ) {
    this.parts = parts;
    this.serializer = serializer;
    this.host = host;
    this.node = node;
    this.ask = ask;
    this.tagged = tagged;
    this.unsent = unsent;
  }

  read<R>(key: string, mode: ReadMode, deadlineMs: number, reading: ReadHandler<R>): Promise<R> {
    if (this.#isRefused || this.unsent.sent(key) !== undefined)
      return this.ask(key, mode, deadlineMs, reading);
    const { caller, time, prepare } = this.parts;
    const nowMs = time.now();
    const aheadMs = (time.wallMs?.() ?? nowMs) - nowMs;
    // Monotonic clocks may stand still while a process is suspended.
    const hasJumped = Math.abs(aheadMs - this.#aheadMs) > MAX_JUMP_MS;
    if (nowMs - this.#clockMs >= CLOCK_MS || hasJumped) this.#readClock(nowMs);
    this.#aheadMs = aheadMs;
    const read = (this.#spare.pop() ?? new DirectRead(this)) as DirectRead<R>;
    read.begin(key, mode, deadlineMs, reading, nowMs);
    prepare?.(key);
    const answer = caller.call(['GET', key], read);
    // Tags whose changes are reported are known when the answer comes.
    const isAsked = this.tagged.areUsed && !this.knowsTags;
    read.expectedTags = isAsked ? this.tagged.expect(key, nowMs + deadlineMs) : undefined;
    return answer;
  }

  get knowsTags(): boolean {
    return this.parts.reportsInOrder?.() === true;
  }

  /** The next connection may lead to another server. */
  disconnected(): void {
    this.offsetMs = Number.NaN;
    this.#clockMs = Number.NEGATIVE_INFINITY;
  }

  /** The user may not call GET. */
  refused(): void {
    this.#isRefused = true;
  }

  release(read: DirectRead<unknown>): void {
    if (this.#spare.length < MAX_SPARE) this.#spare.push(read);
  }

  #readClock(nowMs: number): void {
    this.#clockMs = nowMs;
    const take = (reply: Reply<string>): void => {
      const [seconds, micros] = Array.isArray(reply) ? reply : [];
      this.offsetMs = Number(seconds) * 1_000 + Number(micros) / 1_000 - nowMs;
    };
    const options = { deadlineMs: CLOCK_DEADLINE_MS, decode: utf8Text, take };
    this.parts.caller.call(['TIME'], options).catch(() => {
      this.offsetMs = Number.NaN;
    });
  }
}

/** Reused. */
class DirectRead<R> implements ConnectionCallOptions<unknown, R> {
  deadlineMs = 0;
  expectedTags: ExpectedTags | undefined;
  readonly #all: DirectReads;
  #key = '';
  #mode: ReadMode = 'look';
  #reading: ReadHandler<R> | undefined;
  #sentMs = 0;
  // The value of the current answer.
  #isThere = false;
  #isHit = false;
  #isAbsent = false;
  #freshMs = 0;
  #loadMs = 0;
  #valueBytes = 0;
  /** '' without tags. */
  #tagHeader = '';
  /** The tags are known to be unchanged. */
  #isCurrent = false;
  /** Where the header is read. */
  #at = 0;

  constructor(all: DirectReads) {
    this.#all = all;
  }

  begin(key: string, mode: ReadMode, deadlineMs: number, reading: ReadHandler<R>, nowMs: number): void {
    this.#key = key;
    this.#mode = mode;
    this.deadlineMs = deadlineMs;
    this.#reading = reading;
    this.#sentMs = nowMs;
    this.#isThere = false;
    this.#isHit = false;
  }

  readonly decode = (block: Block, at: number, length: number, owned: boolean): unknown => {
    this.#isThere = true;
    const end = at + length;
    const { bytes } = block;
    if (isHeader(block, at, end)) return this.#decodeEntry(block, at, end, owned);
    const { knowsTags, tagged } = this.#all;
    const currentEnd = knowsTags ? tagged.tags.endOfCurrent(block, at, end, this.#sentMs) : at;
    this.#isCurrent = currentEnd > at;
    const first = this.#isCurrent ? currentEnd : tagsEnd(bytes, at, end);
    const value = isHeader(block, first, end) ? this.#decodeEntry(block, first, end, owned) : null;
    if (first > at && !(this.#isHit && this.#isCurrent))
      this.#tagHeader = latin1Text(bytes, at + TAGS_HEAD.length, first - 1);
    return value;
  };

  #decodeEntry(block: Block, at: number, end: number, owned: boolean): unknown {
    const { bytes } = block;
    this.#at = at + FIELDS_AT;
    const freshUntilMs = this.#number(bytes, end);
    this.#freshMs = freshUntilMs - (this.#sentMs + this.#all.offsetMs);
    // Also if the clock is unknown.
    if (!(this.#freshMs > 0) || bytes[this.#at++] !== BLANK) return null;
    this.#loadMs = this.#number(bytes, end);
    if (bytes[this.#at] === BLANK) {
      // The end of the entry, and the letter of a record. Behind the header of a failed load stands its error.
      this.#at++;
      const endsMs = this.#number(bytes, end);
      if (endsMs > 0 && endsMs <= this.#sentMs + this.#all.offsetMs) return null;
      if (bytes[this.#at + 1] !== LEASE) return null;
      while (this.#at < end && bytes[this.#at] !== NEWLINE) this.#at++;
    }
    if (this.#at >= end || bytes[this.#at++] !== NEWLINE) return null;
    this.#isHit = true;
    this.#isAbsent = bytes[at + KIND_AT] === ABSENT;
    this.#valueBytes = this.#isAbsent ? 0 : end - this.#at;
    return this.#isAbsent
      ? null
      : decodeValue(this.#all.serializer, block, this.#at, this.#valueBytes, owned);
  }

  readonly take = (value: unknown): R => {
    const all = this.#all;
    const reading = this.#reading as ReadHandler<R>;
    all.parts.own?.answered();
    if (this.#tagHeader !== '') return this.#checkTags(reading, value) as R;
    if (this.expectedTags !== undefined) all.tagged.forget(this.#key);
    const isMiss = !this.#isThere && this.#mode === 'look';
    if (!this.#isHit && !isMiss) return this.#askScript(reading) as R;
    const ticket = all.host.drawTicket(all.node);
    if (isMiss) {
      this.#release();
      return reading.onAnswer(missAnswer(ticket, all.node)) as R;
    }
    const answer = this.#hit(value, ticket);
    this.#release();
    return reading.onAnswer(answer) as R;
  };

  readonly failed = (error: unknown): R | Promise<R> => {
    const reading = this.#reading as ReadHandler<R>;
    if (!(error instanceof ReplyFailure) || error.replyCode !== 'NOPERM') return reading.onError(error);
    this.#all.refused();
    return this.#askScript(reading);
  };

  #hit(value: unknown, ticket: number): Answer {
    const found = this.#isAbsent ? undefined : value;
    return hitAnswer(found, this.#valueBytes, this.#freshMs, this.#loadMs, ticket, this.#all.node);
  }

  #checkTags(reading: ReadHandler<R>, value: unknown): Promise<R> {
    const { tagged } = this.#all;
    const [header, key, mode] = [this.#tagHeader, this.#key, this.#mode];
    const expectedTags = this.#isCurrent ? tagged.unchanged(header) : this.expectedTags;
    const endMs = this.#sentMs + this.deadlineMs;
    const hit = this.#isHit ? this.#hit(value, 0) : undefined;
    this.#tagHeader = '';
    this.#release();
    return tagged.read(header, key, mode, endMs, reading, expectedTags, hit);
  }

  /** Reads digits, up to the first other byte. */
  #number(bytes: Uint8Array, end: number): number {
    let value = 0;
    for (; this.#at < end; this.#at++) {
      const digit = bytes[this.#at] - ZERO;
      if (digit < 0 || digit > 9) break;
      value = value * 10 + digit;
    }
    return value;
  }

  #askScript(reading: ReadHandler<R>): Promise<R> {
    const all = this.#all;
    const [key, mode] = [this.#key, this.#mode];
    const ms = leftMs(this.#sentMs + this.deadlineMs, all.parts.time);
    this.#release();
    return all.ask(key, mode, ms, reading);
  }

  #release(): void {
    this.#reading = undefined;
    this.#all.release(this as DirectRead<unknown>);
  }
}

// \0nh1 v 1764041158000 42 0 l TOKEN 1764041162000\n
const KIND_AT = 5;
const FIELDS_AT = KIND_AT + 2;
/** Words, little endian. */
const VALUE = 0x207620; // " v "
const NOTHING = 0x206120; // " a "
const THREE_BYTES = 0xffffff;
const BLANK = 0x20;
const NEWLINE = 0x0a;
const ZERO = 0x30;
const ABSENT = 0x61;
const LEASE = 0x6c;

/** Whether the header of a value begins here. */
function isHeader({ view }: Block, at: number, end: number): boolean {
  if (end - at <= FIELDS_AT || view.getInt32(at, true) !== MAGIC) return false;
  const kind = view.getInt32(at + 4, true) & THREE_BYTES;
  return kind === VALUE || kind === NOTHING;
}
