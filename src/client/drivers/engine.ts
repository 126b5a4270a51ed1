/**
 * The interface between a cache and its storage: a Nuthatch node or cluster, a Redis or Valkey server, or memory.
 *
 * An engine may have several nodes, numbered from 0. Answers and reports name the node, since the near cache needs it.
 *
 * All engines guarantee, and one test suite checks:
 * - Of all readers of a missing or stale key, one gets the lease. Its fill is accepted only if the key was neither
 *   deleted nor written since; expiry and eviction do not count. See docs/protocol.md.
 * - Readers that were answered `wait` or `stale` are woken when that load has ended, or when its lease expires.
 * - Times are those of the server; only durations are sent.
 * - Calls settle within their deadline, with a ClientError if they fail. Only reads are repeated if they may have been
 *   executed. Leases that are granted too late are given back.
 */

import { ClientError, ReplyFailure } from '../errors.js';
import type { PendingTags } from '../invalidate/pending-tags.pure.js';
import type { InvalidationKind } from '../invalidate/retry-queue.pure.js';
import type { Serializer } from '../values/serializer.js';
import type { Answer } from './answer.js';

export type { Answer, AnswerStatus } from './answer.js';

/** Converts the outcome of a read to the result of its promise, which saves a second promise. */
export interface ReadHandler<R> {
  /** Called in the order of the stream, before later pushes are handled. What it throws goes to `failed`. */
  onAnswer(answer: Answer): R | Promise<R>;
  /** Called later. What it throws rejects the promise. */
  onError(error: unknown): R | Promise<R>;
}

export const returnAnswer: ReadHandler<Answer> = {
  onAnswer: (answer) => answer,
  onError: (error) => {
    throw error;
  },
};

/** For answers that do not come from a stream. */
export function handleRead<R>(promise: Promise<Answer>, reading: ReadHandler<R>): Promise<R> {
  return promise.then((answer) => reading.onAnswer(answer)).catch((error) => reading.onError(error));
}

export interface Payload {
  readonly data: string | Uint8Array;
  readonly ttlMs: number;
  /** Ms until it becomes stale, at most `ttlMs`. */
  readonly freshMs: number;
  readonly loadMs: number;
  /** Whether the entry records that nothing was found. */
  readonly isAbsent: boolean;
  /** As `tagName` makes them. */
  readonly tags?: readonly string[] | undefined;
}

export interface CounterOptions {
  /** The tags of a new counter, as `tagName` makes them. */
  readonly tags?: readonly string[] | undefined;
  /** The serializer does not store integers as decimal digits, so values that a cache has stored are refused. */
  readonly isEncoded?: boolean;
  /** The exception: if the key has this value, it counts as this integer. */
  readonly decoded?: { readonly data: string | Uint8Array; readonly value: number } | undefined;
}

/** For early refreshes, in ms. Nobody awaits them, so their process may be frozen meanwhile. Renewals are longer. */
export const EARLY_LEASE_MS = 1_000;

/** The ticket of an answer that must not be kept near, since changes of its key are not reported. */
export const UNTRACKED = -1;

export type ReadMode =
  /** Ask for the lease if there is no fresh value. */
  | 'lease'
  /** Ask for the lease even if there is one, for at most `EARLY_LEASE_MS`. */
  | 'early'
  /** Do not ask for a lease. */
  | 'look'
  /** As `look`, for a hot key on a replica of a Nuthatch cluster. Only a hit without `staleMs` is current. */
  | 'copy';

