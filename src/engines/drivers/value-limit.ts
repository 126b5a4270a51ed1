/**
 * Prevents oversized values from being sent to the server. A server closes the connection when an argument exceeds its
 * `proto-max-bulk-len` (`--max-value` on a Nuthatch node), which would also fail the calls for all other keys.
 *
 * No server has a limit below 1 MiB, so the client does not ask for the limit until it has to send a larger value. Some
 * servers do not allow CONFIG GET. A server may also limit the memory per client to less than the value size that it
 * reports. The client therefore also infers the limit from failures. If the server refuses a large value, or the
 * connection breaks for two large values in a row, values of that size or more are rejected for a minute.
 */
import { isUint8Array } from '../../base/index.js';
import { ReplyMap } from '../../resp/index.js';
import { utf8Text } from '../connection/string-decoders.js';
import { ClientError, isUnanswered, ReplyFailure } from '../errors/errors.js';
import type { TimeSource } from '../time/time-source.js';
import type { CommandSender } from './command-sender.js';

const MIN_LIMIT_BYTES = 1024 * 1024;
const MAX_UTF8_BYTES_PER_CHAR = 3;
/**
 * How long the client caches the limit that the server reported. An operator may change it while the server is running.
 */
const REPORTED_MS = 10_000;
const GUESSED_MS = 60_000;

export class ValueLimit {
  readonly #caller: CommandSender;
  readonly #time: TimeSource;
  /** The maximum size of a value. It is Infinity if the server does not report its limit and no value has failed. */
  #limitBytes = Number.POSITIVE_INFINITY;
  #isReported = false;
  #validUntilMs = Number.NEGATIVE_INFINITY;
  /**
   * The time at which the connection last broke while a large value was being sent. It is reset to Infinity when a
   * large value is stored.
   */
  #lostMs = Number.POSITIVE_INFINITY;

  constructor(caller: CommandSender, time: TimeSource) {
    this.#caller = caller;
    this.#time = time;
  }

  /** Calls `send`, or rejects with TOO_LARGE. For a small value, `send` is called synchronously. */
  send<T>(key: string, data: string | Uint8Array, deadlineMs: number, send: () => Promise<T>): Promise<T> {
    if (data.length * MAX_UTF8_BYTES_PER_CHAR <= MIN_LIMIT_BYTES) return send();
    const bytes = Buffer.byteLength(data);
    return bytes <= MIN_LIMIT_BYTES ? send() : this.#sendLarge(key, bytes, deadlineMs, send);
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
      // A connection can also break for unrelated reasons, and then all values in flight fail together. To avoid
      // counting that as two failures, a second failure counts only if its value was sent after the first failure.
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
      ? `accepts at most ${this.#limitBytes} bytes`
      : `has closed the connection for a value of ${this.#limitBytes + 1} bytes`;
    const message = `The value of '${key}' has ${bytes} bytes, but the server ${limit}. Store a smaller value, or raise --max-value (Nuthatch) or proto-max-bulk-len (Redis).`;
    return new ClientError('TOO_LARGE', message);
  }
}

/**
 * Finds the number in a reply to CONFIG GET. Depending on the client library, the reply is an array, a Map or an
 * object, and holds strings or bytes.
 */
function numberIn(reply: unknown): number | undefined {
  if (typeof reply === 'string' || isUint8Array(reply)) {
    const text = Buffer.from(reply).toString();
    return /^\d+$/.test(text) ? Number(text) : undefined;
  }
  if (typeof reply !== 'object' || reply === null) return undefined;
  const parts =
    reply instanceof ReplyMap ? reply.items : reply instanceof Map ? [...reply] : Object.values(reply);
  return parts.map(numberIn).find((number) => number !== undefined);
}
