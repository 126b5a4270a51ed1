/**
 * Implements `get` and `getMany` after a near-cache miss. These methods return a value that is fresh or within
 * `staleWhileRevalidate`, and never run a loader. This file allocates one object per read, in addition to the promise.
 */

import { AsyncResource } from 'node:async_hooks';
import { type Answer, type HitAnswer, UNTRACKED, warnOnce } from '../../engines/index.js';
import type { BatchWindows, StartedCall } from '../batch/batch-windows.js';
import { type Dispatcher, KeyRead } from '../dispatch/key-order-dispatcher.js';
import { checkKey } from '../keys/key-names.js';
import { NOT_KEPT } from '../near/local-values.js';
import type { OutcomeListener } from '../observe/outcomes.js';
import type { Reporter } from '../observe/reporter.js';
import type { ResolvedLoadOptions } from '../options/call-options.js';
import { mayCallApplication, readAnswer, type Stored, type ValueCodec } from '../values/stored-value.js';
import { noteUnreadable } from '../values/unreadable-reports.js';
import { lineageOfHit, STALE } from './lineage.pure.js';
import type { LocalState } from './local-state.js';
import type { NestedReads } from './nested-reads.js';

export interface GetOptions {
  readonly dispatcher: Dispatcher;
  readonly batches: BatchWindows;
  readonly local: LocalState;
  readonly codec: ValueCodec;
  readonly reporter: Reporter;
}

export class Get {
  readonly #options: GetOptions;

  constructor(options: GetOptions) {
    this.#options = options;
  }

