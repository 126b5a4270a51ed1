/**
 * The entry point for the reads of one cache or part. It validates the arguments, and sends each key down the ladder from the
 * near cache to the server (ladder.ts). There, the kinds of reads part:
 *
 *   getOrLoad, getOrLoadMany     get-or-load.ts
 *   get, getMany, has            get.ts
 *   getOrTicket                  tickets.ts
 *
 * Inside a transaction, transaction-reads.ts takes the place of the ladder.
 *
 * Each public method has a private twin that does the work, either directly or inside a trace. The twins return
 * rejections and never throw.
 *
 * `getOrLoad` and `get` have a shortcut past `Ladder.lookUp` for a plain call, which nobody observes and no rule of the ladder
 * concerns. It has no closures, because V8 would allocate their context on every call. It must also stay short, or V8 no longer
 * inlines the lookup. For the same reason, it tests `openContexts` itself, before it calls `hasContext`.
 * Their other near-cache hits return before `Ladder.finish` unless a refresh is due, because that call would add 5 % to their
 * cost. bench/instructions/main.ts measures the shortcut.
 */
import { ownText } from '../../base/index.js';
import type { CacheCore } from '../cache-core.js';
import { checkKey, type Key, keyAsString, nameOf, uncheckedNameOf, validNames } from '../keys/key-names.js';
import { currentPermit, openContexts } from '../limit/load-permit.js';
import type { LocalValues } from '../near/local-values.js';
import { bothListeners, inCallerContext, type OutcomeListener } from '../observe/outcomes.js';
import { NO_TRACING, type TracedRead, type Tracing } from '../observe/tracing.js';
import {
  checkOnOutcome,
  type OutcomeOptions,
  type ReadOptions,
  type ResolvedLoadOptions,
  resolveLoadOptions,
  warnOfOtherOptions,
} from '../options/call-options.js';
import { checkKeys, checkLoader } from '../options/check-arguments.js';
import { currentTransaction, type Transaction, transactionFor } from '../transactions/open-transaction.js';
import type { Schema } from '../values/schema.js';
import { getOrLoadMany } from './get-or-load-many.js';
import { Ladder, type ReadKind } from './ladder.js';
import { LoadBatch, type LoaderOfMany } from './load-batch.js';
import type { Loaded } from './load-context.js';
import { NestedWait, watchIfNested } from './load-cycles.js';
import { LoadOwner } from './load-owner.js';
import type { Loader, LoadRequest } from './load-request.js';
import { type ReadKeys, readerOf } from './nested-reads.js';
import { type TicketOptions, type TicketRequest, ticketRequest, type ValueOrTicket } from './tickets.js';
import { currentWrite } from './watched-write.js';

/** The listener for the outcomes of a call, or undefined if nobody is interested in them. */
type Report = OutcomeListener | undefined;

/** How the reads of an adapter differ from those of a cache. */
export interface Adaptation {
  /** Replaces the loader and the options of a `getOrLoad` call. Near-cache hits do not pay for it. */
  readonly adaptLoad: (
    loader: Loader<unknown>,
    options: ReadOptions | undefined,
  ) => readonly [Loader<unknown>, ReadOptions | undefined];
  /** If false, the reads are neither traced nor counted for a named part, because the adapter does that itself. */
  readonly isObserved: boolean;
}

/** Says for how long the cached values may be used. */
export interface TimedTrust {
  /** Near-cache hits may be served before this time on the cache's lease clock. */
  readonly nearUntilMs: number;
  /** Reads the exact time. */
  isTrusted(): boolean;
}

/** A read in a transaction marks nothing, because no value that is built from it is stored. */
const noKeys = (): ReadKeys => ({ marks: undefined, names: [] });

