/** The functions that the adapters share with the client. They are missing from its index.ts, because that file is public. */

// biome-ignore-all lint/plugin: Other files of this layer import these functions from here.
export { inspectInFull, isPlain } from '../client/values/value-losses.js';
export { warnOnce } from '../client/warnings.js';
export { wrapUnwatched } from '../client/watched-promise.js';
