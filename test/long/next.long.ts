/** The shop on the newest version of Next.js. next-versions.full.long.ts has the other versions, and a second application. */
import { describe } from 'node:test';
import { testShop } from './next-shop-tests.js';
import { missingNext, nextPackages } from './next-site.js';

describe('Next.js', { skip: missingNext }, () => testShop(nextPackages));
