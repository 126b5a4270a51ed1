/**
 * The options that decide how a cache behaves, and their validation. For the options of individual calls, see
 * call-options.ts.
 */

import { BYTE_SIZE_FORMS, type ByteSize, byteCount, type Duration } from '../../base/index.js';
import { type CacheConnection, checkObject, RESERVED, type Serializer, shown } from '../../engines/index.js';
import type { BatchWindow } from '../batch/batch-windows.js';
import { missingSeparatorIn } from '../keys/key-names.js';
import { groupDefaults, type LoaderGroupOptions } from '../limit/loader-group.js';
import type { NearOptions } from '../near/local-values.js';
import { MIN_NEAR_BYTES } from '../near/table/near-cache.pure.js';
import { processBudget } from '../near/table/process-budget.js';
import { structuredSerializer } from '../values/structured-serializer.js';
import type { CacheRegion } from './cache-region.js';
import {
  checkDuration,
  checkLoadOptions,
  DEFAULT_GROUP,
  type LoadOptions,
  loadDefaults,
  loadOptionNames,
  MAX_TIMER_MS,
  MAX_TTL_MS,
  nearestOrAll,
  type ResolvedLoadOptions,
  unknownGroup,
} from './call-options.js';

/**
 * The options of a near cache, which keeps values in the memory of this process. A value is removed from the near cache
 * when the server reports that its key has changed.
 *
 * @example
 * const cache = createCache({ url: 'redis://localhost', near: { maxBytes: '64mb', ttl: '30s' } });
 */
export interface NearCacheOptions {
  /**
   * The memory limit for the values and their bookkeeping, as a number of bytes or a string such as `'64mb'`. It must
   * be at least 64 KB.
   */
  readonly maxBytes: ByteSize;
  /**
   * How long a value may stay in the near cache before it is read from the server again, from 1 ms to a year. Default:
   * `'1h'` on Nuthatch, where a delete waits for the near caches, and `'5s'` elsewhere.
   */
  readonly ttl?: Duration;
  /**
   * If true, each reader gets its own clone of a value and may modify it. If false, all readers share one deeply frozen
   * value, which makes a hit faster. Outside strict mode, JavaScript silently ignores changes to a frozen object. Values
   * with bytes or instances of classes are always cloned. Default: `true`.
   */
  readonly copy?: boolean;
}

/**
 * The options that decide how a cache behaves, regardless of where it stores its values. The {@link LoadOptions} that
 * you set here become the defaults for every call. A duration is a number of milliseconds or a string such as `'5m'`.
 */
export interface CacheBehavior extends LoadOptions {
  /**
   * A string that is prepended to every key on the server, so that several programs can share a server. It must end with
   * a separator such as `:`, and not with a letter or a digit. It must not contain `'\0tag'`. Default: `''`.
   */
  readonly prefix?: string;
  /** With `false`, the cache starts switched off, so that reads run their loaders. See `cache.enabled`. Default: `true`. */
  readonly enabled?: boolean | undefined;
  /**
   * Selects which values are also kept in the memory of this process, in the near cache.
   *
   * - `false` turns the near cache off.
   * - `'hot'` keeps only the values of frequently read keys, and uses at most 8 MB. Each reader gets a clone.
   * - An object keeps all values that are read, up to its `maxBytes`.
   *
   * By default, the near cache keeps the values that the process reads repeatedly, as far as that cannot cause stale reads.
   * All caches of the process share a sixteenth of the heap limit for them, at most 128 MB, and each reader gets a clone. On Redis and Valkey, `'hot'` and an object
   * can cause briefly stale reads. For the rare exceptions on Nuthatch, see docs/reference/limits.md#stale-reads.
   */
  readonly near?: false | 'hot' | NearCacheOptions;
  /**
   * How long a read waits for the server before it continues without the cache. A `set` that gets no reply in this time
   * emits `cacheError`, and deletes its key instead, so increase the deadline if your values are large. Just after
   * startup, a read may wait for up to 1 s while the connection is opened. The minimum is 1 ms. Default: `'200ms'`.
   */
  readonly deadline?: Duration;
  /**
   * How long `set`, `delete`, `expire` and `writeThrough` wait for the server's acknowledgement before they reject. If
   * a server has not acknowledged any call for this long, or for at least 5 s in a cluster, later calls are attempted
   * only once before they reject. `clear` and `deleteByPrefix` apply this timeout to each batch of 1,000 keys. The
   * minimum is 1 ms. Default: `'5s'`.
   */
  readonly invalidationDeadline?: Duration;
  /**
   * The URLs of other caches that hold the same keys, such as the caches of other regions. When this cache deletes,
   * expires or writes a key, it also invalidates the key in those caches, in the background. See docs/guide/regions.md.
   * Default: none.
   */
  readonly alsoInvalidate?: readonly (string | CacheRegion)[];
  /**
   * The duration of a load lease, from `'100ms'` to `'1m'`. The lease gives one process the right to load a key, and is
   * renewed while the loader runs. If that process dies or freezes, another one can take over after this time.
   * Default: `'3s'`.
   */
  readonly lease?: Duration;
  /**
   * The loader groups, by name. Each group limits how many loaders run concurrently. A call selects a group with its
   * `group` option. The group `'default'` always exists, and has the default limits unless you list it here.
   *
   * @example
   * createCache({ url: 'redis://localhost', groups: { reports: { cap: 5 } } });
   */
  readonly groups?: Readonly<Record<string, LoaderGroupOptions>>;
  /**
   * Converts values to and from their stored form. `jsonSerializer` stores every value as `JSON.stringify` does, so dates and
   * classes are lost, although the types of the reads still show them. Default: `structuredSerializer`.
   */
  readonly serializer?: Serializer;
}

