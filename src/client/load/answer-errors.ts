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
 * input, such as NoSuchUser, EntityNotFoundError and Prisma's P2025.
 */
const NAME_OF_REFUSAL = /no_?such|(no|empty)_?result|^P2025$|validation|bad_?request/i;
/** These words also count in a message, which is where gRPC has them. */
const WORDS_OF_REFUSAL =
  /not[-_ ]?found|forbidden|(permission|access)[-_ ]?denied|unauthori[sz]ed|unauthenticated/i;
/** The system, the module loader and the login of MySQL use the same words for a process that is broken, as in ENOTFOUND. */
const CODE_OF_FAILURE = /^(E[A-Z]+|(ERR_)?MODULE_NOT_FOUND|ER_\w*ACCESS_DENIED\w*)$/;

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
  // PostgreSQL and its poolers refuse a connection with this severity.
  if (CODE_OF_FAILURE.test(thrown.code) || thrown.severity === 'FATAL') return false;
  const status = statusOf(thrown);
  if (status !== undefined) return status < 500 && !STATUSES_OF_OVERLOAD.includes(status);
  if (STATUSES_OF_REDIRECTS.includes(thrown.status) || DIGEST_OF_NEXT.test(thrown.digest)) return true;
  const names = [...classNamesOf(thrown), thrown.name, thrown.code, thrown.extensions?.code];
  if (names.some((name) => NAME_OF_REFUSAL.test(name))) return true;
  if ([...names, thrown.message ?? error].some((text) => WORDS_OF_REFUSAL.test(text))) return true;
  return causesLeft > 0 && thrown.cause !== undefined && isKnownAnswer(thrown.cause, causesLeft - 1);
}

/** got and ky keep the status in `response`, Boom in `output`, the SDK of AWS in `$metadata`, tRPC in `data`, and Google in `code`. */
function statusOf(error: Record<string, Record<string, unknown> | undefined>): number | undefined {
  const { response, output, $metadata, data, code } = error;
  const statuses = [$metadata?.httpStatusCode, data?.httpStatus, code].map((status) => ({ status }));
  return [error, response, output, ...statuses].map(httpStatusOf).find((status) => status !== undefined);
}

/** Returns the name of an error's class, and those of the classes that it extends. */
function classNamesOf(error: object | null): string[] {
  return error === null ? [] : [error.constructor?.name, ...classNamesOf(Object.getPrototypeOf(error))];
}
