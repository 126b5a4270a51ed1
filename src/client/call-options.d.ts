/** The options of individual calls such as `getOrLoad`, `set` and `increment`, and their validation. */
import { type Duration } from '../base/index.js';
import type { Outcome } from './outcomes.js';
import { type Schema } from './values/schema.js';
/**
 * The options of a call that loads or stores a value. An option that you leave out is taken from the cache's options.
 * A duration is a number of milliseconds or a string such as `'5m'`.
 *
 * @example
 * await cache.getOrLoad('user:7', () => db.user(7), { ttl: '10m', staleIfError: '1h', tags: ['users'] });
 */
export interface LoadOptions {
    /**
     * How long the value stays fresh. `jitter` shortens this time by a random amount. If `ttl` is less than 1 ms, the
     * value is not stored. A `ttl` of more than a year is treated as a year. You can therefore pass a computed time, such
     * as the remaining lifetime of a token, without checking it. Default: `'5m'`.
     */
    readonly ttl?: Duration;
    /**
     * The largest fraction by which `ttl` is randomly shortened, from 0 to 0.9. Jitter prevents values that were stored
     * at the same time from expiring at the same time. Default: `0.1`.
     */
    readonly jitter?: number;
    /**
     * How long the cache may keep returning a stale value while one process reloads it. This period starts when `ttl`
     * ends. Default: `0`.
     */
    readonly staleWhileRevalidate?: Duration;
    /**
     * How long the cache may keep returning a stale value if the loader fails. This period starts when `ttl` ends.
     * Default: `0`.
     */
    readonly staleIfError?: Duration;
    /**
     * How long a loader's error is cached. During this time, all callers receive the error and the loader does not run
     * again. The maximum is `'1m'`. Default: `'1s'`.
     */
    readonly errorTtl?: Duration;
    /**
     * A function that returns true for errors that must not be cached for `errorTtl`. After such an error, the next
     * caller runs its own loader. Errors with a `status` or `statusCode` from 400 to 499, other than 408 and 429, are
     * never cached, whatever this function returns. By default, all other errors are cached.
     */
    readonly unsharedErrors?: (error: unknown) => boolean;
    /** If true, a read triggers a background reload when the value is about to become stale. Default: `true`. */
    readonly earlyRefresh?: boolean;
    /**
     * How long to wait for the loader before returning a stale value instead. This timeout applies only if the key has a
     * stale value that is still within its `staleIfError` period. Default: no timeout.
     */
    readonly softTimeout?: Duration;
    /**
     * How long the loader may run. After this time, the load fails with `LOAD_TIMEOUT` and the loader's `signal` is
     * aborted. Default: `'30s'`.
     */
    readonly hardTimeout?: Duration;
    /**
     * How long to wait while another process loads the same key. After this time, the call returns a stale value or runs
     * its own loader. Default: `'5s'`.
     */
    readonly waitTimeout?: Duration;
    /**
     * The name of the loader group, which limits how many loaders run concurrently. Groups are defined in the cache's
     * `groups` option. Default: `'default'`.
     */
    readonly group?: string;
    /**
     * The tags of the value. Pass a tag to `deleteByTag` or `expireByTag` to invalidate all values that have it. Each tag
     * is a string of 1 to 256 bytes. Tags can be set on the cache, on a part (see `cache.part`), on the call and in the
     * loader. A value gets all of these tags, and can have at most 32 in total. Default: none.
     */
    readonly tags?: readonly string[];
    /**
     * If true, `set`, `delete`, `expire` and `writeThrough` resolve even if the server has not acknowledged the
     * invalidation. These calls still reject if this process has not queued the invalidation for a retry. Other processes
     * may read the stale value until a retry succeeds. Default: `false`.
     */
    readonly allowPending?: boolean;
}
/**
 * The option that every read accepts.
 *
 * @example
 * const page = await cache.getOrLoad(url, render, { onOutcome: (outcome) => response.setHeader('X-Cache', outcome) });
 */
export interface OutcomeOptions {
    /**
     * A function that is told what the call did. It is called once for each key, before the call settles, and receives
     * the key as a string. It is not called for a key that is never read, for example because an argument is invalid.
     */
    readonly onOutcome?: ((outcome: Outcome, key: string) => void) | undefined;
}
/**
 * The options of `cache.part()`. The options for loading and storing become the defaults of the part.
 *
 * @typeParam T The type of the part's values.
 */
export interface PartOptions<T = unknown> extends LoadOptions {
    /**
     * A name for statistics, metrics and traces, such as `'users'`. A cache counts up to 100 different names. Default:
     * the name of the parent, if it has one.
     */
    readonly name?: string | undefined;
    /**
     * A synchronous schema that the values of the part must satisfy. A cached value that does not is treated as missing,
     * and storing such a value fails with `VALUE`. Values are only checked, and never transformed. Default: the schema of
     * the parent, if it has one.
     */
    readonly schema?: Schema<T> | undefined;
}
/** The options of a call that reads and loads values, such as `getOrLoad`. */
export interface ReadOptions extends LoadOptions, OutcomeOptions {
    /**
     * If true, the call marks the cached value as stale, and returns a value that is loaded or written after that.
     * It never returns a stale value, even if the loader fails. Default: `false`.
     */
    readonly forceFresh?: boolean | undefined;
    /**
     * Aborting this signal rejects the call with the signal's reason. A running loader continues, because other callers
     * may need its result. If the signal is already aborted, `getOrLoad` rejects even if the value is in the near cache.
     */
    readonly signal?: AbortSignal | undefined;
}
/**
 * The options of `cache.increment`.
 *
 * @example
 * const requests = await cache.increment(`requests:${userId}`, 1, { ttl: '1m' });
 */
