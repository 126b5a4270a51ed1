/** Checks that the torture test of `nuthatch/postgres` notices a missing rule, given the fault that the rule is for. */
import assert from 'node:assert/strict';
import { test } from 'vitest';
import type { MutantName } from '#src/postgres/mutants.testkit.js';
import { missingPostgres } from '../harness/postgres.js';
import { skipFor } from '../harness/skip.js';
import type { FaultName } from './torture/faults.js';
import { runTorture } from './torture/run.js';

/** A run ends at the first violation, which usually follows the first fault. */
const MAX_SECONDS = 120;

const CASES: readonly (readonly [MutantName, FaultName])[] = [
  ['invalidatesBeforeVisible', 'pause-standby'],
  ['ignoresSchemaChanges', 'change-schema'],
  ['confirmsOnReceipt', 'kill-blocked-reader'],
  ['trustsForever', 'freeze-reader'],
  ['keepsValuesAfterGap', 'kill-all'],
  ['keepsValuesAfterGap', 'fail-over-database'],
];

for (const [mutant, fault] of CASES) {
  test(`the fault ${fault} exposes the mutant ${mutant}`, skipFor(missingPostgres), async () => {
    const options = { mutant, faults: [fault], seconds: MAX_SECONDS, rows: 0, seed: 1 };
    const { summary, violations, problems } = await runTorture({ engine: 'nuthatch', ...options });
    console.log(summary.join('\n'));
    assert.ok(violations > 0, problems.join('\n\n'));
  });
}
