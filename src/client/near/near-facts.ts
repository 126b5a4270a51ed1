/** What the near cache knows about a value, and how long it keeps that value as a result. */
import type { RandomSource } from '../../base/index.js';
import type { HitConfirmer } from '../../engines/index.js';
import { drawRefreshAt, refreshLeadMs } from '../freshness/early-refresh.pure.js';
import type { Schema } from '../values/schema.js';
import type { NearEntry } from './table/near-entry.pure.js';

/** The expected duration of a read from the server. */
const READ_MS = 5;

/** The cache method that is reading. Only `getOrLoad` can reload a value early, because `get` has no loader. */
export type NearReader = 'get' | 'getOrLoad';

/** What the near cache needs to know about a value, apart from the value itself. */
export interface NearFacts {
  readonly node: number;
  /** See `Answer.confirmer`. Without it, the value can be kept only if its node is trusted on pushes alone. */
  readonly confirmer?: HitConfirmer | undefined;
  /** The names of the value's tags, or undefined if they are unknown. */
  readonly tags?: readonly string[] | undefined;
  /** The time at which the read or the fill was sent. */
  readonly sentMs: number;
  /** The remaining time for which the value was fresh when the server replied. */
  readonly freshMs: number;
  readonly loadMs: number;
  /** The `earlyRefresh` option of the call. */
  readonly refreshes: boolean | 'background';
  /** The schema that has accepted the value, if there is one. */
  readonly schema?: Schema | undefined;
}

/**
 * An entry expires when its value stops being fresh on the server, or after `ttlMs`, if that is sooner. Both times are
 * measured from when the read was sent, because the reply may have waited in a buffer while this process was paused.
 *
 * @param sentLeaseMs The time of `facts.sentMs` on the lease clock.
 */
export function lifetimeOf(
  { freshMs, loadMs, refreshes }: NearFacts,
  sentLeaseMs: number,
  ttlMs: number,
  random: RandomSource,
): Required<Pick<NearEntry<unknown>, 'freshUntilMs' | 'refreshAtMs' | 'needsLoad'>> {
  const freshUntilMs = sentLeaseMs + Math.min(freshMs, ttlMs);
  const needsLoad = freshMs <= ttlMs;
  const leadMs = needsLoad ? loadMs : refreshLeadMs(READ_MS, ttlMs);
  const refreshAtMs = refreshes ? drawRefreshAt(freshUntilMs, leadMs, random) : Number.POSITIVE_INFINITY;
  return { freshUntilMs, refreshAtMs, needsLoad };
}
