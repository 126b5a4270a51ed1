// `npm test` prepares the checkout and starts Vitest, which vitest.config.mjs configures.
//
//   npm test                     runs the x.test.ts and x.test.mjs files
//   npm test -- store resp       runs only the files whose path contains "store" or "resp"
//   npm run test:long            runs the x.long.test.ts files
//   npm run test:long -- --all   runs them at their full size (test/harness/test-size.ts), and the x.full.test.ts files
//
// `--verbose` lists every test with its output, and `--times` lists the files by the time that they took. All other options
// are those of Vitest, such as `-t NAME`. The last line is always `N passed, N failed, N skipped`. The exit code is 0 only if
// there was at least one test and none failed. Each failure is also appended to failures.log as soon as it happens.

import { appendFileSync } from 'node:fs';
import { join } from 'node:path';
import { root, setup } from './setup.mjs';

const OWN_OPTIONS = ['--long', '--all', '--verbose', '--times'];
const [isLong, isFull, isVerbose, showsTimes] = OWN_OPTIONS.map((option) => process.argv.includes(option));
// Vitest would also write colors into a log file.
if (!process.stdout.isTTY) process.env.NO_COLOR ??= '1';
const total = { passed: 0, failed: 0, skipped: 0 };

try {
  if (isFull && !isLong) throw new Error('--all applies to the long tests. Run npm run test:long -- --all.');
  if (/^20\.(\d|1[0-8])\./.test(process.versions.node))
    throw new Error(`The tests need Node.js 20.19 or newer, but this is ${process.versions.node}.`);
  if (root.includes('#'))
    throw new Error(`Vite cannot load tests from ${root}. Move the checkout to a path that has no "#".`);
  if (isFull) process.env.TEST_SIZE = 'full';
  setup({ checksTypes: false });
  // One instance of Vitest runs its projects in turn, but the tests in the background use the CPU whenever the others wait.
  const instances = isLong ? [['alone', 'long'], ['background']] : [['short']];
  const files = (await Promise.all(instances.map(runVitest))).flat();
  if (showsTimes) printTimes(files);
  count(files);
  if (total.passed + total.failed + total.skipped === 0) {
    const others = isLong ? 'npm test, or with --all' : 'npm run test:long';
    throw new Error(`No test matches. The other tests run with ${others}.`);
  }
} catch (error) {
  total.failed++;
  console.log(error.message);
}
console.log(`${total.passed} passed, ${total.failed} failed, ${total.skipped} skipped`);
process.exitCode = total.failed > 0 ? 1 : 0;

/** Resolves to the test files that have run. */
async function runVitest(project) {
  const { createVitest, parseCLI } = await import('vitest/node');
  const words = process.argv.slice(2).filter((word) => !OWN_OPTIONS.includes(word));
  const { filter, options } = parseCLI(['vitest', 'run', ...words]);
  const output = isVerbose
    ? { reporters: ['verbose'], silent: false }
    : { reporters: [isLong ? ['default', { summary: false }] : 'dot'] };
  output.reporters.push({ onTestCaseResult: keepErrors });
  const vitest = await createVitest('test', { root, project, ...output, ...options });
  try {
    if ((await vitest.globTestSpecifications(filter)).length === 0) return [];
    const { testModules, unhandledErrors } = await vitest.start(filter);
    total.failed += unhandledErrors.length;
    return testModules;
  } finally {
    await vitest.close();
  }
}

/**
 * Vitest prints errors only at the end, which at full size can be more than an hour away. A rare failure may never be
 * repeated, so its message is also saved. For a model test, that has the seed and the shortened sequence.
 */
function keepErrors(test) {
  for (const { message, stack } of test.result().errors ?? []) {
    const heading = `FAIL ${test.module.relativeModuleId} > ${test.fullName}`;
    if (isFull) console.log(`${heading}\n${message}`);
    const details = stack?.includes(message) ? stack : message;
    appendFileSync(join(root, 'failures.log'), `${new Date().toISOString()} ${heading}\n${details}\n\n`);
  }
}

/** Adds the results to the total, and prints why tests were skipped. */
function count(files) {
  const skips = new Map();
  for (const file of files) {
    // A file or a suite has errors of its own if it could not be loaded, if it has no tests, or if a hook has failed.
    total.failed += [file, ...file.children.allSuites()].filter((suite) => suite.errors().length > 0).length;
    for (const test of file.children.allTests()) {
      const { state, note } = test.result();
      total[state === 'pending' ? 'failed' : state]++;
      const reason = note ?? test.meta().skipReason;
      if (reason !== undefined) skips.set(reason, (skips.get(reason) ?? 0) + 1);
    }
  }
  for (const [reason, tests] of skips) console.log(`${tests} skipped: ${reason}`);
}

function printTimes(files) {
  const secondsOf = (file) => (file.diagnostic().collectDuration + file.diagnostic().duration) / 1000;
  console.log('seconds      CPU  file');
  for (const file of files.toSorted((a, b) => secondsOf(a) - secondsOf(b))) {
    const columns = [secondsOf(file), file.meta().cpuSeconds ?? 0].map((time) => time.toFixed(1).padStart(7));
    console.log(`${columns.join('  ')}  ${file.relativeModuleId}`);
  }
}
