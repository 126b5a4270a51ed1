/** The test runner counts all tests, and reports anything that prevents a test from being counted. */
import assert from 'node:assert/strict';
import { cpSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, describe, it } from 'node:test';
import { pathToFileURL } from 'node:url';

interface Tally {
  readonly passed: number;
  readonly failures: readonly { name: string; file?: string; error: string }[];
  readonly skips: readonly { name: string; reason: string }[];
  readonly output: string;
}

type RunTestProcess = (
  files: string[],
  limits: { testLimitMs: number; idleLimitMs?: number },
) => Promise<Tally>;

const script = new URL('../../../scripts/test-process.mjs', import.meta.url);
const { runTestProcess } = (await import(script.href)) as { runTestProcess: RunTestProcess };

const folder = mkdtempSync(join(tmpdir(), 'nuthatch-runner-'));
after(() => rmSync(folder, { recursive: true, force: true }));

let files = 0;

function file(body: string): string {
  const path = join(folder, `${++files}.test.mjs`);
  writeFileSync(
    path,
    `import { after, before, beforeEach, describe, it, test } from 'node:test';\n${body}\n`,
  );
  return path;
}

function run(...bodies: string[]): Promise<Tally> {
  return runTestProcess(bodies.map(file), { testLimitMs: 30_000 });
}

// Most of the time goes into waiting for processes.
describe('the test runner', { concurrency: 4 }, () => {
  it('counts the tests of several files together, without their suites', async () => {
    const tally = await run(
      "describe('s', () => { it('a', () => {}); it('b', () => {}); });",
      "test('c', async (t) => { await t.test('d', () => {}); });",
      "test('e', { skip: 'needs x: install x' }, () => {});",
    );
    assert.equal(tally.passed, 4);
    assert.deepEqual(tally.failures, []);
    assert.deepEqual(tally.skips, [{ name: 'e', reason: 'needs x: install x' }]);
  });

  it('runs in a checkout whose path is not a valid URL, like every path on Windows', async () => {
    const scripts = join(folder, 'C# 100%');
    cpSync(new URL('.', script), scripts, {
      recursive: true,
      filter: (path) => !path.endsWith('node_modules'),
    });
    const copy: { runTestProcess: RunTestProcess } = await import(
      pathToFileURL(join(scripts, 'test-process.mjs')).href
    );
    const { passed, failures } = await copy.runTestProcess([file("test('a', () => {});")], {
      testLimitMs: 30_000,
    });
    assert.deepEqual([passed, failures], [1, []]);
  });

  it('counts a failure once, with its message', async () => {
    const { passed, failures } = await run(
      "describe('s', () => { it('a', () => { throw new Error('why') }); it('b', () => {}); });",
    );
    assert.equal(passed, 1);
    assert.deepEqual(
      failures.map(({ name }) => name),
      ['a'],
    );
    assert.match(failures[0]?.error ?? '', /^Error: why\n.*1?\d?\.test\.mjs/);
  });

  const faults: [name: string, body: string, says: RegExp][] = [
    ['a file without tests', '', /the file has no tests/],
    ['a file that does not load', "throw new Error('at load');", /at load/],
    ['a skip without a reason', "test('a', (t) => t.skip());", /skipped without a reason/],
    [
      'an error in a callback',
      "test('a', () => new Promise(() => setTimeout(() => { throw new Error('why') })));",
      /^a: Error: why/,
    ],
    ['an unhandled rejection', "test('a', () => { Promise.reject(new Error('stray')); });", /stray/],
    ['an error after the end', "test('a', () => { setTimeout(() => { throw new Error('late') }) });", /late/],
    ['an early exit', "test('a', () => process.exit(0)); test('b', () => {});", /exited early/],
    [
      'a test that waits for a promise that never settles',
      "test('a', () => new Promise(() => {}));",
      // Newer versions of Node.js do not detect this themselves, so the runner's time limit applies.
      /Promise resolution is still pending|No test has finished for/,
    ],
  ];

  for (const [name, body, says] of faults) {
    it(`reports ${name} as a failure`, async () => {
      const { failures } = await run(body);
      assert.match(failures.map(({ name, error: text }) => `${name}: ${text}`).join('\n'), says);
    });
  }

  it('reports a failing hook as a failure, and so the tests that could not run', async () => {
    const { passed, failures } = await run(
      "before(() => { throw new Error('no hook') }); test('a', () => {});",
    );
    assert.equal(passed, 0);
    assert.equal(failures.length, 2);
    assert.ok(failures.some(({ error }) => /no hook/.test(error)));
  });

  it('runs hooks at the top of a file only for that file, and runs nothing before the file is loaded', async () => {
    const first = `
      before(() => { globalThis.hooks = []; });
      beforeEach(() => { globalThis.hooks.push(later); });
      test('a', () => {});
      await null;
      const later = 'first';`;
    const second =
      "test('b', () => { if (String(globalThis.hooks) !== 'first') throw new Error(String(globalThis.hooks)); });";
    const { passed, failures } = await run(first, second);
    assert.deepEqual(failures, []);
    assert.equal(passed, 2);
  });

  it('stops a test that hangs, and names it', async () => {
    const hangs = file(
      "test('first', () => {}); test('endless', () => new Promise(() => setInterval(() => {}, 1000)));",
    );
    const { passed, failures } = await runTestProcess([hangs], { testLimitMs: 2_000 });
    assert.equal(passed, 1);
    assert.deepEqual(failures, [{ name: 'endless', error: 'No test has finished for 2 s.' }]);
  });

  it('names what a test has left open', async () => {
    const leaks = file(
      "import { createServer } from 'node:net'; test('a', () => { createServer().listen(0); });",
    );
    const { passed, failures, output } = await runTestProcess([leaks], {
      testLimitMs: 60_000,
      idleLimitMs: 1_500,
    });
    assert.equal(passed, 1);
    assert.match(failures[0]?.error ?? '', /Close what the tests opened/);
    assert.match(output, /still open: .*TCPServerWrap/);
  });
});
