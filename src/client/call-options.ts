import { DURATION_FORMS, type Duration, durationMs, nearestName } from '../base/index.js';
import { ClientOptionsError } from './errors.js';
import { warnOnce } from './warnings.js';

/** Options of a call. Those left out are taken from the cache's options. Durations: ms, or text such as '5m'. */
export interface LoadOptions {
  /**
   * How long the value is fresh, less up to `jitter`. Default '5m'. Below 1 ms the value is not stored; more than a
   * year counts as a year. So computed lifetimes, such as the rest of a token's, need no check.
   */
  readonly ttl?: Duration;
  /** The largest share by which lifetimes are shortened at random, 0 to 0.9. Default 0.1. */
  readonly jitter?: number;
  /** How long after `ttl` the stale value may be served while one process loads a new one. Default 0. */
  readonly staleWhileRevalidate?: Duration;
  /** How long after `ttl` the stale value may be served if loading fails. Default 0. */
  readonly staleIfError?: Duration;
  /** How long a loader's error is returned to all callers without loading again; at most '1m'. Default '1s'. */
  readonly errorTtl?: Duration;
  /**
   * Selects further errors that are not shared for `errorTtl`, so that the next caller runs its own loader. Errors with
   * a `status` or `statusCode` from 400 to 499 are never shared. Default: no others.
   */
  readonly unsharedErrors?: (error: unknown) => boolean;
  /** Whether a value is loaded again shortly before it becomes stale. Default true. */
  readonly earlyRefresh?: boolean;
  /** If the loader takes longer, a stale value within `staleIfError` is served. Default: never. */
  readonly softTimeout?: Duration;
  /** If the loader takes longer, the load fails and the loader's `signal` aborts. Default '30s'. */
  readonly hardTimeout?: Duration;
  /** How long to wait for another process's load; then a stale value is served, or the caller loads. Default '5s'. */
  readonly waitTimeout?: Duration;
  /** The loader group, which limits how many loads run at once. Default 'default'. */
  readonly group?: string;
  /**
   * The value is also deleted or expired by `deleteByTag` and `expireByTag`. The tags of the cache, the part, the call
   * and the loader add up, to at most 32. Default: none.
   */
  readonly tags?: readonly string[];
  /**
   * Lets `set`, `delete`, `expire` and `writeThrough` resolve without the node's acknowledgement, once this process has
   * noted the invalidation for repetition. Other processes may get the old value until then. Default false.
   */
  readonly allowPending?: boolean;
}

export interface ReadOptions extends LoadOptions {
  /** When it aborts, the call is rejected with its reason. Loads continue for others. Near hits are returned anyway. */
  readonly signal?: AbortSignal | undefined;
}

export interface IncrementOptions {
  /** How long a new counter lives. Later calls do not prolong it. Default: that of the cache. */
  readonly ttl?: Duration;
  /**
   * Sends the calls for one key within this time as one command, at most '1s'. Each resolves to what it would have got
   * alone. Default 0: no waiting.
   */
  readonly combineWithin?: Duration;
  /** The tags of a new counter, in addition to those of the cache. Default: none. */
  readonly tags?: readonly string[];
}

export interface ResolvedIncrement {
  readonly ttlMs: number;
  readonly combineMs: number;
  readonly tags: readonly string[];
}

export const DEFAULT_GROUP = 'default';

const defaultOptions = {
  ttlMs: 300_000,
  jitter: 0.1,
  staleWhileRevalidateMs: 0,
  staleIfErrorMs: 0,
  errorTtlMs: 1_000,
  unsharedErrors: undefined as LoadOptions['unsharedErrors'],
  earlyRefresh: true,
  softTimeoutMs: Number.POSITIVE_INFINITY,
  hardTimeoutMs: 30_000,
  waitTimeoutMs: 5_000,
  group: DEFAULT_GROUP as string,
  allowPending: false,
  tags: Object.freeze([]) as readonly string[],
};

export type ResolvedLoadOptions = Readonly<typeof defaultOptions>;

export const loadDefaults: ResolvedLoadOptions = Object.freeze(defaultOptions);

export const MAX_TTL_MS = 366 * 86_400_000;
export const MAX_TIMER_MS = 2_147_483_647;
const MAX_ERROR_TTL_MS = 60_000;
const MAX_JITTER = 0.9;
const MAX_TAGS = 32;
/** A node takes 512, with the prefix of the cache. */
const MAX_TAG_BYTES = 256;

interface DurationRule {
  readonly field: Exclude<
    keyof ResolvedLoadOptions,
    'jitter' | 'earlyRefresh' | 'group' | 'allowPending' | 'tags' | 'unsharedErrors'
  >;
  /** Undefined: any duration is allowed. */
  readonly range?: readonly [min: number, max: number];
}

