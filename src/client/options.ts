import { BYTE_SIZE_FORMS, type ByteSize, byteCount, type Duration } from '../base/index.js';
import type { BatchWindow } from './batch/batch-windows.js';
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
  shown,
  unknownGroup,
} from './call-options.js';
import type { CacheConnection } from './connection/cache-connection.js';
import { ClientOptionsError } from './errors.js';
import type { CacheRegion } from './invalidate/cache-region.js';
import { RESERVED } from './key-names.js';
import { groupDefaults, type LoaderGroupOptions } from './limit/loader-group.js';
import { MIN_NEAR_BYTES } from './near/near-cache.pure.js';
import type { NearOptions } from './near/near-values.js';
import { jsonSerializer, type Serializer } from './values/serializer.js';

/** A near cache: values in the memory of this process, dropped when the node reports a change. */
export interface NearCacheOptions {
  /** Memory for values and structures: bytes, or text such as '64mb'. At least 64 KB. */
  readonly maxBytes: ByteSize;
  /** Longest life of a near value before it is read from the node again. Default '5s'. */
  readonly ttl?: Duration;
  /** Whether each reader gets a copy of its own. Default false: all share one frozen value. */
  readonly copy?: boolean;
}

export interface CacheBehavior extends LoadOptions {
  /** Put before every key at the node. Default ''. */
  readonly prefix?: string;
  /**
   * Which values are also kept in this process. 'hot': those of keys that it reads often, in at most 8 MB; readers get
   * copies. Default: 'hot' over Nuthatch nodes, where no read is outdated by it, and otherwise false.
   */
  readonly near?: false | 'hot' | NearCacheOptions;
  /** How long an operation of the cache may take before reads go on without it. Default '200ms'. */
  readonly deadline?: Duration;
  /**
   * How long `set`, `delete`, `expire` and `writeThrough` wait for the node's acknowledgement before they reject. While
   * a node has acknowledged nothing for this long, they reject after one attempt. Default '5s'.
   */
  readonly invalidationDeadline?: Duration;
  /**
   * URLs of other caches that keep the same keys, such as those of other regions. What is deleted, expired or written
   * here is invalidated there too, without waiting for it: docs/regions.md.
   */
  readonly alsoInvalidate?: readonly (string | CacheRegion)[];
  /** How long a load lease lasts if its process dies or freezes. Running loads renew it. Default '3s'. */
  readonly lease?: Duration;
  /** Loader groups by name. A group 'default' always exists. */
  readonly groups?: Readonly<Record<string, LoaderGroupOptions>>;
  /** How values are stored. Default: JSON. `structuredSerializer` also keeps dates, Maps, Sets, bigints and bytes. */
  readonly serializer?: Serializer;
}

export interface ResolvedBehavior {
  readonly load: ResolvedLoadOptions;
  readonly prefix: string;
  readonly near: NearOptions | undefined;
  readonly deadlineMs: number;
  readonly invalidationDeadlineMs: number;
  readonly leaseMs: number;
  readonly groups: ReadonlyMap<string, Required<LoaderGroupOptions>>;
  readonly serializer: Serializer;
  readonly batchWindow: BatchWindow;
}

export const behaviorDefaults = Object.freeze({
  nearTtlMs: 5_000,
  deadlineMs: 200,
  invalidationDeadlineMs: 5_000,
  leaseMs: 3_000,
});

/** A value can take an eighth of it. */
const HOT_BYTES = 8 * 1024 * 1024;

/** Shorter leases might not be renewed in time by a busy process. */
const MIN_LEASE_MS = 100;
const MAX_LEASE_MS = 60_000;

/** A server answers a window of this size well within the default deadline. */
const MAX_WINDOW_KEYS = 1_000;
const MAX_WINDOW_BYTES = 2 * 1024 * 1024;

const behaviorNames: readonly (keyof CacheBehavior)[] = [
  'prefix',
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

const ofUrl: ReadonlySet<string> = new Set(['host', 'port', 'username', 'password', 'db', 'database']);
const IN_URL = "Put it in the URL, as in 'redis://USER:PASSWORD@HOST:PORT/DATABASE'.";

/** Reports unknown names, but for `others`. */
export function checkNames(options: object, others: readonly string[], problems: string[]): void {
  const known: readonly string[] = [...others, ...behaviorNames, ...loadOptionNames];
  for (const name of Object.keys(options)) {
    if (known.includes(name)) continue;
    problems.push(`${name} is not a cache option. ${ofUrl.has(name) ? IN_URL : nearestOrAll(name, known)}`);
  }
}

/** Checks an option that is an object, and its names. Returns false if it is not an object. */
export function checkObject(
  of: string,
  options: unknown,
  known: readonly string[],
  problems: string[],
): boolean {
  if (typeof options !== 'object' || options === null || Array.isArray(options)) {
    problems.push(`${of} must be an object, but is ${shown(options)}. Its options are ${known.join(', ')}.`);
    return false;
  }
  for (const name of Object.keys(options)) {
    if (!known.includes(name))
      problems.push(`${of}.${name} is not an option. The options are ${known.join(', ')}.`);
  }
  return true;
}

export function resolveBehavior(
  options: CacheBehavior & { readonly connection?: CacheConnection },
  problems: string[],
): ResolvedBehavior {
  const ms = (name: string, given: Duration | undefined, fallback: number, min: number, max: number) =>
    given === undefined ? fallback : checkDuration(name, given, min, max, problems);
  const { prefix = '', serializer = jsonSerializer } = options;
  if (typeof prefix !== 'string' || !prefix.isWellFormed())
    problems.push(`prefix must be a string without lone surrogates, but is ${shown(prefix)}.`);
  else if (prefix.includes(RESERVED))
    problems.push(
      `prefix must not contain ${shown(RESERVED)}, which is reserved for tags, but is ${shown(prefix)}.`,
    );
  checkSerializer(serializer, problems);
  const groups = resolveGroups(options.groups ?? {}, problems);
  const load = checkLoadOptions(options, loadDefaults, problems);
  if (!groups.has(load.group)) problems.push(unknownGroup(load.group));
  return {
    load,
    prefix,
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

/** A batch takes at most a quarter of what its connection allows, which leaves room for other calls. */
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
  if (near === undefined || near === 'hot') {
    const keys = near === undefined ? 'hot if exact' : 'hot';
    return { maxBytes: HOT_BYTES, ttlMs: behaviorDefaults.nearTtlMs, copy: false, keys };
  }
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
    near.ttl === undefined
      ? behaviorDefaults.nearTtlMs
      : checkDuration('near.ttl', near.ttl, 1, MAX_TTL_MS, problems);
  // Bytes cannot be frozen.
  return { maxBytes, ttlMs, copy: near.copy === true || serializer?.reads === 'bytes', keys: 'all' };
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

export function throwProblems(problems: readonly string[]): void {
  if (problems.length > 0) throw new ClientOptionsError(problems);
}
