/** The model test (model/model-test.ts) on Nuthatch clusters whose slots move while the commands run. */

import { describe } from 'vitest';
import { sized } from '../harness/test-size.js';
import { anyCommandOrResize } from './commands.js';
import { testModel } from './model-test.js';
import { resizingEngine } from './resizing-engine.js';

const RUNS = sized({ usual: 2, full: 10 });

// The sequences spend most of their time waiting for read leases to expire, so the clusters run side by side.
describe('while shards are added and removed', { concurrent: true }, () => {
  for (const replicas of sized({ usual: [1], full: [0, 1] })) {
    const sequences = { mixes: [anyCommandOrResize], seedOffset: replicas };
    testModel(`${replicas} replicas`, () => resizingEngine(replicas), RUNS, false, sequences);
  }
});
