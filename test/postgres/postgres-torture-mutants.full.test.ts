// @runs alone
/**
 * Checks that the torture test of `nuthatch/postgres` notices a missing rule, given the fault that the rule is for. A run
 * begins only once the cache keeps up, which it may never do while other tests share the CPU.
 */
import assert from 'node:assert/strict';
import { test } from 'vitest';
import { missingPostgres } from '../harness/postgres.js';
import { skipFor } from '../harness/skip.js';
import type { FaultName } from './torture/faults.js';
import type { MutantName } from './torture/mutants.js';
import { runTorture } from './torture/run.js';

/** A run ends at the first violation, which usually follows the first fault. */
const MAX_SECONDS = 120;

/** If a mutant must break a certain promise, the case ends with the reason of that violation. */
const CASES: readonly (readonly [MutantName, FaultName, RegExp?])[] = [
  ['invalidatesBeforeVisible', 'pause-standby'],
  ['ignoresSchemaChanges', 'change-schema'],
  ['confirmsOnReceipt', 'kill-blocked-reader'],
  ['trustsForever', 'freeze-reader'],
  ['keepsValuesAfterGap', 'kill-all'],
  ['keepsValuesAfterGap', 'fail-over-database'],
  ['queries.skipsWaits', 'none', /confirmed by/],
  ['queries.missesOwnWrites', 'freeze-reader', /by the same process/],
  ['queries.trustsForever', 'freeze-reader', /ms earlier/],
  // A lock holds up the reads of its process, so a missing flag alone does not show after one.
  ['queries.missesOwnWrites', 'none', /visible in PostgreSQL, after a lock/],
  ['channel.raisesNoFlags', 'none', /visible in PostgreSQL, after a job/],
  ['channel.ignoresFlags', 'none', /visible in PostgreSQL, after a job/],
  ['channel.recallsWithoutGrant', 'reader-without-channel'],
  ['channel.publishesNoTags', 'none', /confirmed by/],
];

for (const [mutant, fault, expected = /./] of CASES) {
  test(`the fault ${fault} exposes the mutant ${mutant}`, skipFor(missingPostgres), async () => {
    const options = { mutant, expected, faults: [fault], seconds: MAX_SECONDS, rows: 0, seed: 1 };
    const { summary, violations, problems } = await runTorture({ engine: 'nuthatch', ...options });
    console.log(summary.join('\n'));
    assert.ok(
      violations.some((reason) => expected.test(reason)),
      problems.join('\n\n'),
    );
  });
}
