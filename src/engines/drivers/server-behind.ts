/**
 * A server that may lack acknowledged invalidations gives no answer. The read fails with this error instead, so that every
 * kind of read bypasses the cache as it does in an outage. Only `getOrLoad` looks at the withheld answer, and only if its
 * loader fails (client/load/fallbacks.ts).
 */
import { ClientError } from '../errors/errors.js';
import type { Answer } from './answer.js';

export class ServerBehind extends ClientError {
  /** It is private because applications log this error, which must not reveal a cached value. */
  readonly #answer: Answer;

  constructor(answer: Answer, message: string, retryable = true) {
    super('BEHIND', message, { retryable });
    this.#answer = answer;
  }

  answer(): Answer {
    return this.#answer;
  }
}
