/**
 * Keeps a value right that its loader builds from other cached values. A loader that uses a cache has one NestedReads object.
 * A read that the loader makes is called a nested read, and follows these rules:
 *
 * 1. It waits for the invalidations that have already reached the loader's own keys (drivers/barriers.ts).
 * 2. It goes to the primary, because near caches and replicas drop a value later than the primary does.
 * 3. The loader's value depends on its key (key-dependencies.ts), and inherits its tags and its deadline (deadline-tags.pure.ts).
 *    Keys and tags that do not fit are replaced with their groups. If the value still lacks one of them, it is not stored.
 * 4. It waits for a fresh value instead of using `staleWhileRevalidate`. If it returns a stale value nevertheless, the
 *    loader's value is not stored.
 * 5. If it ends in the async context of a loader that has finished, a shared queue has probably run it for another loader. It is unknown
 *    for which one, so all loaders that are running inherit from it.
 *
 * An invalidation that covers both values has then either finished before the read, or has yet to reach the loader's key, where
 * it makes the server refuse or delete the value. See docs/internals/decisions/0056-values-built-from-other-values.md.
 */

import { DoublingPauses } from '../../base/index.js';
import {
  type Answer,
  BARRIER_MS,
  ClientError,
  groupOfTag,
  isKeyTag,
  type KeyMarks,
  pause,
  tagIn,
  tagName,
  tagText,
  wallMsOf,
  warnOnce,
} from '../../engines/index.js';
import { retainedMs } from '../freshness/stale-values.pure.js';
import { currentPermit, type LoadPermit, runningPermits } from '../limit/load-permit.js';
import type { Reporter } from '../observe/reporter.js';
import type { ResolvedLoadOptions } from '../options/call-options.js';
import type { TagRoom } from '../values/tag-room.js';
import { untilAborted } from './abort-callers.js';
import { deadlineAfter, deadlineIn, deadlineTag } from './deadline-tags.pure.js';
import { KeyDependencies } from './key-dependencies.js';
import type { Lineage } from './lineage.pure.js';
import type { LoadOwner } from './load-owner.js';
import type { LoadServices } from './load-services.js';

/**
 * A result is private for 'this call' if the loader of the next caller may bring one that can be shared, as when only this one
 * uses a transaction. It is private for 'every call' if the key does not identify the tenant or the user.
 */
export type Privacy = 'this call' | 'every call';

export interface LoadedKey {
  readonly name: string;
  /** It may have granted the load lease. */
  readonly answer: Answer | undefined;
  keepPrivate(privacy: Privacy): void;
}

interface OuterRequest {
  readonly owner: LoadOwner;
  readonly options: ResolvedLoadOptions;
  readonly outer: NestedReads | undefined;
}

/** The keys of one read. */
export interface ReadKeys {
  /** Those of the cache that is read. It is undefined for the keys of an adapter, which have no dependents. */
  readonly marks: KeyMarks | undefined;
  readonly names: readonly string[];
}

interface LeasedKey {
  readonly name: string;
  /** The node that has granted the load lease. */
  readonly node: number;
  readonly token: string;
}

/** A loader outlasts the barrier of a process that has died, but does not wait for a long scan. */
const MAX_BARRIER_AGE_MS = BARRIER_MS + 100;
const MAX_PAUSE_MS = 32;
/** The server's clock may run this much slower than that of the client. */
const MIN_CLOCK_RATE = 0.95;
/** Many inherited tags can be replaced with a few wider ones, so more are collected than fit into a value. */
const MAX_COLLECTED_TAGS = 100_000;

/** Returns the object of the running loader in whose async context the caller runs. */
export function outerLoadOf(): NestedReads | undefined {
  const nested = nestedReadsOf(currentPermit());
  return nested?.state === 'running' ? nested : undefined;
}

/**
 * Returns the object of the loader whose code reads this key, even if it has finished. A loader may read its own keys as usual.
 *
 * @param reporter Identifies the cache of the key.
 */
export function readerOf(reporter: Reporter, name: string | undefined): NestedReads | undefined {
  const nested = nestedReadsOf(currentPermit());
  if (nested?.state !== 'running' || name === undefined || !nested.loads(reporter, name)) return nested;
  nested.recordOwnRead(name);
  return undefined;
}

