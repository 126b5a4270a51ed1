/**
 * Implements the `signal` option. When a caller's AbortSignal is aborted, that caller stops waiting. A loader
 * that has started continues for the other callers.
 */
import { type Caller, whenSettled } from './load-request.js';
import type { SingleFlight } from './single-flight.pure.js';

/**
 * All callers with the same signal share one listener, because Node.js warns of a leak if a signal has more than 10
 * listeners.
 */
class AbortListener {
  readonly leaves = new Set<() => void>();

  handleEvent(): void {
    for (const leave of this.leaves) leave();
  }
}

const listeners = new WeakMap<AbortSignal, AbortListener>();

/** The polyfills of AbortSignal may lack the method of this name. */
export function throwIfAborted(signal: AbortSignal | undefined): void {
  if (signal?.aborted) throw signal.reason;
}

/** When the signal aborts, the caller is removed from its load and rejected with the signal's reason. */
export function leaveOnAbort(flights: SingleFlight<Caller>, caller: Caller, signal: AbortSignal): void {
  const leave = (): void => {
    flights.leave(caller);
    caller.reject(signal.reason);
  };
  whenSettled(caller, onAbort(signal, leave));
}

/** Resolves when `work` has finished or the signal has aborted. `work` must not reject. */
export function untilAborted(work: Promise<unknown>, signal: AbortSignal | undefined): Promise<unknown> {
  if (signal === undefined) return work;
  if (signal.aborted) return Promise.resolve();
  return new Promise<void>((resolve) => void work.then(onAbort(signal, resolve)).then(resolve));
}

/** Calls `leave` when the signal aborts. Returns a function that stops listening. */
function onAbort(signal: AbortSignal, leave: () => void): () => void {
  const listener = listeners.get(signal) ?? new AbortListener();
  const { leaves } = listener;
  if (leaves.size === 0) {
    listeners.set(signal, listener);
    signal.addEventListener('abort', listener);
  }
  leaves.add(leave);
  return () => {
    leaves.delete(leave);
    // Node.js does not garbage-collect a signal from `AbortSignal.any()` while it has listeners.
    if (leaves.size === 0) signal.removeEventListener('abort', listener);
  };
}
