import assert from 'node:assert/strict';
import { test } from 'vitest';
import { missingPostgres } from '../../harness/postgres.js';
import { missingRedis } from '../../harness/servers.js';
import { skipFor } from '../../harness/skip.js';
import type { EngineName } from './engines.js';
import type { FaultName } from './faults.js';
import { runTorture } from './run.js';

/** Defines a test that injects each fault once. `rows` is the size of the large transaction. */
export function testTorture(engine: EngineName, faults: readonly FaultName[], rows: number): void {
  test(
    `${engine}: no read misses a commit that it must see, and every fault heals`,
    skipFor(missingPostgres || (engine.startsWith('redis') && missingRedis())),
    async () => {
      const { summary, problems, exercised } = await runTorture({
        engine,
        faults,
        rows,
        seconds: 0,
        seed: 1,
      });
      console.log(summary.join('\n'));
      assert.ok(problems.length === 0, problems.join('\n\n'));
      for (const [name, count] of Object.entries(exercised)) assert.ok(count > 0, `${name} is zero.`);
    },
  );
}
