import assert from 'node:assert/strict';
import { test } from 'vitest';
import { parseOptions } from './options.js';
import { groupsOf, planSteps, type Step } from './plan.js';

function plan(command: string, baselines: string[] = []): Step[] {
  const options = parseOptions(command.split(' '));
  assert.ok(options !== 'help' && !('problems' in options), JSON.stringify(options));
  return planSteps({ ...options, baselines });
}

test('tables share their situations, and only those of the risks run the baseline', () => {
  const steps = plan('--tables reach,risks', ['old']);
  const where = (has: (step: Step) => unknown): string =>
    steps
      .filter(has)
      .map((step) => step.situation)
      .join(' ');
  assert.equal(steps.length, 9);
  assert.equal(
    where(({ baselines }) => baselines.length),
    'processes deletes uniform lone killed short-lived',
  );
});

test('without a table, the options apply to every situation, and node-redis always runs', () => {
  const [{ rows, workload, baselines }] = plan('--rows near --situations lone --trace t.csv --reads-only', [
    'old',
  ]);
  assert.deepEqual([rows, baselines], [['node-redis', 'near'], ['old']]);
  assert.deepEqual(
    [workload.connections, workload.deleteEvery, workload.trace?.endsWith('t.csv')],
    [1, 0, true],
  );
});

test('options that contradict each other, or that would save a misleading table, are refused', () => {
  for (const [command, problem] of [
    ['--situations trace,production', /needs the option --trace.*needs the option --node/],
    ['--tables reach --rows near', /cannot be combined/],
    ['--rows near --save web', /--save needs/],
    ['--keys 5 --save web', /--save needs/],
    ['--node no-such-program', /--node must name/],
    ['--baseline no-such-directory', /--baseline must name/],
  ] as const)
    assert.match(JSON.stringify(parseOptions(command.split(' '))), problem);
});

test('rows with several processes run in groups, each with node-redis', () => {
  const rows = '--rows ioredis,bentocache,default,off,near';
  assert.deepEqual(groupsOf(plan(`${rows} --processes 4`)[0]), [
    ['node-redis', 'ioredis', 'bentocache', 'default'],
    ['node-redis', 'off', 'near'],
  ]);
  assert.equal(groupsOf(plan(rows)[0]).length, 1);
});
