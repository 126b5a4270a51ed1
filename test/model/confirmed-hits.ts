/**
 * The default near cache starts to keep its working set only after thousands of reads, which no sequence of a model test makes.
 * This module makes it keep values from the start, and checks that the sequences have really had confirmed hits.
 */
import assert from 'node:assert/strict';
import type { Cache } from '#layers/client';
import { confirmedHitsOf, keepEverything } from '#src/client/near/working-set.testkit.js';
import type { ModelEngine } from './engines.js';

const hitsByEngine = new WeakMap<ModelEngine, number>();
/** Several tests may run side by side, so only the last one restores the usual admission. */
let runningTests = 0;
let restoreAdmission: () => void;

/**
 * Runs the sequences of one test, and returns their number of confirmed hits.
 *
 * @param hasOnlyTaggedValues True if the sequences read no value without a tag.
 */
export async function withWorkingSet(
  engine: ModelEngine,
  runSequences: () => Promise<void>,
  hasOnlyTaggedValues = false,
): Promise<number> {
  if (runningTests++ === 0) restoreAdmission = keepEverything();
  try {
    await runSequences();
  } finally {
    if (--runningTests === 0) restoreAdmission();
  }
  const hits = hitsByEngine.get(engine) ?? 0;
  // Only a connection that the cache has opened itself can confirm hits.
  if (engine.ports.length === 0) assert.equal(hits, 0, 'the working set was used without a connection');
  else if (!(hasOnlyTaggedValues && engine.isRedisCluster)) assert.ok(hits > 0, 'no hit was confirmed');
  return hits;
}

/** Call this once for each cache, after its last read. */
export function countConfirmedHits(engine: ModelEngine, cache: Cache): void {
  hitsByEngine.set(engine, (hitsByEngine.get(engine) ?? 0) + confirmedHitsOf(cache));
}
