/**
 * Tells the application what happens inside a cache, through events, the counters of `stats()` and process warnings.
 *
 * No failure goes unreported. Each one is counted and emitted as a `cacheError` event. If that event has no listener,
 * permanent failures cause a process warning instead. So do rejected calls that the application does not await.
 */
import { ClientError, ReplyFailure, type TimeSource, warnOnce, watchPromise } from '../../engines/index.js';
import { keyOf } from '../keys/key-names.js';
import { Events } from './events.js';
import { KeyFailures } from './key-failures.js';
import { PartCounts } from './outcomes.js';
import { SlowServerWarning } from './slow-server.js';
import { CacheCounts } from './stats.js';

const DETAIL = 'To handle this yourself and suppress this warning, listen for the `cacheError` event.';
/**
 * These error replies are not marked as retryable, but they are temporary. They occur only during a failover or a slot
 * migration.
 */
const FAILOVER_REPLIES: ReadonlySet<string> = new Set(['ASK', 'CUTOFF', 'MOVED', 'UNCERTAIN']);

export class Reporter {
  readonly events = new Events();
  readonly counts = new CacheCounts();
  readonly parts = new PartCounts();
  readonly keyFailures = new KeyFailures();
  readonly slowServer: SlowServerWarning;
  /** The `prefix` option of the cache. Events and messages show keys without it. */
  readonly prefix: string;
  readonly #time: TimeSource;

  constructor(prefix: string, time: TimeSource, deadlineMs: number) {
    this.slowServer = new SlowServerWarning(deadlineMs);
    this.prefix = prefix;
    this.#time = time;
  }

  /** Converts the name under which the server stores a key back to the key that the application knows. */
  keyOf(name: string): string {
    return keyOf(this, name);
  }

  /** Reports a failure that the cache handles itself. No caller receives such a failure as an error. */
  cacheError(operation: string, key: string | undefined, error: unknown): void {
    const hasListener = this.rejection(operation, key, error);
    if (hasListener || !isPermanent(error)) return;
    const what = key === undefined ? `'${operation}'` : `'${operation}' of the key '${key}'`;
    const message = `The cache operation ${what} failed, and a retry will not help: ${error.message}`;
    warnOnce({ code: 'CACHE_ERROR', kind: kindOf(error), message, detail: DETAIL });
  }

  /**
   * Reports a failure that a caller may also receive as a rejection. Such a failure needs no warning.
   *
   * @returns True if the `cacheError` event has a listener.
   */
  rejection(operation: string, key: string | undefined, error: unknown): boolean {
    this.counts.cacheErrors++;
    if (key !== undefined) this.keyFailures.report(key);
    if (error instanceof ClientError && error.code === 'DEADLINE') {
      this.counts.deadlineMisses++;
      this.slowServer.deadlineMissed(this.#time.now());
    }
    return this.events.emit('cacheError', { operation, key, error: error as Error });
  }

  /**
   * Reports a failed read. If the cause is a pending tag invalidation, nothing is reported, because that invalidation
   * has already been reported.
   */
  readError(name: string, error: unknown): void {
    if (error instanceof ClientError && error.code === 'INVALIDATION_PENDING') return;
    this.cacheError('read', this.keyOf(name), error);
  }

  /**
   * Wraps the promise of a call that the application does not have to await. If the promise is rejected and has no
   * handler, the wrapper emits a warning. This avoids an unhandled rejection, which would terminate the process.
   */
  mayGoUnawaited<T>(call: Promise<T>): Promise<T> {
    return watchPromise(call, undefined, this.#onRejected);
  }

  /** The warning is delayed because the caller may still add a handler in the current tick. */
  readonly #onRejected = (error: unknown, call: { readonly isAwaited: boolean }): void => {
    const warn = (): void => {
      if (call.isAwaited || this.events.isListened('cacheError')) return;
      const message = `A cache call failed, and its promise has no rejection handler: ${(error as Error).message}`;
      warnOnce({ code: 'UNAWAITED_REJECTION', kind: kindOf(error as Error), message, detail: DETAIL });
    };
    if (!call.isAwaited) this.#time.later(warn, 0, true);
  };
}

function isPermanent(error: unknown): error is ClientError {
  if (!(error instanceof ClientError) || error.retryable || error.code === 'CLOSED') return false;
  return !(error instanceof ReplyFailure && FAILOVER_REPLIES.has(error.replyCode));
}

/**
 * Classifies an error, so that each kind causes only one warning. All errors about invalid options have the same code,
 * so they are told apart by the first words of the message. Those words name the option but not its value.
 */
function kindOf(error: Error): string {
  if (!(error instanceof ClientError)) return error.name;
  return error.code === 'OPTIONS' ? error.message.split(' ', 3).join(' ') : error.code;
}
