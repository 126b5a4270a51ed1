/** What the adapters share with the client. These names are missing from its index.ts, because that file is public. */

export { type CacheInternals, internalsOf } from '../client/cache.js';
export { servesIfError } from '../client/freshness/stale-values.pure.js';
export { currentPermit, type LoadPermit } from '../client/limit/load-permit.js';
export { type NestedReads, outerLoadOf, passOn } from '../client/load/nested-reads.js';
export { type AdaptLoad, Reader } from '../client/load/reader.js';
export type { Context } from '../client/load/run-loader.js';
export { callListener } from '../client/observe/events.js';
export { NO_TRACING } from '../client/observe/tracing.js';
export {
  checkDuration,
  loadDefaults,
  MAX_TAGS,
  MAX_TTL_MS,
  resolveLoadOptions,
} from '../client/options/call-options.js';
export { checkKeys, checkLoader } from '../client/options/check-arguments.js';
export { inspectInFull, isPlain } from '../client/values/value-losses.js';
export {
  hostTime,
  leaseClock,
  pause,
  shortLivedTag,
  type TimeSource,
  warnOnce,
  wrapUnwatched,
} from '../engines/index.js';
