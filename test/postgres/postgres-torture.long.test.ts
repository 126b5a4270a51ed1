/** Runs `npm run tool -- torture-postgres` on each engine. The usual size has a few faults on two of them. */

import assert from 'node:assert/strict';
import { test } from 'vitest';
import { missingPostgres } from '../harness/postgres.js';
import { missingRedis } from '../harness/servers.js';
import { skipFor } from '../harness/skip.js';
import { isFullRun, sized } from '../harness/test-size.js';
import type { EngineName } from './torture/engines.js';
import { type FaultName, faultsOf } from './torture/faults.js';
import { runTorture } from './torture/run.js';

const USUAL_FAULTS: Record<EngineName, FaultName[]> = {
  nuthatch: ['kill-blocked-reader', 'change-schema'],
  cluster: [],
  redis: ['pause-cache', 'restart-database'],
  'redis-cluster': [],
};

for (const engine of Object.keys(USUAL_FAULTS) as EngineName[]) {
  const faults = isFullRun ? faultsOf(engine) : USUAL_FAULTS[engine];
  if (faults.length === 0) continue;
  const skip = missingPostgres || (engine.startsWith('redis') && missingRedis());

  test(
    `${engine}: no read misses a commit that it must see, and every fault heals`,
    skipFor(skip),
    async () => {
      const rows = sized({ usual: 20_000, full: 1_000_000 });
      const { summary, problems } = await runTorture({ engine, faults, rows, seconds: 0, seed: 1 });
      console.log(summary.join('\n'));
      assert.ok(problems.length === 0, problems.join('\n\n'));
    },
  );
}