export class Reader {
  readonly #core: CacheCore;
  readonly #near: LocalValues | undefined;
  readonly #ladder: Ladder;
  /** False for a part with a name or a schema. */
  readonly #isPlain: boolean;
  readonly #tracing: Tracing;
  readonly #prefix: string;
  readonly #part: string;
  readonly #defaults: ResolvedLoadOptions;
  readonly #schema: Schema | undefined;
  /** Counts the outcomes of a named part. */
  readonly #count: Report;
  readonly #adapt: Adaptation['adaptLoad'] | undefined;

  readonly #loads: ReadKind<Loader<unknown>, unknown> = {
    reader: 'getOrLoad',
    fromServer: (name, { input: loader, options, report }, deadlineMs) =>
      this.#load(name, this.#requestForOne(name, loader, options, report), deadlineMs),
  };

  readonly #gets: ReadKind<undefined, unknown> = {
    reader: 'get',
    fromServer: (name, { key, report }, deadlineMs, outer) =>
      outer === undefined
        ? this.#core.get.read(name, this.#defaults, report, key, undefined, deadlineMs)
        : this.#core.get.readNested(name, this.#defaults, report, key, outer),
  };

  readonly #tickets: ReadKind<TicketRequest, ValueOrTicket> = {
    reader: 'get',
    toResult: (value) => ({ value, ticket: undefined }),
    fromServer: (name, { input: request, key, report }, deadlineMs) =>
      this.#core.tickets.read(name, request, report, key, deadlineMs),
  };

  constructor(core: CacheCore, defaults: ResolvedLoadOptions, part: string, adaptation?: Adaptation) {
    const { schema } = defaults;
    const isObserved = adaptation?.isObserved ?? true;
    const partName = isObserved ? defaults.partName : undefined;
    this.#core = core;
    this.#near = core.near;
    this.#ladder = new Ladder(core, defaults, adaptation !== undefined);
    this.#isPlain = partName === undefined && schema === undefined;
    this.#tracing = isObserved ? core.tracing : NO_TRACING;
    // V8 would otherwise walk through the pieces of the prefix again for every key.
    this.#prefix = ownText(core.prefix + part);
    this.#part = part;
    this.#defaults = defaults;
    this.#schema = schema;
    this.#count = partName === undefined ? undefined : core.reporter.parts.listenerFor(partName);
    this.#adapt = adaptation?.adaptLoad;
  }

  getOrLoad(key: Key, loader: Loader<unknown>, options: ReadOptions | undefined): Promise<unknown> {
    if (this.#tracing.isOn) return this.#trace('getOrLoad', [key], this.#getOrLoad, key, loader, options);
    const near = this.#near;
    if (
      !this.#isPlain ||
      typeof key !== 'string' ||
      (options && !arePlain(options)) ||
      (openContexts.count !== 0 && hasContext())
    )
      return this.#getOrLoad(this.#count, key, loader, options);
    const name = uncheckedNameOf(this.#prefix, key);
    const hit = near?.get(name, 'getOrLoad');
    if (hit !== undefined && !near?.isRefreshDue) return hit;
    return this.#ladder.finish(hit, this.#loads, name, key, undefined, options, loader);
  }

  /**
   * Works like `getOrLoad`, but returns undefined if the cached values are not trusted. A near-cache hit is judged by the time
   * that the near cache reads anyway, because a second reading would add a third to its cost.
   */
  getOrLoadIfTrusted(
    trust: TimedTrust,
    key: Key,
    loader: Loader<unknown>,
    options: ReadOptions | undefined,
  ): Promise<unknown> | undefined {
    const isKey = typeof key === 'string' || Number.isSafeInteger(key);
    if (
      this.#tracing.isOn ||
      !isKey ||
      (options && !arePlain(options)) ||
      (openContexts.count !== 0 && hasContext())
    )
      return trust.isTrusted() ? this.getOrLoad(key, loader, options) : undefined;
    const text = keyAsString(key);
    const name = uncheckedNameOf(this.#prefix, text);
    const hit = this.#near?.get(name, 'getOrLoad', this.#schema, trust.nearUntilMs);
    if (hit === undefined && !trust.isTrusted()) return undefined;
    if (hit === undefined || this.#near?.isRefreshDue)
      return this.#ladder.finish(hit, this.#loads, name, text, this.#count, options, loader);
    this.#count?.('near', text);
    return hit;
  }

  getOrLoadMany<K extends Key>(
    keys: readonly K[],
    given: LoaderOfMany<unknown, unknown, K>,
    options: ReadOptions | undefined,
  ): Promise<unknown[]> {
    const loader = given as LoaderOfMany<unknown, unknown, Key>;
    if (this.#tracing.isOn)
      return this.#trace('getOrLoadMany', keys, this.#getOrLoadMany, keys, loader, options);
    return this.#getOrLoadMany(this.#count, keys, loader, options);
  }

  get(key: Key, options: OutcomeOptions | undefined): Promise<unknown> {
    const near = this.#near;
    if (
      !this.#isPlain ||
      typeof key !== 'string' ||
      options !== undefined ||
      (openContexts.count !== 0 && hasContext()) ||
      this.#tracing.isOn
    )
      return this.#getObserved(key, options);
    const name = uncheckedNameOf(this.#prefix, key);
    const hit = near?.get(name, 'get');
    if (hit !== undefined && !near?.isRefreshDue) return hit;
    return this.#ladder.finish(hit, this.#gets, name, key, undefined, undefined, undefined);
  }

  getMany(keys: readonly Key[], options: OutcomeOptions | undefined): Promise<unknown[]> {
    if (this.#tracing.isOn) return this.#trace('getMany', keys, this.#getMany, keys, options);
    return this.#getMany(this.#count, keys, options);
  }

  has(key: Key, options: OutcomeOptions | undefined): Promise<boolean> {
    if (this.#tracing.isOn) return this.#trace('has', [key], this.#has, key, options);
    return this.#has(this.#count, key, options);
  }

  getOrTicket(key: Key, options: TicketOptions | undefined): Promise<ValueOrTicket> {
    if (this.#tracing.isOn) return this.#trace('getOrTicket', [key], this.#getOrTicket, key, options);
    return this.#getOrTicket(this.#count, key, options);
  }

  /** See `EarlyRefreshes.refreshBelow`. */
  async refresh(key: Key, loader: Loader<unknown>, thresholdMs: number): Promise<Loaded | undefined> {
    const request = this.#request(loader, undefined, undefined);
    return this.#core.getOrLoad.earlyRefreshes.refreshBelow(nameOf(this.#prefix, key), request, thresholdMs);
  }

  /** Traces and counts `read` like a read of this cache or part. */
  observe<T>(
    operation: TracedRead['operation'],
    keys: readonly Key[],
    read: (report: Report) => Promise<T>,
  ): Promise<T> {
    return this.#tracing.isOn ? this.#trace(operation, keys, read) : read(this.#count);
  }

  #trace<A extends unknown[], T>(
    operation: TracedRead['operation'],
    keys: readonly Key[],
    read: (this: Reader, report: Report, ...args: A) => Promise<T>,
    ...args: A
  ): Promise<T> {
    const part = this.#defaults.partName;
    return this.#tracing.trace(
      { operation, prefix: this.#prefix, part, keys: Array.isArray(keys) ? keys : [] },
      (report) => read.call(this, bothListeners(this.#count, report), ...args),
    );
  }

  #getOrLoad(
    observer: Report,
    given: Key,
    loader: Loader<unknown>,
    options: ReadOptions | undefined,
  ): Promise<unknown> {
    try {
      const key = keyAsString(given);
      const name = uncheckedNameOf(this.#prefix, key);
      const report = withOnOutcome(observer, options);
      if (this.#enterContext() !== undefined)
        return this.#loadInTransaction(nameOf(this.#prefix, key), loader, options, report);
      const hit = this.#ladder.lookUp(name, 'getOrLoad', options);
      if (hit === undefined || this.#near?.isRefreshDue)
        return this.#ladder.finish(hit, this.#loads, name, key, report, options, loader);
      report?.('near', key);
      return hit;
    } catch (error) {
      return Promise.reject(error);
    }
  }

  /** Reports a read to the `writeThrough` around it, and returns the transaction around it. */
  #enterContext(): Transaction | undefined {
    if (openContexts.count === 0) return undefined;
    const { staysInRegion: isRecord, isQuery } = this.#defaults;
    if (!isRecord && !isQuery) currentWrite()?.noteRead();
    return transactionFor(this.#defaults);
  }

  #load(name: string, request: LoadRequest, deadlineMs?: number): Promise<unknown> {
    if (request.within === undefined) return this.#core.getOrLoad.read(name, request, deadlineMs);
    return this.#loadInLoader(name, request, deadlineMs);
  }

  /** Split out of `#load` so that other reads allocate no closures. */
  #loadInLoader(name: string, request: LoadRequest, deadlineMs?: number): Promise<unknown> {
    return watchIfNested(
      request,
      () => ({ marks: this.#ladder.marks, names: [name] }),
      () => this.#core.getOrLoad.read(name, request, deadlineMs),
    );
  }

  #loadInTransaction(
    name: string,
    loader: Loader<unknown>,
    options: ReadOptions | undefined,
    report: Report,
  ): Promise<unknown> {
    const request = this.#requestForOne(name, loader, options, report);
    return watchIfNested(request, noKeys, () => this.#core.transactionReads.load(name, request));
  }

  #getOrLoadMany(
    observer: Report,
    given: readonly Key[],
    loader: LoaderOfMany<unknown, unknown, Key>,
    options: ReadOptions | undefined,
  ): Promise<unknown[]> {
    try {
      const keys = checkKeys(given);
      const batch = new LoadBatch(checkLoader(loader), given);
      const request = this.#request(batch, options, withOnOutcome(observer, options));
      if (this.#enterContext() !== undefined)
        return watchIfNested(request, noKeys, () =>
          this.#core.transactionReads.loadMany(this.#prefix, keys, request),
        );
      const keysOf = () => ({ marks: this.#ladder.marks, names: validNames(this.#prefix, keys) });
      return watchIfNested(request, keysOf, () =>
        getOrLoadMany(this.#ladder, this.#core, this.#prefix, keys, request),
      );
    } catch (error) {
      return Promise.reject(error);
    }
  }

  #requestForOne(
    name: string,
    loader: Loader<unknown>,
    options: ReadOptions | undefined,
    report: Report,
  ): LoadRequest {
    checkLoader(loader);
    if (this.#adapt === undefined) return this.#request(loader, options, report, name);
    return this.#request(...this.#adapt(loader, options), report, name);
  }

  #request(
    loader: LoadRequest['loader'],
    options: ReadOptions | undefined,
    report: Report,
    name?: string,
  ): LoadRequest {
    const within = currentPermit();
    if (this.#adapt === undefined) within?.onPlainRead?.();
    return {
      part: this.#part,
      loader,
      options: resolveLoadOptions(options, this.#defaults, this.#core.groups, 'read'),
      signal: options?.signal,
      isForced: options?.forceFresh === true,
      report,
      owner: new LoadOwner(within, options?.signal),
      within,
      outer: within && readerOf(this.#core.reporter, name),
      wait: within === undefined ? undefined : new NestedWait(),
    };
  }

  /** This is split out of `get`, because V8 inlines only so much bytecode, and a near-cache hit is close to that limit. */
  #getObserved(key: Key, options: OutcomeOptions | undefined): Promise<unknown> {
    if (this.#tracing.isOn) return this.#trace('get', [key], this.#get, key, options);
    return this.#get(this.#count, key, options);
  }

  #get(observer: Report, given: Key, options: OutcomeOptions | undefined): Promise<unknown> {
    try {
      const key = keyAsString(given);
      const name = uncheckedNameOf(this.#prefix, key);
      const report = withOnlyOnOutcome(observer, options);
      const transaction = this.#enterContext();
      if (transaction !== undefined) return this.#getInTransaction(transaction, name, key, report);
      const hit = this.#ladder.lookUp(name, 'get', undefined);
      if (hit === undefined || this.#near?.isRefreshDue)
        return this.#ladder.finish(hit, this.#gets, name, key, report, undefined, undefined);
      report?.('near', key);
      return hit;
    } catch (error) {
      return Promise.reject(error);
    }
  }

  #getInTransaction(transaction: Transaction, name: string, key: string, report: Report): Promise<unknown> {
    const reads = this.#core.transactionReads;
    const read = (isInvalidated: boolean): Promise<unknown> => {
      if (isInvalidated) {
        reads.keepOuterUnstored();
        report?.('bypass', key);
        return Promise.resolve(undefined);
      }
      const hit = this.#ladder.lookUp(name, 'get', undefined);
      return this.#ladder.finish(hit, this.#gets, name, key, report, undefined, undefined);
    };
    const isInvalidated = reads.isInvalidated(transaction, nameOf(this.#prefix, key));
    return typeof isInvalidated === 'boolean' ? read(isInvalidated) : isInvalidated.then(read);
  }

  async #getMany(
    observer: Report,
    keys: readonly Key[],
    options: OutcomeOptions | undefined,
  ): Promise<unknown[]> {
    const report = withOnlyOnOutcome(observer, options);
    return this.#core.get.readMany(this.#prefix, checkKeys(keys), (key) => this.#get(report, key, undefined));
  }

  async #has(observer: Report, key: Key, options: OutcomeOptions | undefined): Promise<boolean> {
    return (await this.#get(observer, key, options)) !== undefined;
  }

  #getOrTicket(observer: Report, given: Key, options: TicketOptions | undefined): Promise<ValueOrTicket> {
    try {
      const key = keyAsString(given);
      const name = uncheckedNameOf(this.#prefix, key);
      const outer = this.#ladder.outerLoadOf(name);
      const request = ticketRequest(options, this.#defaults, this.#core.groups, outer);
      const report = withOnOutcome(observer, options);
      if (this.#enterContext() !== undefined) {
        checkKey(key);
        report?.('bypass', key);
        return Promise.resolve(this.#core.transactionReads.voidTicket());
      }
      const hit = this.#ladder.lookUp(name, 'get', undefined);
      return this.#ladder.finish(hit, this.#tickets, name, key, report, undefined, request);
    } catch (error) {
      return Promise.reject(error);
    }
  }
}

/** Returns true if the caller runs inside a loader, a transaction or the function of `writeThrough`. */
function hasContext(): boolean {
  return currentPermit() !== undefined || currentTransaction() !== undefined || currentWrite() !== undefined;
}

/** Adds the `onOutcome` option of a call to the listeners of its part and its trace. */
function withOnOutcome(observer: Report, options: OutcomeOptions | undefined): Report {
  const onOutcome = options?.onOutcome;
  if (onOutcome === undefined) return observer;
  checkOnOutcome(onOutcome);
  return bothListeners(observer, inCallerContext(onOutcome));
}

/** Like `withOnOutcome`, for the reads that have no other option. */
function withOnlyOnOutcome(observer: Report, options: OutcomeOptions | undefined): Report {
  if (options === undefined) return observer;
  warnOfOtherOptions(options, 'onOutcome', 'get, getMany and has');
  return withOnOutcome(observer, options);
}

/** Returns true if a near-cache hit can ignore the options. */
function arePlain({ forceFresh, onOutcome, signal }: ReadOptions): boolean {
  return !forceFresh && onOutcome === undefined && !signal?.aborted;
}
