/** Runs `npm run tool -- torture-postgres` with a few faults on two engines. postgres-torture.full.test.ts has all of them. */

import { testTorture } from './torture/torture-test.js';

const ROWS = 20_000;

testTorture('nuthatch', ['kill-blocked-reader', 'change-schema'], ROWS);
testTorture('redis', ['pause-cache', 'restart-database'], ROWS);