/** The behavior of a cache after validation, with all defaults applied and all durations in milliseconds. */
export interface ResolvedBehavior {
  readonly load: ResolvedLoadOptions;
  readonly prefix: string;
  readonly isEnabled: boolean;
  readonly near: NearOptions | undefined;
  readonly deadlineMs: number;
  readonly invalidationDeadlineMs: number;
  readonly leaseMs: number;
  readonly groups: ReadonlyMap<string, Required<LoaderGroupOptions>>;
  readonly serializer: Serializer;
  readonly batchWindow: BatchWindow;
}

/** The default of `near.ttl` for the values whose hits are leased or confirmed. */
const PROVEN_NEAR_TTL_MS = 3_600_000;

export const behaviorDefaults = Object.freeze({
  nearTtlMs: 5_000,
  deadlineMs: 200,
  invalidationDeadlineMs: 5_000,
  leaseMs: 3_000,
});

/** The size of a near cache that holds only hot keys. A single value may use at most one eighth of this size. */
const HOT_BYTES = 8 * 1024 * 1024;

/** The shortest allowed load lease. A busy process might not renew a shorter one in time. */
const MIN_LEASE_MS = 100;
const MAX_LEASE_MS = 60_000;

/**
 * The maximum number of keys and bytes that a batch has in flight. A server can process this much data well within the
 * default deadline.
 */
const MAX_WINDOW_KEYS = 1_000;
const MAX_WINDOW_BYTES = 2 * 1024 * 1024;

const behaviorNames: readonly (keyof CacheBehavior)[] = [
  'prefix',
  'enabled',
  'near',
  'deadline',
  'invalidationDeadline',
  'alsoInvalidate',
  'lease',
  'groups',
  'serializer',
];
const nearNames: readonly (keyof NearCacheOptions)[] = ['maxBytes', 'ttl', 'copy'];
const groupNames = ['cap', 'maxQueued', 'processes', 'maxQueuedMs'] as const;

/** Other Redis clients accept these settings as options, but this client reads them from the URL. */
const urlOptionNames: ReadonlySet<string> = new Set([
  'host',
  'port',
  'username',
  'password',
  'db',
  'database',
]);
const URL_HINT = "Put it in the URL, as in 'redis://USER:PASSWORD@HOST:PORT/DATABASE'.";
/** These are the names of the address map in ioredis and in node-redis. */
const natMapNames: ReadonlySet<string> = new Set(['natMap', 'nodeAddressMap']);
const NAT_MAP_HINT = 'Pass it as connection: { natMap }.';

/** Adds a message to `problems` for each option that is neither a behavior option nor listed in `others`. */
export function checkNames(options: object, others: readonly string[], problems: string[]): void {
  const known: readonly string[] = [...others, ...behaviorNames, ...loadOptionNames];
  for (const name of Object.keys(options)) {
    if (known.includes(name)) continue;
    const hint = urlOptionNames.has(name)
      ? URL_HINT
      : natMapNames.has(name)
        ? NAT_MAP_HINT
        : nearestOrAll(name, known);
    problems.push(`${name} is not a cache option. ${hint}`);
  }
}

/** Validates the behavior options and applies their defaults. Adds a description of each mistake to `problems`. */
export function resolveBehavior(
  options: CacheBehavior & { readonly connection?: CacheConnection },
  problems: string[],
): ResolvedBehavior {
  const ms = (name: string, given: Duration | undefined, fallback: number, min: number, max: number) =>
    given === undefined ? fallback : checkDuration(name, given, min, max, problems);
  const { prefix = '', enabled = true, serializer = structuredSerializer } = options;
  const prefixProblem = problemOfPrefix(prefix);
  if (prefixProblem !== undefined) problems.push(prefixProblem);
  if (typeof enabled !== 'boolean') problems.push(`enabled must be a boolean, but is ${shown(enabled)}.`);
  checkSerializer(serializer, problems);
  const groups = resolveGroups(options.groups ?? {}, problems);
  const load = checkLoadOptions(options, loadDefaults, problems);
  if (!groups.has(load.group)) problems.push(unknownGroup(load.group));
  return {
    load,
    prefix,
    isEnabled: enabled,
    near: resolveNear(options.near, serializer, problems),
    deadlineMs: ms('deadline', options.deadline, behaviorDefaults.deadlineMs, 1, MAX_TIMER_MS),
    invalidationDeadlineMs: ms(
      'invalidationDeadline',
      options.invalidationDeadline,
      behaviorDefaults.invalidationDeadlineMs,
      1,
      MAX_TIMER_MS,
    ),
    leaseMs: ms('lease', options.lease, behaviorDefaults.leaseMs, MIN_LEASE_MS, MAX_LEASE_MS),
    groups,
    serializer,
    batchWindow: batchWindowOf(options.connection),
  };
}

