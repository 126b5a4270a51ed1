/**
 * Keeps values that are too large away from the server. A server closes the connection when an argument exceeds its
 * `proto-max-bulk-len` (`--max-value` of a Nuthatch node), and that would fail the calls of all other keys, too.
 *
 * No server has a limit below 1 MiB, so it is only asked before a larger value is sent. Some do not allow CONFIG GET, and
 * a limit on the memory of a client may be lower. So if the server refuses a large value, or if the connection breaks
 * for two of them in a row, values of that size or more count as too large for a minute.
 */
import { ReplyMap } from '../../resp/index.js';
import { utf8Text } from '../connection/string-decoders.js';
import { ClientError, isUnanswered, ReplyFailure } from '../errors.js';
import type { TimeSource } from '../time.js';
import type { CommandSender } from './command-sender.js';

const LEAST_LIMIT_BYTES = 1024 * 1024;
const MAX_UTF8_BYTES_PER_CHAR = 3;
/** An operator may change the limit while the server runs. */
const REPORTED_MS = 10_000;
const GUESSED_MS = 60_000;

export class ValueLimit {
  readonly #caller: CommandSender;
  readonly #time: TimeSource;
  /** Infinity if the server does not report its limit, and no value has failed. */
  #limitBytes = Number.POSITIVE_INFINITY;
  #isReported = false;
  #validUntilMs = Number.NEGATIVE_INFINITY;
  /** When the connection broke for a large value. Infinity if one has been stored since. */
  #lostMs = Number.POSITIVE_INFINITY;

  constructor(caller: CommandSender, time: TimeSource) {
    this.#caller = caller;
    this.#time = time;
  }

  /** Calls `send`, or rejects with TOO_LARGE. A small value is sent at once. */
  send<T>(key: string, data: string | Uint8Array, deadlineMs: number, send: () => Promise<T>): Promise<T> {
    if (data.length * MAX_UTF8_BYTES_PER_CHAR <= LEAST_LIMIT_BYTES) return send();
    const bytes = Buffer.byteLength(data);
    return bytes <= LEAST_LIMIT_BYTES ? send() : this.#sendLarge(key, bytes, deadlineMs, send);
  }

  async #sendLarge<T>(key: string, bytes: number, deadlineMs: number, send: () => Promise<T>): Promise<T> {
    if (this.#time.now() >= this.#validUntilMs) await this.#ask(deadlineMs);
    if (bytes > this.#limitBytes) throw this.#tooLarge(key, bytes);
    const sentMs = this.#time.now();
    try {
      const result = await send();
      this.#lostMs = Number.POSITIVE_INFINITY;
      return result;
    } catch (error) {
      const isRefused = error instanceof ReplyFailure && error.reply.includes('invalid bulk length');
      if (!isRefused && !(error instanceof ClientError && error.code === 'CONNECTION_LOST')) throw error;
      // Connections also break for other reasons, and then for all values in flight at once.
      const isSecondLoss = sentMs > this.#lostMs;
      this.#lostMs = this.#time.now();
      if (!isRefused && !isSecondLoss) throw error;
      this.#validUntilMs = this.#time.now() + GUESSED_MS;
      this.#isReported = false;
      this.#limitBytes = Math.min(this.#limitBytes, bytes - 1);
      throw isRefused ? this.#tooLarge(key, bytes) : error;
    }
  }

  async #ask(deadlineMs: number): Promise<void> {
    const question = ['CONFIG', 'GET', 'proto-max-bulk-len'];
    const reply = await this.#caller.call(question, { deadlineMs, decode: utf8Text }).catch((error) => {
      if (isUnanswered(error)) throw error;
    });
    const limitBytes = numberIn(reply);
    this.#isReported = limitBytes !== undefined;
    this.#limitBytes = limitBytes ?? Number.POSITIVE_INFINITY;
    this.#validUntilMs = this.#time.now() + REPORTED_MS;
  }

  #tooLarge(key: string, bytes: number): ClientError {
    const limit = this.#isReported
      ? `accepts at most ${this.#limitBytes}`
      : `has closed the connection for a value of ${this.#limitBytes + 1} bytes`;
    const message = `The value of '${key}' has ${bytes} bytes, but the server ${limit}. Store less, or raise --max-value of a Nuthatch node or proto-max-bulk-len of Redis.`;
    return new ClientError('TOO_LARGE', message);
  }
}

/** Client libraries return the reply as a list, a Map or an object, with strings or bytes. */
function numberIn(reply: unknown): number | undefined {
  if (typeof reply === 'string' || reply instanceof Uint8Array) {
    const text = Buffer.from(reply).toString();
    return /^\d+$/.test(text) ? Number(text) : undefined;
  }
  if (typeof reply !== 'object' || reply === null) return undefined;
  const parts =
    reply instanceof ReplyMap ? reply.items : reply instanceof Map ? [...reply] : Object.values(reply);
  return parts.map(numberIn).find((number) => number !== undefined);
}
