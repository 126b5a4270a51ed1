/**
 * Reads answers to LEASE.GET into an `Answer`, in one pass. The scripts for Redis answer alike.
 *
 *   hit      value, ms until it is stale or gone (-1: never), load ms
 *   refresh  value, ms since it is stale, load ms, token
 *   stale    value, ms since it is stale, load ms, ms left of the lease
 *   load     token, ms of the lease
 *   wait     ms left of the lease
 *   failed   error, and if there is a stale value: value, ms, load ms
 *   miss
 *
 * A nil value means that nothing was found, a nil token that there is no right to fill. Cluster nodes without a write
 * lease add an element: the ms for which the answer may be stale.
 *
 * Bulks are decoded from the read buffer: the value by the serializer, the rest as text. They must be counted to know
 * which one is the value, so each call has its own `LeaseReply`, from a pool. After the deadline only the token of an
 * answer is read, to give the lease back.
 */
import { type Block, byteString, InvariantError } from '../../base/index.js';
import { bulkBytes, type Reply } from '../../resp/index.js';
import type { ConnectionCallOptions } from '../connection/connection.js';
import type { LateAnswer } from '../connection/pending-calls.js';
import { shortText, utf8Text } from '../connection/string-decoders.js';
import { ClientError } from '../errors.js';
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
import { type EngineListener, type ReadHandler, UNTRACKED } from './engine.js';

const MAX_SPARE = 1_024;
const SHOWN_BYTES = 32;

export class LeaseReplies {
  readonly serializer: Serializer;
  readonly host: EngineListener;
  readonly node: number;
  /** The answer came after the deadline. */
  readonly grantedLate: (key: string, token: string) => void;
  readonly #spare: LeaseReply<unknown>[] = [];

  constructor(
    serializer: Serializer,
    host: EngineListener,
    node: number,
    grantedLate: (key: string, token: string) => void = () => {},
  ) {
    this.serializer = serializer;
    this.host = host;
    this.node = node;
    this.grantedLate = grantedLate;
  }

  /** `isTracked`: the server reports the next change of the key. */
  next<R>(key: string, deadlineMs: number, reading: ReadHandler<R>, isTracked = true): LeaseReply<R> {
    const reply = (this.#spare.pop() ?? new LeaseReply(this)) as LeaseReply<R>;
    reply.key = key;
    reply.deadlineMs = deadlineMs;
    reply.reading = reading;
    reply.isTracked = isTracked;
    return reply;
  }

  release(reply: LeaseReply<unknown>): void {
    if (this.#spare.length < MAX_SPARE) this.#spare.push(reply);
  }
}

class LeaseReply<R> implements ConnectionCallOptions<unknown, R> {
  key = '';
  deadlineMs = 0;
  reading: ReadHandler<R> = nobody;
  isTracked = true;
  readonly #all: LeaseReplies;
  /** The number of bulks in the current answer so far. */
  #bulks = 0;
  #status: AnswerStatus = 'miss';
  #valueBytes = 0;
  /** The second bulk of `refresh`, if it is short text. If the value is nil, this is the token. */
  #second = '';

  constructor(all: LeaseReplies) {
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
    if (this.#status === 'refresh') this.#second = shortText(block, at, length, owned) ?? '';
    const value = decodeValue(this.#all.serializer, block, at, length, owned);
    return value === null ? NULL : value;
  };

  readonly take = (reply: Reply<unknown>): R => {
    const { reading } = this;
    const { host, node } = this.#all;
    // Before anything else, since the host may react to the answer.
    const ticket = this.isTracked ? host.drawTicket(node) : UNTRACKED;
    const answer = this.#answer(reply, ticket, node);
    this.#bulks = 0;
    this.#valueBytes = 0;
    this.#second = '';
    this.key = '';
    this.reading = nobody;
    this.#all.release(this);
    // The call's promise resolves to this, even if it is a promise.
    return reading.onAnswer(answer) as R;
  };

  readonly failed = (error: unknown): R | Promise<R> => this.reading.onError(error);

  readonly late = lateToken((token) => this.#all.grantedLate(this.key, token));

  #answer(reply: Reply<unknown>, ticket: number, node: number): Answer {
    if (!Array.isArray(reply) || this.#bulks === 0) throw unexpected('an invalid answer to LEASE.GET');
    switch (this.#status) {
      case 'hit': {
        const item = reply[1];
        const bytes = item === null ? 0 : this.#valueBytes;
        return hitAnswer(
          toValue(item),
          bytes,
          duration(reply, 2),
          integer(reply, 3),
          ticket,
          node,
          staleMs(reply, 4),
        );
      }
      case 'refresh':
        return refreshAnswer(
          this.#entry(reply, 1),
          this.#refreshToken(reply),
          0,
          ticket,
          node,
          staleMs(reply, 5),
        );
      case 'stale':
        return staleAnswer(this.#entry(reply, 1), integer(reply, 4), ticket, node, staleMs(reply, 5));
      case 'load':
        return loadAnswer(textOrNone(reply[1]), integer(reply, 2), ticket, node, staleMs(reply, 3));
      case 'wait':
        return waitAnswer(integer(reply, 1), ticket, node, staleMs(reply, 2));
      case 'failed': {
        const error = String(reply[1] ?? '');
        return reply.length < 5
          ? failedAnswer(error, undefined, ticket, node, staleMs(reply, 2))
          : failedAnswer(error, this.#entry(reply, 2), ticket, node, staleMs(reply, 5));
      }
      case 'miss':
        return missAnswer(ticket, node, staleMs(reply, 1));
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

  /** `decode` is not called for a nil value. In that case it has mistaken the token for the value. */
  #refreshToken(reply: Reply<unknown>[]): string | undefined {
    const isDecodedAsValue = reply[1] === null && reply[4] !== null;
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
  throw new InvariantError('LeaseReply: an answer to a call that has ended');
}

export function lateToken(granted: (token: string) => void): LateAnswer {
  return {
    decode: shortText,
    take: (reply) => {
      const token = grantedToken(reply);
      if (token !== undefined) granted(token);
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

const NULL = Symbol('null');

/** The text, or an `Unreadable` for a cache, if the serializer fails. */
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

/** Reads the optional last element of a reply. */
function staleMs(reply: readonly unknown[], index: number): number | undefined {
  return reply.length > index ? integer(reply, index) : undefined;
}

function integer(reply: readonly unknown[], place: number): number {
  const value = reply[place];
  if (typeof value === 'number') return value;
  throw unexpected(`an answer without a number at index ${place}`);
}

function textOrNone(value: unknown): string | undefined {
  return typeof value === 'string' ? value : undefined;
}

function unexpected(what: string): ClientError {
  const message = `the server has sent ${what}; check that its version fits that of this library`;
  return new ClientError('PROTOCOL', message, { mayHaveRun: true });
}
