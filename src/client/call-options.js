/** The options of individual calls such as `getOrLoad`, `set` and `increment`, and their validation. */
import { DURATION_FORMS, durationMs, nearestName } from '../base/index.js';
import { ClientOptionsError } from './errors.js';
import { isSchema } from './values/schema.js';
import { warnOnce } from './warnings.js';
/** The name of the default loader group. This group always exists, and is used by calls that do not set `group`. */
export const DEFAULT_GROUP = 'default';
const defaultOptions = {
    ttlMs: 300_000,
    jitter: 0.1,
    staleWhileRevalidateMs: 0,
    staleIfErrorMs: 0,
    errorTtlMs: 1_000,
    unsharedErrors: undefined,
    earlyRefresh: true,
    softTimeoutMs: Number.POSITIVE_INFINITY,
    hardTimeoutMs: 30_000,
    waitTimeoutMs: 5_000,
    group: DEFAULT_GROUP,
    allowPending: false,
    tags: Object.freeze([]),
    partName: undefined,
    schema: undefined,
};
export const loadDefaults = Object.freeze(defaultOptions);
export const MAX_TTL_MS = 366 * 86_400_000;
export const MAX_TIMER_MS = 2_147_483_647;
const MAX_ERROR_TTL_MS = 60_000;
const MAX_JITTER = 0.9;
const MAX_TAGS = 32;
/** A server accepts tag names of up to 512 bytes, but the cache's prefix counts toward that limit. */
const MAX_TAG_BYTES = 256;
const durations = new Map([
    ['ttl', { field: 'ttlMs' }],
    ['staleWhileRevalidate', { field: 'staleWhileRevalidateMs' }],
    ['staleIfError', { field: 'staleIfErrorMs' }],
    ['errorTtl', { field: 'errorTtlMs', range: [0, MAX_ERROR_TTL_MS] }],
    ['softTimeout', { field: 'softTimeoutMs', range: [1, MAX_TIMER_MS] }],
    ['hardTimeout', { field: 'hardTimeoutMs', range: [1, MAX_TIMER_MS] }],
    ['waitTimeout', { field: 'waitTimeoutMs', range: [0, MAX_TIMER_MS] }],
]);
const otherOptionNames = new Set([
    'jitter',
    'earlyRefresh',
    'group',
    'allowPending',
    'tags',
    'unsharedErrors',
]);
export const loadOptionNames = [...durations.keys(), ...otherOptionNames];
const MAX_PART_NAME_CHARS = 100;
const onOutcomeRule = {
    isValid: (given) => typeof given === 'function',
    expected: 'a function that receives the outcome',
};
/**
 * The options that each kind of call accepts in addition to LoadOptions. One without a rule is checked by the caller.
 */
const extraOptions = {
    read: new Map([
        [
            'signal',
            {
                // `instanceof` would fail in test environments that bring their own AbortSignal class.
                isValid: (given) => typeof given?.addEventListener === 'function',
                expected: 'an AbortSignal',
            },
        ],
        ['forceFresh', { isValid: (given) => typeof given === 'boolean', expected: 'a boolean' }],
        ['onOutcome', onOutcomeRule],
    ]),
    ticket: new Map([
        ['wait', undefined],
        ['onOutcome', onOutcomeRule],
    ]),
    part: new Map([
        [
            'name',
            {
                isValid: (given) => typeof given === 'string' && given !== '' && given.length <= MAX_PART_NAME_CHARS,
                expected: `a string of 1 to ${MAX_PART_NAME_CHARS} characters`,
            },
        ],
        [
            'schema',
            { isValid: isSchema, expected: 'a Standard Schema, such as one from Zod, Valibot or ArkType' },
        ],
    ]),
    other: new Map(),
};
/**
 * Returns a hint for an unknown option. The hint suggests a similar option name, or lists all options if no name is
 * similar.
 */
export function nearestOrAll(name, known) {
    const nearest = nearestName(name, known);
    return nearest === undefined ? `The options are ${known.join(', ')}.` : `Did you mean ${nearest}?`;
}
export function unknownGroup(group) {
    return `group is '${group}', but the cache has no such loader group. Define it in the groups option of createCache.`;
}
/**
 * Validates the options of a call and merges them with `defaults`. `call` selects the further options that are allowed.
 *
 * @throws {ClientOptionsError} If any option is invalid.
 */
export function resolveLoadOptions(options, defaults, groups, call = 'other') {
    if (options === undefined)
        return defaults;
    checkIsObject(options, "{ ttl: '5m' }");
    const problems = [];
    const resolved = checkLoadOptions(options, defaults, problems);
    for (const name in options) {
        if (durations.has(name) || otherOptionNames.has(name))
            continue;
        const extra = extraOptions[call];
        if (extra.has(name))
            checkOption(name, options[name], extra.get(name), problems);
        else {
            const hint = nearestOrAll(name, [...loadOptionNames, ...extra.keys()]);
            problems.push(`${name} is not an option of this call. ${hint}`);
        }
    }
    if (!groups.has(resolved.group))
        problems.push(unknownGroup(resolved.group));
    if (problems.length > 0)
        throw new ClientOptionsError(problems);
    return resolved;
}
/**
 * Validates the options of a part and merges them with those of its parent.
 *
 * @throws {ClientOptionsError} If any option is invalid.
 */
