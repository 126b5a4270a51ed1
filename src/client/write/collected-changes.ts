/**
 * The invalidations that one transaction has collected for one cache. Inside the transaction, this class takes the place of
 * Writer. It keeps each key, tag and prefix once, and stores no value, because it cannot know whether that will be committed.
 */
import {
  ANY_KEY,
  ClientError,
  type InvalidationKind,
  InvalidationPending,
  isDenied,
  isKeyTag,
  isTagOfOneKey,
  tagIn,
  tagText,
  warnOnce,
} from '../../engines/index.js';
import { KeysFailed } from '../batch/keys-failed.js';
import type { CacheCore } from '../cache-core.js';
import { errorAfterWrite } from '../invalidate/invalidator.js';
import { checkKey, nameOf } from '../keys/key-names.js';
import { outerLoadOf } from '../load/nested-reads.js';
import type { ResolvedLoadOptions } from '../options/call-options.js';
import type { Writer } from './writer.js';

/** The methods that a transaction takes over. */
export type Changes = Pick<Writer, 'set' | 'setMany' | 'deleteMany' | 'invalidateTag' | 'clear'>;

interface Invalidation {
  readonly kind: InvalidationKind;
  readonly options: ResolvedLoadOptions;
}

export class CollectedChanges implements Changes {
  /** By the names of the keys. */
  readonly keys = new Map<string, Invalidation>();
  readonly tags = new Map<string, Invalidation>();
  readonly prefixes = new Set<string>();
  /** The invalidations that adapters carry out themselves. They never reject. */
  readonly tasks: (() => Promise<unknown>)[] = [];
  readonly #core: CacheCore;
  readonly #release: () => void;

  constructor(core: CacheCore) {
    this.#core = core;
    // The transaction may already have committed. If it has not, its end will reject with CLOSED.
    this.#release = core.held.add(() => void Promise.allSettled(this.#start()));
  }

  async invalidateKey(name: string, kind: InvalidationKind, options: ResolvedLoadOptions): Promise<boolean> {
    merge(this.keys, name, { kind, options });
    return true;
  }

  async invalidateTag(tag: string, kind: InvalidationKind, options: ResolvedLoadOptions): Promise<void> {
    checkKey(tagText(tag), 'tag');
    merge(this.tags, tag, { kind, options });
  }

  async deleteMany(prefix: string, keys: readonly string[], options: ResolvedLoadOptions): Promise<number> {
    const errors = new Map<string, unknown>();
    for (const key of keys) {
      try {
        merge(this.keys, nameOf(prefix, key), { kind: 'delete', options });
      } catch (error) {
        errors.set(key, error);
      }
    }
    if (errors.size > 0) throw new KeysFailed(errors);
    return new Set(keys).size;
  }

  async clear(prefix: string): Promise<number> {
    this.prefixes.add(prefix);
    return 0;
  }

  async set(name: string, _value: unknown, options: ResolvedLoadOptions): Promise<void> {
    noteUnstoredValue();
    await this.invalidateKey(name, 'delete', options);
  }

  async setMany(prefix: string, values: Map<string, unknown>, options: ResolvedLoadOptions): Promise<void> {
    if (values.size > 0) noteUnstoredValue();
    await this.deleteMany(prefix, [...values.keys()], options);
  }

  coversKey(name: string): boolean {
    return this.keys.has(name) || [...this.prefixes].some((prefix) => name.startsWith(prefix));
  }

  /** @param names The names of a value's tags, or undefined if they are unknown. */
  coversTags(names: readonly string[] | undefined): boolean {
    const { marks, prefix } = this.#core;
    const covers = (name: string): boolean => {
      const tag = tagIn(prefix, name) ?? '';
      if (isTagOfOneKey(tag)) return this.keys.has(marks.tags.keyIn(tag));
      if (tag === ANY_KEY) return this.prefixes.size > 0;
      // A group may stand for any key or tag.
      return this.tags.has(tag) || isKeyTag(tag);
    };
    return !this.isEmpty && (names?.some(covers) ?? true);
  }

  get isEmpty(): boolean {
    return this.keys.size + this.tags.size + this.prefixes.size === 0;
  }

  moveTo(outer: CollectedChanges): void {
    for (const [name, invalidation] of this.keys) merge(outer.keys, name, invalidation);
    for (const [tag, invalidation] of this.tags) merge(outer.tags, tag, invalidation);
    for (const prefix of this.prefixes) outer.prefixes.add(prefix);
    for (const task of this.tasks) outer.tasks.push(task);
    this.#release();
  }

  /** Rejects as `writeThrough` does, so that the application can tell the error from one of its database. */
  async send(): Promise<void> {
    const sent = this.#start();
    this.#release();
    for (const outcome of await Promise.allSettled(sent))
      if (outcome.status === 'rejected') throw errorAfterCommit(outcome.reason);
  }

  #start(): Promise<unknown>[] {
    const core = this.#core;
    const { writer } = core;
    return [
      ...this.tasks.map((task) => task()),
      ...this.#invalidateKeys(),
      ...[...this.tags].map(([tag, { kind, options }]) =>
        core.withFollowers(writer.invalidateTag(tag, kind, options), { tag }),
      ),
      ...[...this.prefixes].map((prefix) => core.withFollowers(writer.clear(prefix), { prefix })),
    ];
  }

  /** The order of the calls is lost, so the deletes share the barrier of a `deleteMany`. */
  #invalidateKeys(): Promise<unknown>[] {
    const { defaults, invalidator, prefix, reporter, writer } = this.#core;
    const expired: Promise<unknown>[] = [];
    const deleted: string[] = [];
    let allowPending = true;
    for (const [name, { kind, options }] of this.keys) {
      if (kind === 'expire') expired.push(invalidator.invalidateKey(name, kind, options));
      else {
        deleted.push(reporter.keyOf(name));
        allowPending &&= options.allowPending;
      }
    }
    if (deleted.length === 0) return expired;
    return [...expired, writer.deleteMany(prefix, deleted, { ...defaults, allowPending })];
  }
}

/** A delete takes precedence over a soft expiry, and a call without `allowPending` over one with it. */
function merge(collected: Map<string, Invalidation>, name: string, added: Invalidation): void {
  const known = collected.get(name) ?? added;
  const kind = known.kind === 'delete' ? 'delete' : added.kind;
  collected.set(name, { kind, options: known.options.allowPending ? added.options : known.options });
}

function errorAfterCommit(failure: unknown): ClientError {
  const error = failure instanceof KeysFailed ? failure.cause : failure;
  const isClosed = error instanceof ClientError && error.code === 'CLOSED';
  if (isClosed || error instanceof InvalidationPending || (isDenied(error) && 'key' in error))
    return errorAfterWrite(error);
  const { message, retryable } = error as ClientError;
  return errorAfterWrite(Object.assign(new InvalidationPending('', 0, error), { message, retryable }));
}

function noteUnstoredValue(): void {
  // A loader that has opened the transaction would not inherit the tags of the value.
  const outer = outerLoadOf();
  if (outer !== undefined) outer.isStale = true;
  warnOnce({
    code: 'SET_IN_TRANSACTION',
    message:
      'A value was set inside cache.transaction(), so its key is deleted instead, because the value may never be committed. If you need to store it, call set after the transaction.',
  });
}
