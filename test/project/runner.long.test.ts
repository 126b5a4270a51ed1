/** `npm test` counts all tests, and counts a failure for anything that keeps a test from running. */
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { cpSync, existsSync, readFileSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'vitest';
import { checkout, inTree } from './temporary-tree.js';

const RUNNER_FILES = ['vitest.config.mjs', 'scripts/test.mjs', 'scripts/test-hooks.mjs', 'scripts/files.mjs'];
/** The name has to be escaped in a URL. */
const DIRECTORY = 'my checkout';
const IMPORTS = `import { beforeAll, describe, test } from 'vitest';
  import { skipFor } from ${JSON.stringify(new URL('../harness/skip.js', import.meta.url))};`;

/** Runs the tests of a small checkout that is already built. `tests` maps the names of its test files to their code. */
function run(tests: Record<string, string>, args: string[] = [], directory = DIRECTORY) {
  const files: Record<string, string> = {
    [`${directory}/package.json`]: '{ "type": "module" }',
    [`${directory}/scripts/setup.mjs`]: 'export const root = process.cwd(), setup = () => {};',
    [`${directory}/dist/engines/errors/warnings.js`]: 'export const forgetWarnings = () => {};',
  };
  for (const [name, code] of Object.entries(tests)) {
    files[`${directory}/src/${name}.test.ts`] = code;
    files[`${directory}/dist/${name}.test.js`] = `${IMPORTS}\n${code}`;
  }
  return inTree(files, (parent) => {
    const cwd = join(parent, directory);
    for (const path of RUNNER_FILES) cpSync(join(checkout, path), join(cwd, path));
    symlinkSync(join(checkout, 'node_modules'), join(cwd, 'node_modules'));
    const { status, stdout, stderr } = spawnSync(
      process.execPath,
      ['scripts/test.mjs', '--no-cache', ...args],
      {
        cwd,
        encoding: 'utf8',
        env: { ...process.env, TEST_SIZE: undefined, TEST_CLOSE_TIMEOUT_MS: '2000' },
      },
    );
    const log = join(cwd, 'failures.log');
    const saved = existsSync(log) ? readFileSync(log, 'utf8') : undefined;
    return { status, total: stdout.trimEnd().split('\n').at(-1), output: stdout + stderr, saved };
  });
}

const passes = "test('a', () => {});";

test('the tests of all files are counted together, and the reasons for skips are printed', () => {
  const { status, total, output } = run({
    a: `describe('s', () => { ${passes} ${passes} });`,
    b: `describe('s', skipFor('install x'), () => { ${passes} });`,
    'c.long': passes,
  });
  assert.deepEqual([status, total], [0, '2 passed, 0 failed, 1 skipped'], output);
  assert.match(output, /1 skipped: install x/);
});

test('the long tests run however they are scheduled, and the full ones only with --all', () => {
  const tests = {
    a: passes,
    'b.long': passes,
    'c.long': `// @runs alone\n${passes}`,
    'd.long': `// @runs in the background\n${passes}`,
    'e.full': passes,
  };
  assert.equal(run(tests, ['--long']).total, '3 passed, 0 failed, 0 skipped');
  assert.equal(run(tests, ['--long', '--all']).total, '4 passed, 0 failed, 0 skipped');
});

test('each kind of failure is counted once, and printed with its cause', () => {
  const faults: [code: string, says: RegExp][] = [
    ["test('a', () => { throw new Error('in a test') });", /Error: in a test/],
    ['', /No test suite found/],
    ["throw new Error('at load');", /Error: at load/],
    [`beforeAll(() => { throw new Error('in a hook') }); ${passes}`, /Error: in a hook/],
    ["test('a', () => { Promise.reject(new Error('stray')); });", /Error: stray/],
    ["test('a', () => { setTimeout(() => { throw new Error('late') }, 200) });", /Error: late/],
    ["test('a', { timeout: 10 }, () => new Promise(() => {}));", /timed out/],
    ["test('a', () => { setInterval(() => {}, 1000) });", /left these open: Timeout/],
    [
      "import { createServer } from 'node:net'; test('a', () => { createServer().listen(0, '127.0.0.1') });",
      /left these open: TCPServerWrap/,
    ],
  ];
  const { status, total, output } = run(Object.fromEntries(faults.map(([code], i) => [i, code])));
  assert.deepEqual([status, total], [1, `4 passed, ${faults.length} failed, 1 skipped`], output);
  for (const [, says] of faults) assert.match(output, says);
});

test('a failing property leaves its seed and its shortened input in a file', () => {
  const { saved } = run({
    a: `import fc from 'fast-check';
      test('lists', () => fc.assert(fc.property(fc.array(fc.nat()), (list) => list.length < 2), { seed: 7 }));`,
  });
  assert.match(saved ?? '', /FAIL src\/a\.test\.ts > lists\n.*\n\{ seed: 7,.*\nCounterexample: \[\[0,0\]\]/);
  assert.equal(run({ a: passes }).saved, undefined);
});

test('a run fails if a process crashes, or if no test matches', () => {
  assert.equal(run({ a: passes, b: "test('a', () => process.kill(process.pid, 'SIGKILL'));" }).status, 1);
  assert.equal(run({ a: passes }, ['typo']).status, 1);
});

test('a checkout whose path Vite cannot load is refused with the remedy', () => {
  const { status, output } = run({ a: passes }, [], 'C#');
  assert.equal(status, 1);
  assert.match(output, /from .*C#\. Move the checkout/);
});
