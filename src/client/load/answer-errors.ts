/**
 * Tells the two meanings of a loader's error apart. An *answer* comes from a source that works, and says that the value is
 * missing, forbidden or invalid. Any other error is a *failure* of the source. A stale value may stand in for a failure, but
 * never for an answer, and only a failure is remembered.
 */

import { ClientError, httpStatusOf } from '../../engines/index.js';
import type { ResolvedLoadOptions } from '../options/call-options.js';

/** Libraries wrap the errors of their drivers. The limit also ends a cycle of causes. */
const MAX_CAUSES = 4;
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
  /(?<!^E)not_?found|no_?such|(no|empty)_?result|^P2025$|forbidden|permission_?denied|unauthori[sz]ed|validation|bad_?request/i;
const MESSAGE_OF_NOT_FOUND = /\bnot found\b/i;

/** Returns true if the error is an answer. A loader may throw any value, not only an Error. */
export function isAnswer(
  error: unknown,
  { unsharedErrors }: Pick<ResolvedLoadOptions, 'unsharedErrors'>,
): boolean {
  try {
    return isKnownAnswer(error, MAX_CAUSES) || Boolean(unsharedErrors?.(error));
  } catch {
    // If a getter or `unsharedErrors` throws, callers must still receive the error of the loader.
    return false;
  }
}

function isKnownAnswer(error: unknown, causesLeft: number): boolean {
  // The messages of the library quote keys, which may contain any words.
  if (error instanceof ClientError && error.code !== 'KEYS_FAILED') return false;
  const thrown = Object(error);
  // got and ky keep the status in `response`, and Boom keeps it in `output`.
  const status = httpStatusOf(error) ?? httpStatusOf(thrown.response) ?? httpStatusOf(thrown.output);
  if (status !== undefined) return status < 500 && !STATUSES_OF_OVERLOAD.includes(status);
  if (STATUSES_OF_REDIRECTS.includes(thrown.status) || DIGEST_OF_NEXT.test(thrown.digest)) return true;
  if ([...classNamesOf(thrown), thrown.name, thrown.code].some((name) => NAME_OF_REFUSAL.test(name)))
    return true;
  if (MESSAGE_OF_NOT_FOUND.test(thrown.message ?? error)) return true;
  return causesLeft > 0 && thrown.cause !== undefined && isKnownAnswer(thrown.cause, causesLeft - 1);
}

/** Returns the name of an error's class, and those of the classes that it extends. */
function classNamesOf(error: object | null): string[] {
  return error === null ? [] : [error.constructor?.name, ...classNamesOf(Object.getPrototypeOf(error))];
}
