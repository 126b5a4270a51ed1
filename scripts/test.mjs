// `npm test` prepares the checkout and runs the tests.
//
//   npm test                    runs the *.test.ts and *.test.mjs files
//   npm test -- store resp      runs only the files whose path contains "store" or "resp"
//   npm run test:long           runs test/long/*.long.ts, each in its own process, and the *.memory.test.ts files
//
// The runner looks for tests among the sources, so it ignores leftover files in dist/. Its last line is always
// `N passed, N failed, N skipped`. The exit code is 0 only if there was at least one test and none failed. `--verbose`
// also prints the output of tests that pass.

import { basename, join, relative, sep } from 'node:path';
import { globFiles } from './files.mjs';
import { root, setup } from './setup.mjs';
import { runTestProcess } from './test-process.mjs';

/** This is more than a small machine has cores, because about half of the processes are waiting at any time. */
const PROCESSES = 6;
/** The number of long tests that run at the same time. They also wait about half of the time. */
const LONG_PROCESSES = 3;
/** The files in test/ share this many processes, because each process spends 0.7 s of CPU time loading the sources. */
const SHARED_PROCESSES = 12;
/** These directories have so many tests that each gets its own process. */
const LARGE_PARTS = ['src/client/drivers', 'src/client/routing', 'src/server/cluster', 'test/sim'];
/**
 * These long tests only compute, so they pass however slowly they run. They run beside all others at a low priority,
 * and use the CPU time that those leave.
 */
const BACKGROUND = ['sim.long.js', 'store.long.js'];
const unitLimitMs = 120_000;
const processLimitMs = 180_000;
const longLimitMs = 10 * 60_000;
const backgroundLimitMs = 40 * 60_000;

const options = process.argv.slice(2).filter((word) => word.startsWith('--'));
const filters = process.argv.slice(2).filter((word) => !word.startsWith('--'));
const unknown = options.find((word) => word !== '--long' && word !== '--verbose');
const total = { passed: 0, failed: 0, skipped: 0 };
/** The names of the skipped tests, grouped by the reason for skipping them. */
const skipped = new Map();

try {
  if (unknown)
    throw new Error(`Unknown option ${unknown}. Use --long, --verbose, or a part of a test's path.`);
  setup();
  if (options.includes('--long')) await runLong();
  else await runAll();
  if (total.passed + total.failed + total.skipped === 0)
    throw new Error(`No test matches ${filters.join(' ') || 'anything'}.`);
} catch (error) {
  total.failed++;
  process.stdout.write(`${error.message}\n`);
}
for (const [reason, names] of skipped) {
  const what = names.length === 1 ? names[0] : `${names.length} tests`;
  process.stdout.write(`skipped ${what}: ${reason}\n`);
}
process.stdout.write(`${total.passed} passed, ${total.failed} failed, ${total.skipped} skipped\n`);
process.exitCode = total.failed > 0 ? 1 : 0;

function runAll() {
  const built = ['src', 'test/sim', 'bench', 'demo'].flatMap((folder) => find(folder, '.test.ts'));
  const memory = memoryTests();
  const units = [...built.filter((file) => !memory.includes(file)), ...find('demo', '.test.mjs')];
  return runEach([...sharedJobs(), ...unitJobs(units)], PROCESSES);
}

async function runLong() {
  const memory = memoryTests();
  const alone = find('test/long', '.alone.long.ts');
  const rest = find('test/long', '.long.ts').filter((file) => !alone.includes(file));
  const background = rest.filter((file) => BACKGROUND.includes(basename(file)));
  const others = rest.filter((file) => !background.includes(file));
  const jobsOf = (files) => files.map((file) => jobOf([file], longLimitMs));
  const inBackground = runEach(
    background.map((file) => ({ ...jobOf([file], backgroundLimitMs), hasLowPriority: true })),
    background.length,
  );
  await runEach(jobsOf(alone), 1);
  await runEach(
    [...jobsOf(others), ...(memory.length > 0 ? [jobOf(memory, longLimitMs)] : [])],
    LONG_PROCESSES,
  );
  await inBackground;
}

/** These tests measure the heap. They force many garbage collections, so they run with the long tests. */
function memoryTests() {
  return find('src', '.memory.test.ts');
}

function sharedJobs() {
  const simulator = find('test/sim', '.test.ts');
  const files = find('test', '.test.ts').filter((file) => !simulator.includes(file));
  const count = Math.min(files.length, SHARED_PROCESSES);
  const shareOf = (job) => files.filter((_, i) => i % count === job);
  return Array.from({ length: count }, (_, job) => jobOf(shareOf(job), processLimitMs));
}

/**
 * Creates one job for each layer, because a single process for all unit tests is slow. A small selection of files
 * shares one process instead, because each process takes a second to start.
 */
function unitJobs(files) {
  const titleOf = (file) => (files.length < 40 ? 'unit tests' : partOf(shown(file)));
  return [...new Set(files.map(titleOf))].map((title) => ({
    title,
    files: files.filter((file) => titleOf(file) === title),
    testLimitMs: unitLimitMs,
  }));
}

/** Returns the group of a test: src/base for src/base/x.test.ts, and bench for bench/load/x.test.ts. */
function partOf(path) {
  const large = LARGE_PARTS.find((part) => path.startsWith(join(part, sep)));
  if (large !== undefined) return large;
  const [top, next] = path.split(sep);
  return top === 'src' ? `${top}/${next}` : top;
}

function jobOf(files, testLimitMs) {
  const names = files.map((file) => basename(file, '.test.js')).join(', ');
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

function sourceOf(file) {
  const path = relative(join(root, 'dist'), file).replace(/\.js$/, '.ts');
  return join(root, /^(test|bench|demo)\//.test(path) ? path : join('src', path));
}

/** Returns the path of a test's source file, relative to the checkout. */
function shown(file) {
  return relative(root, file.startsWith(join(root, 'dist')) ? sourceOf(file) : file);
}

function print(title, { passed, failures, skips, output, seconds }) {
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

function indent(text) {
  return String(text).replace(/^/gm, '  ');
}
