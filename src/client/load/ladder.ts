/**
 * The way from the near cache to the server, which `getOrLoad`, `get`, `has`, `getOrTicket` and their batches all take. A read
 * ends at the first rung that applies:
 *
 *   lookUp    1. The near cache may serve it.     The read returns the value, without a round trip.
 *   descend   2. A loader has made the read.      It waits for the barriers and its mark, and goes to the server (nested-reads.ts).
 *             3. The near cache has the key.      It waits for a confirmation (near/local-values.ts), and then ends in one of
 *                                                 the three ways that `#afterConfirmation` lists.
 *             4. Otherwise                        It goes to the server.
 *
 * A read that a loader has made, that has `forceFresh`, or whose signal has aborted skips rungs 1 and 3. Everything else in
 * which reads differ is in their `ReadKind`.
 *
 * A near-cache hit allocates nothing here. The methods that it passes have no closures, because V8 would allocate their
 * context on every call. Until a read goes to the server, its name is unchecked (see `uncheckedNameOf`).
 */
import type { Confirmation, KeyMarks } from '../../engines/index.js';
import type { CacheCore } from '../cache-core.js';
import { checkedNameOf, escapeName } from '../keys/key-names.js';
import { currentPermit, runningLoaders } from '../limit/load-permit.js';
import { type LocalValues, NOT_KEPT } from '../near/local-values.js';
import type { NearReader } from '../near/near-facts.js';
import type { OutcomeListener } from '../observe/outcomes.js';
import type { ReadOptions, ResolvedLoadOptions } from '../options/call-options.js';
import { throwIfAborted } from './abort-callers.js';
import { type NestedReads, readerOf } from './nested-reads.js';

/** A read of one key that has missed the near cache. */
export interface Read<I> {
  readonly name: string;
  readonly key: string;
  readonly report: OutcomeListener | undefined;
  /** The options of a call that has a loader. They may be invalid, because a near-cache hit does not pay for checking them. */
  options: ReadOptions | undefined;
  /** Whatever else `ReadKind.fromServer` needs, such as the loader. */
  readonly input: I;
}

export interface ReadKind<I, R> {
  /**
   * It is 'getOrLoad' if the read may run a loader. Inside another loader, the cache has to watch such a call from its start.
   * It therefore waits for no confirmation, and passes the barriers in `watchIfNested`.
   */
  readonly reader: NearReader;
  /** Converts a value from this process to the result of the read. By default, the value is the result. */
  readonly toResult?: (value: unknown) => R;
  /**
   * @param name The checked name of the key.
   * @param deadlineMs It is set if a confirmation has used up a part of the cache's `deadline`.
   * @param outer The loader that has made the read, if there is one.
   */
  fromServer(name: string, read: Read<I>, deadlineMs?: number, outer?: NestedReads): Promise<R>;
}

export class Ladder {
  /** See `ReadKeys`. */
  readonly marks: KeyMarks | undefined;
  readonly #core: CacheCore;
  readonly #near: LocalValues | undefined;
  /** The default options of the cache or part. */
  readonly #defaults: ResolvedLoadOptions;

  constructor(core: CacheCore, defaults: ResolvedLoadOptions, isAdapted: boolean) {
    this.marks = isAdapted || defaults.staysInRegion ? undefined : core.marks;
    this.#core = core;
    this.#near = core.near;
    this.#defaults = defaults;
  }

  /** Rung 1. After a hit, `LocalValues.isRefreshDue` is valid only until the next lookup. */
  lookUp(name: string, reader: NearReader, options: ReadOptions | undefined): Promise<unknown> | undefined {
    if (options !== undefined && needsServer(options)) return undefined;
    if (runningLoaders.count !== 0 && this.outerLoadOf(name) !== undefined) return undefined;
    return this.#near?.get(name, reader, this.#defaults.schema);
  }

