/** Callers whose signal aborts stop waiting. Their load goes on for the others. */
import type { CacheContext } from '../cache-context.js';
import { type Caller, whenSettled } from './caller.js';

/** One listener per signal, for all its callers: Node.js warns of a leak at more than 10. */
class AbortListener {
  readonly leaves = new Set<() => void>();

  handleEvent(): void {
    for (const leave of this.leaves) leave();
  }
}

const listeners = new WeakMap<AbortSignal, AbortListener>();

/** Rejects the caller with the signal's reason when it aborts. */
export function leaveOnAbort({ table }: CacheContext, caller: Caller, signal: AbortSignal): void {
  const listener = listeners.get(signal) ?? new AbortListener();
  const { leaves } = listener;
  if (leaves.size === 0) {
    listeners.set(signal, listener);
    signal.addEventListener('abort', listener);
  }
  const leave = (): void => {
    table.leave(caller);
    caller.reject(signal.reason);
  };
  leaves.add(leave);
  whenSettled(caller, () => {
    leaves.delete(leave);
    // Node.js keeps a combined signal in memory while it has listeners.
    if (leaves.size === 0) signal.removeEventListener('abort', listener);
  });
}
