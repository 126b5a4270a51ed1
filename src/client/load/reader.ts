/**
 * The entry point for the reads of one cache or part. It validates the arguments, serves near-cache hits, and passes all
 * other reads on:
 *
 *   getOrLoad, getOrLoadMany     get-or-load.ts
 *   get, getMany, has            get.ts
 *   getOrTicket                  tickets.ts
 *
 * Each public method has a private twin that does the work, either directly or inside a trace. The twins return
 * rejections and never throw. The functions that a near-cache hit passes through contain no closures, because V8 would
 * allocate their context on every call.
 */
import { AsyncResource } from 'node:async_hooks';
import type { CacheCore } from '../cache-core.js';
import {
  checkOnOutcome,
  type OutcomeOptions,
  type ReadOptions,
  type ResolvedLoadOptions,
  resolveLoadOptions,
} from '../call-options.js';
import { checkKeys, checkLoader } from '../check-arguments.js';
import { checkedNameOf, type Key, keyAsString } from '../key-names.js';
import { currentPermit } from '../limit/load-permit.js';
import type { NearValues } from '../near/near-values.js';
import { bothListeners, inCallerContext, type OutcomeListener } from '../outcomes.js';
import type { TracedRead, Tracing } from '../tracing.js';
import type { Schema } from '../values/schema.js';
import { getOrLoadMany } from './get-or-load-many.js';
import { LoadBatch, type LoaderOfMany } from './load-batch.js';
import { NestedWait, watchIfNested } from './load-cycles.js';
import type { Loader, LoadRequest } from './load-request.js';
import { type TicketOptions, ticketRequest, type ValueOrTicket } from './tickets.js';

/** The listener for the outcomes of a call, or undefined if nobody is interested in them. */
type Report = OutcomeListener | undefined;

export class Reader {
  readonly #core: CacheCore;
  readonly #near: NearValues | undefined;
  readonly #tracing: Tracing;
  readonly #prefix: string;
  readonly #part: string;
  readonly #defaults: ResolvedLoadOptions;
  readonly #schema: Schema | undefined;
  /** Counts the outcomes of a named part. */
  readonly #count: Report;

  constructor(core: CacheCore, defaults: ResolvedLoadOptions, part: string) {
    const { partName, schema } = defaults;
    this.#core = core;
    this.#near = core.near;
    this.#tracing = core.tracing;
    this.#prefix = core.prefix + part;
    this.#part = part;
    this.#defaults = defaults;
    this.#schema = schema;
    this.#count = partName === undefined ? undefined : core.parts.listenerFor(partName);
  }

