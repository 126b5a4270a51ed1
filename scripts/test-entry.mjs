// Runs the compiled test files that are passed as arguments, all in this process. It works in two steps:
//
//   1. It loads one file after another, and records their calls of test(), before() and so on.
//   2. It replays the calls of each file inside a describe() that is named after the file.
//
// Without this, a `before` at the top of one file would run for the tests of all files, and tests would start while
// their file is still loading. Calls through a default import of node:test are not recorded. A file that cannot be
// loaded becomes a failed test.
//
// A heartbeat on file descriptor 3 tells the parent that the event loop is not blocked. The time that each file has taken
// is reported there too. On SIGTERM, the process prints the resources that are still open.

import { readFileSync, writeSync } from 'node:fs';
import { createRequire, syncBuiltinESMExports } from 'node:module';
import { pathToFileURL } from 'node:url';

const channel = 3;
const beatMs = 500;
const recordedNames = ['test', 'it', 'describe', 'suite', 'before', 'after', 'beforeEach', 'afterEach'];
const recordedVariants = ['skip', 'todo', 'only'];

const require = createRequire(import.meta.url);
const asyncHooks = require('node:async_hooks');
const { createHook, executionAsyncId, executionAsyncResource } = asyncHooks;

// node:test installs an async hook that tracks every promise, to find the test to which a new test or an uncaught error
// belongs. That doubles the CPU time of many tests. Our tests run one after another, so we replace the hook and
// attribute everything to the test that started last.
let running;
let assign;
asyncHooks.createHook = ({ init }) => {
  assign = () => init(executionAsyncId(), 'test', 0, running);
  process.on('uncaughtException', assign).on('unhandledRejection', assign);
  return { enable() {}, disable() {} };
};
const nodeTest = require('node:test');
asyncHooks.createHook = createHook;

const { after, describe, test } = nodeTest;
const realSetImmediate = setImmediate;
const realUptime = process.uptime;
/** The times of this process when it last finished loading or running a file. */
let measured = { seconds: 0, cpuSeconds: 0 };
/** The recorded calls of the file that is loading, or undefined while no file is loading. */
let kept;

process.on('SIGTERM', () => {
  process.stderr.write(`still open: ${process.getActiveResourcesInfo().join(', ')}\n`);
  process.exit(1);
});
// Unlike `exit`, this event does not occur when a test calls process.exit().
process.once('beforeExit', () => writeSync(channel, '{"drained":true}\n'));
setInterval(() => writeSync(channel, '{"idle":true}\n'), beatMs).unref();

// Node.js 20.0 has no `suite`.
for (const name of recordedNames.filter((one) => one in nodeTest)) nodeTest[name] = recording(nodeTest[name]);
syncBuiltinESMExports();
const suites = [];
for (const file of process.argv.slice(2)) suites.push([file, await load(file)]);
for (const [file, calls] of suites) {
  if (calls.length > 0)
    describe(
      file,
      noticed(() => {
        // Results are reported only when the event loop turns, so synchronous files would look like one endless test.
        after(() => new Promise((resolve) => realSetImmediate(resolve)));
        for (const call of calls) call();
        after(() => reportTime(file));
      }),
    );
}

async function load(file) {
  kept = [];
  const calls = kept;
  try {
    await import(pathToFileURL(file).href);
  } catch (error) {
    calls.push(() =>
      test('the file loads', () => {
        throw error;
      }),
    );
  }
  kept = undefined;
  reportTime(file);
  return calls;
}

/** Attributes the time since the previous report to a file. */
function reportTime(file) {
  const now = { seconds: realUptime(), cpuSeconds: cpuSeconds() };
  const [seconds, cpu] = [now.seconds - measured.seconds, now.cpuSeconds - measured.cpuSeconds];
  writeSync(channel, `${JSON.stringify({ timed: file, seconds, cpuSeconds: cpu })}\n`);
  measured = now;
}

/** Returns the CPU time of this process. On Linux, it includes the child processes that have exited. */
function cpuSeconds() {
  const { user, system } = process.cpuUsage();
  if (process.platform !== 'linux') return (user + system) / 1e6;
  // The 14th and 15th field after the name of the program hold the times of the children, in ticks of 10 ms.
  const fields = readFileSync('/proc/self/stat', 'utf8').split(') ').at(-1).split(' ');
  return (user + system) / 1e6 + (Number(fields[13]) + Number(fields[14])) / 100;
}

/** Wraps a function of node:test so that calls are recorded while a file is loading, and passed through otherwise. */
function recording(register) {
  return new Proxy(register, {
    apply(target, self, given) {
      const args = given.map((one) => (typeof one === 'function' ? noticed(one) : one));
      if (kept === undefined) return Reflect.apply(target, self, args);
      kept.push(() => Reflect.apply(target, self, args));
      return undefined;
    },
    get(target, name) {
      const value = Reflect.get(target, name);
      return recordedVariants.includes(name) ? recording(value) : value;
    },
  });
}

/**
 * Wraps the body of a test, suite or hook so that it is noted as running when it starts. A proxy keeps the function's
 * `length`, from which node:test decides whether to pass a callback.
 */
function noticed(body) {
  return new Proxy(body, {
    apply(target, self, args) {
      running = executionAsyncResource();
      assign();
      return Reflect.apply(target, self, args);
    },
  });
}
