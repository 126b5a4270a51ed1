/**
 * Passes the library's process warnings on to the loggers of all open caches. A warning belongs to the process rather than
 * to one cache, and the adapters emit warnings too, so this file listens to the `warning` event of the process. Node.js
 * emits that event in the next tick. A cache therefore also receives the warnings about its own options.
 */
import type { CacheLogger } from './cache-logger.js';
import type { LimitedLog } from './limited-log.js';

/**
 * A cache with a logger logs these problems in its own words, and never emits the warnings. They can only come from another
 * cache, and their messages may quote values.
 */
const LOGGED_AS_EVENTS: ReadonlySet<unknown> = new Set([
  'NUTHATCH_CACHE_ERROR',
  'NUTHATCH_UNAWAITED_REJECTION',
  'NUTHATCH_UNREACHABLE',
  'NUTHATCH_REGION_UNREACHABLE',
]);

/** The log of each open cache that has a logger. All of them share one listener. */
const logs = new Map<LimitedLog, CacheLogger>();

/** Starts logging the warnings, and returns a function that stops it. */
export function logWarnings(log: LimitedLog, logger: CacheLogger): () => void {
  if (logs.size === 0) process.on('warning', onWarning);
  logs.set(log, logger);
  const stop = (): void => {
    logs.delete(log);
    if (logs.size === 0) process.off('warning', onWarning);
  };
  // The warnings of the current tick have not been delivered yet.
  return () => process.nextTick(stop);
}

function onWarning({ name, code, message, detail }: Error & { code?: string; detail?: string }): void {
  if (name !== 'NuthatchWarning' || LOGGED_AS_EVENTS.has(code)) return;
  const text = [message, detail, `(${code})`].filter(Boolean).join(' ');
  // Caches that share a logger write the warning only once.
  const logOfLogger = new Map([...logs].map(([log, logger]) => [logger, log]));
  for (const log of logOfLogger.values()) log.add(text, 'warn', () => text);
}
