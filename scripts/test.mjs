// `npm test` prepares the checkout and runs the tests.
//
//   npm test                     runs the x.test.ts and x.test.mjs files
//   npm test -- store resp       runs only the files whose path contains "store" or "resp"
//   npm run test:long            runs the x.long.test.ts files
//   npm run test:long -- --all   runs them at their full size (test/harness/test-size.ts), and the x.full.test.ts files
//
// The first line of a long test can say how it has to be scheduled:
//
//   // @runs alone               It runs while no other test does, except those in the background.
//   // @runs in the background   It only computes, so it gets a process of its own and the CPU time that the others leave.
//
// The runner looks for tests among the sources, so it ignores leftover files in dist/. Its last line is always
// `N passed, N failed, N skipped`. The exit code is 0 only if there was at least one test and none failed. `--verbose`
// also prints the output of tests that pass, and `--times` lists the files by the time that they took.

import { readFileSync } from 'node:fs';
import { availableParallelism } from 'node:os';
import { basename, join, relative, sep } from 'node:path';
import { globFiles } from './files.mjs';
import { root, setup } from './setup.mjs';
import { runTestProcess } from './test-process.mjs';

/**
 * The number of test processes that run at the same time. One more than the cores keeps those busy while some tests wait.
 * With many more, the nodes in a test would wait so long for the CPU that their leases expire.
 */
const PROCESSES = Math.min(availableParallelism() + 1, 8);
const BACKGROUND_PROCESSES = 2;
/** The short tests in test/ share this many processes, because each one spends 0.7 s of CPU time loading the sources. */
const SHARED_PROCESSES = 4;
/** These directories have so many tests that each gets its own process. */
const LARGE_PARTS = ['src/engines/drivers', 'src/client/on-engines', 'src/server/cluster', 'test/sim'];
const unitLimitMs = 120_000;
const processLimitMs = 180_000;
const longLimitMs = 10 * 60_000;
/** The limit for tests at a low priority, and for those that wait for real alerts. */
const slowLimitMs = 40 * 60_000;

const options = process.argv.slice(2).filter((word) => word.startsWith('--'));
const filters = process.argv
  .slice(2)
  .filter((word) => !word.startsWith('--'))
  .map(withSlashes);
const unknown = options.find((word) => !['--long', '--all', '--verbose', '--times'].includes(word));
const total = { passed: 0, failed: 0, skipped: 0 };
/** The names of the skipped tests, grouped by the reason for skipping them. */
const skipped = new Map();
const fileTimes = [];

try {
  if (unknown)
    throw new Error(
      `Unknown option ${unknown}. Use --long, --all, --verbose, --times, or a part of a test's path.`,
    );
  if (options.includes('--all') && !options.includes('--long'))
    throw new Error('--all applies to the long tests. Run npm run test:long -- --all.');
  setup({ checksTypes: false });
  if (options.includes('--long')) await runLong();
  else await runShort();
  if (total.passed + total.failed + total.skipped === 0) {
    const other = options.includes('--long') ? 'npm test' : 'npm run test:long';
    throw new Error(`No test matches ${filters.join(' ') || 'anything'}. The other tests run with ${other}.`);
  }
} catch (error) {
  total.failed++;
  process.stdout.write(`${error.message}\n`);
}
if (options.includes('--times')) printTimes();
for (const [reason, names] of skipped) {
  const what = names.length === 1 ? names[0] : `${names.length} tests`;
  process.stdout.write(`skipped ${what}: ${reason}\n`);
}
process.stdout.write(`${total.passed} passed, ${total.failed} failed, ${total.skipped} skipped\n`);
process.exitCode = total.failed > 0 ? 1 : 0;

function runShort() {
  const units = [
    ...['src', 'test/sim', 'bench', 'demo'].flatMap((folder) => find(folder, '.test.ts')),
    ...find('demo', '.test.mjs'),
  ];
  const others = find('test', '.test.ts').filter((file) => !units.includes(file));
  const isShort = (file) => !/\.(long|full)\.test\.js$/.test(file);
  const jobs = [...sharedJobs(others.filter(isShort), processLimitMs), ...unitJobs(units.filter(isShort))];
  return runEach(
    jobs.map((job) => ({ ...job, isBrief: true })),
    PROCESSES,
  );
}

async function runLong() {
  const isFull = options.includes('--all');
  if (isFull) process.env.TEST_SIZE = 'full';
  const [long, full] = ['.long.test.ts', '.full.test.ts'].map((suffix) => [
    ...find('test', suffix),
    ...find('src', suffix),
  ]);
  const files = isFull ? [...long, ...full] : long;
  if (files.length === 0 && full.length > 0) throw new Error('These tests run only with --all.');
  const [alone, background, rest] = ['alone', 'in the background', undefined].map((how) =>
    files.filter((file) => scheduleOf(file) === how),
  );
  const inBackground = runEach(
    background.map((file) => ({ ...jobOf([file], slowLimitMs), hasLowPriority: true })),
    BACKGROUND_PROCESSES,
  );
  await runEach(
    alone.map((file) => jobOf([file], full.includes(file) ? slowLimitMs : longLimitMs)),
    1,
  );
  const units = rest.filter((file) => shown(file).startsWith('src/'));
  const jobs = rest.filter((file) => !units.includes(file)).map((file) => jobOf([file], longLimitMs));
  if (units.length > 0)
    jobs.push({ title: 'long unit tests', files: units, testLimitMs: unitLimitMs, isBrief: true });
  await runEach(jobs, PROCESSES);
  await inBackground;
}