  /**
   * Resolves to the value of a key, or to undefined if the key has no value or the server does not reply.
   *
   * @param key The key that is passed to `report`.
   * @param outer The loader that has made the call, if there is one.
   * @param deadlineMs See `KeyRead`.
   */
  read(
    name: string,
    options: ResolvedLoadOptions,
    report: OutcomeListener | undefined,
    key: string,
    outer?: NestedReads,
    deadlineMs?: number,
  ): Promise<unknown> {
    const { dispatcher } = this.#options;
    if (!dispatcher.isBypassed(name))
      return dispatcher.read(new StoredRead(this.#options, name, options, report, key, outer, deadlineMs));
    report?.('bypass', key);
    return Promise.resolve(undefined);
  }

  /** Like `read`, for a read that a loader has made. */
  async readNested(
    name: string,
    options: ResolvedLoadOptions,
    report: OutcomeListener | undefined,
    key: string,
    outer: NestedReads,
  ): Promise<unknown> {
    const value = await this.read(name, options, report, key, outer);
    if (value === undefined) outer.recordMiss(this.#options.codec.prefix, name, options.tags);
    return value;
  }

  /** Reads a key in the background, because its entry in the near cache is about to expire. */
  reread(name: string, options: ResolvedLoadOptions): void {
    const { dispatcher } = this.#options;
    if (dispatcher.isBypassed(name)) return;
    const read = new StoredRead(this.#options, name, options, undefined, '', undefined, undefined);
    read.isUncounted = true;
    void dispatcher.read(read);
  }

  /** Like `read`, but resolves to NOT_KEPT and reports nothing unless the key has a fresh value. */
  async readIfFresh(
    name: string,
    options: ResolvedLoadOptions,
    report: OutcomeListener | undefined,
    key: string,
  ): Promise<unknown> {
    let isHit = false;
    const value = await this.read(name, options, (outcome) => (isHit = outcome === 'hit'), key);
    if (!isHit) return NOT_KEPT;
    report?.('hit', key);
    return value;
  }

  /**
   * Calls `read` for each key. A long list of keys is read in chunks, so that the reads do not overload the connection.
   */
  async readMany<T>(
    prefix: string,
    keys: readonly string[],
    read: (key: string) => Promise<T>,
  ): Promise<T[]> {
    const { batches } = this.#options;
    if (keys.length <= batches.window.keys) return Promise.all(keys.map(read));
    const values = new Array<T>(keys.length);
    // A key may occur more than once, so this maps each key to all of its positions in the list.
    const unsent = new Map<string, number[]>();
    for (const [at, key] of keys.entries()) {
      checkKey(key);
      const positions = unsent.get(key);
      if (positions === undefined) unsent.set(key, [at]);
      else positions.push(at);
    }
    // Another call may send a key ahead of its window. The read must still belong to the loader that has made it, if any.
    const scope = new AsyncResource('nuthatch.getMany');
    const start = (key: string, positions: number[]): StartedCall => {
      const readInto = async (at: number): Promise<void> => {
        values[at] = await scope.runInAsyncScope(read, undefined, key);
      };
      return {
        done: positions.length === 1 ? readInto(positions[0]) : Promise.all(positions.map(readInto)),
        bytes: 0,
      };
    };
    await batches.run({ prefix, tags: [], unsent, start });
    return values;
  }
}

/** Like its base class, this class avoids `#private` members. */
class StoredRead extends KeyRead<unknown> {
  declare private readonly cache: GetOptions;
  declare private readonly options: ResolvedLoadOptions;
  declare private readonly sentMs: number;
  declare private readonly report: OutcomeListener | undefined;
  declare private readonly key: string;
  declare private readonly outer: NestedReads | undefined;
  declare private readonly scope: AsyncResource | undefined;

  constructor(
    cache: GetOptions,
    name: string,
    options: ResolvedLoadOptions,
    report: OutcomeListener | undefined,
    key: string,
    outer: NestedReads | undefined,
    deadlineMs: number | undefined,
  ) {
    super(cache.dispatcher, name, outer === undefined ? 'look' : 'nested look', deadlineMs);
    this.cache = cache;
    this.options = options;
    this.sentMs = outer === undefined ? (cache.local.near?.askedAt(name) ?? 0) : 0;
    this.outer = outer;
    this.report = report;
    this.key = key;
    this.scope = mayCallApplication(cache.codec, options.schema)
      ? new AsyncResource('nuthatch.get')
      : undefined;
  }

  takeAnswer(answer: Answer): unknown {
    const { scope } = this;
    return scope === undefined ? this.valueIn(answer) : scope.runInAsyncScope(this.valueIn, this, answer);
  }

  private valueIn(answer: Answer): unknown {
    const { codec, local, reporter } = this.cache;
    const { counts } = reporter;
    const { schema } = this.options;
    const isHit = answer.status === 'hit';
    const mayServe = isHit || (answer.isThere && local.mayServeStale(this.name, answer.ms, this.options));
    const stored = mayServe ? readAnswer(codec, answer, schema) : undefined;
    if (stored === undefined) {
      counts.misses++;
      if (mayServe) noteUnreadable(codec, this.name, answer, schema);
      this.report?.('miss', this.key);
      return undefined;
    }
    if (isHit) counts.hits++;
    else counts.staleHits++;
    if (this.outer !== undefined && !isHit) warnOfStaleRead(reporter.keyOf(this.name));
    if (this.outer !== undefined)
      this.outer.inherit(codec.prefix, this.options.tags, isHit ? lineageOfHit(answer) : STALE, this.name);
    else if (isHit) this.offerHit(stored, answer);
    this.report?.(isHit ? 'hit' : 'stale', this.key);
    return stored.forReader('exclusive');
  }

  private offerHit(stored: Stored, hit: HitAnswer): void {
    const { cache, name, options } = this;
    if (hit.confirmer !== undefined && hit.stamp === UNTRACKED)
      void cache.dispatcher.read(new ReadToKeep(cache, name, options));
    else cache.local.offerHit(name, stored, hit, this.sentMs, options);
  }

  onNoAnswer(error: unknown): undefined {
    this.cache.reporter.readError(this.name, error);
    this.report?.('bypass', this.key);
    return undefined;
  }
}

/** Reads a value once more, for the working set. See `Answer.confirmer`. */
class ReadToKeep extends KeyRead<void> {
  readonly #cache: GetOptions;
  readonly #options: ResolvedLoadOptions;
  readonly #sentMs: number;
  readonly #scope = new AsyncResource('nuthatch.get');

  constructor(cache: GetOptions, name: string, options: ResolvedLoadOptions) {
    super(cache.dispatcher, name, 'look');
    this.#cache = cache;
    this.#options = options;
    this.#sentMs = cache.local.near?.askedAt(name) ?? 0;
  }

  takeAnswer(answer: Answer): void {
    if (answer.status !== 'hit') return;
    const stored = this.#scope.runInAsyncScope(() =>
      readAnswer(this.#cache.codec, answer, this.#options.schema),
    );
    if (stored !== undefined)
      this.#cache.local.offerHit(this.name, stored, answer, this.#sentMs, this.#options);
  }

  onNoAnswer(): void {}
}

/** `get` does not refresh a value, so the loader's result may go uncached for the whole of `staleWhileRevalidate`. */
function warnOfStaleRead(key: string): void {
  warnOnce({
    code: 'STALE_INNER_VALUE',
    message: `A loader has read the stale value of '${key}' with get, getMany or has, so its own result is not cached until that value has been replaced. Read it with getOrLoad, which refreshes it, or set it again before its ttl ends.`,
  });
}