/** Returns undefined until the loader of the permit has started. */
export function nestedReadsOf(permit: LoadPermit | undefined): NestedReads | undefined {
  return permit?.nested as NestedReads | undefined;
}

export class NestedReads {
  /** True if the loader's result must be neither stored nor passed to callers that have arrived later. */
  isStale = false;
  /** True if the loader has read a value or an error whose tags are unknown. */
  hasUnknownTags = false;
  /** False if the node of a key has no barriers. */
  hasBarriers = true;
  readonly owner: LoadOwner;
  readonly #cache: LoadServices;
  readonly #permit: LoadPermit;
  readonly #options: ResolvedLoadOptions;
  readonly #outer: NestedReads | undefined;
  /** The keys that the loader is loading. */
  readonly #keys: readonly LoadedKey[];
  /** The same keys by their names. A loader that only queries a tracked pool never needs this. */
  #byName: Map<string, LoadedKey> | undefined;
  #isPrivate = false;
  #tags: Set<string> | undefined;
  /** The tags of values from caches with another prefix. Deleting them there does not reach the loader's value. */
  #foreignTags: Set<string> | undefined;
  /** A key of such a cache. */
  #foreignKey: string | undefined;
  #dependencies: KeyDependencies | undefined;
  /** The names of the keys that the loader has read without getting a value. */
  #missed: Set<string> | undefined;
  #deadlineMs = Number.POSITIVE_INFINITY;
  /** This is 'passed' once the loader no longer has to wait. */
  #barriers: Promise<void> | 'passed' | undefined;

  constructor(
    cache: LoadServices,
    { owner, options, outer }: OuterRequest,
    permit: LoadPermit,
    keys: readonly LoadedKey[],
  ) {
    this.#options = options;
    this.#outer = outer;
    this.#cache = cache;
    this.#permit = permit;
    this.#keys = keys;
    this.owner = owner;
  }

  get state(): LoadPermit['loaderState'] {
    return this.#permit.loaderState;
  }