export interface IncrementOptions {
    /** How long a new counter lives. Later increments do not extend this time. Default: the cache's `ttl`. */
    readonly ttl?: Duration;
    /**
     * How long to collect increments of the same key before sending them as a single command. Each call still resolves to
     * the same count as if it had been sent separately. The maximum is `'1s'`. Default: `0`, which means that calls do
     * not wait.
     */
    readonly combineWithin?: Duration;
    /** The tags of a new counter, in addition to the cache's tags. Default: none. */
    readonly tags?: readonly string[];
}
export interface ResolvedIncrement {
    readonly ttlMs: number;
    readonly combineMs: number;
    readonly tags: readonly string[];
}
/** The name of the default loader group. This group always exists, and is used by calls that do not set `group`. */
export declare const DEFAULT_GROUP = "default";
declare const defaultOptions: {
    ttlMs: number;
    jitter: number;
    staleWhileRevalidateMs: number;
    staleIfErrorMs: number;
    errorTtlMs: number;
    unsharedErrors: LoadOptions['unsharedErrors'];
    earlyRefresh: boolean;
    softTimeoutMs: number;
    hardTimeoutMs: number;
    waitTimeoutMs: number;
    group: string;
    allowPending: boolean;
    tags: readonly string[];
    partName: string | undefined;
    schema: Schema | undefined;
};
export type ResolvedLoadOptions = Readonly<typeof defaultOptions>;
export declare const loadDefaults: ResolvedLoadOptions;
export declare const MAX_TTL_MS: number;
export declare const MAX_TIMER_MS = 2147483647;
export declare const loadOptionNames: readonly string[];
/** The names of the loader groups of a cache. */
export type GroupNames = Pick<ReadonlySet<string>, 'has'>;
interface OptionRule {
    readonly isValid: (given: unknown) => boolean;
    /** Completes the sentence "The option must be ...". */
    readonly expected: string;
}
/**
 * The options that each kind of call accepts in addition to LoadOptions. One without a rule is checked by the caller.
 */
declare const extraOptions: {
    read: Map<string, OptionRule>;
    ticket: Map<string, OptionRule | undefined>;
    part: Map<string, OptionRule>;
    other: Map<string, OptionRule>;
};
/**
 * Returns a hint for an unknown option. The hint suggests a similar option name, or lists all options if no name is
 * similar.
 */
export declare function nearestOrAll(name: string, known: readonly string[]): string;
export declare function unknownGroup(group: string): string;
/**
 * Validates the options of a call and merges them with `defaults`. `call` selects the further options that are allowed.
 *
 * @throws {ClientOptionsError} If any option is invalid.
 */
export declare function resolveLoadOptions(options: LoadOptions | undefined, defaults: ResolvedLoadOptions, groups: GroupNames, call?: keyof typeof extraOptions): ResolvedLoadOptions;
/**
 * Validates the options of a part and merges them with those of its parent.
 *
 * @throws {ClientOptionsError} If any option is invalid.
 */
export declare function resolvePartOptions(options: PartOptions | undefined, parent: ResolvedLoadOptions, groups: GroupNames): ResolvedLoadOptions;
/**
 * Validates `onOutcome` alone. Unlike the other options, it is also used by near-cache hits.
 *
 * @throws {ClientOptionsError} If it is invalid.
 */
export declare function checkOnOutcome(onOutcome: unknown): void;
/**
 * Warns if a call that has only one option receives another one. Such a call does not reject, because a program may pass
 * the same options to all of its calls.
 *
 * @param methods The methods that have only this option, as the subject of a sentence.
 */
export declare function warnOfOtherOptions(options: unknown, only: string, methods: string): void;
/**
 * Validates the options of `increment` and merges them with `defaults`.
 *
 * @throws {ClientOptionsError} If any option is invalid.
 */
export declare function resolveIncrement(options: IncrementOptions | undefined, defaults: ResolvedLoadOptions): ResolvedIncrement;
/**
 * Validates the values of the load options, and ignores unknown names. This function runs for every read that has
 * options. To save time, it parses only the durations that the caller passed.
 */
export declare function checkLoadOptions(options: LoadOptions, defaults: ResolvedLoadOptions, problems: string[]): ResolvedLoadOptions;
/**
 * Converts a lifetime to milliseconds, clamped to a year. A lifetime of less than 1 ms becomes 0. If the lifetime is
 * invalid, a message is added to `problems`.
 */
export declare function checkLifetime(name: string, given: Duration, problems: string[]): number;
/**
 * Returns the union of both lists of tags. If `given` is invalid, it adds a message to `problems` and returns
 * `earlier`.
 */
export declare function addTags(name: string, earlier: readonly string[], given: readonly string[], problems: string[]): readonly string[];
/** Adds a message to `problems` if the combined tags exceed the limit for one value. */
export declare function checkTagCount(tags: readonly string[], problems: string[]): void;
/**
 * Converts a duration to milliseconds. If the duration is not between `min` and `max`, the function adds a message to
 * `problems` and returns `min`.
 */
export declare function checkDuration(name: string, given: Duration, min: number, max: number, problems: string[]): number;
/** Formats a value for an error message, so that the reader can tell "50" from 50, and NaN from null. */
export declare function shown(given: unknown): string;
export {};