function scheduleOf(file) {
  const how = /^\/\/ @runs (.*)/.exec(readFileSync(join(root, shown(file)), 'utf8'))?.[1];
  if (how === undefined || how === 'alone' || how === 'in the background') return how;
  throw new Error(`${shown(file)} begins with "@runs ${how}". Write "alone" or "in the background".`);
}

function sharedJobs(files, testLimitMs) {
  const count = Math.min(files.length, SHARED_PROCESSES);
  const shareOf = (job) => files.filter((_, i) => i % count === job);
  return Array.from({ length: count }, (_, job) => jobOf(shareOf(job), testLimitMs));
}

/** Creates one job for each layer, because a single process for all unit tests is slow. */
function unitJobs(files) {
  const titleOf = (file) => partOf(shown(file));
  return [...new Set(files.map(titleOf))].map((title) => ({
    title,
    files: files.filter((file) => titleOf(file) === title),
    testLimitMs: unitLimitMs,
  }));
}

/** Returns the group of a test: src/base for src/base/x.test.ts, and bench for bench/load/x.test.ts. */
function partOf(path) {
  const large = LARGE_PARTS.find((part) => path.startsWith(`${part}/`));
  if (large !== undefined) return large;
  const [top, next] = path.split('/');
  return top === 'src' ? `${top}/${next}` : top;
}

function jobOf(files, testLimitMs) {
  const names = files.map((file) => basename(file).split('.')[0]).join(', ');
  return { title: files.length > 1 ? `test: ${names}` : shown(files[0]), files, testLimitMs };
}

/** Runs every job in its own process, `width` at a time. */
async function runEach(jobs, width) {
  const waiting = [...jobs];
  const worker = async () => {
    for (let job = waiting.shift(); job !== undefined; job = waiting.shift()) {
      const { title, files, ...settings } = job;
      print(title, await runTestProcess(files, settings));
    }
  };
  await Promise.all(Array.from({ length: width }, worker));
}

function find(folder, suffix) {
  return globFiles(join(root, folder), suffix)
    .map((path) => `${folder}/${path}`)
    .filter((path) => filters.length === 0 || filters.some((part) => path.includes(part)))
    .map(compiledOf);
}

/** Maps src/base/x.test.ts to dist/base/x.test.js, and test/x.test.ts to dist/test/x.test.js. An .mjs file runs as is. */
function compiledOf(path) {
  if (path.endsWith('.mjs')) return join(root, path);
  return join(root, 'dist', path.replace(/^src\//, '').replace(/\.ts$/, '.js'));
}

/** Returns the path of a test's source file, relative to the checkout and separated by `/`. */
function shown(file) {
  const path = withSlashes(relative(root, file));
  if (!path.startsWith('dist/')) return path;
  const source = path.slice('dist/'.length).replace(/\.js$/, '.ts');
  return /^(test|bench|demo)\//.test(source) ? source : `src/${source}`;
}

function withSlashes(path) {
  return path.replaceAll(sep, '/');
}

function print(title, { passed, failures, skips, output, seconds, times }) {
  fileTimes.push(...times);
  total.passed += passed;
  total.failed += failures.length;
  total.skipped += skips.length;
  if (output && (failures.length > 0 || options.includes('--verbose'))) process.stdout.write(output);
  const shownFailures = failures.filter(({ error }) => error !== 'cancelled');
  for (const { name, file, error } of shownFailures) {
    process.stdout.write(`\nfailed: ${file ? `${shown(file)}: ` : ''}${name}\n${indent(error)}\n`);
  }
  const cancelled = failures.length - shownFailures.length;
  if (cancelled > 0) process.stdout.write(`\n${cancelled} more were cancelled because their suite failed.\n`);
  for (const { name, reason } of skips) skipped.set(reason, [...(skipped.get(reason) ?? []), name]);
  const state = failures.length > 0 ? 'FAILED' : 'ok';
  process.stdout.write(`${state} ${title}: ${passed} tests, ${seconds.toFixed(1)} s\n`);
}

function printTimes() {
  process.stdout.write('\nseconds      CPU  file\n');
  for (const [file, { seconds, cpuSeconds }] of fileTimes.sort((a, b) => a[1].seconds - b[1].seconds)) {
    const columns = [seconds, cpuSeconds].map((time) => time.toFixed(1).padStart(7));
    process.stdout.write(`${columns.join('  ')}  ${shown(file)}\n`);
  }
}

function indent(text) {
  return String(text).replace(/^/gm, '  ');
}
