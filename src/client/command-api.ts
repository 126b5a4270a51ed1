/** What `nuthatch invalidate` and `nuthatch explain` need beyond the public methods of a cache. The package exports none of these names. */

import { EVERY_NAME, isTagName } from '../engines/index.js';
import { type Cache, internalsOf } from './cache.js';
import { keyOf } from './keys/key-names.js';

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

/** Calls `onKey` for each key on the servers that contains `infix`. `deadlineMs` applies to each page of the scan. */
export async function scanKeys(
  cache: Cache,
  infix: string,
  deadlineMs: number,
  onKey: (key: string) => void,
): Promise<void> {
  const { core } = internalsOf(cache);
  const onName = (name: string): void => {
    if (!isTagName(name)) onKey(keyOf(core, name));
  };
  await core.feeds.scan?.({ prefix: core.prefix, infix, deadlineMs, onName });
}

/** Like `scanKeys`, but finds the full names that end with `end`, whatever their prefix. */
export async function scanNames(
  cache: Cache,
  end: string,
  deadlineMs: number,
  onFound: (name: string) => void,
): Promise<void> {
  const onName = (name: string): void => {
    if (name.endsWith(end) && !isTagName(name)) onFound(name);
  };
  await internalsOf(cache).core.feeds.scan?.({ prefix: '', infix: end, deadlineMs, onName });
}
