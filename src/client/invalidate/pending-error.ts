import { ClientError, InvalidationPending, printable } from '../errors.js';

export interface PendingFacts {
  readonly key: string;
  readonly waitMs: number;
  /**
   * How long the node has acknowledged nothing, if the caller was rejected for that reason. Infinity: it refuses this
   * client.
   */
  readonly outageMs: number | undefined;
  /** False if too many invalidations are pending and the cache has no prefix that could be deleted instead. */
  readonly isRepeated: boolean;
  readonly cause: unknown;
}

export function pendingError(facts: PendingFacts): InvalidationPending {
  const { key, waitMs, isRepeated, cause } = facts;
  const error = new InvalidationPending(key, waitMs, cause);
  const why = cause instanceof Error ? ` (${cause.message})` : '';
  const next = isRepeated
    ? 'it is repeated until one does'
    : 'it is not repeated, since too many are pending and the cache has no prefix: other processes may read the old value until it expires';
  return reworded(error, `${whatFailed(facts)}${why}; ${next}`);
}

function whatFailed({ key, waitMs, outageMs }: PendingFacts): string {
  if (outageMs === undefined)
    return `no node has acknowledged the invalidation of '${key}' within ${waitMs} ms`;
  if (outageMs === Number.POSITIVE_INFINITY) return `the node of '${key}' refuses this client`;
  return `the node of '${key}' has acknowledged no invalidation for ${Math.round(outageMs)} ms`;
}

/** For a `writeThrough` whose write succeeded and whose invalidation failed with `error`. */
export function afterWrite(error: unknown): ClientError {
  if (error instanceof InvalidationPending)
    return reworded(error, `the database was written, but ${error.message}`);
  const message =
    'the database was written, but the cache was closed before a node had acknowledged the invalidation';
  return new ClientError('CLOSED', message, { cause: error, mayHaveRun: true });
}

/** Renews `stack`, too, which contains the message. */
function reworded<E extends Error>(error: E, message: string): E {
  error.message = printable(message);
  Error.captureStackTrace(error, reworded);
  return error;
}
