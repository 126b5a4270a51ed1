/**
 * The ways in which a shared read can end. The ending decides which callers may use the result, and which public `Outcome`
 * they report. single-flight.pure.ts explains the difference between first and later callers.
 *
 *   ending                                                           first callers   later callers   outcome
 *   hit         the node had a fresh value, or a recent failure      result          read again      hit
 *   waited      the node had a fresh value after a wait              result          read again      wait
 *   stale       the node had a stale value that may be served        result          read again      stale
 *   accepted    the node confirmed the result of the loader          result          result          load
 *   refused     the node did not confirm it, or granted no lease     result          read again      load
 *   bypassed    the node answered, but the read gave up on it        result          read again      bypass
 *   unanswered  no node answered                                     result          load again      bypass
 *   failed      the loader was shed, timed out or met a cycle        error           error
 *   abandoned   the owner has left, or the error is only its own     read again      read again
 *
 * Later callers also receive a hit that has entered the near cache, if that would serve it to them at once.
 * An error is only the owner's if its loader was canceled, or if it comes from a batch, where any other key may have caused it.
 * The result is a value or an error. A caller that receives an error always has the outcome 'error'.
 */

export type LoadEnding = ValueEnding | ErrorEnding;

/** The endings with which callers can receive a value. */
export type ValueEnding = 'hit' | 'waited' | 'stale' | 'accepted' | 'refused' | BypassEnding;

/** The endings of a loader that runs without the cache. */
export type BypassEnding = 'bypassed' | 'unanswered';

/** The endings that need no confirmation from the node, because their error says nothing about the key. */
export type ErrorEnding = 'failed' | 'abandoned';
