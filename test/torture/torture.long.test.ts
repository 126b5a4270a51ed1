/**
 * The short form of `npm run tool -- torture`: some seconds on each engine, from a seed that is always the same; and whether the same
 * torture detects a cache without fences, and one that does not confirm its hits.
 */

import assert from 'node:assert/strict';
import { test } from 'vitest';
import { installed, missingRedis } from '../harness/servers.js';
import { skipFor } from '../harness/skip.js';
import { isFullRun, sized } from '../harness/test-size.js';
import { runTorture, type TortureOptions, type TortureVerdict } from './run.js';
import type { EngineName, NearMode } from './server.js';

const SEED = 1;
const KEYS = 64;
const INTERLEAVINGS = 30_000;
/** Workers are killed and stopped in that time. */
const SECONDS = sized({ usual: 3, full: 6 });
/** A node is killed, another one stopped and one cut off. */
const CLUSTER_SECONDS = 12;
/** A run with a mutant ends with its first violation, which comes later on a busy machine. */
const FAULTY_SECONDS = 60;

const print = (line: string): void => {
  console.log(line);
};

async function torture(
  engine: EngineName,
  near: NearMode,
  more: Partial<TortureOptions>,
): Promise<TortureVerdict> {
  const verdict = await runTorture({
    processes: 4,
    engine,
    interleavings: INTERLEAVINGS,
    seconds: engine === 'cluster' ? CLUSTER_SECONDS : SECONDS,
    seed: SEED,
    keys: KEYS,
    near,
    isSmall: false,
    hasFence: true,
    endsWithViolation: false,
    print,
    ...more,
  });
  for (const line of verdict.lines) print(line);
  assert.ok(verdict.interleavings > 0);
  return verdict;
}

async function assertPasses(engine: EngineName, near: NearMode, isSmall = false): Promise<void> {
  const { violations, problems, confirmedHits } = await torture(engine, near, { isSmall });
  assert.deepEqual(problems, []);
  assert.equal(violations, 0);
  assert.equal(confirmedHits > 0, near === 'default' && engine !== 'memory');
}

async function assertDetects(
  engine: EngineName,
  near: NearMode,
  fault: Partial<TortureOptions>,
): Promise<void> {
  const { violations } = await torture(engine, near, {
    ...fault,
    seconds: FAULTY_SECONDS,
    endsWithViolation: true,
  });
  assert.ok(violations > 0);
}

/** Valkey is tested only where it is installed. */
const isAvailable = (engine: EngineName): boolean => engine !== 'valkey' || installed('valkey-server');

for (const engine of (['nuthatch', 'cluster', 'redis', 'valkey', 'memory'] as const).filter(isAvailable)) {
  const skip = engine === 'redis' && missingRedis();

  if (isFullRun) {
    test(`${engine}: the staleness of near values stays within its bound`, skipFor(skip), () =>
      assertPasses(engine, 'all'),
    );
  }

  if (isFullRun || (engine !== 'memory' && engine !== 'valkey')) {
    test(`${engine}: by default, no read after an invalidation returns an older value`, skipFor(skip), () =>
      assertPasses(engine, 'default'),
    );
  }

  if (isFullRun) {
    test(`${engine}: the checks detect a cache without fences`, skipFor(skip), () =>
      assertDetects(engine, 'off', { hasFence: false }),
    );
  }
}

if (isFullRun)
  test('the checks detect hits that wait for no confirmation', skipFor(missingRedis()), () =>
    assertDetects('redis', 'default', { mutant: 'waitsForNothing' }),
  );

for (const engine of sized<EngineName[]>({
  usual: ['nuthatch'],
  full: ['nuthatch', 'redis', 'valkey'],
}).filter(isAvailable)) {
  const skip = engine === 'redis' && missingRedis();
  const meanwhile = 'while the server evicts, forgets readers and is flushed';

  test(`${engine}: the staleness of near values stays within its bound ${meanwhile}`, skipFor(skip), () =>
    assertPasses(engine, 'all', true),
  );

  if (isFullRun)
    test(`${engine}: by default, no read is stale ${meanwhile}`, skipFor(skip), () =>
      assertPasses(engine, 'default', true),
    );
}
