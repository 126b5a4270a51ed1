/** The shop on the newest version of Next.js. next-versions.full.long.ts has the other versions, and a second application. */
import { describe } from 'node:test';
import { missingNext, NextShop } from '../harness/next-shop.js';
import { testShop } from './next-shop-tests.js';

describe('Next.js', { skip: missingNext }, () => testShop((database) => new NextShop(database)));