export function resolvePartOptions(options, parent, groups) {
    const resolved = resolveLoadOptions(options, parent, groups, 'part');
    return {
        ...resolved,
        partName: options?.name ?? parent.partName,
        schema: options?.schema ?? parent.schema,
    };
}
/**
 * Validates `onOutcome` alone. Unlike the other options, it is also used by near-cache hits.
 *
 * @throws {ClientOptionsError} If it is invalid.
 */
export function checkOnOutcome(onOutcome) {
    const problems = [];
    checkOption('onOutcome', onOutcome, onOutcomeRule, problems);
    if (problems.length > 0)
        throw new ClientOptionsError(problems);
}
/**
 * Warns if a call that has only one option receives another one. Such a call does not reject, because a program may pass
 * the same options to all of its calls.
 *
 * @param methods The methods that have only this option, as the subject of a sentence.
 */
export function warnOfOtherOptions(options, only, methods) {
    if (typeof options !== 'object')
        return;
    for (const name in options) {
        if (name === only || options[name] === undefined)
            continue;
        const remedy = name === 'forceFresh' || name === 'signal' ? 'Remove it, or pass it to getOrLoad.' : 'Remove it.';
        const message = `${methods} ignore the option ${name}, because their only option is ${only}. ${remedy}`;
        warnOnce({ code: 'IGNORED_OPTION', kind: only, message });
        return;
    }
}
const incrementNames = ['ttl', 'combineWithin', 'tags'];
const MAX_COMBINE_MS = 1_000;
/**
 * Validates the options of `increment` and merges them with `defaults`.
 *
 * @throws {ClientOptionsError} If any option is invalid.
 */
export function resolveIncrement(options, defaults) {
    if (options !== undefined)
        checkIsObject(options, "{ ttl: '1m' }");
    const problems = [];
    for (const name of Object.keys(options ?? {})) {
        if (!incrementNames.includes(name))
            problems.push(`${name} is not a counter option. ${nearestOrAll(name, incrementNames)}`);
    }
    const { ttl, combineWithin = 0, tags } = options ?? {};
    if (ttl !== undefined)
        warnIfSeconds('ttl', ttl);
    const resolved = {
        ttlMs: ttl === undefined ? defaults.ttlMs : checkDuration('ttl', ttl, 1, MAX_TTL_MS, problems),
        combineMs: checkDuration('combineWithin', combineWithin, 0, MAX_COMBINE_MS, problems),
        tags: resolveTags(defaults.tags, tags, problems),
    };
    checkTagCount(resolved.tags, problems);
    if (problems.length > 0)
        throw new ClientOptionsError(problems);
    return resolved;
}
function checkIsObject(options, example) {
    if (typeof options === 'object' && options !== null && !Array.isArray(options))
        return;
    throw new ClientOptionsError([
        `The options must be an object such as ${example}. Received ${shown(options)}.`,
    ]);
}
function checkOption(name, given, rule, problems) {
    if (given !== undefined && rule !== undefined && !rule.isValid(given))
        problems.push(`${name} must be ${rule.expected}, but is ${shown(given)}.`);
}
/**
 * Validates the values of the load options, and ignores unknown names. This function runs for every read that has
 * options. To save time, it parses only the durations that the caller passed.
 */
export function checkLoadOptions(options, defaults, problems) {
    const { jitter = defaults.jitter, earlyRefresh = defaults.earlyRefresh, group = defaults.group, allowPending = defaults.allowPending, unsharedErrors = defaults.unsharedErrors, } = options;
    if (!(jitter >= 0 && jitter <= MAX_JITTER)) {
        problems.push(`jitter must be a number from 0 to ${MAX_JITTER}, but is ${shown(jitter)}.`);
    }
    if (typeof earlyRefresh !== 'boolean')
        problems.push(`earlyRefresh must be a boolean, but is ${shown(earlyRefresh)}.`);
    if (typeof allowPending !== 'boolean')
        problems.push(`allowPending must be a boolean, but is ${shown(allowPending)}.`);
    if (unsharedErrors !== undefined && typeof unsharedErrors !== 'function')
        problems.push(`unsharedErrors must be a function that receives an error, but is ${shown(unsharedErrors)}.`);
    const tags = resolveTags(defaults.tags, options.tags, problems);
    const resolved = { ...defaults, jitter, earlyRefresh, group, allowPending, tags, unsharedErrors };
    for (const name in options) {
        const rule = durations.get(name);
        const given = options[name];
        if (rule === undefined || given === undefined)
            continue;
        resolved[rule.field] =
            rule.range === undefined
                ? checkLifetime(name, given, problems)
                : checkDuration(name, given, ...rule.range, problems);
    }
    return resolved;
}
/**
 * Converts a lifetime to milliseconds, clamped to a year. A lifetime of less than 1 ms becomes 0. If the lifetime is
 * invalid, a message is added to `problems`.
 */
