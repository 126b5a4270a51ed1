/**
 * Makes sure that no failure is silent. Each one is counted and emitted as the event `cacheError`. If nobody listens, a
 * process warning reports a failure that will not heal by itself, and a rejection that nobody awaits.
 */
import type { CacheContext } from './cache-context.js';
import { ClientError, ReplyFailure } from './errors.js';
import { warnOnce } from './warnings.js';
import { watchPromise } from './watched-promise.js';

const DETAIL = "A listener for the cache's event `cacheError` replaces this warning.";
/** The same command cannot be retried after these replies, but they end with the failover or the move of a slot. */
const FAILOVER_REPLIES: ReadonlySet<string> = new Set(['ASK', 'CUTOFF', 'MOVED', 'UNCERTAIN']);

/** Reports a failure that no caller gets as an error. */
export function noteCacheError(
  context: CacheContext,
  operation: string,
  key: string | undefined,
  error: unknown,
): void {
  const isHeard = noteRejection(context, operation, key, error);
  if (isHeard || !isLasting(error)) return;
  const what = key === undefined ? `'${operation}'` : `'${operation}' of the key '${key}'`;
  const message = `The cache operation ${what} failed, and a retry will not help: ${error.message}`;
  warnOnce({ code: 'CACHE_ERROR', kind: kindOf(error), message, detail: DETAIL });
}

/** Reports a failure with which a call may be rejected. Returns whether the event has a listener. */
export function noteRejection(
  { counts, events }: CacheContext,
  operation: string,
  key: string | undefined,
  error: unknown,
): boolean {
  counts.cacheErrors++;
  if (error instanceof ClientError && error.code === 'DEADLINE') counts.deadlineMisses++;
  return events.emit('cacheError', { operation, key, error: error as Error });
}

/** Returns the promise of a call that need not be awaited: its rejection does not stop the process. */
export function mayGoUnawaited<T>({ events, time }: CacheContext, call: Promise<T>): Promise<T> {
  let isAwaited = false;
  const warn = (error: Error): void => {
    if (isAwaited || events.isListened('cacheError')) return;
    const message = `A call of the cache was rejected, and nothing awaits it: ${error.message}`;
    warnOnce({ code: 'UNAWAITED_REJECTION', kind: kindOf(error), message, detail: DETAIL });
  };
  // The caller may still add a handler in the current tick.
  call.catch((error) => isAwaited || time.later(() => warn(error), 0, true));
  return watchPromise(call, () => {
    isAwaited = true;
  });
}

function isLasting(error: unknown): error is ClientError {
  if (!(error instanceof ClientError) || error.retryable || error.code === 'CLOSED') return false;
  return !(error instanceof ReplyFailure && FAILOVER_REPLIES.has(error.replyCode));
}

/** Messages differ by keys and values, but their first words say what is wrong. */
function kindOf(error: Error): string {
  if (!(error instanceof ClientError)) return error.name;
  return error.code === 'OPTIONS' ? error.message.split(' ', 3).join(' ') : error.code;
}
