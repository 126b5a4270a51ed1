/**
 * Implements `getOrTicket`, for code that reads a key first and stores its value later. A ticket is a load lease that is
 * never renewed, because nobody reports when its holder has given up.
 *
 *   hit                   Return the value.
 *   load, refresh         Return a ticket for the load lease.
 *   wait, stale           Return a stale value within `staleWhileRevalidate`. Otherwise, wait and ask again. After
 *                         `wait`, return a void ticket.
 *   failed, no answer     Return a void ticket, which stores nothing.
 *
 * The load lease is a `SharedLease`: once `wait` has passed, the server grants it to every other reader as well. An unused
 * ticket therefore neither delays these readers nor keeps them from storing a value, and a slow query can still store its
 * result.
 */
import type { Duration } from '../../base/index.js';
import {
  type Answer,
  ClientError,
  ClientOptionsError,
  hasNoRoom,
  type ReadMode,
  type SharedLease,
  throwProblems,
  warnOnce,
} from '../../engines/index.js';
import type { OutcomeListener } from '../observe/outcomes.js';
import {
  checkDuration,
  type GroupNames,
  type LoadOptions,
  type OutcomeOptions,
  type ResolvedLoadOptions,
  resolveLoadOptions,
} from '../options/call-options.js';
import { transactionFor } from '../transactions/open-transaction.js';
import type { Restored } from '../values/restored.js';
import { checkSchema, readAnswer } from '../values/stored-value.js';
import type { LoadLease } from './lease-holder.js';
import { lineageOfHit, STALE } from './lineage.pure.js';
import { isInAbandonedLoader } from './load-owner.js';
import type { LoadServices } from './load-services.js';
import { SLACK_MS } from './load-waiters.js';
import type { NestedReads } from './nested-reads.js';

/**
 * The right to store the value of a key that a read has missed. `cache.getOrTicket()` returns it.
 *
 * @example
 * const { value, ticket } = await cache.getOrTicket('user:7');
 * if (ticket) await ticket.set(await db.findUser(7), { ttl: '10m' });
 */
export interface Ticket<T = unknown> {
  /** The previous value of the key, or `undefined` if the cache does not have one. */
  readonly stale: Restored<T> | undefined;
  /**
   * Stores a value, unless the key or one of the value's tags has been written or invalidated since the miss. A ticket
   * can be used once, and expires after `hardTimeout`, or after a minute at the latest. You do not have to await the
   * result.
   *
   * @param value The value to store. If it is `undefined`, nothing is stored.
   * @param options Options that override those of `getOrTicket`.
   * @returns True if the value was stored. It is false if the ticket is no longer valid or the server did not reply.
   * @throws {ClientError} `VALUE` if the serializer or the schema rejects the value, or `OPTIONS` if an option is invalid.
   */
  set(value: T | undefined, options?: LoadOptions): Promise<boolean>;
  /** Gives up the ticket, so that other callers stop waiting for it at once. Calling this method is optional. */
  release(): void;
}

/** The result of `cache.getOrTicket()`: a value after a hit, or a ticket after a miss. */
export interface ValueOrTicket<T = unknown> {
  /** The cached value. It is `undefined` after a miss, and if the entry was stored by `ctx.notFound()`. */
  readonly value: Restored<T> | undefined;
  /** The ticket after a miss, or `undefined` after a hit. */
  readonly ticket: Ticket<T> | undefined;
}

/** The options of `cache.getOrTicket()`. The options for storing a value become the defaults of `ticket.set()`. */
export interface TicketOptions extends LoadOptions, OutcomeOptions {
  /**
   * How long this call waits for another caller that is loading the key, and how long other callers wait for this call's
   * ticket. The maximum is `'1m'`. Default: `'100ms'`.
   */
  readonly wait?: Duration;
}

/** One call of `getOrTicket`. */
export interface TicketRequest {
  readonly options: ResolvedLoadOptions;
  readonly lease: SharedLease;
  readonly groups: GroupNames;
  /** The loader that has made the call, if there is one. */
  readonly outer: NestedReads | undefined;
  /** True if the caller has not chosen a `wait`, and may not know that slow queries need a longer one. */
  readonly hasDefaultWait: boolean;
}

const DEFAULT_WAIT_MS = 100;
/** The longest load lease that a Nuthatch node grants. */
const MAX_TICKET_MS = 60_000;

export class Tickets {
  readonly #cache: LoadServices;

  constructor(cache: LoadServices) {
    this.#cache = cache;
  }

