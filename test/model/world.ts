/** The caches of one sequence of commands, and the record of what they did. */
import assert from 'node:assert/strict';
import { AsyncLocalStorage } from 'node:async_hooks';
import { inspect } from 'node:util';
import { z } from 'zod';
import {
  type Cache,
  type CacheEvents,
  type CacheOptions,
  ClientError,
  createCache,
  type Outcome,
  ReplyFailure,
  registerClass,
  type TracedRead,
} from '#layers/client';
import { isOutOfMemory } from '#layers/engines';
import { eventually, succeeds } from '../harness/eventually.js';
import { countConfirmedHits } from './confirmed-hits.js';
import { type ModelEngine, OVERSIZED_BYTES } from './engines.js';
import type { Query } from './excuses.js';
import { checkHistory, type Operation } from './history.js';
import type { Entry, Value } from './key-model.js';
import {
  KEYS,
  nearMayLag,
  nearModes,
  PARTS,
  type Setup,
  SMALL_LIMITS,
  type Storing,
  serializers,
  setupOfCall,
} from './options.js';

const HOUR = '1h';
/**
 * One attempt to invalidate gives up after about a second. On a busy machine, a write pause can last longer than that.
 * The cache then reports a failure and retries, as it does when a connection is dropped.
 */
const LONG_PAUSE_MS = 900;
const PADDING = 'x'.repeat(OVERSIZED_BYTES);

const anyValue = z.union([z.number(), z.object({ id: z.number() })]);

/** The call in whose async context the code is running. */
export const currentCall = new AsyncLocalStorage<Call>();

/** One call of a method. */
export interface Call {
  readonly cache: number;
  readonly start: number;
  end: number;
  readonly startMs: number;
  /** The cache has reported a failure during the call, or was retrying an invalidation. */
  isTroubled: boolean;
  /** The same, including the time after the call in which a load stores its value. */
  isTroubledLater: boolean;
  /** The keys that it may change. */
  readonly changes: readonly string[];
  /** The outcomes that `onOutcome` has received, by the key as the whole cache names it. */
  readonly outcomes: Map<string, Outcome[]>;
  readonly onOutcome: (outcome: Outcome, key: string) => void;
}

/** A call that may have taken the load lease of a key. Others wait for it until `end` or `untilMs`, whichever is first. */
export interface LeaseRequest {
  readonly call: Call;
  readonly key: string;
  end: number;
  untilMs: number;
}

/** A cache or one of its parts. */
export interface View {
  readonly index: number;
  readonly cache: Cache<unknown, number>;
  readonly part: string;
  /** The tags that the cache and its parts add to each value. */
  readonly tags: readonly string[];
  readonly setup: Setup['caches'][number];
  /** Whether the view has a schema that rejects integers. */
  readonly rejectsIntegers?: boolean;
}

class Box {
  readonly content: unknown;

  constructor(content: unknown) {
    this.content = content;
  }
}

class RegisteredBox extends Box {}
registerClass('box', RegisteredBox);

export class World {
  readonly engine: ModelEngine;
  readonly setup: Setup;
  readonly caches: Cache[] = [];
  readonly histories = new Map<string, Operation[]>(KEYS.map((key) => [key, []]));
  readonly errors: CacheEvents['cacheError'][] = [];
  /** The keys whose loader has thrown an error that other callers may get. */
  readonly failedKeys = new Set<string>();
  /** The runs of all loaders, in order. `hasValue` is false if the run found nothing that could be stored. */
  readonly loaderRuns: { readonly query: Query; readonly hasValue: boolean }[] = [];
  /** The loaders of forced calls that have returned a result. */
  readonly forcedLoads: { readonly call: Call; readonly key: string }[] = [];
  readonly shortLivedValues = new Set<Value | undefined>();
  readonly leaseRequests: LeaseRequest[] = [];
  /** Each function uses or releases a ticket that an earlier command has kept. */
  readonly keptTickets: ((use: 'set' | 'release') => Promise<void>)[] = [];
  /** The tables of the server that another application has filled. */
  readonly crowded = new Set<'tickets' | 'tag changes'>();
  /** What the other region must have been told to delete, and to expire. */
  readonly invalidated = { keys: new Set<string>(), tags: new Set<string>() };
  /**
   * Whether a connection was dropped, a server was full, or a write pause was very long. Only then may operations fail.
   */
  isDisturbed = false;
  #resizeEndMs = Number.NEGATIVE_INFINITY;
  /** Whether Redis has been refusing writes. It then deletes a value instead of rewriting its header. */
  wasFull = false;
  /** How often tags were invalidated. */
  tagChanges = 0;
  readonly tagInvalidations: { readonly call: Call; readonly tag: string }[] = [];
  readonly #regionUrl: string;
  readonly #calls: Call[] = [];
  readonly #running = new Set<Promise<void>>();
  /** Operations that take effect in the background, at the latest when the caches have settled. */
  readonly #unsettled: { end: number }[] = [];
  readonly #closings: { readonly cache: number; readonly at: number }[] = [];
  #otherApplication: Cache | undefined;
  readonly #resizes: { readonly start: number; end: number }[] = [];
  #resizing: Promise<void> | undefined;
  readonly #problems: unknown[] = [];
  readonly #checks: (() => void)[] = [];
  #ticks = 0;
  #ids = 0;
  #settledAt = 0;

