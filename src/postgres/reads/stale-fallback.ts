/**
 * Applies `staleIfError` while the cache is not trusted. The cached values then count as stale, from the moment at which the trust
 * ended. Without this, an outage of the database would also disable the warm cache, because no mark can be committed.
 */

import { inChunks } from '../../adapters/index.js';
import { callListener, isAnswer, type ResolvedLoadOptions, servesIfError } from '../../client/adapter-api.js';
import { KeysFailed, type Outcome, type Peeked, type ReadOptions } from '../../client/index.js';
import { within } from '../../engines/index.js';
import type { Follower } from '../follower/follower.js';

export interface UntrustedRead {
  readonly keys: readonly string[];
  /** True for `getOrLoadMany`, which reports the errors of its keys as KeysFailed. */
  readonly isBatch: boolean;
  readonly options: ReadOptions;
  readonly resolved: ResolvedLoadOptions;
  /** Loads the values, in the order of `keys`. */
  readonly read: (options: ReadOptions) => Promise<unknown[]>;
  /** Reads the entry that a trusted read would use. */
  readonly peek: (key: string) => Promise<Peeked | undefined>;
  /** Deletes that entry. */
  readonly remove: (key: string) => Promise<unknown>;
  readonly onStaleHit: () => void;
  /** Receives the final outcome of each key, for the counters of the part and for the trace. */
  readonly report: ((outcome: Outcome, key: string) => void) | undefined;
}

export async function readOrFallBack(follower: Follower, call: UntrustedRead): Promise<unknown[]> {
  const { keys, options, resolved } = call;
  const untrustedMs = Math.max(0, follower.lagMs - follower.maxLagMs);
  const mayFallBack = !options.forceFresh && servesIfError(untrustedMs, resolved);

  const findStale = async (wanted: readonly string[]): Promise<Map<string, unknown>> => {
    if (!mayFallBack) return new Map();
    const entries = await inChunks(wanted, (key) => call.peek(key).catch(() => undefined));
    const usable = (entry: Peeked | undefined): entry is Peeked =>
      entry !== undefined && (entry.state === 'fresh' || servesIfError(entry.ms, resolved));
    return new Map(entries.flatMap((entry, at) => (usable(entry) ? [[wanted[at], entry.value]] : [])));
  };
  // The outcomes are held back, because an error can still become a stale value.
  const outcomes = new Map<string, Outcome>();
  const useStale = (stale: ReadonlyMap<string, unknown>, loaded: readonly unknown[]): unknown[] => {
    for (const key of stale.keys()) {
      outcomes.set(key, 'stale');
      call.onStaleHit();
    }
    return keys.map((key, at) => (stale.has(key) ? stale.get(key) : loaded[at]));
  };

  const errorsIn = (error: unknown): (readonly [string, unknown])[] => {
    if (!call.isBatch) return [[keys[0], error]];
    return error instanceof KeysFailed ? [...error.errors] : [];
  };
  // An answer such as a 404 error deletes the entry, even after `softTimeout`, so that no later read falls back to it.
  const removeAnswered = async (error: unknown): Promise<never> => {
    const answered = errorsIn(error).filter(([, one]) => isAnswer(one, resolved));
    const stale = await findStale(answered.map(([key]) => key));
    await inChunks([...stale.keys()], (key) => call.remove(key).catch(() => {}));
    throw error;
  };

  const reading = call
    .read({ ...options, onOutcome: (outcome, key) => outcomes.set(key, outcome) })
    .catch(removeAnswered);
  try {
    const { softTimeoutMs } = resolved;
    if (
      Number.isFinite(softTimeoutMs) &&
      (await within(follower.around.time, softTimeoutMs, reading)) === undefined
    ) {
      const stale = await findStale(keys);
      if (keys.every((key) => stale.has(key))) return useStale(stale, []);
    }
    return await reading;
  } catch (error) {
    if (options.signal?.aborted) throw error;
    const failed = call.isBatch && error instanceof KeysFailed ? error : undefined;
    const errors = errorsIn(error);
    const stale = await findStale(errors.filter(([, one]) => !isAnswer(one, resolved)).map(([key]) => key));
    if (stale.size === 0) throw error;
    const values = useStale(stale, failed?.values ?? []);
    const remaining = errors.filter(([key]) => !stale.has(key));
    if (remaining.length > 0) throw new KeysFailed(new Map(remaining), values);
    return values;
  } finally {
    for (const [key, outcome] of outcomes) {
      call.report?.(outcome, key);
      callListener(() => options.onOutcome?.(outcome, key));
    }
  }
}
