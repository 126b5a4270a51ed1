/** What a cache and its parts share: the engine, the near cache, loads, invalidations, events and counters. */
import { Random } from '../base/index.js';
import { Backpressure } from './batch/backpressure.js';
import { BatchWindows } from './batch/batch-windows.js';
import { type CacheContext, forget, forgetWhere } from './cache-context.js';
import type { ResolvedLoadOptions } from './call-options.js';
import type { Engine, EngineListener, EngineOptions } from './drivers/engine.js';
import { Events } from './events.js';
import { InvalidateEvent } from './invalidate/invalidate-event.js';
import { Invalidator } from './invalidate/invalidator.js';
import { PendingTags } from './invalidate/pending-tags.pure.js';
import type { RegionStorage } from './invalidate/region.js';
import { startRegions } from './invalidate/region-set.js';
import { keyOf } from './key-names.js';
import { LimitSharing } from './limit/limit-sharing.js';
import { LoaderGroup } from './limit/loader-group.js';
import { GetOrLoad } from './load/get-or-load.js';
import { LoadWaiters } from './load/load-waiters.js';
import { OngoingWork } from './load/ongoing-work.js';
import { leasesGivenBack } from './load/settle.js';
import { SharedErrors } from './load/shared-errors.js';
import { SingleFlight } from './load/single-flight.pure.js';
import { UnstoredValues } from './load/unstored-values.pure.js';
import { HotKeyTracker } from './near/hot-key-tracker.js';
import { NearValues } from './near/near-values.js';
import type { ResolvedBehavior } from './options.js';
import { noteCacheError } from './report-errors.js';
import type { FeedSources } from './routing/feed-sources.js';
import { UnreachableNodes, warnUnreachable } from './routing/unreachable-nodes.js';
import { CacheCounts } from './stats.js';
import type { TimeSource } from './time.js';
import { asStored, CacheSerializer, jsonSerializer } from './values/serializer.js';
import { ValueLosses } from './values/value-losses.js';
import { WriteOrder } from './write/write-order.js';
import { Writer } from './write/writer.js';

export class CacheCore {
  readonly context: CacheContext;
  /** The defaults of calls, except for those of a part. */
  readonly defaults: ResolvedLoadOptions;
  readonly reader: GetOrLoad;
  readonly invalidator: Invalidator;
  readonly writer: Writer;
  readonly #groupShares: LimitSharing;
  readonly #invalidateFeed: InvalidateEvent;
  #closing: Promise<void> | undefined;

  constructor(
    behavior: ResolvedBehavior,
    startEngine: (host: EngineListener, options: EngineOptions) => Engine,
    time: TimeSource,
    seed: number,
    sources: FeedSources = {},
    regions: readonly RegionStorage[] = [],
    keyPrefix = '',
  ) {
    const { near: nearOptions, prefix, serializer, leaseMs } = behavior;
    const { ttlMs, staleWhileRevalidateMs, staleIfErrorMs } = behavior.load;
    this.defaults = behavior.load;
    const random = new Random(seed);
    const events = new Events();
    const hot =
      nearOptions === undefined || nearOptions.keys === 'all'
        ? undefined
        : new HotKeyTracker(behavior, events, time, random);
    const near =
      nearOptions === undefined ? undefined : new NearValues(nearOptions, serializer, time, random, hot);
    // Clones of a value are made from its stored form, unless that is JSON.
    const decodes = nearOptions?.copy === true || serializer !== jsonSerializer;
    const pendingTags = new PendingTags();
    const backpressure = new Backpressure(time, behavior.invalidationDeadlineMs, behavior.batchWindow.keys);
    const waiters = new LoadWaiters();
    const away = new UnreachableNodes();
    const table: CacheContext['table'] = new SingleFlight();
    const host: EngineListener = {
      onLoadFinished: (key) => waiters.wake(key),
      onInvalidated: (name) => {
        if (name === undefined) forgetWhere(this.context, () => true);
        else forget(this.context, name);
      },
      onUntrusted: (node) => near?.unsound(node),
      onTrusted: (sinceMs, node, leasedUntilMs) => near?.sound(node, sinceMs, leasedUntilMs),
      onReadLeasesOffered: (isOffered, node) => near?.offersLeases(isOffered, node),
      onTrackingRefused: (error) => noteCacheError(this.context, 'near', undefined, error),
      onBusyKey: (name, by, node) => {
        if (name.startsWith(prefix)) events.emit('busyKey', { key: keyOf(behavior, name), by, node });
      },
      drawTicket: () => near?.drawTicket() ?? 0,
      takeNearReads: (node, most) => near?.takeReads(most, (name) => engine.nodeOf(name) === node) ?? [],
      onReachability: (problem, home, node) => {
        // The node no longer knows which reads wait for a load.
        waiters.wakeAll();
        if (problem === undefined) this.invalidator.hasten(home);
        const emit = () => events.emit('reachable', { node, problem }) || events.isListened('cacheError');
        away.note(node, problem, emit, warnUnreachable);
      },
    };
    const engine = startEngine(host, {
      serializer: decodes ? asStored(serializer) : new CacheSerializer(serializer),
      leaseMs,
      pendingTags,
      isKeptNear: hot === undefined ? undefined : (name) => hot.keys.isKept(name),
      tracks: near !== undefined && nearOptions?.keys !== 'hot if exact',
    });
    const groups = new Map(
      [...behavior.groups].map(([name, options]) => [name, new LoaderGroup(name, options, time)]),
    );
    this.context = {
      engine,
      away,
      prefix,
      serializer,
      decodes,
      near,
      table,
      kept: new UnstoredValues(),
      waiters,
      leases: new Set(),
      order: new WriteOrder(backpressure),
      batches: new BatchWindows(behavior.batchWindow),
      backpressure,
      pendingTags,
      sharedErrors: new SharedErrors(),
      writes: new OngoingWork(),
      loading: new OngoingWork(),
      groups,
      loaders: new Map(),
      nestedReads: new Map(),
      events,
      counts: new CacheCounts(),
      regions: startRegions(regions, keyPrefix, {
        prefix,
        waitMs: behavior.invalidationDeadlineMs,
        longestMs: () => this.context.longestMs,
        events,
        time,
        random,
        backpressure,
      }),
      losses: new ValueLosses(events, serializer === jsonSerializer),
      time,
      random,
      isPending: (name) => this.isClosed || this.invalidator.isPending(name),
      deadlineMs: behavior.deadlineMs,
      leaseMs,
      longestMs: ttlMs + Math.max(staleWhileRevalidateMs, staleIfErrorMs),
      unansweredReads: 0,
    };
    this.#groupShares = new LimitSharing(this.context, sources);
    this.#invalidateFeed = new InvalidateEvent(this.context, sources);
    this.reader = new GetOrLoad(this.context);
    this.invalidator = new Invalidator(this.context, prefix, behavior.invalidationDeadlineMs);
    this.writer = new Writer(this.context, this.invalidator);
  }

  get isClosed(): boolean {
    return this.#closing !== undefined;
  }

  /** See `Cache.close`. */
  close(): Promise<void> {
    return (this.#closing ??= this.#close());
  }

  async #close(): Promise<void> {
    const batches = this.context.batches.unfinished();
    if (batches.length > 0) await Promise.allSettled(batches);
    this.invalidator.close();
    this.#groupShares.close();
    this.#invalidateFeed.close();
    this.context.near?.close();
    forgetWhere(this.context, () => true);
    await leasesGivenBack(this.context);
    this.context.engine.close();
    await this.context.regions?.close();
  }
}
