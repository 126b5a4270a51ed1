/**
 * When a loader fails, the server passes the error on to other readers for the duration of `errorTtl`. Those readers
 * reject with LOAD_FAILED. The server stores only a string, which consists of the error's HTTP status and its message.
 * This process therefore keeps the error objects of its own loaders for the same duration, so that it can use them as the
 * `cause` of LOAD_FAILED.
 */

import { httpStatusOf, statusCodeOf, warnOnce } from '../../engines/index.js';
import type { ResolvedLoadOptions } from '../options/call-options.js';

const MAX_ERRORS = 1_000;
/** Servers truncate long messages, so only this many characters are compared. */
const COMPARED_CHARS = 200;
/** Request Timeout and Too Many Requests are about the state of a service, which more requests would only make worse. */
const STATUSES_OF_OVERLOAD: readonly number[] = [408, 429];
/** SvelteKit and React Router throw an object with such a status to redirect a request. */
const STATUSES_OF_REDIRECTS: readonly unknown[] = [301, 302, 303, 307, 308];
/** Next.js throws errors with such a digest to steer the rendering of one request, for example in `redirect()`. */
const DIGEST_OF_NEXT = /^(NEXT_[A-Z_]+|DYNAMIC_SERVER_USAGE|HANGING_PROMISE_REJECTION)\b/;
/**
 * Matches the classes, names and codes with which applications and ORMs report a missing row, a missing permission or invalid
 * input, such as NoSuchUser, EntityNotFoundError and Prisma's P2025. It does not match ENOTFOUND, which is a failure of DNS.
 */
const NAME_OF_REFUSAL =
  /(?<!^E)not_?found|no_?such|(no|empty)_?result|^P2025$|forbidden|unauthori[sz]ed|validation|bad_?request/i;
const MESSAGE_OF_NOT_FOUND = /\bnot found\b/i;
const STATUS_IN_MESSAGE = /^\(status(Code)? (\d{3})\) /;

export class SharedErrors {
  /** The last error of each key, with the oldest error first. */
  readonly #errors = new Map<string, { readonly error: unknown; readonly untilMs: number }>();

  add(name: string, error: unknown, nowMs: number, errorTtlMs: number): void {
    this.#errors.delete(name);
    for (const [oldest, { untilMs }] of this.#errors) {
      if (untilMs > nowMs && this.#errors.size < MAX_ERRORS) break;
      this.#errors.delete(oldest);
    }
    this.#errors.set(name, { error, untilMs: nowMs + errorTtlMs });
  }

  /** Returns the error object that has this message, or undefined if the message came from another process. */
  causeOf(name: string, message: string): unknown {
    const error = this.#errors.get(name)?.error;
    return error !== undefined && messageOf(error).startsWith(message.slice(0, COMPARED_CHARS))
      ? error
      : undefined;
  }
}

/**
 * Returns whether other readers should receive this error. An error is not shared if it concerns the request rather
 * than the database, such as a missing row, or a web framework's 404 error or redirect. If such an error were shared, it
 * would lose its class and the response that the framework has prepared.
 */
export function isToBeShared(error: unknown, { errorTtlMs, unsharedErrors }: ResolvedLoadOptions): boolean {
  try {
    return errorTtlMs > 0 && !concernsRequest(error) && !unsharedErrors?.(error);
  } catch {
    // If the application's `unsharedErrors` function throws, callers must still receive the error of the loader.
    return true;
  }
}

function concernsRequest(error: unknown): boolean {
  const status = httpStatusOf(error);
  if (status !== undefined) return status < 500 && !STATUSES_OF_OVERLOAD.includes(status);
  const thrown = Object(error);
  if (STATUSES_OF_REDIRECTS.includes(thrown.status) || DIGEST_OF_NEXT.test(thrown.digest)) return true;
  const names = [...classNamesOf(thrown), thrown.name, thrown.code];
  return names.some((name) => NAME_OF_REFUSAL.test(name)) || MESSAGE_OF_NOT_FOUND.test(messageOf(error));
}

/** Returns the name of an error's class, and those of the classes that it extends. */
function classNamesOf(error: object | null): string[] {
  return error === null ? [] : [error.constructor?.name, ...classNamesOf(Object.getPrototypeOf(error))];
}

/**
 * Warns if LOAD_FAILED takes the place of an error that the application probably recognizes by its class. The errors of
 * drivers and HTTP clients have classes too, but also a code, a status or a cause.
 */
export function warnIfClassIsLost(key: string, error: unknown, options: ResolvedLoadOptions): void {
  if (!(error instanceof Error) || options.unsharedErrors !== undefined) return;
  const { name } = error.constructor;
  if (name in globalThis || 'code' in error || 'cause' in error || httpStatusOf(error) !== undefined) return;
  const message = `The loader of '${key}' has thrown ${name}, and for errorTtl, other reads of that key reject with LOAD_FAILED instead. If that error does not mean that the database is failing, set unsharedErrors: (error) => error instanceof ${name}.`;
  warnOnce({ code: 'SHARED_ERROR', message });
}

/** Returns the message that other processes receive. A loader may throw any value, not only an Error. */
export function messageOf(error: unknown): string {
  let message: unknown;
  try {
    message = error instanceof Error ? error.message : String(error);
  } catch {
    // String() throws for some objects.
  }
  const text =
    typeof message === 'string' && message !== '' ? message : 'The loader failed without a message.';
  const status = httpStatusOf(error);
  const name = statusCodeOf(error) === undefined ? 'status' : 'statusCode';
  return status === undefined ? text : `(${name} ${status}) ${text}`;
}

/** Returns the HTTP status that `messageOf` has put into a message. */
export function statusIn(message: string): { status?: number; statusCode?: number } {
  const [, isCode, digits] = STATUS_IN_MESSAGE.exec(message) ?? [];
  if (digits === undefined) return {};
  const status = Number(digits);
  return isCode === undefined ? { status } : { status, statusCode: status };
}