/** What an engine reports to the cache. All methods are called synchronously, in the order of the stream of answers. */
export interface EngineListener {
  /** The load that a reader waits for has ended. */
  onLoadFinished(key: string): void;
  /** Another client has changed the key, or (undefined) any key of the node may have changed. Only with `tracks`. */
  onInvalidated(key: string | undefined, node: number): void;
  /** Invalidations of this node may have been lost: keep nothing of it near until `sound`. Only with `tracks`. */
  onUntrusted(node: number): void;
  /**
   * All changes on this node before `sinceMs`, on the engine's clock, were reported. Only with `tracks`. `leasedUntilMs`:
   * the node waits for this process with deletes until then, on the `leaseClock`, and near values may not be served
   * later. Undefined: it grants no read leases.
   */
  onTrusted(sinceMs: number, node: number, leasedUntilMs?: number): void;
  /**
   * Whether the node grants read leases to those who want to keep a value. Only without `tracks`, and with `isKeptNear`.
   */
  onReadLeasesOffered?(isOffered: boolean, node: number): void;
  /** The server does not report changes. Nothing of it is kept near until the next connection. Only with `tracks`. */
  onTrackingRefused?(error: ClientError, node: number): void;
  /** The reads or the writes of this key keep a server busy. `server`: HOST:PORT. */
  onBusyKey?(key: string, by: 'reads' | 'writes', server: string): void;
  /** Called when an answer is read. */
  drawTicket(node: number): number;
  /** The near reads of at most `most` keys of this node since the last call. The most read first. */
  takeNearReads?(node: number, most: number): readonly [key: string, reads: number][];
  /** Calls can go to this engine from now on, instead of the one that reports it. It is not to be closed. */
  redirected?(engine: Engine): void;
  /**
   * Nodes with this home (see `homeOf`) can be reached (undefined), or not. Called for each attempt. `server`:
   * HOST:PORT; undefined: all with this home.
   */
  onReachability(problem: Error | undefined, home: number, server?: string): void;
  /** A server has accepted a connection, which is not ready yet. */
  onSocketConnected?(): void;
}

const ignore = (): void => {};

/** Ignores all reports. */
export const silentListener: EngineListener = Object.freeze({
  onLoadFinished: ignore,
  onInvalidated: ignore,
  onUntrusted: ignore,
  onTrusted: ignore,
  drawTicket: () => 0,
  onReachability: ignore,
});

/** For an engine within another one, which handles `reachable` itself. */
export function forwardingListener(
  host: EngineListener,
  reachable: EngineListener['onReachability'],
): EngineListener {
  return {
    onLoadFinished: (key) => host.onLoadFinished(key),
    onInvalidated: (key, node) => host.onInvalidated(key, node),
    onUntrusted: (node) => host.onUntrusted(node),
    onTrusted: (sinceMs, node, leasedUntilMs) => host.onTrusted(sinceMs, node, leasedUntilMs),
    onReadLeasesOffered: (isOffered, node) => host.onReadLeasesOffered?.(isOffered, node),
    onTrackingRefused: (error, node) => host.onTrackingRefused?.(error, node),
    onBusyKey: (key, by, server) => host.onBusyKey?.(key, by, server),
    drawTicket: (node) => host.drawTicket(node),
    takeNearReads: (node, most) => host.takeNearReads?.(node, most) ?? [],
    onSocketConnected: () => host.onSocketConnected?.(),
    onReachability: reachable,
  };
}

/** Nodes are given as HOST:PORT. */
export interface KeyPlace {
  readonly slot: number;
  readonly shard: number;
  readonly epoch: number;
  /** Undefined while the shard has no primary. */
  readonly primary: string | undefined;
  /** In the order in which a read would try them. */
  readonly readers: readonly string[];
}

/** Counts are since the start. */
export interface ClusterStats {
  /** Empty for Redis and Valkey. */
  readonly clusterId: string;
  /** For Redis and Valkey: how many topologies this client has read. */
  readonly version: number;
  readonly shards: number;
  /** HOST:PORT of each node with data. */
  readonly nodes: readonly string[];
  readonly away: readonly string[];
  /** Topologies after the first. */
  readonly changes: number;
  readonly redirections: number;
  /** Hits that were not read from a primary with a write lease. */
  readonly unleasedHits: number;
  /** For how many ms the oldest of these may have lacked acknowledged changes. Infinity: unknown, as for replicas of Redis. */
  readonly largestStaleMs: number;
}

export interface EngineCluster {
  stats(): ClusterStats | undefined;
  placeOf(key: string): KeyPlace | undefined;
}

export interface Engine {
  /** For messages, such as "nuthatch 0.1.0 at 127.0.0.1:6379". */
  readonly description: string;
  readonly cluster?: EngineCluster | undefined;
  nodeOf(key: string): number;
  /** Identifies the key's pending invalidations. Unlike `nodeOf` it never changes, even if the key moves. */
  homeOf(key: string): number;
  /** Resolves when the first call can be made. Rejects if that is not possible in time. */
  ready(): Promise<void>;

  read<R>(key: string, mode: ReadMode, deadlineMs: number, reading: ReadHandler<R>): Promise<R>;
  /** Stores a loaded value. Resolves to false if the key was invalidated meanwhile. */
  fill(key: string, token: string, payload: Payload, deadlineMs: number): Promise<boolean>;
  /** Gives a lease back. Those who ask within `errorMs` get the `error`. Resolves to whether it was valid. */
  fail(key: string, token: string, error: string, errorMs: number, deadlineMs: number): Promise<boolean>;
  /** Resolves to false if the lease is void. */
  renew(key: string, token: string, deadlineMs: number): Promise<boolean>;

