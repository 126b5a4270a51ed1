/**
 * The failures of this process's loaders (answer-errors.ts), each of which is remembered for a moment.
 *
 * By default, a remembered failure only lets a read return a stale value without another query. With `errorTtl`, the server
 * also reports the failure to other readers, and those that have set `errorTtl` reject with LOAD_FAILED. The text of an error may
 * contain a query and its parameters, so the server receives only the HTTP status and a random ID.
 */

import { randomUUID } from 'node:crypto';
import { ClientError, httpStatusOf, isTagName, statusCodeOf } from '../../engines/index.js';

/** Beyond this number, the oldest failures are forgotten. */
const MAX_FAILURES = 10_000;
const STATUS_IN_NOTICE = /^\(status(Code)? (\d{3})\) /;

interface Failure {
  readonly error: unknown;
  readonly untilMs: number;
  /** The text that the server has for this failure, if it has been published. */
  readonly notice: string | undefined;
}

export class RecentFailures {
  /** The last failure of each key, with the oldest one first. */
  readonly #failures = new Map<string, Failure>();

  add(name: string, failure: Failure, nowMs: number): void {
    this.#failures.delete(name);
    for (const [oldest, { untilMs }] of this.#failures) {
      if (untilMs > nowMs && this.#failures.size < MAX_FAILURES) break;
      this.#failures.delete(oldest);
    }
    this.#failures.set(name, failure);
  }

  /** Published failures do not count, because only the server knows whether they have been invalidated. */
  has(name: string, nowMs: number): boolean {
    const failure = this.#failures.get(name);
    return failure !== undefined && failure.notice === undefined && failure.untilMs > nowMs;
  }

  /** Forgets the failure of a key, or all failures if `name` is a tag. This runs for every hit, so it avoids hashing the name. */
  forget(name: string): void {
    if (this.#failures.size === 0) return;
    if (isTagName(name)) this.clear();
    else this.#failures.delete(name);
  }

  clear(): void {
    this.#failures.clear();
  }

  /** Creates the error of a read that has received `notice` from the server. Only the failing process knows the cause. */
  loadFailed(name: string, key: string, notice: string): ClientError {
    const failure = this.#failures.get(name);
    const cause = failure?.notice === notice ? failure.error : undefined;
    const why = cause instanceof Error ? `: ${cause.message}` : '.';
    return new ClientError('LOAD_FAILED', `A recent load of '${key}' failed${why}`, {
      cause,
      ...statusIn(notice),
    });
  }
}

/** Returns the text under which a failure is published. */
export function noticeOf(error: unknown): string {
  const text = `The loader has failed (${randomUUID()}).`;
  const status = httpStatusOf(error);
  const name = statusCodeOf(error) === undefined ? 'status' : 'statusCode';
  return status === undefined ? text : `(${name} ${status}) ${text}`;
}

function statusIn(notice: string): { status?: number; statusCode?: number } {
  const [, isCode, digits] = STATUS_IN_NOTICE.exec(notice) ?? [];
  if (digits === undefined) return {};
  const status = Number(digits);
  return isCode === undefined ? { status } : { status, statusCode: status };
}
