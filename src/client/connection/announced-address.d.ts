import { type ResolvedConnectionOptions } from './connection-options.js';
/**
 * Returns the options for one attempt to connect.
 *
 * @throws {ClientError} If the `natMap` function fails.
 */
export declare function optionsForAttempt(options: ResolvedConnectionOptions): ResolvedConnectionOptions;
