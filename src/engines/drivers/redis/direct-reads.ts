/**
 * Reads keys with a plain GET where possible. Most reads are hits, and GET costs the server only a fraction of what the
 * read script costs. What happens next depends on the reply:
 *
 * - A fresh value without tags is a hit, unless it may be from an earlier history (see history/history.ts).
 * - A missing key is a miss, if no load lease was requested.
 * - If another reader is loading a missing key, a request for a load lease has to wait (see pending-load.ts).
 * - If nobody is loading it, the request takes the load lease, without a script if possible (see plain-leases.ts).
 * - A fresh value whose tags are known to be unchanged is a hit. This requires a server that reports changes of tags.
 * - For any other value with tags, the tags are checked first (see tags/tagged-reads.ts).
 * - In all other cases, the key is read again with the script.
 *
 * The header of a value (see lua/open-key.ts) contains the time at which the value becomes stale, on the server's
 * clock. The client's estimate of that clock can fall behind by MAX_DRIFT_MS, so the script decides
 * about a value that seems to become stale within that time. Such a value may just have been invalidated with `expire`.
 * A user who may not run scripts gets a miss instead.
 */

import type { Block } from '../../../base/index.js';
import type { HitConfirmer } from '../../changes/hit-confirmer.js';
import type { ConnectionCallOptions } from '../../connection/connection.js';
import { latin1String } from '../../connection/string-decoders.js';
import { isDenied, ReplyFailure } from '../../errors/errors.js';
import { NO_TAGS } from '../../keys/tag-names.pure.js';
import { leftMs } from '../../time/time-source.js';
import type { Serializer } from '../../values/serializer.js';
import { type Answer, hitAnswer, loadAnswer, missAnswer, waitAnswer } from '../answer.js';
import {
  type EngineListener,
  isLook,
  isNested,
  type ReadHandler,
  type ReadMode,
  UNTRACKED,
} from '../engine.js';
import { decodeValue } from '../lease-reply.js';
import { ClockEstimate, MAX_DRIFT_MS } from './clock-estimate.js';
import type { ServerHistory } from './history/server-history.js';
import type { LeaseWaits } from './lease-waits.js';
import { FRESH_PER_LOAD, ID_DIGITS, STAMP_DIGITS } from './lua/history.js';
import { type PendingLoad, parsePendingLoad } from './pending-load.js';
import type { PlainLeases, PlainRequest } from './plain-leases.js';
import type { RedisDriverParts } from './redis-driver-parts.js';
import { MAGIC, TAGS_HEAD, tagsEnd } from './tags/tag-format.js';
import type { AskScript, ExpectedTags, TaggedReads } from './tags/tagged-reads.js';
import type { UnsentValues } from './tags/unsent-values.js';

/** How long reads use only the script after the server has denied the command GET. */
const REFUSED_MS = 10_000;
const MAX_POOLED = 1_024;
/** No command is on its way for this long, so a value with tags that stays fresh for longer needs no reading of the clock. */
const MAX_MARK_DELAY_MS = 60_000;

export class DirectReads {
  readonly parts: RedisDriverParts;
  readonly serializer: Serializer;
  readonly listener: EngineListener;
  readonly node: number;
  readonly ask: AskScript;
  readonly tagged: TaggedReads;
  readonly unsent: UnsentValues;
  readonly clock: ClockEstimate;
  readonly history: ServerHistory;
  /** It is undefined if all load leases need the scripts. */
  plain: PlainLeases | undefined;
  /** A key that the working set wants, and that an untracked read has just found. */
  existingKey: string | undefined;
  /** Undefined until the read script has told a reader to wait, which shows that this Redis user may run the scripts for waiting. */
  waits: LeaseWaits | undefined;
  #isRefused = false;
  readonly #pooled: DirectRead<unknown>[] = [];