  get #names(): ReadonlyMap<string, LoadedKey> {
    this.#byName ??= new Map(this.#keys.map((key) => [key.name, key]));
    return this.#byName;
  }

  /** Records that the result is only for the owner of the load. */
  keepPrivate(privacy: Privacy = 'this call'): void {
    if (this.state !== 'running' || this.#isPrivate) return;
    this.isStale = this.#isPrivate = true;
    for (const key of this.#keys) key.keepPrivate(privacy);
  }

  /** A key with the same name in another cache is another key, as it is when one cache is a second level for another. */
  loads(reporter: Reporter, name: string): boolean {
    return reporter === this.#cache.reporter && this.#names.has(name);
  }

  /**
   * Records that the loader reads a key that it is loading itself. The cache cannot tell whether a batch builds another key from
   * the previous value, or only looks at it. In the second case, inheriting would give every key the tags of all others.
   */
  recordOwnRead(name: string): void {
    if (this.#names.size === 1 || !this.#names.get(name)?.answer?.isThere) return;
    this.hasUnknownTags = true;
    warnOfOwnKey(this.#cache.reporter.keyOf(name));
  }

  get hasDeadline(): boolean {
    return this.#deadlineMs !== Number.POSITIVE_INFINITY;
  }

  /** Gives the loader's value a deadline. Call this before the loader reads anything. */
  limitAge(maxAgeMs: number): void {
    this.#deadlineMs = Math.min(this.#deadlineMs, deadlineAfter(wallMsOf(this.#cache.time), maxAgeMs));
  }

  /** Like `afterBarriers`, but it also waits until the keys are marked. */
  beforeRead<T>(keys: ReadKeys, read: () => Promise<T>, signal?: AbortSignal): Promise<T> {
    if (this.state !== 'running') return untilAborted(this.#prepareLostRead(keys), signal).then(read);
    const marked = this.markKeys(keys, this.#ownDependencies);
    return this.afterBarriers(
      marked === undefined ? read : () => untilAborted(marked, signal).then(read),
      signal,
    );
  }

  /** This is public so that a mutant can override it. */
  markKeys({ marks, names }: ReadKeys, dependencies: KeyDependencies): Promise<unknown> | undefined {
    if (marks === undefined) return undefined;
    // A mark is a write, for which a replica would also cost the client its connection.
    dependencies.areMarked &&= this.#mayBeStored;
    const { prefix } = marks.tags;
    if (prefix !== this.#cache.codec.prefix) return void names.map((name) => this.#dependOn(prefix, name));
    const { ttlMs, hardTimeoutMs } = this.#options;
    // A cache that is a second level for another one may have the same prefix.
    const others = names.filter((name) => !this.#names.has(name));
    return dependencies.mark(marks, others, retainedMs(ttlMs, this.#options), hardTimeoutMs);
  }

  /** Call this when the loader has returned. It returns a promise if its value may not be stored yet. */
  extendMarks(lifeMs: number): Promise<unknown> | undefined {
    return this.isStale ? undefined : this.#dependencies?.extend(lifeMs);
  }

  /** Calls `read` once the loader has passed the barriers, or `signal` has aborted. In the second case, `read` must reject. */
  afterBarriers<T>(read: () => Promise<T>, signal?: AbortSignal): Promise<T> {
    this.#barriers ??= this.passBarriers().then(() => {
      this.#barriers = 'passed';
    });
    return this.#barriers === 'passed' ? read() : untilAborted(this.#barriers, signal).then(read);
  }

  /** This is public so that a mutant can override it. It never rejects. */
  async passBarriers(): Promise<void> {
    const { reporter } = this.#cache;
    const leased = this.#keys.flatMap(({ name, answer }): LeasedKey[] =>
      answer?.token === undefined ? [] : [{ name, node: answer.node, token: answer.token }],
    );
    const prefix = commonPrefix(leased.map(({ name }) => name));
    // After a move or a failover, a load lease can come from another node than the topology of this client says.
    const keyOfNode = new Map(leased.map((key) => [key.node, key]));
    const pass = (key: LeasedKey): Promise<void> =>
      this.#passBarriersAt(key, prefix).catch((error) => {
        this.isStale = true;
        reporter.cacheError('fill', reporter.keyOf(key.name), error);
      });
    await Promise.all([...keyOfNode.values()].map(pass));
  }

  /**
   * Records the result of a nested read.
   *
   * @param prefix The `prefix` option of the cache that was read.
   * @param given The tags that the read has passed as an option. They are all that is known if `lineage` lacks the tags.
   * @param name The name of the key that was read.
   */
  inherit(prefix: string, given: readonly string[], lineage: Lineage | undefined, name: string): void {
    if (this.state !== 'running') return void this.passToRunning(prefix, given, lineage, name);
    const names = lineage?.tags ?? given.map((tag) => tagName(prefix, tag));
    this.isStale ||= lineage?.isStale === true;
    this.hasUnknownTags ||= lineage?.tags === undefined;
    for (const tag of names.map((one) => tagIn(prefix, one))) {
      if (tag === undefined) continue;
      if (Number.isFinite(deadlineIn(tag))) this.#deadlineMs = Math.min(this.#deadlineMs, deadlineIn(tag));
      else if (!isKeyTag(tag)) this.#inheritTag(prefix, tag);
      else if (prefix === this.#cache.codec.prefix) this.#ownDependencies.inherit(tag);
      else this.#foreignKey ??= name;
    }
  }

  /** Rule 5. This is public so that a mutant can override it. */
  passToRunning(prefix: string, given: readonly string[], lineage: Lineage | undefined, name: string): void {
    for (const other of runningReaders()) {
      other.inherit(prefix, given, lineage, name);
      other.#dependOn(prefix, name);
      other.hasUnknownTags ||= this.#dependencies?.areMarked === false;
    }
  }

  #inheritTag(prefix: string, tag: string): void {
    const tags = prefix === this.#cache.codec.prefix ? this.tags : (this.#foreignTags ??= new Set());
    if (tags.size >= MAX_COLLECTED_TAGS) this.hasUnknownTags = true;
    else tags.add(tag);
  }

  /** Adds a key that somebody else has marked. An application that has the same key in two caches also deletes it in both. */
  #dependOn(prefix: string, name: string): void {
    const { codec, dispatcher } = this.#cache;
    if (this.#names.has(codec.prefix + name.slice(prefix.length))) return;
    if (prefix === codec.prefix) this.#ownDependencies.inherit(dispatcher.marks.tags.tagOf(name));
    else this.#foreignKey ??= name;
  }

  /** Rule 5. The marks are not collected here, because a timer can keep the context of a finished loader forever. */
  async #prepareLostRead({ marks, names }: ReadKeys): Promise<void> {
    const dependencies = new KeyDependencies(this.#cache);
    const others = runningReaders();
    const passed = others.map((other) => other.#cache === this.#cache && other.afterBarriers(async () => {}));
    await Promise.all([marks && dependencies.mark(marks, names, 0), ...passed]);
    for (const other of others) other.hasUnknownTags ||= !dependencies.areMarked;
  }

  /** False if neither this load nor one that waits for it has a load lease. */
  get #mayBeStored(): boolean {
    const hasLease = this.#keys.some(({ answer }) => answer?.token !== undefined);
    return hasLease || this.#outer === undefined ? hasLease : this.#outer.#mayBeStored;
  }

  get #ownDependencies(): KeyDependencies {
    this.#dependencies ??= new KeyDependencies(this.#cache);
    return this.#dependencies;
  }

  /**
   * Records a read without a loader that has found no value. The loader may now query the source itself and store the result.
   * Its value must then have the same tags as after a hit, so it inherits those of the read and of the write.
   */
  recordMiss(prefix: string, name: string, tags: readonly string[]): void {
    if (this.state === 'running') (this.#missed ??= new Set()).add(name);
    this.inherit(prefix, [], lineageOf(prefix, tags), name);
  }

  /**
   * Records an attempt to store a value, and returns true if the loader has missed that key. It counts even if it fails, because
   * the loader uses the value anyway.
   */
  recordWrite(prefix: string, name: string, tags: readonly string[]): boolean {
    const wasMissed = this.#missed?.has(name) === true;
    if (wasMissed) this.inherit(prefix, [], lineageOf(prefix, tags), name);
    return wasMissed;
  }

  /** The inherited tags. An adapter removes those that it has dealt with. */
  get tags(): Set<string> {
    this.#tags ??= new Set();
    return this.#tags;
  }

  get tagRoom(): TagRoom {
    return this.#cache.codec.tagRoom;
  }

  /** Returns true if the loader's value has room for these tags, besides that of its deadline. */
  hasRoomFor(tags: readonly string[]): boolean {
    return this.tagRoom.fits(this.hasDeadline ? [...tags, deadlineTag(this.#deadlineMs)] : tags);
  }

  /** Returns all tags of the loader's value, given those that the application has set. Call this when the loader has ended. */
  withInherited(key: string, own: readonly string[]): readonly string[] {
    const inherited = [...(this.#tags ?? [])];
    // An application that sets the same tag in both caches also deletes it in both.
    const foreign =
      this.#foreignTags && [...this.#foreignTags].find((tag) => !own.includes(tag) && !this.#tags?.has(tag));
    const exact = this.#withKeys(inherited.length === 0 ? own : [...new Set([...own, ...inherited])]);
    const all = this.hasRoomFor(exact)
      ? exact
      : this.#withKeys([...new Set([...own, ...this.widen(inherited)])]);
    if (!this.hasRoomFor(all)) warnOfTooManyTags(key, all, own, this.tagRoom.exceededLimit(all));
    else if (foreign !== undefined) warnOfForeignTag(key, foreign);
    else if (this.#foreignKey !== undefined) warnOfForeignKey(key, this.#foreignKey);
    else if (!this.hasUnknownTags && this.#dependencies?.areMarked !== false)
      return this.hasDeadline ? [...all, deadlineTag(this.#deadlineMs)] : all;
    this.isStale = true;
    return own;
  }

  /** Replaces tags with their groups. This is public so that a mutant can override it. */
  widen(tags: readonly string[]): readonly string[] {
    return tags.map((tag) => groupOfTag(tag) ?? tag);
  }

  #withKeys(others: readonly string[]): readonly string[] {
    if (this.#dependencies === undefined) return others;
    const withOthers = (tags: readonly string[]): string[] => [...new Set([...others, ...tags])];
    const fits = (tags: readonly string[]): boolean =>
      tags.every((tag) => this.tagRoom.fitsName(tag)) && this.hasRoomFor(withOthers(tags));
    const { tags, leftMs } = this.#dependencies.tags(fits);
    if (leftMs !== undefined && Number.isFinite(leftMs)) this.limitAge(Math.max(1, leftMs));
    return withOthers(tags);
  }

  /** Waits until the barriers that were up at the first request are gone. Later ones belong to later invalidations. */
  async #passBarriersAt({ name, token }: LeasedKey, prefix: string): Promise<void> {
    const { dispatcher, reporter, time } = this.#cache;
    let firstMs: number | undefined;
    const pauses = new DoublingPauses(1, MAX_PAUSE_MS);
    for (;;) {
      const sentMs = time.now();
      const age = await dispatcher.engine.barrierAge(name, prefix, dispatcher.deadlineMs, token);
      if (age === 'unsupported') this.hasBarriers = false;
      if (typeof age !== 'number' || age < MIN_CLOCK_RATE * (sentMs - (firstMs ?? sentMs))) return;
      if (age > MAX_BARRIER_AGE_MS) {
        const message = `The value of '${reporter.keyOf(name)}' is not stored, because it is built from other cached values, and an invalidation that may cover them has been running for ${age} ms. That is normal during a failover or a resize. If you often call deleteByPrefix or clear, use a tag instead.`;
        throw new ClientError('INVALIDATION_PENDING', message);
      }
      firstMs ??= time.now();
      await pause(time, pauses.nextMs());
    }
  }
}

function runningReaders(): NestedReads[] {
  return runningPermits
    .values()
    .flatMap((permit) =>
      permit.loaderState === 'running' && permit.loads?.[0].mayRead ? (permit.nested as NestedReads) : [],
    );
}

function lineageOf(prefix: string, tags: readonly string[]): Lineage {
  return { tags: tags.map((tag) => tagName(prefix, tag)), isStale: false };
}

function warnOfTooManyTags(
  key: string,
  all: readonly string[],
  own: readonly string[],
  limit = 'its maxAge needs one more',
): void {
  // Only `nuthatch/postgres` uses short-lived tags, and the application cannot know when it deletes them.
  const isFollowed = (tag: string): boolean => tagText(tag) !== tag;
  const remedy =
    all.some(isFollowed) && !own.some(isFollowed)
      ? 'Load it through followPostgres too, so that it depends on whole tables instead.'
      : 'Give it fewer tags of its own.';
  warnOnce({
    code: 'TOO_MANY_INHERITED_TAGS',
    message: `The value of '${key}' would have ${all.length} tags with those of the cached values that its loader reads, but ${limit}. It is therefore not cached. ${remedy}`,
  });
}

function warnOfForeignTag(key: string, tag: string): void {
  warnOnce({
    code: 'TAGS_NOT_INHERITED',
    kind: 'prefix',
    message: `The loader of '${key}' has read a value with the tag '${tagText(tag)}' from a cache with another prefix. Deleting that tag would not reach '${key}', so it is not cached. Use parts of one cache, or set the same tag on both values and delete it in both caches.`,
  });
}

function warnOfForeignKey(key: string, name: string): void {
  warnOnce({
    code: 'TAGS_NOT_INHERITED',
    kind: 'key',
    message: `The loader of '${key}' has read '${name}' from a cache with another prefix. Deleting that key would not reach '${key}', so it is not cached. Use parts of one cache, or read the key before you call getOrLoad.`,
  });
}

function warnOfOwnKey(key: string): void {
  warnOnce({
    code: 'TAGS_NOT_INHERITED',
    kind: 'batch',
    message: `The loader of getOrLoadMany has read '${key}', which it is loading itself. Its other keys cannot inherit the tags of that value, so they are not cached. Build them from the rows instead. For the previous value of a key, use ctx.for(key).stale.`,
  });
}

function commonPrefix(names: readonly string[]): string {
  let [prefix = ''] = names;
  for (const name of names) {
    let length = 0;
    while (length < prefix.length && prefix[length] === name[length]) length++;
    prefix = prefix.slice(0, length);
  }
  // The prefix must not end in the middle of a surrogate pair.
  return prefix.isWellFormed() ? prefix : prefix.slice(0, -1);
}
