/** Lets `nuthatch invalidate` run several calls as one invalidation. It is not exported from the package. */

import { EVERY_NAME } from '../engines/index.js';
import { type Cache, internalsOf } from './cache.js';

/**
 * Keeps a barrier up on every cache while `round` runs. Otherwise, a value that one call of the round has deleted could be
 * rebuilt from a value that a later call is about to delete. If a barrier was not intact, the round runs again.
 */
export function behindBarriers(
  [cache, ...others]: readonly Cache[],
  round: () => Promise<void>,
): Promise<void> {
  if (cache === undefined) return round();
  const { barriers } = internalsOf(cache).core;
  return barriers.run(barriers.prefix, (cover) => {
    cover(EVERY_NAME);
    return behindBarriers(others, round);
  });
}
