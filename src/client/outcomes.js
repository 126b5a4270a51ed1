/** The outcome of reading a key, and the counters of outcomes that named parts keep. */
import { AsyncResource } from 'node:async_hooks';
import { callListener } from './events.js';
import { warnOnce } from './warnings.js';
/** All outcomes, from the best to the worst. */
export const OUTCOMES = [
    'near',
    'hit',
    'stale',
    'miss',
    'wait',
    'load',
    'bypass',
    'error',
];
/** Every name adds a series for each outcome to the metrics, so the number of names is limited. */
const MAX_PART_NAMES = 100;
const OTHER_PARTS = '(other)';
export function noOutcomes() {
    return { near: 0, hit: 0, stale: 0, miss: 0, wait: 0, load: 0, bypass: 0, error: 0 };
}
/** Counts the reads of named parts by their outcome. Parts with the same name share their counters. */
export class PartCounts {
    #counts = new Map();
    /** Returns the listener that counts the reads of a part. */
    listenerFor(name) {
        const counts = this.#countsOf(name);
        return (outcome) => {
            counts[outcome]++;
        };
    }
    stats() {
        return Object.fromEntries([...this.#counts].map(([name, counts]) => [name, { ...counts }]));
    }
    #countsOf(name) {
        let counts = this.#counts.get(name);
        if (counts !== undefined)
            return counts;
        if (this.#counts.size >= MAX_PART_NAMES && name !== OTHER_PARTS) {
            const message = `A cache counts at most ${MAX_PART_NAMES} part names, so '${name}' and all further names are counted as '${OTHER_PARTS}'. Use fixed names such as 'users', without IDs in them.`;
            warnOnce({ code: 'TOO_MANY_PART_NAMES', message });
            return this.#countsOf(OTHER_PARTS);
        }
        counts = noOutcomes();
        this.#counts.set(name, counts);
        return counts;
    }
}
/**
 * Wraps the `onOutcome` option of a call. The function runs in the async context of that call, although most outcomes
 * become known while a reply is being read from a socket.
 */
export function inCallerContext(onOutcome) {
    const scope = new AsyncResource('nuthatch.outcome');
    return (outcome, key) => scope.runInAsyncScope(callListener, undefined, () => onOutcome(outcome, key));
}
export function bothListeners(first, second) {
    if (first === undefined)
        return second;
    return (outcome, key) => {
        first(outcome, key);
        second(outcome, key);
    };
}
//# sourceMappingURL=outcomes.js.map