  /** Continues a read of one key after the near-cache lookup, whose result is `hit`. It rejects instead of throwing. */
  finish<I, R>(
    hit: Promise<unknown> | undefined,
    kind: ReadKind<I, R>,
    name: string,
    key: string,
    report: OutcomeListener | undefined,
    options: ReadOptions | undefined,
    input: I,
  ): Promise<R> {
    try {
      if (hit === undefined) return this.descend(kind, { name, key, report, options, input });
      this.countHit(name, key, report, options, this.#near?.isRefreshDue);
      return kind.toResult === undefined ? (hit as Promise<R>) : hit.then(kind.toResult);
    } catch (error) {
      return Promise.reject(error);
    }
  }

  /** Reports a hit on rung 1 or 3. If its entry is about to expire, the key is read again in the background. */
  countHit(
    name: string,
    key: string,
    report: OutcomeListener | undefined,
    options: ReadOptions | undefined,
    isRefreshDue: boolean | undefined,
  ): void {
    if (isRefreshDue) this.#core.get.reread(name, this.#optionsForEntry(options));
    report?.('near', key);
  }

  /** Rungs 2 to 4. */
  descend<I, R>(kind: ReadKind<I, R>, read: Read<I>): Promise<R> {
    const { name, key, options } = read;
    const outer = this.outerLoadOf(name);
    if (outer !== undefined) return nested(kind, read, outer, this.marks);
    const mayWait = kind.reader === 'get' || mayLoadWait(options);
    const confirmation = mayWait ? this.#near?.confirm(name, this.#defaults.schema) : undefined;
    if (confirmation !== undefined) return this.#afterConfirmation(confirmation, kind, read);
    return kind.fromServer(checkedNameOf(name, key), read);
  }

  /** Returns the loader that is making this read, unless the key is one of its own. */
  outerLoadOf(name: string): NestedReads | undefined {
    return currentPermit() && readerOf(this.#core.reporter, escapeName(name));
  }

  /**
   * The near cache has only valid names. Except for `sendAhead`, the rest of the read runs in the async context of its call.
   *
   *   this process has begun to write the key           `sendAhead` has read the key before that write.
   *   the entry is gone, or the confirmation failed     The read goes to the server.
   *   the entry is still there                          The read returns a clone of its value.
   */
  #afterConfirmation<I, R>(
    confirmation: Promise<Confirmation>,
    kind: ReadKind<I, R>,
    read: Read<I>,
  ): Promise<R> {
    const near = this.#near as LocalValues;
    const { name, key, report } = read;
    const options = (read.options = snapshotOf(read.options));
    const waiting = near.waiting.add(name, () => this.#sendAhead(kind, read));
    return confirmation.then((outcome) => {
      near.waiting.finish(waiting);
      if (waiting.result !== undefined)
        return waiting.result.then((result) => {
          throwIfAborted(options?.signal);
          return result === NOT_KEPT ? kind.fromServer(name, read) : result;
        });
      throwIfAborted(options?.signal);
      const value = near.take(name, outcome, kind.reader, this.#defaults.schema);
      if (value === NOT_KEPT) return kind.fromServer(name, read, outcome.leftMs);
      this.countHit(name, key, report, options, near.isRefreshDue);
      return resultOf(kind, value);
    });
  }

  /** This runs in the async context of the write, so it must not start a loader. A read that needs one gets NOT_KEPT. */
  async #sendAhead<I, R>(kind: ReadKind<I, R>, read: Read<I>): Promise<R | typeof NOT_KEPT> {
    const { name, key, report, options } = read;
    if (kind.reader === 'get') return kind.fromServer(name, read);
    const value = await this.#core.get.readIfFresh(name, this.#optionsForEntry(options), report, key);
    return value === NOT_KEPT ? NOT_KEPT : resultOf(kind, value);
  }

  /** Of the options of a call, only `earlyRefresh` affects the entry that a read puts into the near cache. */
  #optionsForEntry(options: ReadOptions | undefined): ResolvedLoadOptions {
    return { ...this.#defaults, earlyRefresh: options?.earlyRefresh ?? this.#defaults.earlyRefresh };
  }
}

function nested<I, R>(
  kind: ReadKind<I, R>,
  read: Read<I>,
  outer: NestedReads,
  marks: KeyMarks | undefined,
): Promise<R> {
  const name = checkedNameOf(read.name, read.key);
  const fromServer = (): Promise<R> => kind.fromServer(name, read, undefined, outer);
  return kind.reader === 'get' ? outer.beforeRead({ marks, names: [name] }, fromServer) : fromServer();
}

/** Returns true if the options of a call rule out a value from this process. */
function needsServer(options: ReadOptions | null): boolean | undefined {
  return options?.forceFresh || options?.signal?.aborted;
}

/** Returns true if a read that has a loader may wait for a confirmation. */
function mayLoadWait(options: ReadOptions | undefined): boolean {
  if (currentPermit() !== undefined) return false;
  if (options === undefined) return true;
  // Other objects may have inherited options, which `snapshotOf` would lose.
  return options !== null && Object.getPrototypeOf(options) === Object.prototype && !needsServer(options);
}

/** The options are resolved only if the confirmation fails. By then, the caller may have reused them for another call. */
function snapshotOf(options: ReadOptions | undefined): ReadOptions | undefined {
  if (options === undefined) return undefined;
  return Array.isArray(options.tags) ? { ...options, tags: [...options.tags] } : { ...options };
}

function resultOf<I, R>({ toResult }: ReadKind<I, R>, value: unknown): R {
  return toResult === undefined ? (value as R) : toResult(value);
}
