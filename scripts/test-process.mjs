// Runs compiled test files in a child process and counts the results.
//
//   runTestProcess(files, limits) -> { passed, failures, skips, output, seconds, times }
//
// Besides failed tests, these count as failures: a process that crashes, a file without tests, a skip without a reason,
// a test that never finishes, and a process that does not exit after its last test. The child reports on file
// descriptor 3. There test-reporter.mjs writes a line for each test event, and test-entry.mjs writes a heartbeat while
// the event loop is free. Heartbeats without a running test mean that a test has left something open.

import { spawn } from 'node:child_process';
import { constants, setPriority } from 'node:os';
import { createInterface } from 'node:readline';
import { fileURLToPath } from 'node:url';

/** Node.js imports a reporter, so it needs a URL. It would take the drive letter of a Windows path for a scheme. */
const reporter = new URL('./test-reporter.mjs', import.meta.url).href;
const entry = fileURLToPath(new URL('./test-entry.mjs', import.meta.url));
const watchIntervalMs = 500;
const beatLimitMs = 3_000;
/** The least time allowed until the first event. It covers the start of Node.js and a first test that blocks the event loop. */
const startLimitMs = 180_000;
const killDelayMs = 3_000;
const maxOutputChars = 4_000_000;

/**
 * Runs `files` in one process. `testLimitMs` is the longest time allowed between two test events, and `idleLimitMs` is
 * the longest time that the process may stay alive without running a test. `isBrief` means that the process runs many
 * short tests.
 */
export async function runTestProcess(files, settings) {
  const { testLimitMs, idleLimitMs = 20_000, hasLowPriority = false, isBrief = false } = settings;
  const start = performance.now();
  const run = new Run(files);
  const child = spawnTests(files, isBrief);
  if (hasLowPriority) setPriority(child.pid, constants.priority.PRIORITY_BELOW_NORMAL);
  for (const stream of [child.stdout, child.stderr]) {
    stream.setEncoding('utf8');
    stream.on('data', (text) => {
      if (run.output.length < maxOutputChars) run.output += text;
    });
  }
  createInterface({ input: child.stdio[3] }).on('line', (line) => run.take(JSON.parse(line)));

  const watch = setInterval(() => {
    if (!run.isStuck(testLimitMs, idleLimitMs)) return;
    clearInterval(watch);
    child.kill('SIGTERM');
    setTimeout(() => child.kill('SIGKILL'), killDelayMs).unref();
  }, watchIntervalMs);

  const [code, signal] = await new Promise((resolve) => child.on('close', (...how) => resolve(how)));
  clearInterval(watch);
  run.finish(code, signal);
  const { passed, failures, skips, output, times } = run;
  return { passed, failures, skips, output, times, seconds: (performance.now() - start) / 1000 };
}

function spawnTests(files, isBrief) {
  const args = [
    '--enable-source-maps',
    // A larger young generation needs fewer garbage collections.
    '--max-semi-space-size=64',
    // Optimizing the code of short tests costs more CPU time than it saves. Later versions of V8 lack this flag.
    ...(isBrief && process.versions.node.startsWith('20.') ? ['--interrupt-budget=600000'] : []),
    `--test-reporter=${reporter}`,
    '--test-reporter-destination=stdout',
  ];
  // If the child inherited this variable, node:test would behave as a part of an outer test run.
  const { NODE_TEST_CONTEXT: _, ...env } = process.env;
  return spawn(process.execPath, [...args, entry, ...files], {
    stdio: ['ignore', 'pipe', 'pipe', 'pipe'],
    env,
  });
}

/** Tracks the state of one test process from the events that it sends. */
class Run {
  passed = 0;
  failures = [];
  skips = [];
  output = '';
  /** Maps each file to the `seconds` and the `cpuSeconds` that it took to load and to run. */
  times = new Map();
  #files;
  #title;
  #running = new Map();
  #seen = new Set();
  #hasStarted = false;
  #ended = false;
  #drained = false;
  #lastProgress = performance.now();
  #lastBeat = 0;

  constructor(files) {
    this.#files = files;
    this.#title = files.length === 1 ? files[0] : `${files.length} files in one process`;
  }

  /** Handles one event from test-reporter.mjs or test-entry.mjs. */
  take(event) {
    const now = performance.now();
    if (!this.#hasStarted) this.#lastProgress = now;
    this.#hasStarted = true;
    if (event.idle) {
      this.#lastBeat = now;
      return;
    }
    this.#lastProgress = now;
    if (event.ended) this.#ended = true;
    else if (event.drained) this.#drained = true;
    else if (event.timed) this.#addTime(event);
    else this.#count(event);
  }

  #addTime({ timed: file, seconds, cpuSeconds }) {
    const before = this.times.get(file) ?? { seconds: 0, cpuSeconds: 0 };
    this.times.set(file, { seconds: before.seconds + seconds, cpuSeconds: before.cpuSeconds + cpuSeconds });
  }

  #count({ started, passed, failed, skipped, stray, file, id, error, reason }) {
    this.#seen.add(file);
    if (started !== undefined) this.#running.set(id, started);
    else this.#running.delete(id);
    if (passed !== undefined) this.passed++;
    if (failed !== undefined) this.failures.push({ name: failed, file, error });
    if (stray !== undefined) this.failures.push({ name: 'after a test had ended', error: stray });
    if (skipped === undefined) return;
    if (reason) this.skips.push({ name: skipped, reason });
    else
      this.failures.push({
        name: skipped,
        file,
        error: 'The test was skipped without a reason. Say what is missing and how to get it.',
      });
  }

  /** Returns true, and records a failure, if the process has made no progress for too long. */
  isStuck(testLimitMs, idleLimitMs) {
    const now = performance.now();
    // Before its first test, the process may be waiting in a `before` hook.
    const isBetweenTests = this.#seen.size > 0 && this.#running.size === 0;
    const waitsForNothing = isBetweenTests && now - this.#lastBeat < beatLimitMs;
    const testOrStartMs = this.#hasStarted ? testLimitMs : Math.max(testLimitMs, startLimitMs);
    const limitMs = waitsForNothing ? idleLimitMs : testOrStartMs;
    if (now - this.#lastProgress < limitMs) return false;
    const after = `for ${Math.round(limitMs / 1000)} s`;
    this.failures.push(
      waitsForNothing
        ? { name: this.#title, error: `The process has been idle ${after}. Close what the tests opened.` }
        : { name: this.#runningNames() || this.#title, error: `No test has finished ${after}.` },
    );
    return true;
  }

  /** Records the failures that can be detected only after the process has exited. */
  finish(code, signal) {
    // node:test sends no final event if there were no tests.
    const ranNothing = this.#drained && this.#seen.size === 0;
    if (this.failures.length === 0 && !this.#ended && !ranNothing) {
      const during = this.#running.size > 0 ? ` during ${this.#runningNames()}` : '';
      this.failures.push({
        name: this.#title,
        error: `The process exited early${during} (${signal ?? `code ${code}`}).`,
      });
    }
    if (this.failures.length === 0 && code !== 0) {
      this.failures.push({ name: this.#title, error: `The process exited with code ${code}.` });
    }
    for (const file of this.#ended || ranNothing ? this.#files : []) {
      if (!this.#seen.has(file))
        this.failures.push({ name: 'the file has no tests', file, error: 'Add a test, or remove the file.' });
    }
  }

  #runningNames() {
    return [...this.#running.values()].join(' > ');
  }
}