const durations: ReadonlyMap<string, DurationRule> = new Map<keyof LoadOptions, DurationRule>([
  ['ttl', { field: 'ttlMs' }],
  ['staleWhileRevalidate', { field: 'staleWhileRevalidateMs' }],
  ['staleIfError', { field: 'staleIfErrorMs' }],
  ['errorTtl', { field: 'errorTtlMs', range: [0, MAX_ERROR_TTL_MS] }],
  ['softTimeout', { field: 'softTimeoutMs', range: [1, MAX_TIMER_MS] }],
  ['hardTimeout', { field: 'hardTimeoutMs', range: [1, MAX_TIMER_MS] }],
  ['waitTimeout', { field: 'waitTimeoutMs', range: [0, MAX_TIMER_MS] }],
]);
const others: ReadonlySet<string> = new Set([
  'jitter',
  'earlyRefresh',
  'group',
  'allowPending',
  'tags',
  'unsharedErrors',
]);

export const loadOptionNames: readonly string[] = [...durations.keys(), ...others];

/** How a message about an unknown name ends: with the name that was probably meant, or with all names. */
export function nearestOrAll(name: string, known: readonly string[]): string {
  const nearest = nearestName(name, known);
  return nearest === undefined ? `The options are ${known.join(', ')}.` : `Did you mean ${nearest}?`;
}

export function unknownGroup(group: string): string {
  return `group is '${group}', but the cache has no such loader group. Define it in the groups option of createCache.`;
}

/** Throws a ClientOptionsError that lists all problems. */
export function resolveLoadOptions(
  options: LoadOptions | undefined,
  defaults: ResolvedLoadOptions,
  groups: Pick<ReadonlySet<string>, 'has'>,
  isRead = false,
): ResolvedLoadOptions {
  if (options === undefined) return defaults;
  checkIsObject(options, "{ ttl: '5m' }");
  const problems: string[] = [];
  const resolved = checkLoadOptions(options, defaults, problems);
  for (const name in options) {
    if (durations.has(name) || others.has(name)) continue;
    if (name === 'signal' && isRead) checkSignal(options as ReadOptions, problems);
    else problems.push(`${name} is not an option of this call. ${nearestOrAll(name, loadOptionNames)}`);
  }
  if (!groups.has(resolved.group)) problems.push(unknownGroup(resolved.group));
  if (problems.length > 0) throw new ClientOptionsError(problems);
  return resolved;
}

const incrementNames: readonly (keyof IncrementOptions)[] = ['ttl', 'combineWithin', 'tags'];
const MAX_COMBINE_MS = 1_000;

/** Throws a ClientOptionsError that lists all problems. */
export function resolveIncrement(
  options: IncrementOptions | undefined,
  defaults: ResolvedLoadOptions,
): ResolvedIncrement {
  if (options !== undefined) checkIsObject(options, "{ ttl: '1m' }");
  const problems: string[] = [];
  for (const name of Object.keys(options ?? {})) {
    if (!incrementNames.includes(name as keyof IncrementOptions))
      problems.push(`${name} is not a counter option. ${nearestOrAll(name, incrementNames)}`);
  }
  const { ttl, combineWithin = 0, tags } = options ?? {};
  if (ttl !== undefined) warnOfSeconds('ttl', ttl);
  const resolved = {
    ttlMs: ttl === undefined ? defaults.ttlMs : checkDuration('ttl', ttl, 1, MAX_TTL_MS, problems),
    combineMs: checkDuration('combineWithin', combineWithin, 0, MAX_COMBINE_MS, problems),
    tags: resolveTags(defaults.tags, tags, problems),
  };
  checkTagCount(resolved.tags, problems);
  if (problems.length > 0) throw new ClientOptionsError(problems);
  return resolved;
}

function checkIsObject(options: unknown, example: string): void {
  if (typeof options === 'object' && options !== null && !Array.isArray(options)) return;
  throw new ClientOptionsError([
    `The options must be an object such as ${example}, but are ${shown(options)}.`,
  ]);
}

function checkSignal({ signal }: ReadOptions, problems: string[]): void {
  // Not `instanceof`: test environments have an AbortSignal of their own.
  if (signal !== undefined && typeof signal?.addEventListener !== 'function')
    problems.push(`signal must be an AbortSignal, but is ${shown(signal)}.`);
}

/** Checks the values, but not for unknown names. Runs for each read with options, so it checks only what is given. */
export function checkLoadOptions(
  options: LoadOptions,
  defaults: ResolvedLoadOptions,
  problems: string[],
): ResolvedLoadOptions {
  const {
    jitter = defaults.jitter,
    earlyRefresh = defaults.earlyRefresh,
    group = defaults.group,
    allowPending = defaults.allowPending,
    unsharedErrors = defaults.unsharedErrors,
  } = options;
  if (!(jitter >= 0 && jitter <= MAX_JITTER)) {
    problems.push(`jitter must be a number from 0 to ${MAX_JITTER}, but is ${shown(jitter)}.`);
  }
  if (typeof earlyRefresh !== 'boolean')
    problems.push(`earlyRefresh must be a boolean, but is ${shown(earlyRefresh)}.`);
  if (typeof allowPending !== 'boolean')
    problems.push(`allowPending must be a boolean, but is ${shown(allowPending)}.`);
  if (unsharedErrors !== undefined && typeof unsharedErrors !== 'function')
    problems.push(
      `unsharedErrors must be a function that receives an error, but is ${shown(unsharedErrors)}.`,
    );
  const tags = resolveTags(defaults.tags, options.tags, problems);
  const resolved = { ...defaults, jitter, earlyRefresh, group, allowPending, tags, unsharedErrors };
  for (const name in options) {
    const rule = durations.get(name);
    const given = options[name as keyof LoadOptions] as Duration | undefined;
    if (rule === undefined || given === undefined) continue;
    resolved[rule.field] =
      rule.range === undefined
        ? checkLifetime(name, given, problems)
        : checkDuration(name, given, ...rule.range, problems);
  }
  return resolved;
}

