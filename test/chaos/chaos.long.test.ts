/**
 * The short form of `npm run tool -- chaos`: some of each fault on real nodes in network namespaces, and whether the same chaos finds out nodes
 * that write without asking whether they may.
 */

import assert from 'node:assert/strict';
import { test } from 'vitest';
import { skipFor } from '../harness/skip.js';
import { isFullRun, sized } from '../harness/test-size.js';
import type { FaultName } from './faults.js';
import { networkProblem } from './network.js';
import { type ChaosOptions, runChaos } from './run.js';
import type { ChaosVerdict } from './verdict.js';

const FAULTS = sized<FaultName[]>({
  usual: ['kill', 'cut'],
  full: [
    'kill',
    'cut',
    'stop',
    'resize',
    'deaf',
    'resize-kill',
    'slow',
    'full-disk',
    'term',
    'resize-cut',
    'restart-all',
  ],
});
const OPTIONS: ChaosOptions = {
  against: 'nuthatch',
  faults: FAULTS,
  rounds: FAULTS.length,
  seed: 1,
  ackWrites: 'primary',
  checksLease: true,
  takesLocks: true,
  usesCollections: true,
  cutMs: 6000,
  keepsLogs: false,
  endsWithViolation: false,
  print: (line) => console.log(line),
};

const skip = networkProblem() ?? false;

async function chaos(options: Partial<ChaosOptions>): Promise<ChaosVerdict> {
  const verdict = await runChaos({ ...OPTIONS, ...options });
  for (const line of verdict.lines) OPTIONS.print(line);
  return verdict;
}

test(`all guarantees hold during these faults: ${FAULTS.join(', ')}`, skipFor(skip), async () => {
  const { problems, violations, lines } = await chaos({});
  assert.match(lines.join('\n'), /two holders: \d+ of [1-9]/);
  assert.deepEqual(problems, []);
  assert.equal(violations, 0);
});

test('full nodes keep the keys that have no TTL, under volatile-lru', skipFor(skip), async () => {
  const faults = sized<FaultName[]>({
    usual: ['kill'],
    full: ['kill', 'resize', 'cut', 'resize-kill', 'term', 'resize-cut'],
  });
  const { problems, violations } = await chaos({
    isFlooded: true,
    takesLocks: false,
    faults,
    rounds: faults.length,
  });
  assert.deepEqual(problems, []);
  assert.equal(violations, 0);
});

if (isFullRun) {
  test('a write that all copies have acknowledged is not lost', skipFor(skip), async () => {
    const { problems, violations } = await chaos({
      ackWrites: 'replica',
      faults: ['cut', 'kill'],
      rounds: 2,
    });
    assert.deepEqual(problems, []);
    assert.equal(violations, 0);
  });

  test('the checks detect nodes that do not check their write lease', skipFor(skip), async () => {
    const { violations } = await chaos({
      checksLease: false,
      takesLocks: false,
      faults: ['cut'],
      rounds: 3,
      endsWithViolation: true,
    });
    assert.ok(violations > 0);
  });
}