/** Limits a batch to a quarter of the connection's in-flight limits, to leave room for other calls. */
function batchWindowOf(connection: CacheConnection | undefined): BatchWindow {
  const quarter = (limit: number | undefined, most: number): number =>
    limit === undefined ? most : Math.min(most, Math.ceil(limit / 4));
  return {
    keys: quarter(connection?.maxPendingCalls, MAX_WINDOW_KEYS),
    bytes: quarter(connection?.maxPendingBytes, MAX_WINDOW_BYTES),
  };
}

function resolveNear(
  near: CacheBehavior['near'],
  serializer: Serializer,
  problems: string[],
): NearOptions | undefined {
  if (near === false) return undefined;
  const { nearTtlMs } = behaviorDefaults;
  if (near === undefined)
    return {
      kind: 'working set',
      maxBytes: processBudget.maxBytes,
      ttlMs: nearTtlMs,
      provenTtlMs: PROVEN_NEAR_TTL_MS,
      copy: true,
    };
  if (near === 'hot')
    return { kind: 'hot', maxBytes: HOT_BYTES, ttlMs: nearTtlMs, provenTtlMs: nearTtlMs, copy: true };
  if (typeof near !== 'object' || near === null) {
    problems.push(
      `near must be false, 'hot' or an object such as { maxBytes: '64mb' }, but is ${shown(near)}.`,
    );
    return undefined;
  }
  if (!checkObject('near', near, nearNames, problems)) return undefined;
  if (near.copy !== undefined && typeof near.copy !== 'boolean')
    problems.push(`near.copy must be a boolean, but is ${shown(near.copy)}.`);
  const maxBytes = byteCount(near.maxBytes);
  if (!(maxBytes >= MIN_NEAR_BYTES)) {
    problems.push(
      `near.maxBytes must be a size of at least ${MIN_NEAR_BYTES} bytes, but is ${shown(near.maxBytes)}. Pass ${BYTE_SIZE_FORMS}.`,
    );
  }
  const ttlMs =
    near.ttl === undefined ? undefined : checkDuration('near.ttl', near.ttl, 1, MAX_TTL_MS, problems);
  // Byte arrays cannot be frozen, so each reader needs a clone if the serializer uses a binary format.
  const copy = near.copy !== false || serializer?.reads === 'bytes';
  return { kind: 'all', maxBytes, ttlMs: ttlMs ?? nearTtlMs, provenTtlMs: ttlMs ?? PROVEN_NEAR_TTL_MS, copy };
}

function problemOfPrefix(prefix: unknown): string | undefined {
  // An object is not printed, because it may contain a password.
  if (typeof prefix === 'object' && prefix !== null) return 'prefix must be a string, but is an object.';
  if (typeof prefix !== 'string' || !prefix.isWellFormed())
    return `prefix must be a string without lone surrogates, but is ${shown(prefix)}.`;
  if (prefix.includes(RESERVED))
    return `prefix must not contain ${shown(RESERVED)}, which is reserved for tags, but is ${shown(prefix)}.`;
  return missingSeparatorIn(prefix);
}

function checkSerializer(serializer: Serializer | null, problems: string[]): void {
  const isOne =
    typeof serializer?.encode === 'function' &&
    typeof serializer.decode === 'function' &&
    (serializer.reads === 'text' || serializer.reads === 'bytes');
  if (!isOne)
    problems.push(
      "serializer must be structuredSerializer, jsonSerializer, or an object with name, encode, decode and reads ('text' or 'bytes').",
    );
}

function resolveGroups(
  given: Readonly<Record<string, LoaderGroupOptions>>,
  problems: string[],
): Map<string, Required<LoaderGroupOptions>> {
  const groups = new Map([[DEFAULT_GROUP, groupDefaults]]);
  if (typeof given !== 'object' || given === null) {
    problems.push(`groups must be an object such as { db: { cap: 50 } }, but is ${shown(given)}.`);
    return groups;
  }
  for (const [name, options] of Object.entries(given)) {
    if (!checkObject(`groups.${name}`, options, groupNames, problems)) continue;
    const group = { ...groupDefaults, ...options };
    for (const bound of groupNames) {
      const least = bound === 'maxQueued' ? 0 : 1;
      if (!Number.isInteger(group[bound]) || group[bound] < least) {
        problems.push(
          `groups.${name}.${bound} must be an integer of at least ${least}, but is ${shown(group[bound])}.`,
        );
      }
    }
    groups.set(name, group);
  }
  return groups;
}
