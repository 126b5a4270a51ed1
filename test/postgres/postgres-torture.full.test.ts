// @runs alone
/**
 * Runs `npm run tool -- torture-postgres` with every fault on every engine. After each fault, the test waits until the cache
 * confirms writes within 500 ms again. A cluster can be too slow for that while other tests share the CPU.
 */

import { type EngineName, engines } from './torture/engines.js';
import { faultsOf } from './torture/faults.js';
import { testTorture } from './torture/torture-test.js';

for (const engine of Object.keys(engines) as EngineName[]) testTorture(engine, faultsOf(engine), 1_000_000);
