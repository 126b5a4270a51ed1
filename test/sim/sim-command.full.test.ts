// @runs in the background
/** The output and exit codes of `npm run tool -- sim`. */
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { test } from 'vitest';
import { FAULT_KINDS } from './index.js';

const MAIN = fileURLToPath(new URL('./command/main.js', import.meta.url));

function sim(...words: string[]): {
  readonly code: number | null;
  readonly output: string;
  readonly error: string;
} {
  const done = spawnSync(process.execPath, [MAIN, ...words], {
    encoding: 'utf8',
    maxBuffer: 64 * 1024 * 1024,
  });
  return { code: done.status, output: done.stdout, error: done.stderr };
}

test('the sums do not depend on the number of processes', () => {
  const words = ['--world', 'toy', '--seeds', '20', '--seconds', '18'];
  const two = sim(...words, '--processes', '2');
  assert.equal(two.code, 0, two.output + two.error);
  assert.match(two.output, /^20 seeds, 0.10 simulated hours, [\d,]+ events, [\d,]+ per second of CPU time$/m);
  assert.match(two.output, /^passed: no violation$/m);
  const one = sim(...words, '--processes', '1');
  const sums = (output: string): string[] =>
    output.split('\n').filter((line) => /^ {2}|^20 seeds/.test(line));
  const withoutRate = (line: string): string => line.replace(/, [\d,]+ per second.*/, '');
  assert.deepEqual(sums(two.output).map(withoutRate), sums(one.output).map(withoutRate));
});

test('a violation is printed with its seed, and with a smaller run that fails in the same way', () => {
  const { code, output } = sim('--world', 'toy', '--seeds', '20', '--mutant', 'no-promise');
  assert.equal(code, 1);
  assert.match(output, /^ {2}seed \d+ at [\d.]+ ms, one-worker: n\d works in term \d+; n\d worked in term/m);
  const smaller = /npm run tool -- sim (.*--trace)$/m.exec(output)?.[1];
  assert.ok(smaller !== undefined, output);
  const again = sim(...smaller.split(' '));
  assert.equal(again.code, 1);
  assert.match(again.output, /^ +[\d.]+ {2}- +VIOLATED {2}one-worker: /m);
  assert.match(again.output, /^FAILED: one-worker: /m);
});

test('a seed gives the same trace twice', () => {
  const words = ['--world', 'toy', '--seed', '5', '--seconds', '12', '--trace'];
  const first = sim(...words);
  assert.equal(first.code, 0);
  assert.ok(first.output.split('\n').length > 500);
  assert.equal(sim(...words).output, first.output);
  assert.equal(sim('--world', 'toy', '--twice', '--seeds', '5', '--seconds', '10').code, 0);
});

test('--mutants prints a table, and the exit code is 1 if a mutant was not detected', () => {
  const { code, output } = sim('--world', 'toy', '--mutants', '--seeds', '2', '--seconds', '3');
  assert.equal(code, 1);
  assert.match(output, /^\| `changes-message` \| .*\| \d \| program: TypeError/m);
  assert.match(output, /^\| `no-persist` \| .*\| +\| none \|$/m);
  assert.match(output, /^FAILED: \d mutants were not detected$/m);
});

test('--moves runs until enough moves have been committed, and fails if the seeds run out first', () => {
  const enough = sim('--moves', '2', '--seeds', '1', '--from', '7', '--seconds', '15');
  assert.equal(enough.code, 0, enough.output + enough.error);
  assert.match(enough.output, /^\d+ moves during faults, 0 violations, [\d.]+ s of CPU time$/m);
  const tooFew = sim('--moves', '1000', '--seeds', '1', '--from', '7', '--seconds', '15');
  assert.equal(tooFew.code, 1);
  assert.match(tooFew.output, /^FAILED: the seeds ended before 1000 moves$/m);
});

test('wrong arguments are refused with a remedy, and --help lists the right ones', () => {
  const help = sim('--help');
  assert.equal(help.code, 0);
  assert.match(help.output, /--seeds N/);
  for (const kind of FAULT_KINDS) assert.match(help.output, new RegExp(`[ ,]${kind}\\b`));
  for (const [words, error] of [
    [['--sedes', '3'], /sedes/],
    [['--seeds', 'many'], /--seeds is many: give a whole number, at least 1/],
    [['--world', 'moon'], /there is no world 'moon': give one of cluster, resize, leases, toy/],
    [['--mutant', 'cat', '--world', 'toy'], /has no mutant 'cat': it has no-promise/],
    [['--without', 'rain'], /there is no fault 'rain': give one of cut/],
    [['--moves', '5', '--world', 'toy'], /the world toy moves no slots: use --moves with --world resize/],
    [['--moves', '5', '--seed', '1'], /leave out --seed and --mutants/],
    [['--trace'], /--trace is for one seed: add --seed N/],
  ] as const) {
    const refused = sim(...words);
    assert.equal(refused.code, 2);
    assert.match(refused.error, error);
    assert.match(refused.error, /for all options: npm run tool -- sim --help/);
  }
});
