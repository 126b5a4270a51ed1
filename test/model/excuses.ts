/**
 * The exceptions to "one query per miss" that the model allows. Each function returns the reason why an exception may
 * apply to a call, or undefined if there is none. They run when the histories are checked, after the last command.
 */
import type { Call, World } from './world.js';

/** A read stops waiting when this many loads or changes of its key have ended without a value. */
const MAX_WAKE_UPS = 3;
/** The shortest load lease, that of an early refresh, lasts for a second. */
const SLOW_MS = 900;
/** Servers round times to whole milliseconds, and notice them a little late. */
const ROUNDING_MS = 20;

/** One run of a loader, or the time between getting a ticket and using it. */
export interface Query {
  readonly call: Call;
  readonly key: string;
  readonly tags: readonly string[];
  /** True if the loader also sets tags that no command invalidates, which `tags` leaves out. */
  readonly hasManyTags?: boolean;
  /** True if the cache has bypassed the server for some key since the call began. */
  readonly mayBypass: boolean;
  /** For a call with `forceFresh`, the tick at which its loader began. */
  readonly forcedAt?: number;
  /** The tick by which its result had reached the server. */
  end: number;
  endMs: number;
}

/** Why a loader may have run without the load lease, or may have lost it. */
export function whyWithoutLease(world: World, query: Query): string | undefined {
  const { call, key, end, endMs, mayBypass } = query;
  if (call.isTroubledLater) return 'the cache has reported a failure';
  if (world.isDisturbed) return 'a connection was dropped, or the server refused writes';
  if (world.wasResizing({ start: call.start, end })) return 'the key may have moved to another node';
  if (endMs - call.startMs > SLOW_MS) return 'the machine was so busy that the load lease may have expired';
  if (mayBypass && world.failedKeys.has(key) && world.setup.caches[call.cache].errorTtl !== '1m')
    return 'the server grants no load lease while it has the failure of a cache with errorTtl';
  if (mayBypass && world.rivalsOf(call, key).length >= MAX_WAKE_UPS)
    return 'it has waited for too many loads';
  if (mayBypass && wastedLoadsBefore(world, query) >= MAX_WAKE_UPS)
    return 'its cache remembers that the recent loads of the key have stored nothing';
  return undefined;
}

/** Counts the earlier runs of a loader for the same key that may have stored nothing. */
function wastedLoadsBefore(world: World, query: Query): number {
  const position = world.loaderRuns.findIndex((run) => run.query === query);
  return world.loaderRuns
    .slice(0, position)
    .filter(
      ({ query: { call, key }, hasValue }) =>
        key === query.key && (!hasValue || world.isContended(call, key)),
    ).length;
}

/** Why the server may have refused a result, although the key and its tags are unchanged. */
export function whyRefused(world: World, query: Query): string | undefined {
  if (query.tags.length > 0 && world.engine.isRedis && world.tagChanges > 0)
    return 'Redis cannot tell a change of a tag just before a load from one just after its start';
  if ((query.tags.length > 0 || query.hasManyTags) && world.crowded.has('tag changes'))
    return 'the node has forgotten which tags have changed';
  if (wasTagInvalidatedDuringMark(world, query))
    return 'the load lease of a forced call begins before the near caches have seen its mark';
  return whyWithoutLease(world, query);
}

function wasTagInvalidatedDuringMark(world: World, { call, tags, forcedAt = 0 }: Query): boolean {
  return world.tagInvalidations.some(
    (other) => tags.includes(other.tag) && other.call.start < forcedAt && call.start < other.call.end,
  );
}

/** Why a ticket may have stored nothing. */
export function whyVoid(world: World, query: Query): string | undefined {
  const { call, key } = query;
  const others = world.leaseRequests.filter((other) => other.key === key && other.call !== call);
  const wasAwaited = others.some(
    (other) =>
      other.call.start < call.end && call.start < other.end && call.startMs < other.untilMs + ROUNDING_MS,
  );
  if (wasAwaited || world.isContended(call, key)) return 'it has stopped waiting for another caller';
  if (world.failedKeys.has(key)) return 'a loader has failed';
  if (world.crowded.has('tickets')) return 'it had to give way to newer tickets';
  if (world.wasClosed(call.cache, { start: call.start, end: query.end })) return 'its cache was closed';
  return whyRefused(world, query);
}
