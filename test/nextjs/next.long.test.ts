/** The shop on the newest version of Next.js. next-versions.full.test.ts has the other versions, and a second application. */
import { describe } from 'vitest';
import { skipFor } from '../harness/skip.js';
import { isFullRun } from '../harness/test-size.js';
import { testShop } from './next-shop-tests.js';
import { missingNext, nextPackages } from './next-site.js';

// With `partialPrefetching`, the product pages have an empty fallback shell. The option needs a build of its own, so the usual
// run sets it and the full run does not.
describe('Next.js', skipFor(missingNext), () => testShop(nextPackages, { partialPrefetching: !isFullRun }));
