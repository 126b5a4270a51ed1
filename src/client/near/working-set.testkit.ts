/** Lets tests use the working set without first sending thousands of reads. */
import { NuthatchStream } from '../../engines/changes/nuthatch-stream.js';
import { type Cache, internalsOf } from '../cache.js';
import { override } from '../mutant.testkit.js';
import { Admission } from './policy/admission.pure.js';

/**
 * Makes every default near cache in the process want all values from its first read on. A connection to Redis still has to
 * pass its probe first, so the first value that it reads is not kept.
 */
export const keepEverything = override(
  Admission,
  'wants',
  () =>
    function (this: Admission) {
      this.startKeeping();
      return true;
    },
);

/** Makes a Nuthatch node grant no read leases, as it does for a slow process. A probe is a confirmation that asks for none. */
export const withoutLeases = override(NuthatchStream, 'confirm', () => NuthatchStream.prototype.probe);

/** Returns the number of reads that the working set of a cache has served. */
export function confirmedHitsOf(cache: Cache): number {
  const { near } = internalsOf(cache).core;
  return near === undefined || near.interest.trustsPushes ? 0 : near.hits;
}