  constructor(engine: ModelEngine, setup: Setup, regionUrl: string) {
    this.engine = engine;
    this.setup = setup;
    this.#regionUrl = regionUrl;
  }

  async open(index: number): Promise<void> {
    const { prefix, serializer, hasKeyPrefix, hasRegion, caches } = this.setup;
    const own = caches[index];
    const near = this.engine.usesExistingClient ? undefined : nearModes[own.near];
    const options: CacheOptions = {
      ...this.engine.storage(index, hasKeyPrefix, prefix).options,
      prefix,
      serializer: serializers[serializer],
      tags: own.tags[0],
      ttl: HOUR,
      staleWhileRevalidate: own.staleWhileRevalidate ? HOUR : 0,
      staleIfError: own.staleIfError ? HOUR : 0,
      ...(own.errorTtl !== undefined && { errorTtl: own.errorTtl }),
      unsharedErrors: (error: unknown) => (error as Error).message.startsWith('unshared'),
      allowPending: own.allowPending,
      deadline: '10s',
      invalidationDeadline: '30s',
      connection: { maxSilenceMs: 30_000, ...(own.hasSmallLimits && SMALL_LIMITS) },
      ...(near !== undefined && { near }),
      ...(hasRegion && { alsoInvalidate: [{ url: this.#regionUrl, databaseLag: 0 }] }),
    };
    const cache = createCache(options);
    cache.on('cacheError', (event) => {
      this.errors.push(event);
      if (isExpected(event)) return;
      for (const call of this.#calls) {
        if (call.cache !== index || call.end < this.#settledAt) continue;
        call.isTroubledLater = true;
        if (call.end !== Number.POSITIVE_INFINITY) continue;
        call.isTroubled = true;
        if (this.wasResizing(call) && performance.now() - call.startMs > LONG_PAUSE_MS)
          this.isDisturbed = true;
      }
    });
    this.caches[index] = cache;
    await eventually(() => succeeds(cache.ready()), 'the cache is ready');
  }

  /** Closes a cache, and opens a new one in its place. */
  async reopen(index: number): Promise<void> {
    const closed = this.caches[index];
    this.#closings.push({ cache: index, at: this.tick() });
    await (index === 0 ? closed.close() : closed[Symbol.asyncDispose]());
    assert.equal(closed.isClosed, true);
    countConfirmedHits(this.engine, closed);
    await this.open(index);
  }

  wasClosed(index: number, { start, end }: Pick<Call, 'start' | 'end'>): boolean {
    return this.#closings.some(({ cache, at }) => cache === index && start < at && at < end);
  }

  /** A cache on the same servers that shares no keys with the others. */
  async otherApplication(): Promise<Cache> {
    const { options } = this.engine.storage(1, false);
    this.#otherApplication ??= createCache({ ...options, prefix: 'other:', deadline: '30s', near: false });
    const cache = this.#otherApplication;
    cache.on('cacheError', () => {});
    await eventually(() => succeeds(cache.ready()), 'the other application is ready');
    return cache;
  }

  /** The cache, or its part at this depth if all keys are within that part. */
  view(index: number, depth: number, keys: readonly string[] = []): View {
    const setup = this.setup.caches[index];
    let view: View = { index, cache: this.caches[index], part: '', tags: setup.tags[0], setup };
    for (let at = 1; at <= depth && keys.every((key) => key.startsWith(PARTS[at])); at++) {
      const tags = setup.tags[at];
      const cache = view.cache.part<unknown>(PARTS[at].slice(view.part.length), {
        ...(tags.length > 0 && { tags }),
        ...(setup.hasTypedParts && at === 1 && { name: 'typed', schema: anyValue }),
      });
      view = { ...view, cache, part: PARTS[at], tags: [...view.tags, ...tags] };
    }
    return view;
  }

  /** Whether the near-cache hits of a cache may miss recent changes by the others. */
  mayLag(cache: number): boolean {
    return nearMayLag(this.engine, this.setup.caches[cache].near);
  }

  isDenied(cache: number, method: string): boolean {
    return cache === 2 && this.engine.denied?.includes(method) === true;
  }

  /** Whether a command that was not awaited is still running. */
  get isBusy(): boolean {
    return this.#running.size > 0;
  }

  tick(): number {
    return ++this.#ticks;
  }

  /** Makes a call, and notes when it began and ended. Its error is returned, not thrown. */
  async call<T>(
    { index, cache, part }: View,
    changes: readonly string[],
    run: (call: Call) => Promise<T>,
  ): Promise<{ call: Call; result?: T; error?: unknown }> {
    const isTroubled = cache.stats().pendingInvalidations > 0;
    const [start, end] = [this.tick(), Number.POSITIVE_INFINITY];
    const startMs = performance.now();
    const call: Call = {
      cache: index,
      start,
      end,
      startMs,
      isTroubled,
      isTroubledLater: isTroubled,
      changes,
      outcomes: new Map(),
      onOutcome: (outcome, key) =>
        call.outcomes.set(part + key, [...(call.outcomes.get(part + key) ?? []), outcome]),
    };
    this.#calls.push(call);
    const outcome = await currentCall.run(call, run, call).then(
      (result) => ({ result }),
      (error) => ({ error }),
    );
    call.end = this.tick();
    return { call, ...outcome };
  }

  isContended(call: Call, key: string): boolean {
    return this.rivalsOf(call, key).length > 0;
  }

  /** The other calls that may change the key, and were in progress at the same time. */
  rivalsOf(call: Call, key: string): Call[] {
    return this.#calls.filter(
      (other) =>
        other !== call && other.changes.includes(key) && other.start < call.end && call.start < other.end,
    );
  }

  record(key: string, operation: Operation): void {
    this.histories.get(key)?.push(operation);
    if (operation.end === Number.POSITIVE_INFINITY) this.endsWhenSettled(operation);
  }

  /** Sets the `end` of something that continues in the background as soon as the caches have settled. */
  endsWhenSettled<T extends { end: number }>(span: T): T {
    this.#unsettled.push(span);
    return span;
  }

  /** A value that no other call stores: as the model has it, and as the cache gets it. */
  newValue({ kind }: Storing): { id: number; value: Value; real: unknown } {
    const id = ++this.#ids;
    if (kind === 'integer') return { id, value: 1_000 * id, real: 1_000 * id };
    return {
      id,
      value: `#${id}`,
      real: { id, seenBy: [], ...this.#typedPartOf(id), ...(kind === 'oversized' && { PADDING }) },
    };
  }

  /** Some values also have a part that JSON would change, if the serializer can restore it. */
  #typedPartOf(id: number): { typed?: unknown } {
    const { serializer } = this.setup;
    if (serializer === 'json' || id % 3 === 0) return {};
    const typed = new Map([[BigInt(id), new Date(id)]]);
    return {
      typed:
        serializer === 'structured' && id % 3 === 2 ? new (id % 2 === 0 ? Box : RegisteredBox)(typed) : typed,
    };
  }

  /** Undefined if the value is too large to be stored, or has a `ttl` of 0 and no grace period. */
  entryOf(view: View, value: Value, storing: Storing, loaderTags: readonly string[] = []): Entry | undefined {
    if (storing.kind === 'oversized' && value !== 'not found') return undefined;
    const { staleWhileRevalidate, staleIfError } = setupOfCall(view.setup, storing);
    const hasStaleWindow = staleWhileRevalidate || staleIfError;
    if (storing.zeroTtl !== undefined && !hasStaleWindow) return undefined;
    // Servers keep a new value fresh for at least 1 ms.
    const isShortLived = storing.isShortLived || storing.zeroTtl !== undefined;
    if (isShortLived) this.shortLivedValues.add(value);
    return {
      value,
      tags: [...new Set([...view.tags, ...storing.tags, ...loaderTags])].sort(),
      isShortLived,
      hasStaleWindow,
      isStale: false,
    };
  }

  /** The model's form of a value that a read has returned. It changes the value, which no other reader may notice. */
  received(real: unknown): Value | undefined {
    if (real === undefined || typeof real === 'number') return real;
    const { id, seenBy, typed } = real as { id: number; seenBy: string[]; typed?: unknown };
    assert.deepEqual(seenBy, [], `a read returned ${inspect(real).slice(0, 100)}`);
    assert.deepEqual(typed, this.#typedPartOf(id).typed);
    const mayBeFrozen = this.setup.caches.some(({ near }) => near === 'frozen');
    if (!(mayBeFrozen && Object.isFrozen(seenBy))) (seenBy as string[]).push('an earlier reader');
    return `#${id}`;
  }

  /** Notes a problem unless a traced read has counted one outcome for each of its keys. */
  checkTrace({ operation, keys, outcomes }: TracedRead): void {
    if (Object.values(outcomes).reduce((sum, count) => sum + count) !== keys.length)
      this.#problems.push(
        new Error(`${operation} of ${keys.length} keys was traced as ${JSON.stringify(outcomes)}`),
      );
  }

  /** Fails the sequence unless a condition holds. Code that the cache calls cannot throw, because the cache may catch that. */
  expect(holds: boolean, message: string): void {
    if (!holds) this.#problems.push(new assert.AssertionError({ message }));
  }

  /** Lets a command continue while later ones run. */
  leaveRunning(command: Promise<void>): void {
    const running = command
      .catch((error) => void this.#problems.push(error))
      .finally(() => this.#running.delete(running));
    this.#running.add(running);
  }

  /** Lets a resize continue while later commands run. Unlike a call, it is not awaited by `settle`. */
  leaveResizing(resize: Promise<void>): void {
    const span = { start: this.tick(), end: Number.POSITIVE_INFINITY };
    this.#resizes.push(span);
    this.#resizing = resize
      .catch((error) => void this.#problems.push(error))
      .finally(() => {
        span.end = this.tick();
        this.#resizing = undefined;
        this.#resizeEndMs = performance.now();
      });
  }

  get isResizing(): boolean {
    return this.#resizing !== undefined;
  }

  /** Whether slots may have moved within the last `ms` milliseconds. */
  wasResizingWithin(ms: number): boolean {
    return this.isResizing || performance.now() - this.#resizeEndMs < ms;
  }

  /** Whether slots may have moved between these two ticks. */
  wasResizing({ start, end }: Pick<Call, 'start' | 'end'>): boolean {
    return this.#resizes.some((resize) => resize.start < end && start < resize.end);
  }

  async finishResize(): Promise<void> {
    await this.#resizing;
  }

  /** Waits for all calls, and for the work that the caches do in the background. */
  async settle(): Promise<void> {
    await Promise.all(this.#running);
    for (const cache of this.caches) {
      await cache.settled();
      await eventually(() => cache.stats().pendingInvalidations === 0, 'no invalidation is pending');
    }
    this.#settledAt = this.tick();
    for (const operation of this.#unsettled.splice(0)) operation.end = this.#settledAt;
    if (this.#problems.length > 0) throw this.#problems[0];
  }

  /** Adds a check that runs after the last command. */
  checkLater(check: () => void): void {
    this.#checks.push(check);
  }

  /** Throws if the caches did something that the model does not allow. */
  check(): void {
    const [unexpected] = this.isDisturbed ? [] : this.errors.filter((event) => !isExpected(event));
    assert.ok(
      !unexpected,
      `${unexpected?.operation} failed on a healthy server: ${unexpected?.error.message}`,
    );
    for (const check of this.#checks) check();
    for (const [key, operations] of this.histories) {
      const report = checkHistory(operations);
      assert.ok(
        report === undefined,
        `The history of the key ${JSON.stringify(key)} is impossible.\n${report}`,
      );
    }
  }

  async close(): Promise<void> {
    await this.finishResize();
    await this.engine.makeRoom();
    await Promise.all(this.#running);
    await Promise.all([...this.caches, this.#otherApplication].map((cache) => cache?.close()));
    for (const cache of this.caches) countConfirmedHits(this.engine, cache);
  }
}

/** These failures are caused by the call itself, and the commands check them. */
function isExpected({ operation, error }: CacheEvents['cacheError']): boolean {
  if (!(error instanceof ClientError)) return false;
  if (isDenial(error)) return operation !== 'read' && operation !== 'fill';
  if (error instanceof ReplyFailure && error.replyCode === 'WRONGTYPE') return operation === 'read';
  if (error.code === 'ARGUMENT') return operation === 'clear';
  if (error.code === 'OPTIONS') return operation === 'fill' && error.message.includes('tags');
  if (error.code === 'VALUE') return operation === 'read' && error.message.includes('the schema rejects it');
  // A node that refuses writes has no room for a value of any size.
  if (error.code === 'TOO_LARGE') return !isOutOfMemory(error.cause);
  return operation === 'increment' && isNotAnInteger(error);
}

export function isDenial(error: unknown): boolean {
  return error instanceof ReplyFailure && error.replyCode === 'NOPERM';
}

export function isNotAnInteger(error: unknown): boolean {
  return error instanceof ClientError && error.code === 'REPLY' && error.message.includes('not an integer');
}
