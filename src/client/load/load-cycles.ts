/**
 * Detects loaders that wait for each other, because they read each other's keys through the cache. The read that closes
 * the cycle is rejected with LOAD_CYCLE.
 *
 *   loader of a --reads--> b --its loader reads--> c --its loader reads--> a
 */
import type { CacheContext } from '../cache-context.js';
import { ClientError } from '../errors.js';
import { keyOf } from '../key-names.js';
import { keysBetween, type LoadPermit, type NestedRead } from '../limit/load-permit.js';
import { type Caller, whenSettled } from './caller.js';
import type { Load } from './single-flight.pure.js';

const CYCLE_MS = 2_000;

/** Records that a loader reads a key, until the read is settled. */
export function noteNested(context: CacheContext, name: string, caller: Caller, { reads }: LoadPermit): void {
  const { nestedReads } = context;
  nestedReads.set(name, (nestedReads.get(name) ?? 0) + 1);
  const { wait } = caller.request;
  const read: NestedRead = {
    loader: () => (wait?.isAwaited === true ? loaderOf(context, caller) : undefined),
  };
  reads.add(read);
  whenSettled(caller, () => {
    reads.delete(read);
    const left = (nestedReads.get(name) ?? 0) - 1;
    if (left > 0) nestedReads.set(name, left);
    else nestedReads.delete(name);
  });
  wait?.whenAwaited.push(() => rejectCycle(context, caller));
}

/** After an invalidation one key can have several loads. */
const ownLoaders = new WeakMap<Load<Caller>, LoadPermit>();

/** Records which loader runs for a load. */
export function noteLoader(load: Load<Caller>, permit: LoadPermit): void {
  load.isLoading = true;
  ownLoaders.set(load, permit);
}

function loaderOf({ loaders }: CacheContext, { load }: Caller): LoadPermit | undefined {
  if (load?.isLoading !== true) return undefined;
  const own = ownLoaders.get(load);
  // Without a loader of its own, the load waits for the process that holds the lease. That may be this one.
  if (own === undefined) return loaders.get(load.key);
  return own.hasEnded ? undefined : own;
}

/**
 * Rejects the caller if it would wait for the loader that it was called in. A loader that reads its own key is rejected
 * at once. Several that read each other's keys get CYCLE_MS to end, since they may not need what they read.
 */
export function rejectCycle(context: CacheContext, caller: Caller): void {
  const keys = cycleOf(context, caller);
  if (keys === undefined) return;
  if (keys.length === 1) reject(context, caller, keys);
  else {
    const checkAgain = (): void => {
      const remaining = cycleOf(context, caller);
      if (remaining !== undefined) reject(context, caller, remaining);
    };
    context.time.later(checkAgain, CYCLE_MS, false);
  }
}

/** The keys of the cycle, from what the caller waits for to its own loader. Undefined if there is none. */
function cycleOf(context: CacheContext, caller: Caller): readonly string[] | undefined {
  const { within, wait } = caller.request;
  const wanted = wait?.isAwaited === true ? loaderOf(context, caller) : undefined;
  if (within === undefined || wanted === undefined) return undefined;
  // Checked first because it is cheap: most loaders are not read by others, but may have thousands of reads to search.
  return within.isRead ? keysBetween(wanted, within) : undefined;
}

function reject(context: CacheContext, caller: Caller, keys: readonly string[]): void {
  const { within } = caller.request;
  const key = keyOf(context, caller.load?.key ?? '');
  context.table.leave(caller);
  const cycle = [within?.key, ...keys].join(' -> ');
  const message = `the loader of '${within?.key}' reads '${key}', which waits for it (${cycle}); read '${key}' from its source there`;
  caller.reject(new ClientError('LOAD_CYCLE', message));
}
