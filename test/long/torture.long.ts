/**
 * The short form of `npm run torture`: some seconds on each engine, from a seed that is always the same; and whether the same
 * torture finds out the mutant which has no fence.
 */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { missing, missingRedis } from '../harness/servers.js';
import { isFullRun, sized } from '../harness/test-size.js';
import { runTorture, type TortureVerdict } from '../torture/run.js';
import type { EngineName } from '../torture/server.js';

const SEED = 1;
const KEYS = 64;
const INTERLEAVINGS = 30_000;
/** Workers are killed and stopped in that time. */
const SECONDS = sized({ usual: 3, full: 6 });
/** A node is killed, another one stopped and one cut off. */
const CLUSTER_SECONDS = 12;
/** It ends with the first, which a busy machine comes to later. */
const FENCELESS_SECONDS = 60;

const print = (line: string): void => {
  process.stdout.write(`${line}\n`);
};

async function torture(
  engine: EngineName,
  near: boolean,
  hasFence: boolean,
  isSmall = false,
): Promise<TortureVerdict> {
  const fenced = engine === 'cluster' ? CLUSTER_SECONDS : SECONDS;
  const seconds = hasFence ? fenced : FENCELESS_SECONDS;
  const verdict = await runTorture({
    processes: 4,
    engine,
    interleavings: INTERLEAVINGS,
    seconds,
    seed: SEED,
    keys: KEYS,
    near,
    isSmall,
    hasFence,
    endsWithViolation: !hasFence,
    print,
  });
  for (const line of verdict.lines) print(line);
  assert.ok(verdict.interleavings > 0);
  return verdict;
}

for (const engine of ['nuthatch', 'cluster', 'redis', 'memory'] as const) {
  const skip = engine === 'redis' && missingRedis();

  test(`${engine}: the staleness of near values stays within its bound`, { skip }, async () => {
    const { violations, problems } = await torture(engine, true, true);
    assert.deepEqual(problems, []);
    assert.equal(violations, 0);
  });

  // On Nuthatch, the test above already allows no stale read from a near cache.
  if (isFullRun || engine === 'redis') {
    test(`${engine}: no read after an invalidation returns an older value`, { skip }, async () => {
      const { violations, problems } = await torture(engine, false, true);
      assert.deepEqual(problems, []);
      assert.equal(violations, 0);
    });
  }

  if (isFullRun || engine === 'nuthatch') {
    test(`${engine}: the checks detect a cache without fences`, { skip }, async () => {
      const { violations } = await torture(engine, false, false);
      assert.ok(violations > 0);
    });
  }
}

for (const engine of sized<EngineName[]>({ usual: ['nuthatch'], full: ['nuthatch', 'redis', 'valkey'] })) {
  const skip = engine === 'redis' && missingRedis();
  // Redis is what is asked for; Valkey is tested where it is.
  if (engine === 'valkey' && missing('valkey-server') !== false) continue;

  test(`${engine}: the staleness of near values stays within its bound while the server evicts, forgets readers and is flushed`, {
    skip,
  }, async () => {
    const { violations, problems } = await torture(engine, true, true, true);
    assert.deepEqual(problems, []);
    assert.equal(violations, 0);
  });
}