  constructor(
    parts: RedisDriverParts,
    serializer: Serializer,
    listener: EngineListener,
    node: number,
    ask: AskScript,
    tagged: TaggedReads,
    unsent: UnsentValues,
    history: ServerHistory,
  ) {
    this.history = history;
    this.parts = parts;
    this.serializer = serializer;
    this.listener = listener;
    this.node = node;
    this.ask = ask;
    this.tagged = tagged;
    this.unsent = unsent;
    this.clock = new ClockEstimate(parts.caller, parts.time);
  }

  read<R>(key: string, mode: ReadMode, deadlineMs: number, handler: ReadHandler<R>): Promise<R> {
    if (this.#isRefused || this.unsent.sent(key) !== undefined)
      return this.ask(key, mode, deadlineMs, handler);
    const { caller, time, prepare, confirmerFor } = this.parts;
    const nowMs = time.now();
    this.clock.update(nowMs);
    this.history.update(key, nowMs);
    const read = (this.#pooled.pop() ?? new DirectRead(this)) as DirectRead<R>;
    const confirmer = isNested(mode) ? undefined : confirmerFor?.(key, deadlineMs);
    read.begin(key, mode, deadlineMs, handler, nowMs, confirmer);
    // The server tracks a missing key until it is written, which may be never. A read that requests a load lease writes it.
    if (confirmer !== undefined && (!isLook(mode) || key === this.existingKey))
      this.#track(key, read as DirectRead<unknown>);
    this.existingKey = undefined;
    prepare?.(key);
    const answer = caller.call(['GET', key], read);
    // If the server reports changes to tags, there is no need to request the tags along with the value.
    const isAsked = this.tagged.areUsed && !this.knowsTags;
    read.expectedTags = isAsked ? this.tagged.expect(key, nowMs + deadlineMs) : undefined;
    return answer;
  }

  /** Reads a key that is probably missing, and for which a GET would only cost a round trip. */
  readMissing<R>(key: string, mode: ReadMode, deadlineMs: number, handler: ReadHandler<R>): Promise<R> {
    const { caller, time, prepare } = this.parts;
    const nowMs = time.now();
    const isUsual = (mode === 'lease' || mode === 'nested') && this.unsent.sent(key) === undefined;
    const request = isUsual ? this.plain?.request(key, nowMs) : undefined;
    if (request === undefined) return this.ask(key, mode, deadlineMs, handler);
    const read = (this.#pooled.pop() ?? new DirectRead(this)) as DirectRead<R>;
    read.begin(key, mode, deadlineMs, handler, nowMs, undefined);
    read.request = request;
    prepare?.(key);
    return caller.call(request.command, read);
  }

  get knowsTags(): boolean {
    return this.parts.reportsInOrder?.() === true;
  }

  /** Makes reads use the script for a while, because the Redis user is not permitted to call GET. */
  refused(): void {
    if (this.#isRefused) return;
    this.#isRefused = true;
    const retry = (): void => {
      this.#isRefused = false;
    };
    this.parts.time.later(retry, REFUSED_MS, false);
  }

  release(read: DirectRead<unknown>): void {
    if (this.#pooled.length < MAX_POOLED) this.#pooled.push(read);
  }

  /**
   * Tracks a key for the working set. This also asks for its TTL, which another program may have shortened, because the
   * server pushes an expiry only when it notices it.
   */
  #track(key: string, read: DirectRead<unknown>): void {
    const { caller, announce } = this.parts;
    let isAnnounced = false;
    announce?.(key, () => {
      isAnnounced = true;
    });
    const take = (ttlMs: unknown): void => {
      if (isAnnounced && typeof ttlMs === 'number') read.setTracked(this.listener.stamp(this.node), ttlMs);
    };
    const options = { deadlineMs: read.deadlineMs, take, canWait: true };
    caller.call(['PTTL', key], options).catch(() => {
      // The value is then not kept.
    });
  }
}

/** The call options and the decoder for one GET, or for a SET that replies like one. Instances are pooled, so that a read need not allocate one. */
class DirectRead<R> implements ConnectionCallOptions<unknown, R> {
  deadlineMs = 0;
  readonly canWait = true;
  readonly isRead = true;
  expectedTags: ExpectedTags | undefined;
  /** It is set if the command takes the load lease of a missing key. */
  request: PlainRequest | undefined;
  readonly #all: DirectReads;
  #key = '';
  #mode: ReadMode = 'look';
  #handler: ReadHandler<R> | undefined;
  #sentMs = 0;
  /** It is set if the working set wants the value. The next two fields are set once the server tracks the key for it. */
  #confirmer: HitConfirmer | undefined;
  #trackedStamp = UNTRACKED;
  #ttlMs = Number.POSITIVE_INFINITY;
  // These fields describe the value in the current reply.
  #isThere = false;
  #isHit = false;
  #isAbsent = false;
  #freshMs = 0;
  #loadMs = 0;
  #valueBytes = 0;
  #tags: Answer['tags'];
  #pendingLoad: PendingLoad | undefined;
  /** The tag header, if the value has tags that still need to be checked or passed to the script. */
  #tagHeader: string | undefined;
  /** True if the tags are known to be unchanged. */
  #isCurrent = false;
  /** The current position while the header is being parsed. */
  #at = 0;

  constructor(all: DirectReads) {
    this.#all = all;
  }

  begin(
    key: string,
    mode: ReadMode,
    deadlineMs: number,
    handler: ReadHandler<R>,
    nowMs: number,
    confirmer: HitConfirmer | undefined,
  ): void {
    this.#key = key;
    this.#mode = mode;
    this.deadlineMs = deadlineMs;
    this.#handler = handler;
    this.#sentMs = nowMs;
    this.expectedTags = undefined;
    this.request = undefined;
    this.#isThere = false;
    this.#isHit = false;
    this.#tags = NO_TAGS;
    this.#pendingLoad = undefined;
    this.#confirmer = confirmer;
    this.#trackedStamp = UNTRACKED;
    this.#ttlMs = Number.POSITIVE_INFINITY;
  }

  /** @param ttlMs The reply to PTTL, which is negative if the key has no TTL or is missing. */
  setTracked(stamp: number, ttlMs: number): void {
    this.#trackedStamp = stamp;
    if (ttlMs >= 0) this.#ttlMs = ttlMs;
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
    if (first === at) {
      this.#pendingLoad = parsePendingLoad(bytes, at, end);
      return null;
    }
    const value = isHeader(block, first, end) ? this.#decodeEntry(block, first, end, owned) : null;
    // The script marks a value as stale some time after its tag was expired, and the mark can be later than the expiry by
    // that delay. It may have been set while this read was on its way, so the value must still be fresh now.
    const certainMs = this.#freshMs - MAX_DRIFT_MS;
    if (certainMs < MAX_MARK_DELAY_MS && certainMs <= this.#all.parts.time.now() - this.#sentMs)
      this.#isHit = false;
    const isCertainHit = this.#isHit && this.#isCurrent;
    this.#tags = undefined;
    if (isCertainHit && this.#confirmer === undefined && !tagged.needsNames(this.#key, this.#mode))
      return value;
    const header = latin1String(bytes, at + TAGS_HEAD.length, first - 1);
    if (isCertainHit) this.#tags = tagged.tags.namesIn(header);
    else this.#tagHeader = header;
    return value;
  };

  #decodeEntry(block: Block, at: number, end: number, owned: boolean): unknown {
    const { bytes } = block;
    this.#at = at + FIELDS_AT;
    const freshUntilMs = this.#number(bytes, end);
    this.#freshMs = freshUntilMs - (this.#sentMs + this.#all.clock.offsetMs);
    // The comparison is negated so that an unknown clock (NaN) also makes the value count as not fresh.
    if (!(this.#freshMs > MAX_DRIFT_MS) || bytes[this.#at++] !== BLANK) return null;
    this.#loadMs = this.#number(bytes, end);
    if (bytes[this.#at] === BLANK) {
      // The next fields are the entry's expiry time and the letter that identifies the type of lease record. This code
      // handles only the record of a load lease, and leaves other records to the script. For example, the record of a
      // failed load puts an error message between the header and the value.
      this.#at++;
      const endsMs = this.#number(bytes, end);
      if (endsMs > 0 && endsMs <= this.#sentMs + this.#all.clock.offsetMs + MAX_DRIFT_MS) return null;
      if (bytes[this.#at + 1] !== LEASE) return null;
      while (this.#at < end && bytes[this.#at] !== NEWLINE) this.#at++;
    }
    if (this.#at >= end || bytes[this.#at] !== NEWLINE || !this.#isOfHistory(bytes, at, this.#at++))
      return null;
    this.#isHit = true;
    this.#isAbsent = bytes[at + KIND_AT] === ABSENT;
    this.#valueBytes = this.#isAbsent ? 0 : end - this.#at;
    return this.#isAbsent
      ? null
      : decodeValue(this.#all.serializer, block, this.#at, this.#valueBytes, owned);
  }

  /** Returns true if the entry whose header is between these positions is certainly valid in the server's history. */
  #isOfHistory(bytes: Uint8Array, at: number, headerEnd: number): boolean {
    const { history } = this.#all;
    if (!history.isChecked || bytes[headerEnd - 1] === AT_SIGN) return true;
    const { current } = history;
    const first = headerEnd - STAMP_DIGITS;
    if (first <= at || bytes[first - 1] !== AT_SIGN)
      return isLook(this.#mode) || history.predates(FRESH_PER_LOAD * this.#loadMs - this.#freshMs);
    if (current === undefined) return false;
    const { stamp } = current;
    return hasId(bytes, first, stamp, 0) || (!current.mayBePromoted && hasId(bytes, first, stamp, ID_DIGITS));
  }

  readonly take = (value: unknown): R => {
    const all = this.#all;
    const handler = this.#handler as ReadHandler<R>;
    all.parts.own?.answered();
    if (this.request !== undefined && !this.#isThere) return this.#grant(this.request, handler) as R;
    if (this.#tagHeader !== undefined) return this.#checkTags(this.#tagHeader, handler, value) as R;
    if (this.expectedTags !== undefined) all.tagged.forget(this.#key);
    const isMiss = !this.#isThere && isLook(this.#mode);
    if (!this.#isHit && !isMiss) return this.#waitOrAskAgain(handler) as R;
    const stamp = all.listener.stamp(all.node);
    if (isMiss) {
      this.#release();
      return handler.onAnswer(missAnswer(stamp, all.node)) as R;
    }
    if (this.#confirmer !== undefined && this.#trackedStamp === UNTRACKED) all.existingKey = this.#key;
    const answer = this.#hit(value, this.#confirmer === undefined ? stamp : this.#trackedStamp);
    this.#release();
    return handler.onAnswer(answer) as R;
  };

  readonly failed = (error: unknown): R | Promise<R> => {
    const handler = this.#handler as ReadHandler<R>;
    if (this.request !== undefined) {
      this.#all.plain?.requestFailed(this.#key, this.request, error);
      // The script knows what to do on a full server, on a replica, and for a key of another type.
      return error instanceof ReplyFailure ? this.#askAgain(handler) : handler.onError(error);
    }
    if (!isDenied(error)) return handler.onError(error);
    // If only this key is denied, the other keys still need GET, because a read-only user may not run the script.
    if (error.reply.includes("'get' command")) this.#all.refused();
    return this.#askAgain(handler);
  };

  #grant(request: PlainRequest, handler: ReadHandler<R>): R | Promise<R> {
    const { listener, node, parts, plain } = this.#all;
    const token = plain?.accept(this.#key, request, parts.time.now() - this.#sentMs);
    if (token === undefined) return this.#askAgain(handler);
    this.#release();
    return handler.onAnswer(loadAnswer(token, request.leaseMs, listener.stamp(node), node));
  }

  #hit(value: unknown, stamp: number): Answer {
    const found = this.#isAbsent ? undefined : value;
    return hitAnswer(
      found,
      this.#valueBytes,
      Math.min(this.#freshMs, this.#ttlMs),
      this.#loadMs,
      stamp,
      this.#all.node,
      undefined,
      this.#tags,
      this.#confirmer,
    );
  }

  #checkTags(header: string, handler: ReadHandler<R>, value: unknown): Promise<R> {
    const { tagged } = this.#all;
    const [key, mode] = [this.#key, this.#mode];
    const expectedTags = this.#isCurrent ? tagged.unchanged(header) : this.expectedTags;
    const endMs = this.#endMs();
    const hit = this.#isHit ? this.#hit(value, 0) : undefined;
    this.#tagHeader = undefined;
    this.#release();
    return tagged.read(header, key, mode, endMs, handler, expectedTags, hit);
  }

  /** Parses a decimal number, and stops at the first byte that is not a digit. */
  #number(bytes: Uint8Array, end: number): number {
    let value = 0;
    for (; this.#at < end; this.#at++) {
      const digit = bytes[this.#at] - ZERO;
      if (digit < 0 || digit > 9) break;
      value = value * 10 + digit;
    }
    return value;
  }

  #waitOrAskAgain(handler: ReadHandler<R>): R | Promise<R> {
    const { listener, node, clock, parts, waits } = this.#all;
    const load = this.#pendingLoad;
    if (load === undefined || waits === undefined || isLook(this.#mode))
      return this.#askAgain(handler, !this.#isThere);
    const leaseMs = load.endsMs - (parts.time.now() + clock.offsetMs);
    // The script decides about a load lease that may have expired, which is any load lease if the clock is unknown (NaN).
    if (!(leaseMs > MAX_DRIFT_MS)) return this.#askAgain(handler);
    waits.begin(this.#key, leaseMs);
    this.#release();
    return handler.onAnswer(
      waitAnswer(Math.ceil(leaseMs), listener.stamp(node), node, undefined, load.holder),
    );
  }

  #askAgain(handler: ReadHandler<R>, isMissing = false): Promise<R> {
    const all = this.#all;
    const [key, mode] = [this.#key, this.#mode];
    const ms = leftMs(this.#endMs(), all.parts.time);
    this.#release();
    return isMissing ? all.readMissing(key, mode, ms, handler) : all.ask(key, mode, ms, handler);
  }

  /**
   * Returns the deadline of the commands that follow the GET. If its reply is handled after the deadline, this process was
   * blocked, or the GET would have timed out. The deadline then starts again, so that the read does not bypass a healthy server.
   */
  #endMs(): number {
    const nowMs = this.#all.parts.time.now();
    return (nowMs - this.#sentMs > this.deadlineMs ? nowMs : this.#sentMs) + this.deadlineMs;
  }

  #release(): void {
    this.#handler = undefined;
    this.#all.release(this as DirectRead<unknown>);
  }
}

// A header looks like this: \0nh1 v 1764041158000 42 0 l TOKEN 1764041162000\n
const KIND_AT = 5;
const FIELDS_AT = KIND_AT + 2;
/** The header bytes that identify each kind of entry (a letter between two spaces), read as a little-endian integer. */
const VALUE = 0x207620; // " v "
const NOTHING = 0x206120; // " a "
const THREE_BYTES = 0xffffff;
const BLANK = 0x20;
const NEWLINE = 0x0a;
const ZERO = 0x30;
const ABSENT = 0x61;
const LEASE = 0x6c;
const AT_SIGN = 0x40;

/** Compares the part at `offset` of the stamp that starts at `first` with that of another stamp. */
function hasId(bytes: Uint8Array, first: number, stamp: string, offset: number): boolean {
  for (let i = offset; i < offset + ID_DIGITS; i++)
    if (bytes[first + i] !== stamp.charCodeAt(i)) return false;
  return true;
}

/** Returns true if the header of an entry starts at this position. */
function isHeader({ view }: Block, at: number, end: number): boolean {
  if (end - at <= FIELDS_AT || view.getInt32(at, true) !== MAGIC) return false;
  const kind = view.getInt32(at + 4, true) & THREE_BYTES;
  return kind === VALUE || kind === NOTHING;
}
