/**
 * Decodes a reply to LEASE.GET into an `Answer` in a single pass. The Lua scripts for Redis reply in the same format:
 * an array that starts with the status, followed by these elements.
 *
 *   hit      value, ms until it becomes stale or expires (-1 for never), load duration
 *   refresh  value, ms since it became stale, load duration, token or the ms after which there may be room for one
 *   stale    value, ms since it became stale, load duration, ms left of the load lease
 *   load     token, duration of the load lease
 *   wait     ms left of the load lease
 *   failed   error, followed by value, ms since it became stale and load duration if there is a stale value
 *   miss     (nothing)
 *
 * A nil value means that the loader found nothing. A nil token means that the reader must not fill the key. A cluster
 * node without a write lease appends one more element: the maximum staleness of the answer in milliseconds. To `wait` and
 * `stale`, the script for Redis appends nil in that place, and then a number that identifies the load in progress. To a
 * `hit` that it tracks, a node appends nil in that place, and then the list of the value's tags. With the option
 * NESTED, it does so for every `hit`, and appends the tags of the error to `failed` in the same way.
 *
 * Bulk strings are decoded straight from the read buffer: the value by the serializer, and all others as strings. The
 * decoder has to count the bulk strings to know which one is the value. Because of this state, each call takes its own
 * `LeaseReply` from a pool. If a reply arrives after the deadline, only its token is read, so that the load lease can
 * be released.
 */
import { type Block, byteString, InvariantError } from '../../base/index.js';
import { bulkBytes, type Reply } from '../../resp/index.js';
import type { HitConfirmer } from '../changes/hit-confirmer.js';
import type { NuthatchStream, TrackedRead } from '../changes/nuthatch-stream.js';
import type { ConnectionCallOptions } from '../connection/connection.js';
import type { LateAnswer } from '../connection/pending-calls.js';
import { shortString, utf8Text } from '../connection/string-decoders.js';
import { ClientError } from '../errors/errors.js';
import { CacheSerializer, type Serializer, Unreadable } from '../values/serializer.js';
import {
  type Answer,
  type AnswerStatus,
  type Entry,
  failedAnswer,
  hitAnswer,
  loadAnswer,
  missAnswer,
  refreshAnswer,
  staleAnswer,
  waitAnswer,
} from './answer.js';
import type { EngineListener, ReadHandler } from './engine.js';

const MAX_POOLED = 1_024;
const SHOWN_BYTES = 32;

/** The pool of reply decoders for one driver. */
export class LeaseReplyPool {
  readonly serializer: Serializer;
  readonly listener: EngineListener;
  readonly node: number;
  /** Called with a load lease that was granted after the deadline of its read. */
  readonly onLateGrant: (key: string, token: string) => void;
  readonly #pooled: LeaseReply<unknown>[] = [];

  constructor(
    serializer: Serializer,
    listener: EngineListener,
    node: number,
    onLateGrant: (key: string, token: string) => void = () => {},
  ) {
    this.serializer = serializer;
    this.listener = listener;
    this.node = node;
    this.onLateGrant = onLateGrant;
  }

