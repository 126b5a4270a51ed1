/** Adds a caller to the load of its key, and connects the caller's signal, its outcome and the loader that made the call. */

import type { LoadPermit } from '../limit/load-permit.js';
import { leaveOnAbort } from './abort-callers.js';
import { type Caller, whenSettled } from './load-request.js';
import type { LoadServices } from './load-services.js';
import { nestedReadsOf } from './nested-reads.js';
import type { Load } from './single-flight.pure.js';

/**
 * Adds the caller to the in-flight load of the key. If the key has no such load, this function returns a new load, which
 * still has to be started.
 */
export function joinLoad(cache: LoadServices, name: string, caller: Caller): Load<Caller> | undefined {
  const { flights, contended } = cache.local;
  const { options } = caller.request;
  // The result of the running query will probably be refused too, and this caller could not use it.
  if (options.isQuery && contended.isContended(name, cache.time)) flights.invalidateIfLoading(name);
  const load = flights.join(name, caller) ? undefined : flights.begin(name, caller);
  connectCaller(cache, name, caller);
  return load;
}

/** Call this once the caller belongs to a load. */
export function connectCaller(cache: LoadServices, name: string, caller: Caller): void {
  const { within, signal, report } = caller.request;
  if (signal !== undefined) leaveOnAbort(cache.local.flights, caller, signal);
  if (report !== undefined) reportOutcome(cache, name, caller);
  if (within !== undefined) joinFromLoader(cache, name, caller, within);
}

function reportOutcome({ reporter }: LoadServices, name: string, caller: Caller): void {
  const { part, report } = caller.request;
  whenSettled(caller, () => report?.(caller.outcome, reporter.keyOf(name).slice(part.length)));
}

/** Lets the loader that has made a call inherit from its result. */
function joinFromLoader(cache: LoadServices, name: string, caller: Caller, within: LoadPermit): void {
  const { codec, cycles, reporter } = cache;
  const nested = nestedReadsOf(within);
  const { options, wait } = caller.request;
  const inherit = (): void => {
    // A prefetch that outlasts its loader concerns no value.
    if (nested === undefined || (nested.state !== 'running' && wait?.isAwaited !== true)) return;
    if (!nested.loads(reporter, name)) nested.inherit(codec.prefix, options.tags, caller.lineage, name);
  };
  whenSettled(caller, inherit);
  cycles.addNestedRead(name, caller, within);
}