  /** Also voids leases of the key. */
  put(key: string, payload: Payload, deadlineMs: number): Promise<void>;
  /** Resolves to whether there was an entry. */
  remove(key: string, deadlineMs: number): Promise<boolean>;
  /** Makes the entry stale. Resolves to whether there was one. */
  markStale?(key: string, deadlineMs: number): Promise<boolean>;
  /**
   * @deprecated The earlier name of `markStale`. All engines need it, and the cache calls it: subclasses that were
   * written for the first release override only this method.
   */
  soften(key: string, deadlineMs: number): Promise<boolean>;
  /** Deletes a key, and takes the lease for a write-through. Undefined: there is none; write, but do not fill. */
  beginWrite(key: string, deadlineMs: number): Promise<string | undefined>;
  /** Also voids leases. Resolves to the number of deleted entries. The deadline applies to each page of the scan. */
  clear(prefix: string, deadlineMs: number): Promise<number>;

  /**
   * Deletes or expires all values with a tag, and refuses the fills of loads under way that name it. Rejects if one of
   * several nodes has not done it. Not all servers have tags.
   */
  invalidateTag?(tag: string, kind: InvalidationKind, deadlineMs: number): Promise<void>;

  /**
   * Adds to the integer in a key, and resolves to the sum. A missing or stale key counts as 0. `ttlMs`: for a key that
   * has no lifetime yet. Rejects with the reply of the server if the value is not an integer.
   */
  increment?(
    key: string,
    by: number,
    ttlMs: number,
    deadlineMs: number,
    options?: CounterOptions,
  ): Promise<number>;

  /** Rejects calls under way. */
  close(): void;
}

export function invalidateTag(
  engine: Engine,
  tag: string,
  kind: InvalidationKind,
  deadlineMs: number,
): Promise<void> {
  return engine.invalidateTag?.(tag, kind, deadlineMs) ?? Promise.reject(withoutTags(engine));
}

export function withoutTags({ description }: Pick<Engine, 'description'>): ClientError {
  return new ClientError(
    'UNSUPPORTED_SERVER',
    `${description} has no tags; use a Nuthatch server, or no tags`,
  );
}

export function increment(
  engine: Engine,
  key: string,
  by: number,
  ttlMs: number,
  deadlineMs: number,
  options?: CounterOptions,
): Promise<number> {
  const message = `${engine.description} has no counters`;
  return (
    engine.increment?.(key, by, ttlMs, deadlineMs, options) ??
    Promise.reject(new ClientError('UNSUPPORTED_SERVER', message))
  );
}

export const NOT_AN_INTEGER = 'ERR value is not an integer or out of range';

export function isNotAnInteger(error: unknown): boolean {
  return error instanceof ReplyFailure && error.reply.includes(NOT_AN_INTEGER);
}

/** The error of a read that might return a value whose tag this process has failed to invalidate. */
export function tagIsPending(): ClientError {
  const message = 'The value may have a tag whose invalidation the server has not acknowledged yet.';
  return new ClientError('INVALIDATION_PENDING', message);
}

export function markStale(engine: Engine, key: string, deadlineMs: number): Promise<boolean> {
  return engine.soften(key, deadlineMs);
}

export interface EngineOptions {
  readonly serializer: Serializer;
  /** Duration of a load lease that is not renewed. */
  readonly leaseMs: number;
  /** Whether to report changes of keys that were read or filled, except those by this engine. */
  readonly tracks: boolean;
  /**
   * Whether the value of a key would be kept near now. An engine can then report only changes of keys for which this was
   * true when they were read, and answer other reads as `UNTRACKED`. Without `tracks`, it reports them only if the server
   * has read leases. Default: all keys.
   */
  readonly isKeptNear?: ((key: string) => boolean) | undefined;
  /** Reads that may concern one of these tags are rejected with INVALIDATION_PENDING. Default: none. */
  readonly pendingTags?: PendingTags | undefined;
  readonly node?: number;
}

/** Whether the cache may keep values of this engine near. */
export function mayUseNearCache({
  tracks,
  isKeptNear,
}: Pick<EngineOptions, 'tracks' | 'isKeptNear'>): boolean {
  return tracks || isKeptNear !== undefined;
}