/** In ms; 0 if below 1 ms. Adds a problem if it is not a duration. */
export function checkLifetime(name: string, given: Duration, problems: string[]): number {
  const ms = typeof given === 'number' ? given : textMs(given);
  if (Number.isNaN(ms))
    problems.push(`${name} must be a duration, but is ${shown(given)}. Pass ${DURATION_FORMS}.`);
  warnOfSeconds(name, given);
  return ms >= 1 ? Math.min(ms, MAX_TTL_MS) : 0;
}

/** The numbers that people write for a minute, an hour or a day in seconds. Nobody chooses them as milliseconds. */
const USUAL_SECONDS: ReadonlySet<Duration> = new Set([
  ...[1, 2, 3, 5, 10, 15, 20, 30].map((minutes) => minutes * 60),
  ...[1, 2, 3, 4, 6, 8, 12].map((hours) => hours * 3_600),
  ...[1, 2, 7, 14, 30].map((days) => days * 86_400),
]);

function warnOfSeconds(name: string, given: Duration): void {
  if (typeof given !== 'number' || !USUAL_SECONDS.has(given)) return;
  const message = `${name} is ${given}, which means ${given} milliseconds. Write '${given}s' if you meant seconds, or '${given}ms' to avoid this warning.`;
  warnOnce({ code: 'TTL_IN_SECONDS', message });
}

/** Returns the tags of both lists, without duplicates. Adds a problem if `given` is not a list of tags. */
export function addTags(
  name: string,
  earlier: readonly string[],
  given: readonly string[],
  problems: string[],
): readonly string[] {
  if (Array.isArray(given) && given.every(isTag)) {
    const all = earlier.concat(given);
    return all.length > 1 ? [...new Set(all)] : all;
  }
  problems.push(wrongTags(name, given));
  return earlier;
}

/** The option `tags` of a cache, a part or a call. A single list with too many tags can never work, so it is refused. */
function resolveTags(
  earlier: readonly string[],
  given: readonly string[] | undefined,
  problems: string[],
): readonly string[] {
  if (given === undefined) return earlier;
  const all = addTags('tags', earlier, given, problems);
  if (all.length > MAX_TAGS && all !== earlier && new Set(given).size > MAX_TAGS)
    problems.push(wrongTags('tags', given));
  return all;
}

function wrongTags(name: string, given: unknown): string {
  return `${name} must be an array of at most ${MAX_TAGS} strings, each 1 to ${MAX_TAG_BYTES} bytes long, but is ${shown(given)}.`;
}

/** Adds a problem if the tags from all sources are too many for one value. */
export function checkTagCount(tags: readonly string[], problems: string[]): void {
  if (tags.length <= MAX_TAGS) return;
  problems.push(
    `The tags from the cache, its parts, the call and the loader add up to ${tags.length}, but a value can have at most ${MAX_TAGS}. The value is not cached. Use fewer tags.`,
  );
}

/** UTF-8 has no lone surrogates: different tags would become the same. */
function isTag(tag: unknown): tag is string {
  return (
    typeof tag === 'string' && tag !== '' && tag.isWellFormed() && Buffer.byteLength(tag) <= MAX_TAG_BYTES
  );
}

/** In ms, from `min` to `max`. Adds a problem if it is not in this range. */
export function checkDuration(
  name: string,
  given: Duration,
  min: number,
  max: number,
  problems: string[],
): number {
  const ms = typeof given === 'number' ? given : textMs(given);
  if (ms >= min && ms <= max) return ms;
  const hint = Number.isNaN(ms) ? ` Pass ${DURATION_FORMS}.` : '';
  problems.push(`${name} must be a duration from ${min} to ${max} ms, but is ${shown(given)}.${hint}`);
  return min;
}

/** A value as messages show it: '50' differs from 50, and NaN from null. */
export function shown(given: unknown): string {
  if (typeof given === 'number') return String(given);
  if (typeof given === 'bigint') return `${given}n`;
  try {
    return JSON.stringify(given) ?? String(given);
  } catch {
    return `an ${typeof given} that refers to itself`;
  }
}

/** Parsed durations: programs use few, but each read has one. */
const parsed = new Map<string, number>();
const MAX_PARSED = 256;

function textMs(text: Exclude<Duration, number>): number {
  const known = parsed.get(text);
  if (known !== undefined) return known;
  const ms = durationMs(text);
  if (parsed.size < MAX_PARSED) parsed.set(text, ms);
  return ms;
}
