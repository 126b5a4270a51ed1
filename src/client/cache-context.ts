/** What the parts of one cache share. */

import type { RandomSource } from '../base/index.js';
import type { Backpressure } from './batch/backpressure.js';
import type { BatchWindows } from './batch/batch-windows.js';
import type { Engine, Payload } from './drivers/engine.js';
import type { Events } from './events.js';
import type { PendingTags } from './invalidate/pending-tags.pure.js';
import type { RegionSet } from './invalidate/region-set.js';
import { isEscaped } from './key-names.js';
import type { LoadPermit } from './limit/load-permit.js';
import type { LoaderGroup } from './limit/loader-group.js';
import type { Caller } from './load/caller.js';
import type { LoadWaiters } from './load/load-waiters.js';
import type { OngoingWork } from './load/ongoing-work.js';
import type { SharedErrors } from './load/shared-errors.js';
import type { SingleFlight } from './load/single-flight.pure.js';
import type { UnstoredValues } from './load/unstored-values.pure.js';
import type { NearValues } from './near/near-values.js';
import type { UnreachableNodes } from './routing/unreachable-nodes.js';
import type { CacheCounts } from './stats.js';
import { isTagName } from './tag-names.js';
import type { TimeSource } from './time.js';
import type { Serializer } from './values/serializer.js';
import type { ValueLosses } from './values/value-losses.js';
import type { WriteOrder } from './write/write-order.js';

export interface CacheContext {
  readonly engine: Engine;
  readonly away: UnreachableNodes;
  /** The prefix of the cache, without that of a part. */
  readonly prefix: string;
  readonly serializer: Serializer;
  /** Whether answers contain values in stored form, which are decoded here and not by the engine. */
  readonly decodes: boolean;
  readonly near: NearValues | undefined;
  readonly table: SingleFlight<Caller>;
  /** What this process has loaded while its node could store nothing. */
  readonly kept: UnstoredValues<Payload>;
  readonly waiters: LoadWaiters;
  /** Leases of loads and writes under way. That of a write is kept until the write has ended, also after `close`. */
  readonly leases: Set<{ giveBack(): Promise<boolean> }>;
  readonly order: WriteOrder;
  readonly batches: BatchWindows;
  readonly backpressure: Backpressure;
  readonly pendingTags: PendingTags;
  readonly sharedErrors: SharedErrors;
  /** Calls under way that change the cache. */
  readonly writes: OngoingWork;
  /** Loads and refreshes under way. */
  readonly loading: OngoingWork;
  readonly groups: ReadonlyMap<string, LoaderGroup>;
  /** Running loaders, by name of the key. */
  readonly loaders: Map<string, LoadPermit>;
  /** How many loaders read a key, by its name. */
  readonly nestedReads: Map<string, number>;
  readonly events: Events;
  readonly counts: CacheCounts;
  /** Undefined without `alsoInvalidate`. */
  readonly regions: RegionSet | undefined;
  readonly losses: ValueLosses;
  readonly time: TimeSource;
  readonly random: RandomSource;
  /** Whether an invalidation of the key is not acknowledged. */
  readonly isPending: (name: string) => boolean;
  readonly deadlineMs: number;
  /** A lease is renewed after a third of this time. */
  readonly leaseMs: number;
  /** Everything this process has stored expires within this time. */
  longestMs: number;
  /** Reads under way that may be granted a lease. */
  unansweredReads: number;
}

/** Drops what this process keeps of a changed key. For a tag that is everything, since any key may have it. */
export function forget(context: CacheContext, name: string): void {
  if (isTagName(name)) {
    forgetWhere(context, () => true);
    return;
  }
  const { near, kept, table } = context;
  near?.invalidate(name);
  kept.invalidate(name);
  table.invalidate(name);
}

/** Drops all near and kept values. Loads whose key `isInvalid` get no new callers. */
export function forgetWhere({ near, kept, table }: CacheContext, isInvalid: (name: string) => boolean): void {
  near?.invalidateAll();
  kept.invalidateAll();
  table.invalidateWhere(isInvalid);
}

/** False if the value that the server has just read or stored may already be stale because of a call of this cache. */
export function mayEnterNear({ batches, isPending, order }: CacheContext, name: string): boolean {
  return !isPending(name) && !order.has(name) && !isEscaped(name) && !batches.has(name);
}
