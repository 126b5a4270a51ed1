/** Implements `peek` and `explain`. These methods show what the server has stored, and never run a loader. */

import {
  type Answer,
  isKeyTag,
  isTagOfOneKey,
  type KeyPlace,
  type KeyTags,
  RESERVED,
  SITES,
  type TimeSource,
  tagIn,
  tagText,
  tagTextIn,
} from '../../engines/index.js';
import type { Dispatcher } from '../dispatch/key-order-dispatcher.js';
import { highestAgeMs } from '../freshness/early-refresh.pure.js';
import type { LocalValues } from '../near/local-values.js';
import type { Reporter } from '../observe/reporter.js';
import type { ResolvedLoadOptions } from '../options/call-options.js';
import type { Schema } from '../values/schema.js';
import { readAnswer, type ValueCodec } from '../values/stored-value.js';
import { noteUnreadable, unreadableError } from '../values/unreadable-reports.js';
import { deadlineIn } from './deadline-tags.pure.js';
import { lineageOfHit, STALE } from './lineage.pure.js';
import { readerOf } from './nested-reads.js';

/**
 * The result of `cache.peek()`. It describes an entry as it is stored on the server.
 *
 * @example
 * const entry = await cache.peek('user:7');
 * if (entry?.state === 'fresh') console.log(`The value is fresh for another ${entry.ms} ms.`);
 */
export interface Peeked<T = unknown> {
  /** The stored value. It is `undefined` if the entry was stored by `ctx.notFound()`. */
  readonly value: T | undefined;
  /** A value is fresh until its `ttl` has passed or `cache.expire()` is called for its key. After that, it is stale. */
  readonly state: 'fresh' | 'stale';
  /**
   * For a fresh value, this is the number of milliseconds until it becomes stale, or `Infinity` if it never does. For a
   * stale value, it is the number of milliseconds since it became stale.
   */
  readonly ms: number;
  /**
   * The lead time for early refreshes, in milliseconds. A read starts an early refresh if the remaining lifetime is
   * below a random threshold. That threshold is two to four times the lead time. The lead time grows with the duration
   * of the load and with the lifetime of the value. If the lead time is 0, the value is not refreshed early.
   */
  readonly leadMs: number;
}

/**
 * What this process and the server know about a key, as returned by `cache.explain()`.
 *
 * @example
 * const { isNear, atNode } = await cache.explain('user:7');
 * if (atNode instanceof Error) console.log('The entry could not be read:', atNode.message);
 */
export interface Explanation {
  /**
   * The key, without the `prefix` option of the cache. If you call `explain` on a part, the key includes the prefix of
   * that part.
   */
  readonly key: string;
  /** The full name under which the server stores the key, including the prefix of the cache. */
  readonly name: string;
  /** A description of the storage, such as `'nuthatch 0.1.0 at 127.0.0.1:6379'`. */
  readonly engine: string;
  /** The index of the node that owns the key. This client numbers the nodes that it knows, starting at 0. */
  readonly node: number;
  /** The slot, shard and nodes of the key. It is `undefined` unless the cache uses a cluster. */
  readonly place: KeyPlace | undefined;
  /** True if the key is in the near cache of this process. */
  readonly isNear: boolean;
  /**
   * True if an invalidation of the key has failed and is being retried. Until a retry succeeds, reads of the key bypass
   * the cache.
   */
  readonly isInvalidationPending: boolean;
  /**
   * The entry on the server, or `'nothing'` if the key has no entry. It is an `Error` if the server did not reply, or
   * if the serializer or the schema rejects the entry.
   */
  readonly atNode: Peeked | 'nothing' | Error;
  /**
   * The sorted tags of the value, including those that it has inherited. Those that the library has added, such as the dependencies
   * of a followed value, start with `(internal)`. It is `'unknown'` if the server does not list them, because the entry is stale.
   * It is `undefined` if there is no entry, or the server did not reply.
   */
  readonly tags?: readonly string[] | 'unknown' | undefined;
  /**
   * The sorted keys from which a fresh value was built, at any depth, in the same form as `key`. It is `'many'` if the value depends
   * on groups of keys, because the single ones did not fit. It is missing if the loader has read no other key.
   */
  readonly builtFrom?: readonly string[] | 'many';
  /**
   * The value was stored at most this many milliseconds ago. Entries have no timestamp, so this is derived from `leadMs`, and can be
   * too high by 40 ms plus 40 times the duration of the load. After a load of 5 ms, that is a quarter of a second, and after a load
   * of a second, it is 40 s. It is also too high if another program has shortened the lifetime of the key.
   *
   * It is `undefined` unless the value is fresh, and for counters, values of a plain `SET`, and values that never expire.
   */
  readonly ageMs?: number | undefined;
}

