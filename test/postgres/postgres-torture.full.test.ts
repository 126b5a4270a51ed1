// @runs alone
/**
 * Runs `npm run tool -- torture-postgres` with every fault on every engine. A fault has healed only when writes are confirmed
 * in time again. With the many processes of a cluster, that may never happen on a machine that also runs other tests.
 */

import { type EngineName, engines } from './torture/engines.js';
import { faultsOf } from './torture/faults.js';
import { testTorture } from './torture/torture-test.js';

for (const engine of Object.keys(engines) as EngineName[]) testTorture(engine, faultsOf(engine), 1_000_000);
