import type { RandomSource } from '../../base/index.js';
import type { TimeSource } from '../../engines/index.js';
import type { Dispatcher } from '../dispatch/key-order-dispatcher.js';
import type { LoaderGroup } from '../limit/loader-group.js';
import type { Reporter } from '../observe/reporter.js';
import type { ValueCodec } from '../values/stored-value.js';
import type { CoarseTimers } from './coarse-timers.js';
import type { ForcedReads } from './force-fresh.js';
import type { LoadLeases } from './lease-holder.js';
import type { LoadCycles } from './load-cycles.js';
import type { Fills } from './load-fills.js';
import type { LoadWaiters } from './load-waiters.js';
import type { LocalState } from './local-state.js';
import type { UnreadableValues } from './reload-unreadable.js';

/** The long-lived objects of one cache that its loads and tickets work with. `CacheCore` creates them. */
export interface LoadServices {
  readonly dispatcher: Dispatcher;
  readonly local: LocalState;
  readonly fills: Fills;
  readonly leases: LoadLeases;
  readonly cycles: LoadCycles;
  readonly groups: ReadonlyMap<string, LoaderGroup>;
  readonly waiters: LoadWaiters;
  readonly batchTimers: CoarseTimers;
  readonly unreadable: UnreadableValues;
  readonly forced: ForcedReads;
  readonly codec: ValueCodec;
  readonly reporter: Reporter;
  readonly time: TimeSource;
  readonly random: RandomSource;
}