  getOrLoad(key: Key, loader: Loader<unknown>, options: ReadOptions | undefined): Promise<unknown> {
    if (this.#tracing.isOn) return this.#trace('getOrLoad', [key], this.#getOrLoad, key, loader, options);
    return this.#getOrLoad(this.#count, key, loader, options);
  }

  getOrLoadMany(
    keys: readonly Key[],
    loader: LoaderOfMany<unknown, unknown, Key>,
    options: ReadOptions | undefined,
  ): Promise<unknown[]> {
    if (this.#tracing.isOn)
      return this.#trace('getOrLoadMany', keys, this.#getOrLoadMany, keys, loader, options);
    return this.#getOrLoadMany(this.#count, keys, loader, options);
  }

  get(key: Key, options: OutcomeOptions | undefined): Promise<unknown> {
    if (this.#tracing.isOn) return this.#trace('get', [key], this.#get, key, options);
    return this.#get(this.#count, key, options);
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
      const name = this.#prefix + key;
      const report = withOnOutcome(observer, options);
      const near = this.#near;
      const skipsNear = near === undefined || options?.forceFresh || options?.signal?.aborted === true;
      const hit = skipsNear ? undefined : near.get(name, 'getOrLoad', this.#schema);
      if (near === undefined || hit === undefined)
        return this.#readOrLoad(checkedNameOf(name, key), this.#request(loader, options, report));
      if (near.isRefreshDue)
        this.#core.getOrLoad.refreshNear(name, this.#request(loader, options, undefined));
      report?.('near', key);
      return hit;
    } catch (error) {
      return Promise.reject(error);
    }
  }

  #readOrLoad(name: string, request: LoadRequest): Promise<unknown> {
    if (request.signal?.aborted === true) throw request.signal.reason;
    return watchIfNested(request, () => this.#core.getOrLoad.read(name, request));
  }

  #getOrLoadMany(
    observer: Report,
    given: readonly Key[],
    loader: LoaderOfMany<unknown, unknown, Key>,
    options: ReadOptions | undefined,
  ): Promise<unknown[]> {
    try {
      const keys = checkKeys(given);
      checkLoader(loader);
      const batch = new LoadBatch(loader, given);
      const request = this.#request(batch, options, withOnOutcome(observer, options));
      return watchIfNested(request, () =>
        getOrLoadMany(this.#near, this.#core.getOrLoad, this.#prefix, keys, request),
      );
    } catch (error) {
      return Promise.reject(error);
    }
  }

  #request(loader: LoadRequest['loader'], options: ReadOptions | undefined, report: Report): LoadRequest {
    if (!(loader instanceof LoadBatch)) checkLoader(loader);
    const within = currentPermit();
    return {
      part: this.#part,
      loader,
      options: resolveLoadOptions(options, this.#defaults, this.#core.groups, 'read'),
      signal: options?.signal,
      isForced: options?.forceFresh === true,
      report,
      scope: new AsyncResource('nuthatch.load'),
      within,
      wait: within === undefined ? undefined : new NestedWait(),
    };
  }

  #get(observer: Report, given: Key, options: OutcomeOptions | undefined): Promise<unknown> {
    try {
      const key = keyAsString(given);
      const name = this.#prefix + key;
      const report = withOnOutcome(observer, options);
      return (
        this.#getNear(name, key, report) ??
        this.#core.get.read(checkedNameOf(name, key), this.#defaults, report, key)
      );
    } catch (error) {
      return Promise.reject(error);
    }
  }

  /** Looks up a key in the near cache, for a call that has no loader. */
  #getNear(name: string, key: string, report: Report): Promise<unknown> | undefined {
    const near = this.#near;
    const hit = near?.get(name, 'get', this.#schema);
    if (near === undefined || hit === undefined) return undefined;
    if (near.isRefreshDue) void this.#core.get.read(name, this.#defaults, undefined, key);
    report?.('near', key);
    return hit;
  }

  async #getMany(
    observer: Report,
    keys: readonly Key[],
    options: OutcomeOptions | undefined,
  ): Promise<unknown[]> {
    const report = withOnOutcome(observer, options);
    return this.#core.get.readMany(this.#prefix, checkKeys(keys), (key) => this.#get(report, key, undefined));
  }

  async #has(observer: Report, key: Key, options: OutcomeOptions | undefined): Promise<boolean> {
    return (await this.#get(observer, key, options)) !== undefined;
  }

  #getOrTicket(observer: Report, given: Key, options: TicketOptions | undefined): Promise<ValueOrTicket> {
    try {
      const key = keyAsString(given);
      const name = this.#prefix + key;
      const request = ticketRequest(options, this.#defaults, this.#core.groups);
      const report = withOnOutcome(observer, options);
      return (
        this.#getNear(name, key, report)?.then(withoutTicket) ??
        this.#core.tickets.read(checkedNameOf(name, key), request, report, key)
      );
    } catch (error) {
      return Promise.reject(error);
    }
  }
}

/** Adds the `onOutcome` option of a call to the listeners of its part and its trace. */
function withOnOutcome(observer: Report, options: OutcomeOptions | undefined): Report {
  const onOutcome = options?.onOutcome;
  if (onOutcome === undefined) return observer;
  checkOnOutcome(onOutcome);
  return bothListeners(observer, inCallerContext(onOutcome));
}

function withoutTicket(value: unknown): ValueOrTicket {
  return { value, ticket: undefined };
}
