/**
 * Tells an engine which values the near cache keeps, and therefore which changes the engine has to report.
 *
 *   kind    `near` option   The near cache keeps                  The engine
 *   off     false           nothing                               reports no changes.
 *   all     an object       every value                           tracks every key that it reads or fills.
 *   hot     'hot'           the values of hot keys                tracks at least the reads of hot keys.
 *   exact   the default     the values of hot keys under a read   tracks a hot key only on a node that grants read leases, and
 *                           lease, and the working set            a key of the working set only on a server that confirms hits.
 *
 * An engine marks the answers for the keys that it does not track as `UNTRACKED`.
 */
import type { KeptValues } from './hit-confirmer.js';

export type NearMode =
  | { readonly kind: 'off' | 'all'; readonly isHot?: undefined; readonly workingSet?: undefined }
  | { readonly kind: 'hot'; readonly isHot: IsHot; readonly workingSet?: undefined }
  | { readonly kind: 'exact'; readonly isHot: IsHot; readonly workingSet: KeptValues | undefined };

/** Returns true if the value of a key would currently enter the near cache. An engine may call it for each read. */
type IsHot = (key: string) => boolean;

/**
 * Returns true if every connection tracks keys from its start, and reports whether its node is trusted. In the mode 'exact',
 * a connection does so only once a key needs it.
 */
export function tracksFromStart({ kind }: NearMode): boolean {
  return kind === 'all' || kind === 'hot';
}