export function checkLifetime(name, given, problems) {
    const ms = typeof given === 'number' ? given : parseDurationMs(given);
    if (Number.isNaN(ms))
        problems.push(`${name} must be a duration, but is ${shown(given)}. Pass ${DURATION_FORMS}.`);
    warnIfSeconds(name, given);
    return ms >= 1 ? Math.min(ms, MAX_TTL_MS) : 0;
}
/**
 * Common durations in seconds, such as 60 or 3600. A user who passes one of these numbers probably means seconds, not
 * milliseconds.
 */
const USUAL_SECONDS = new Set([
    ...[1, 2, 3, 5, 10, 15, 20, 30].map((minutes) => minutes * 60),
    ...[1, 2, 3, 4, 6, 8, 12].map((hours) => hours * 3_600),
    ...[1, 2, 7, 14, 30].map((days) => days * 86_400),
]);
function warnIfSeconds(name, given) {
    if (typeof given !== 'number' || !USUAL_SECONDS.has(given))
        return;
    const message = `${name} is ${given}, which means ${given} milliseconds. Write '${given}s' if you meant seconds, or '${given}ms' to avoid this warning.`;
    warnOnce({ code: 'TTL_IN_SECONDS', message });
}
/**
 * Returns the union of both lists of tags. If `given` is invalid, it adds a message to `problems` and returns
 * `earlier`.
 */
export function addTags(name, earlier, given, problems) {
    if (Array.isArray(given) && given.every(isTag)) {
        const all = earlier.concat(given);
        return all.length > 1 ? [...new Set(all)] : all;
    }
    problems.push(invalidTags(name, given));
    return earlier;
}
/**
 * Adds the `tags` option of a cache, a part or a call to the inherited tags. `checkTagCount` checks the total number
 * later. However, this function rejects `given` immediately if that list alone exceeds the limit.
 */
function resolveTags(earlier, given, problems) {
    if (given === undefined)
        return earlier;
    const all = addTags('tags', earlier, given, problems);
    if (all.length > MAX_TAGS && all !== earlier && new Set(given).size > MAX_TAGS)
        problems.push(invalidTags('tags', given));
    return all;
}
function invalidTags(name, given) {
    return `${name} must be an array of at most ${MAX_TAGS} strings, each 1 to ${MAX_TAG_BYTES} bytes long, but is ${shown(given)}.`;
}
/** Adds a message to `problems` if the combined tags exceed the limit for one value. */
export function checkTagCount(tags, problems) {
    if (tags.length <= MAX_TAGS)
        return;
    problems.push(`The tags from the cache, its parts, the call and the loader add up to ${tags.length}, but a value can have at most ${MAX_TAGS}. The value is not cached. Use fewer tags.`);
}
/**
 * Lone surrogates are rejected because UTF-8 cannot encode them. Two different tags could otherwise get the same name
 * on the server.
 */
function isTag(tag) {
    return (typeof tag === 'string' && tag !== '' && tag.isWellFormed() && Buffer.byteLength(tag) <= MAX_TAG_BYTES);
}
/**
 * Converts a duration to milliseconds. If the duration is not between `min` and `max`, the function adds a message to
 * `problems` and returns `min`.
 */
export function checkDuration(name, given, min, max, problems) {
    const ms = typeof given === 'number' ? given : parseDurationMs(given);
    if (ms >= min && ms <= max)
        return ms;
    const hint = Number.isNaN(ms) ? ` Pass ${DURATION_FORMS}.` : '';
    problems.push(`${name} must be a duration from ${min} to ${max} ms, but is ${shown(given)}.${hint}`);
    return min;
}
/** Formats a value for an error message, so that the reader can tell "50" from 50, and NaN from null. */
export function shown(given) {
    if (typeof given === 'number')
        return String(given);
    if (typeof given === 'bigint')
        return `${given}n`;
    try {
        return JSON.stringify(given) ?? String(given);
    }
    catch {
        return `an ${typeof given} that refers to itself`;
    }
}
/** A cache of parsed durations. A program uses only a few different strings, but may pass one with every read. */
const parsed = new Map();
const MAX_PARSED = 256;
function parseDurationMs(text) {
    const known = parsed.get(text);
    if (known !== undefined)
        return known;
    const ms = durationMs(text);
    if (parsed.size < MAX_PARSED)
        parsed.set(text, ms);
    return ms;
}
//# sourceMappingURL=call-options.js.map