/** The functions that the adapters share with the client. They are missing from its index.ts, because that file is public. */

export { warnOnce } from '../client/errors/warnings.js';
export { wrapUnwatched } from '../client/promises/watched-promise.js';
export { inspectInFull, isPlain } from '../client/values/value-losses.js';
