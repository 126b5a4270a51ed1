/**
 * Checks what the caches did to one key against the model (key-model.ts).
 *
 * Calls overlap, so the model cannot simply follow them. Instead, the check searches for an order of the operations in
 * which the model gives the same results. That order must respect two rules:
 *
 * - An operation that ended before another one began comes first.
 * - A write comes before all later calls of the same cache, even if it was not awaited.
 *
 * This is a check for linearizability (Wing and Gong, 1993), with the second rule added.
 */
import { clockAdvances, EMPTY, type KeyState, type Step } from './key-model.js';

export interface Operation {
  /** For the report of a failure. */
  readonly text: string;
  /** The number of the cache, or undefined for the clock, the servers, and calls that may not reach a server. */
  readonly cache: number | undefined;
  /** It takes effect between these two ticks of a counter. */
  readonly start: number;
  end: number;
  /** Calls of the same cache that begin after this tick come after this operation. */
  readonly orderedAt?: number;
  /** Only later writes are ordered after it, as after an increment with `combineWithin`. */
  readonly isDelayed?: boolean;
  readonly isRead?: boolean;
  /** True for a read that only checks the state, unlike one that begins a load. */
  readonly changesNothing?: boolean;
  /** A part of a call that is not a write of the application, such as a load. It does not send delayed writes. */
  readonly isFollowUp?: boolean;
  /** The tags that a write gives its value. */
  readonly tags?: readonly string[] | undefined;
  /** For the invalidation of a tag, which is only ordered after the writes with that tag. */
  readonly tag?: string;
  /** A read that may miss recent changes by other caches, as one from a configured near cache on Redis may. */
  readonly mayLag?: boolean;
  /**
   * A read that a near cache may have answered. It must see every acknowledged write. While a write waits for this near
   * cache, however, other caches can already read its effect from the server.
   */
  readonly mayBeNear?: boolean;
  readonly step: Step;
}

/** Returns a report if no order explains the operations. */
export function checkHistory(operations: readonly Operation[]): string | undefined {
  const bit = (index: number): bigint => 1n << BigInt(index);
  const required = operations.map((later) =>
    operations.reduce((mask, earlier, i) => (precedes(earlier, later) ? mask | bit(i) : mask), 0n),
  );
  const seen = new Set<string>();
  let longest = { order: [] as number[], state: EMPTY };

  const search = (done: bigint, order: number[], state: KeyState): boolean => {
    if (order.length === operations.length) return true;
    const id = `${done} ${JSON.stringify(state)}`;
    if (seen.has(id)) return false;
    seen.add(id);
    if (order.length >= longest.order.length) longest = { order, state };
    const isNext = (i: number): boolean => (done & bit(i)) === 0n && (required[i] & ~done) === 0n;
    // A read that changes nothing can come as early as it fits. Trying all its places would take exponential time.
    const fitting = operations.findIndex(
      ({ changesNothing, step }, i) => changesNothing && isNext(i) && step(state).includes(state),
    );
    if (fitting >= 0) return search(done | bit(fitting), [...order, fitting], state);
    const states = [state, ...clockAdvances(state).filter((aged) => aged !== state)];
    return operations.some(
      ({ step }, i) =>
        isNext(i) && states.flatMap(step).some((next) => search(done | bit(i), [...order, i], next)),
    );
  };
  if (search(0n, [], EMPTY)) return undefined;

  const line = ({ cache, start, end, text }: Operation): string =>
    `  ${start}..${end} ${cache === undefined ? '' : `cache ${cache}: `}${text}`;
  const rest = operations.filter((_, i) => !longest.order.includes(i)).sort((a, b) => a.start - b.start);
  return [
    'The model explains these operations:',
    ...longest.order.map((i) => line(operations[i])),
    `Then the key is ${JSON.stringify(longest.state)}, and none of these can be next:`,
    ...rest.slice(0, 6).map(line),
  ].join('\n');
}

function precedes(earlier: Operation, later: Operation): boolean {
  if (earlier === later) return false;
  const isOwn = earlier.cache === later.cache;
  if (later.mayLag && (!isOwn || earlier.isRead)) return false;
  if (later.mayBeNear && !isOwn && earlier.isRead) return false;
  if (earlier.end < later.start) return true;
  if (!isOwn || earlier.orderedAt === undefined) return false;
  if (earlier.isDelayed && (later.isRead || later.isFollowUp)) return false;
  if (later.tag !== undefined && !earlier.tags?.includes(later.tag)) return false;
  return earlier.orderedAt < later.start;
}