  /** Returns the call options for one read. */
  next<R>(key: string, deadlineMs: number, handler: ReadHandler<R>): LeaseReply<R> {
    const reply = (this.#pooled.pop() ?? new LeaseReply(this)) as LeaseReply<R>;
    reply.key = key;
    reply.deadlineMs = deadlineMs;
    reply.handler = handler;
    reply.stream = undefined;
    return reply;
  }

  release(reply: LeaseReply<unknown>): void {
    if (this.#pooled.length < MAX_POOLED) this.#pooled.push(reply);
  }
}

export class LeaseReply<R> implements ConnectionCallOptions<unknown, R>, TrackedRead {
  key = '';
  deadlineMs = 0;
  handler: ReadHandler<R> = nobody;
  stream: NuthatchStream | undefined;
  readonly canWait = true;
  readonly isRead = true;
  readonly #all: LeaseReplyPool;
  /** The number of bulk strings of the current reply that have been decoded so far. */
  #bulks = 0;
  #status: AnswerStatus = 'miss';
  #valueBytes = 0;
  /** The second bulk string of a `refresh` reply, if it is short. If the value is nil, this string is the token. */
  #second = '';

  constructor(all: LeaseReplyPool) {
    this.#all = all;
  }

  readonly decode = (block: Block, at: number, length: number, owned: boolean): unknown => {
    const place = this.#bulks++;
    if (place === 0) {
      this.#status = statusOf(block, at, length);
      return this.#status;
    }
    if (place !== valueIndexes[this.#status]) return utf8Text(block, at, length, owned);
    this.#valueBytes = length;
    if (this.#status === 'refresh') this.#second = shortString(block, at, length, owned) ?? '';
    const value = decodeValue(this.#all.serializer, block, at, length, owned);
    return value === null ? NULL : value;
  };

  /** Decodes the names of tags. */
  readonly decodeNested = utf8Text;

  readonly take = (reply: Reply<unknown>): R => {
    const { handler } = this;
    const { listener, node } = this.#all;
    // Get the stamp first, because the listener may react to the answer.
    const stamp = listener.stamp(node);
    const answer = this.#answer(
      reply,
      stamp,
      node,
      this.stream?.isTracking ? this.stream.confirmer : undefined,
    );
    this.#bulks = 0;
    this.#valueBytes = 0;
    this.#second = '';
    this.key = '';
    this.handler = nobody;
    this.#all.release(this);
    // If the handler returns a promise, the call settles with the outcome of that promise.
    return handler.onAnswer(answer) as R;
  };

  readonly failed = (error: unknown): R | Promise<R> => this.handler.onError(error);

  readonly late = lateToken((token) => this.#all.onLateGrant(this.key, token));

  #answer(reply: Reply<unknown>, stamp: number, node: number, confirmer: HitConfirmer | undefined): Answer {
    if (!Array.isArray(reply) || this.#bulks === 0) throw unexpected('an invalid reply to LEASE.GET');
    switch (this.#status) {
      case 'hit': {
        const item = reply[1];
        const bytes = item === null ? 0 : this.#valueBytes;
        return hitAnswer(
          toValue(item),
          bytes,
          duration(reply, 2),
          integer(reply, 3),
          stamp,
          node,
          optionalInteger(reply, 4),
          optionalTags(reply, 5),
          confirmer,
        );
      }
      case 'refresh': {
        const token = this.#refreshToken(reply);
        const retryMs = token === undefined && typeof reply[4] === 'number' ? reply[4] : 0;
        return refreshAnswer(
          this.#entry(reply, 1),
          token,
          retryMs,
          stamp,
          node,
          optionalInteger(reply, 5),
          confirmer,
        );
      }
      case 'stale':
        return staleAnswer(
          this.#entry(reply, 1),
          integer(reply, 4),
          stamp,
          node,
          optionalInteger(reply, 5),
          optionalInteger(reply, 6),
        );
      case 'load':
        return loadAnswer(
          textOrNone(reply[1]),
          integer(reply, 2),
          stamp,
          node,
          optionalInteger(reply, 3),
          confirmer,
        );
      case 'wait':
        return waitAnswer(
          integer(reply, 1),
          stamp,
          node,
          optionalInteger(reply, 2),
          optionalInteger(reply, 3),
        );
      case 'failed': {
        const error = String(reply[1] ?? '');
        return reply.length < 5
          ? failedAnswer(error, undefined, stamp, node, optionalInteger(reply, 2), optionalTags(reply, 3))
          : failedAnswer(
              error,
              this.#entry(reply, 2),
              stamp,
              node,
              optionalInteger(reply, 5),
              optionalTags(reply, 6),
            );
      }
      case 'miss':
        return missAnswer(stamp, node, optionalInteger(reply, 1));
    }
  }

  /** Reads the three elements that describe an entry, starting at `index`. */
  #entry(reply: Reply<unknown>[], index: number): Entry {
    const item = reply[index];
    return {
      value: toValue(item),
      valueBytes: item === null ? 0 : this.#valueBytes,
      ms: duration(reply, index + 1),
      loadMs: integer(reply, index + 2),
    };
  }

  /**
   * Returns the token of a `refresh` reply. If the value is nil, `decode` is not called for it. The token then takes
   * the value's place among the bulk strings, and `decode` mistakes it for the value.
   */
  #refreshToken(reply: Reply<unknown>[]): string | undefined {
    const isDecodedAsValue = reply[1] === null && reply[4] !== null && this.#bulks > 1;
    return textOrNone(isDecodedAsValue ? this.#second : reply[4]);
  }
}

/** The index of the value in each kind of reply, or 0 if that kind has no value. */
const valueIndexes: Readonly<Record<AnswerStatus, number>> = {
  hit: 1,
  refresh: 1,
  stale: 1,
  load: 0,
  wait: 0,
  failed: 2,
  miss: 0,
};

const nobody: ReadHandler<never> = { onAnswer: unasked, onError: unasked };

function unasked(): never {
  throw new InvariantError('A LeaseReply received a reply after its call had finished.');
}

/** Creates a decoder for a reply that arrives after its deadline. It calls `onGranted` if the reply has a token. */
export function lateToken(onGranted: (token: string) => void): LateAnswer {
  return {
    decode: shortString,
    take: (reply) => {
      const token = grantedToken(reply);
      if (token !== undefined) onGranted(token);
    },
  };
}

export function grantedToken(reply: unknown): string | undefined {
  if (!Array.isArray(reply)) return undefined;
  return reply[0] === 'load'
    ? textOrNone(reply[1])
    : reply[0] === 'refresh'
      ? textOrNone(reply[4])
      : undefined;
}

/** A placeholder for a value that was decoded as null. It distinguishes such a value from a nil in the reply. */
const NULL = Symbol('null');

/**
 * Decodes a stored value. If a cache's serializer throws, the result is an `Unreadable`. If any other serializer
 * throws, the result is the raw string.
 */
export function decodeValue(
  serializer: Serializer,
  block: Block,
  at: number,
  length: number,
  owned: boolean,
): unknown {
  try {
    return serializer.decode(
      serializer.reads === 'text' ? utf8Text(block, at, length, owned) : bulkBytes(block, at, length, owned),
    );
  } catch (cause) {
    const text = utf8Text(block, at, length, owned);
    return serializer instanceof CacheSerializer ? new Unreadable(text, cause) : text;
  }
}

const statuses: readonly AnswerStatus[] = ['hit', 'refresh', 'stale', 'load', 'wait', 'failed', 'miss'];

const byFirstLetter: readonly (AnswerStatus | undefined)[] = Array.from({ length: 128 }, (_, code) =>
  statuses.find((status) => status.charCodeAt(0) === code),
);

function statusOf(block: Block, at: number, length: number): AnswerStatus {
  const status = byFirstLetter[block.bytes[at] & 127];
  if (status !== undefined && isText(block, at, length, status)) return status;
  const shown = byteString(block, at, Math.min(length, SHOWN_BYTES));
  throw unexpected(`the unknown status '${shown}'`);
}

function isText(block: Block, at: number, length: number, text: string): boolean {
  if (text.length !== length) return false;
  for (let i = 0; i < length; i++) if (block.bytes[at + i] !== text.charCodeAt(i)) return false;
  return true;
}

function toValue(item: unknown): unknown {
  return item === null ? undefined : item === NULL ? null : item;
}

/** Reads a number of milliseconds, where -1 means never. */
function duration(reply: readonly unknown[], index: number): number {
  const ms = integer(reply, index);
  return ms < 0 ? Number.POSITIVE_INFINITY : ms;
}

/** Reads an element at the end of a reply, which may be missing or nil. */
function optionalInteger(reply: readonly unknown[], index: number): number | undefined {
  return reply.length > index && reply[index] !== null ? integer(reply, index) : undefined;
}

function optionalTags(reply: readonly unknown[], index: number): string[] | undefined {
  return reply.length > index && Array.isArray(reply[index]) ? (reply[index] as string[]) : undefined;
}

function integer(reply: readonly unknown[], place: number): number {
  const value = reply[place];
  if (typeof value === 'number') return value;
  throw unexpected(`a reply without a number at index ${place}`);
}

function textOrNone(value: unknown): string | undefined {
  return typeof value === 'string' ? value : undefined;
}

function unexpected(what: string): ClientError {
  const message = `The server sent ${what}. Check that its version is compatible with this library.`;
  return new ClientError('PROTOCOL', message, { mayHaveRun: true });
}
