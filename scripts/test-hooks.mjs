// Vitest runs this file before each test file. Test files may share a process, so each must leave it as it found it.

import { readFileSync } from 'node:fs';
import { constants, setPriority } from 'node:os';
import { afterAll, afterEach, inject, TestRunner, vi } from 'vitest';
import { forgetWarnings } from '../dist/engines/errors/warnings.js';

const CLOSE_TIMEOUT_MS = Number(process.env.TEST_CLOSE_TIMEOUT_MS ?? 20_000);

if (inject('hasLowPriority')) setPriority(constants.priority.PRIORITY_BELOW_NORMAL);

// The programs that tests start must behave as they do for users. Frameworks look at these variables.
for (const name of ['NO_COLOR', 'NODE_ENV', 'TEST', 'TEST_LEFT_OUT', 'VITEST']) delete process.env[name];

// With extra certificates, every start of Node.js 20 takes another 0.1 s, and the tests start thousands of processes.
if (process.env.NODE_EXTRA_CA_CERTS) process.env.TEST_REGISTRY_CA_CERTS ??= process.env.NODE_EXTRA_CA_CERTS;
delete process.env.NODE_EXTRA_CA_CERTS;

// Vitest stops its workers with a signal, which would skip the listeners that remove servers and temporary files.
if (process.listenerCount('SIGTERM') === 0) {
  process.once('SIGTERM', () => {
    process.emit('exit', 0);
    process.kill(process.pid, 'SIGTERM');
  });
}

forgetWarnings();

const { meta } = TestRunner.getCurrentSuite().file;
const cpuSecondsBefore = cpuSeconds();
/** What is open although it does not belong to this file: the pipes to Vitest, and what an earlier file has left. */
globalThis.foreignResources ??= process.getActiveResourcesInfo().filter((kind) => kind === 'PipeWrap');

afterEach(() => {
  vi.restoreAllMocks();
  vi.useRealTimers();
});

afterAll(async () => {
  const endMs = performance.now() + CLOSE_TIMEOUT_MS;
  while (stillOpen().length > 0 && performance.now() < endMs) {
    await new Promise((resolve) => setTimeout(resolve, 5).unref());
    // Each timer of a cache ends in an immediate, even one that keeps no program alive. Let those run before counting.
    await new Promise(setImmediate);
  }
  meta.cpuSeconds = cpuSeconds() - cpuSecondsBefore;
  const open = stillOpen();
  globalThis.foreignResources.push(...open);
  if (open.length > 0) throw new Error(`The tests have left these open: ${open.join(', ')}.`);
});

/** Returns the timers, sockets and processes of this test file that would keep a program from exiting. */
function stillOpen() {
  const open = process.getActiveResourcesInfo();
  for (const kind of globalThis.foreignResources) if (open.includes(kind)) open.splice(open.indexOf(kind), 1);
  return open;
}

/** Returns the CPU time of this process. On Linux, it includes the child processes that have exited. */
function cpuSeconds() {
  const { user, system } = process.cpuUsage();
  if (process.platform !== 'linux') return (user + system) / 1e6;
  // The 14th and 15th field after the name of the program hold the times of the children, in ticks of 10 ms.
  const fields = readFileSync('/proc/self/stat', 'utf8').split(') ').at(-1).split(' ');
  return (user + system) / 1e6 + (Number(fields[13]) + Number(fields[14])) / 100;
}