  /**
   * See `Cache.getOrTicket`. It never rejects.
   *
   * @param key The key that is passed to `report`.
   * @param deadlineMs See `KeyRead`.
   */
  async read(
    name: string,
    request: TicketRequest,
    report: OutcomeListener | undefined,
    key: string,
    deadlineMs?: number,
  ): Promise<ValueOrTicket> {
    const { codec, dispatcher, local, reporter, time, waiters } = this.#cache;
    const { options, lease, outer } = request;
    let giveUpMs: number | undefined;
    while (!dispatcher.isBypassed(name)) {
      const { sequence } = waiters;
      const sentMs = outer === undefined ? (local.near?.askedAt(name) ?? 0) : 0;
      let answer: Answer;
      let stored: ReturnType<typeof readAnswer>;
      try {
        const isFirst = giveUpMs === undefined;
        answer = await dispatcher.ask(name, lease, isFirst ? deadlineMs : undefined, isFirst);
        stored = answer.isThere ? readAnswer(codec, answer, options.schema) : undefined;
        if (answer.status === 'hit' && stored === undefined) {
          answer = await this.#reloadUnreadable(name, answer, request);
          stored = answer.isThere ? readAnswer(codec, answer, options.schema) : undefined;
        }
      } catch (error) {
        reporter.readError(name, error);
        break;
      }
      if (answer.status === 'hit' && stored !== undefined) {
        reporter.counts.hits++;
        if (outer === undefined) local.offerHit(name, stored, answer, sentMs, options);
        else outer.inherit(codec.prefix, options.tags, lineageOfHit(answer), name);
        report?.(giveUpMs === undefined ? 'hit' : 'wait', key);
        return { value: stored.forReader('exclusive'), ticket: undefined };
      }
      const stale = stored?.forReader('exclusive');
      const isGranted = answer.status === 'load' || answer.status === 'refresh';
      const mustWait = answer.status === 'wait' || answer.status === 'stale' || hasNoRoom(answer);
      if ((mustWait || !isGranted) && stored !== undefined && local.mayServeStale(name, answer.ms, options)) {
        reporter.counts.staleHits++;
        outer?.inherit(codec.prefix, options.tags, STALE, name);
        report?.('stale', key);
        return { value: stale, ticket: undefined };
      }
      const hasWaited = giveUpMs !== undefined;
      giveUpMs ??= time.now() + lease.shareMs;
      const leftMs = giveUpMs - time.now();
      if (!mustWait || leftMs <= 0) {
        reporter.counts.misses++;
        report?.('miss', key);
        const granted = isGranted ? { answer, hasWaited } : undefined;
        return { value: undefined, ticket: new LeaseTicket(this.#cache, name, request, granted, stale) };
      }
      reporter.counts.waits++;
      await waiters.sleep(name, sequence, Math.min(leftMs, answer.leaseMs) + SLACK_MS, time);
    }
    reporter.counts.around++;
    report?.('bypass', key);
    return { value: undefined, ticket: new LeaseTicket(this.#cache, name, request, undefined, undefined) };
  }

  /** Asks once for the ticket of a key. It waits for nobody, counts nothing, and never rejects. */
  async take(
    name: string,
    request: TicketRequest,
    mode: ReadMode = request.lease,
  ): Promise<Ticket | undefined> {
    const { dispatcher } = this.#cache;
    if (dispatcher.isBypassed(name) || transactionFor(request.options) !== undefined) return undefined;
    const answer = await dispatcher.ask(name, mode, undefined, false).catch(() => undefined);
    if (answer?.token === undefined) return undefined;
    return new LeaseTicket(this.#cache, name, request, { answer, hasWaited: false }, undefined);
  }

  /** See `AdapterApi.takeTicketToReplace`. */
  async takeToReplace(name: string, request: TicketRequest): Promise<Omit<Ticket, 'stale'> | undefined> {
    const { marks, deadlineMs } = this.#cache.dispatcher;
    const ticket = await this.take(name, request, 'early');
    if (ticket === undefined) return undefined;
    return {
      set: (value, options) => marks.write(name, 'delete', deadlineMs, () => ticket.set(value, options)),
      release: () => ticket.release(),
    };
  }

  #reloadUnreadable(name: string, answer: Answer, { lease, options }: TicketRequest): Promise<Answer> {
    const { dispatcher, unreadable } = this.#cache;
    const ask = (mode: ReadMode): Promise<Answer> => dispatcher.ask(name, mode);
    return unreadable.reload(name, answer, {
      ask,
      mode: lease,
      schema: options.schema,
      maxPauseMs: lease.shareMs,
    });
  }
}

/**
 * Validates the options of `getOrTicket`.
 *
 * @throws {ClientOptionsError} If any option is invalid.
 */
export function ticketRequest(
  given: TicketOptions | undefined,
  defaults: ResolvedLoadOptions,
  groups: GroupNames,
  outer: NestedReads | undefined,
): TicketRequest {
  const options = resolveLoadOptions(given, defaults, groups, 'ticket');
  const { wait = DEFAULT_WAIT_MS } = given ?? {};
  const problems: string[] = [];
  const shareMs = Math.ceil(checkDuration('wait', wait, 0, MAX_TICKET_MS, problems));
  throwProblems(problems);
  const leaseMs = Math.ceil(Math.min(options.hardTimeoutMs, MAX_TICKET_MS));
  const lease = { leaseMs, shareMs, isNested: outer !== undefined };
  return { options, lease, groups, outer, hasDefaultWait: given?.wait === undefined };
}

interface Grant {
  /** The answer that granted the load lease. */
  readonly answer: Answer;
  /** True if the call has waited for another ticket or load, and no value arrived. */
  readonly hasWaited: boolean;
}

class LeaseTicket implements Ticket {
  readonly stale: unknown;
  readonly #cache: LoadServices;
  readonly #name: string;
  readonly #request: TicketRequest;
  readonly #missedMs: number;
  /** This is undefined if the ticket is void or has been used. */
  #granted: (Grant & { readonly lease: LoadLease }) | undefined;

  constructor(
    cache: LoadServices,
    name: string,
    request: TicketRequest,
    grant: Grant | undefined,
    stale: unknown,
  ) {
    this.stale = stale;
    this.#cache = cache;
    this.#name = name;
    this.#request = request;
    this.#missedMs = cache.time.now();
    request.outer?.recordMiss(cache.codec.prefix, name, request.options.tags);
    const lease = grant && cache.leases.acceptForTicket(name, grant.answer);
    this.#granted = grant && lease && { ...grant, lease };
  }

  set(value: unknown, options?: LoadOptions): Promise<boolean> {
    const { reporter } = this.#cache;
    try {
      return this.#fill(value, resolveLoadOptions(options, this.#request.options, this.#request.groups));
    } catch (error) {
      this.release();
      reporter.rejection('fill', reporter.keyOf(this.#name), error);
      return reporter.mayGoUnawaited(Promise.reject(error));
    }
  }

  release(): void {
    if (!this.#cache.dispatcher.isBypassed(this.#name)) void this.#granted?.lease.release();
    this.#granted = undefined;
  }

  get #ageMs(): number {
    return this.#cache.time.now() - this.#missedMs;
  }

  #fill(value: unknown, options: ResolvedLoadOptions): Promise<boolean> {
    const { codec, dispatcher, fills, reporter } = this.#cache;
    this.#request.outer?.recordWrite(codec.prefix, this.#name, options.tags);
    checkSchema(codec, reporter.keyOf(this.#name), value, options.schema);
    const granted = this.#granted;
    const problem = granted === undefined ? undefined : this.#problemWith(options);
    if (problem !== undefined) reporter.cacheError('fill', reporter.keyOf(this.#name), problem);
    const isEmpty =
      value === undefined ||
      options.ttlMs === 0 ||
      isInAbandonedLoader() ||
      transactionFor(options) !== undefined;
    if (granted === undefined || problem !== undefined || isEmpty || dispatcher.isBypassed(this.#name)) {
      this.release();
      return Promise.resolve(false);
    }
    this.#granted = undefined;
    if (granted.hasWaited) this.#warnIfSlow();
    // Unlike the fill of a load, this one is a call of the application, so it comes after earlier increments too.
    dispatcher.sendWaitingWrites(this.#name);
    const loaded = { value, isAbsent: false, ttlMs: options.ttlMs, loadMs: this.#ageMs, tags: options.tags };
    return fills.fill({ key: this.#name, request: { options } }, granted.lease, loaded, granted.answer)
      .accepted;
  }

  /** If a query takes longer than `wait`, the wait for the other caller was bound to fail, and both have run the query. */
  #warnIfSlow(): void {
    if (!this.#request.hasDefaultWait || this.#ageMs <= DEFAULT_WAIT_MS) return;
    const key = this.#cache.reporter.keyOf(this.#name);
    const message = `Several callers have queried '${key}' at once, because the query took ${Math.round(this.#ageMs)} ms, and callers wait only ${DEFAULT_WAIT_MS} ms for a ticket. Pass a longer wait to getOrTicket, or use getOrLoad. With Keyv and cache-manager, use createCacheManager.`;
    warnOnce({ code: 'SLOW_TICKET', message });
  }

  #problemWith({ tags }: ResolvedLoadOptions): ClientError | undefined {
    const { leaseMs } = this.#request.lease;
    if (this.#ageMs > leaseMs) {
      const key = this.#cache.reporter.keyOf(this.#name);
      const message = `The value of '${key}' is not stored, because its ticket expired after ${leaseMs} ms. A ticket lasts for hardTimeout, up to a minute.`;
      return new ClientError('LOAD_TIMEOUT', message);
    }
    const problems: string[] = [];
    this.#cache.codec.tagRoom.check(tags, problems);
    return problems.length === 0 ? undefined : new ClientOptionsError(problems);
  }
}
