/** The outcome of reading a key, and the counters of outcomes that named parts keep. */
import { AsyncResource } from 'node:async_hooks';
import { warnOnce } from '../../engines/index.js';
import { callListener } from './events.js';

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
export const OUTCOMES: readonly Outcome[] = [
  'near',
  'hit',
  'stale',
  'miss',
  'wait',
  'load',
  'bypass',
  'error',
];

/** Receives the outcome of one key. It never throws. */
export type OutcomeListener = (outcome: Outcome, key: string) => void;

/** Every name adds a series for each outcome to the metrics, so the number of names is limited. */
const MAX_PART_NAMES = 100;
const OTHER_PARTS = '(other)';

export function noOutcomes(): Record<Outcome, number> {
  return { near: 0, hit: 0, stale: 0, miss: 0, wait: 0, load: 0, bypass: 0, error: 0 };
}

/** Counts the reads of named parts by their outcome. Parts with the same name share their counters. */
export class PartCounts {
  readonly #counts = new Map<string, Record<Outcome, number>>();

  /** Returns the listener that counts the reads of a part. */
  listenerFor(name: string): OutcomeListener {
    const counts = this.#countsOf(name);
    return (outcome) => {
      counts[outcome]++;
    };
  }

  /** Returns the name under which a part is counted. */
  labelOf(name: string | undefined): string | undefined {
    return name === undefined || this.#counts.has(name) ? name : OTHER_PARTS;
  }

  stats(): Record<string, Record<Outcome, number>> {
    return Object.fromEntries([...this.#counts].map(([name, counts]) => [name, { ...counts }]));
  }

  #countsOf(name: string): Record<Outcome, number> {
    let counts = this.#counts.get(name);
    if (counts !== undefined) return counts;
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
export function inCallerContext(onOutcome: OutcomeListener): OutcomeListener {
  const scope = new AsyncResource('nuthatch.outcome');
  return (outcome, key) => scope.runInAsyncScope(callListener, undefined, () => onOutcome(outcome, key));
}

export function bothListeners(first: OutcomeListener | undefined, second: OutcomeListener): OutcomeListener {
  if (first === undefined) return second;
  return (outcome, key) => {
    first(outcome, key);
    second(outcome, key);
  };
}
