/**
 * What a read did for one key.
 *
 * - `'near'`: The value came from the near cache.
 * - `'hit'`: The server had a fresh value.
 * - `'stale'`: The call returned a stale value.
 * - `'miss'`: There was no value, and the call has no loader.
 * - `'wait'`: The call waited for the value that another call loaded, in this process or another one.
 * - `'load'`: The call ran its own loader.
 * - `'bypass'`: The call did not use the cache, usually because the server was unreachable.
 * - `'error'`: The call failed, for example because the loader threw an error or the signal was aborted.
 */
export type Outcome = 'near' | 'hit' | 'stale' | 'miss' | 'wait' | 'load' | 'bypass' | 'error';
/** All outcomes, from the best to the worst. */
export declare const OUTCOMES: readonly Outcome[];
/** Receives the outcome of one key. It never throws. */
export type OutcomeListener = (outcome: Outcome, key: string) => void;
export declare function noOutcomes(): Record<Outcome, number>;
/** Counts the reads of named parts by their outcome. Parts with the same name share their counters. */
export declare class PartCounts {
    #private;
    /** Returns the listener that counts the reads of a part. */
    listenerFor(name: string): OutcomeListener;
    stats(): Record<string, Record<Outcome, number>>;
}
/**
 * Wraps the `onOutcome` option of a call. The function runs in the async context of that call, although most outcomes
 * become known while a reply is being read from a socket.
 */
export declare function inCallerContext(onOutcome: OutcomeListener): OutcomeListener;
export declare function bothListeners(first: OutcomeListener | undefined, second: OutcomeListener): OutcomeListener;