export interface InspectorOptions {
  readonly dispatcher: Dispatcher;
  readonly near: LocalValues | undefined;
  readonly invalidator: { isPending(name: string): boolean };
  readonly codec: ValueCodec;
  readonly reporter: Reporter;
  readonly time: TimeSource;
}

export class Inspector {
  readonly #options: InspectorOptions;

  constructor(options: InspectorOptions) {
    this.#options = options;
  }

  /** See `Cache.peek`. Inside a loader, this is a nested read, unless it reads one of an adapter's own records. */
  async peek(
    name: string,
    { staysInRegion: isRecord, schema, tags }: ResolvedLoadOptions,
  ): Promise<Peeked | undefined> {
    const { codec, dispatcher, reporter } = this.#options;
    const outer = isRecord ? undefined : readerOf(reporter, name);
    const answer = await (outer?.beforeRead({ marks: dispatcher.marks, names: [name] }, () =>
      dispatcher.ask(name, 'nested look'),
    ) ?? dispatcher.ask(name, 'look'));
    if (!answer.isThere) return undefined;
    const peeked = peekedOf(codec, answer, schema);
    if (peeked === undefined) noteUnreadable(codec, name, answer, schema);
    else outer?.inherit(codec.prefix, tags, answer.status === 'hit' ? lineageOfHit(answer) : STALE, name);
    return peeked;
  }

  /** See `Cache.explain`. */
  async explain(name: string, schema: Schema | undefined): Promise<Explanation> {
    const { codec, dispatcher, invalidator, near, reporter, time } = this.#options;
    const askedMs = time.now();
    const key = reporter.keyOf(name);
    const isInvalidationPending = invalidator.isPending(name);
    const describe = (answer: Answer): Pick<Explanation, 'atNode' | 'tags' | 'builtFrom' | 'ageMs'> => {
      if (!answer.isThere) return { atNode: 'nothing' };
      const isFresh = answer.status === 'hit';
      return {
        atNode: peekedOf(codec, answer, schema) ?? unreadableError(codec, key, answer, schema),
        tags: isFresh && answer.tags !== undefined ? shownTags(codec.prefix, answer.tags) : 'unknown',
        ...(isFresh && builtFrom(dispatcher.marks.tags, answer.tags ?? [])),
        // On Redis, the remaining time counts from the request, which may precede the write of the value.
        ageMs: isFresh ? highestAgeMs(answer.ms - (time.now() - askedMs), answer.loadMs) : undefined,
      };
    };
    const entry = await dispatcher.ask(name, 'nested look').then(describe, (atNode: Error) => ({ atNode }));
    const { engine } = dispatcher;
    return {
      key,
      name,
      engine: engine.description,
      node: engine.nodeOf(name),
      place: engine.cluster?.placeOf(name),
      isNear: near?.has(name) ?? false,
      isInvalidationPending,
      ...entry,
    };
  }
}

/** src/postgres/reads/explain-tags.pure.ts recognizes the library's own tags by the word that they get here. */
function shownTags(prefix: string, names: readonly string[]): string[] {
  const shown = names.flatMap((name) => {
    const tag = tagIn(prefix, name);
    // A cache with another prefix has stored the value, so `deleteByTag` of this one would not reach it.
    if (tag === undefined)
      return `${tagTextIn(name)} (with the prefix '${name.slice(0, name.indexOf(RESERVED))}')`;
    if (Number.isFinite(deadlineIn(tag)) || isKeyTag(tag)) return [];
    return tagText(tag) === tag ? tag : `(internal) ${tagText(tag)}`;
  });
  return shown.sort();
}

function builtFrom(keyTags: KeyTags, names: readonly string[]): Pick<Explanation, 'builtFrom'> {
  const tags = names.flatMap((name) => tagIn(keyTags.prefix, name) ?? []);
  if (tags.includes(SITES[0])) return { builtFrom: 'many' };
  const keys = tags.filter(isTagOfOneKey).map((tag) => keyTags.keyIn(tag).slice(keyTags.prefix.length));
  return keys.length === 0 ? {} : { builtFrom: keys.sort() };
}

/** Returns undefined if the serializer or the schema rejects the entry. */
function peekedOf(codec: ValueCodec, answer: Answer, schema: Schema | undefined): Peeked | undefined {
  const stored = readAnswer(codec, answer, schema);
  if (stored === undefined) return undefined;
  const { loadMs: leadMs, ms, status } = answer;
  return { value: stored.forReader('exclusive'), state: status === 'hit' ? 'fresh' : 'stale', ms, leadMs };
}
