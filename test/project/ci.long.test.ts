/**
 * .ci/run adds the counts of both test runs. It passes only if some tests ran, none failed or was skipped, and no
 * linter reported a problem.
 */
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { chmodSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { test } from 'vitest';

const script = fileURLToPath(new URL('../../../.ci/run', import.meta.url));

/**
 * Runs the script with a fake `npm`, `npx` and `micromamba`, as if all optional programs were installed. A linter fails
 * if its command line matches the regular expression `failingLinters`.
 */
function run(
  npmTest: string,
  npmRunLong: string,
  failingLinters = '^$',
  args: string[] = [],
): { status: number | null; lastLine: string | undefined; output: string } {
  const folder = mkdtempSync(join(tmpdir(), 'nuthatch-ci-'));
  try {
    const write = (name: string, body: string) => {
      writeFileSync(join(folder, name), `#!/bin/bash\n${body}\n`);
      chmodSync(join(folder, name), 0o755);
    };
    const linter = `echo "linter: $*"; ! [[ "$*" =~ ${failingLinters} ]]`;
    write(
      'npm',
      `case "$*" in\ntest) ${npmTest};;\n*test:long*) echo "npm $*"; echo "without: $TEST_LEFT_OUT"; ${npmRunLong};;\n*build|*tidy|*complexity|*api-docs*) ${linter};;\nesac`,
    );
    write('npx', linter);
    write('dpkg-query', "echo 'install ok installed'");
    write('valkey-server', 'exit 1');
    write('micromamba', 'exit 0');
    write('git', 'exit 0');
    const env = { ...process.env, PATH: `${folder}:${process.env.PATH}` };
    const done = spawnSync(script, args, { encoding: 'utf8', env });
    return { status: done.status, lastLine: done.stdout.trimEnd().split('\n').at(-1), output: done.stdout };
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
}

test('the counts of both runs are added', () => {
  const { status, lastLine, output } = run(
    'echo hello; echo 10 passed, 0 failed, 0 skipped',
    'echo 5 passed, 0 failed, 0 skipped',
  );
  assert.equal(lastLine, '15 passed, 0 failed, 0 skipped');
  assert.equal(status, 0);
  assert.match(output, /^hello$/m);
});

test('a failed test makes the check fail, and the second run still happens', () => {
  const { status, lastLine } = run(
    'echo 10 passed, 2 failed, 0 skipped; exit 1',
    'echo 5 passed, 1 failed, 0 skipped; exit 1',
  );
  assert.equal(lastLine, '15 passed, 3 failed, 0 skipped');
  assert.equal(status, 1);
});

test('the summary is found even if a test has printed a zero byte', () => {
  const passing = "printf 'key \\0tag\\n'; echo 5 passed, 0 failed, 0 skipped";
  assert.equal(run(passing, passing).lastLine, '10 passed, 0 failed, 0 skipped');
});

test('a skipped test makes the check fail', () => {
  const { status, lastLine } = run(
    'echo 10 passed, 0 failed, 1 skipped',
    'echo 5 passed, 0 failed, 0 skipped',
  );
  assert.equal(lastLine, '15 passed, 0 failed, 1 skipped');
  assert.equal(status, 1);
});

test('a run without a summary makes the check fail', () => {
  const { status, lastLine } = run('echo 10 passed, 0 failed, 0 skipped', 'exit 0');
  assert.equal(lastLine, '10 passed, 1 failed, 0 skipped');
  assert.equal(status, 1);
});

test('an exit code that contradicts the summary makes the check fail', () => {
  const { status, lastLine } = run(
    'echo 10 passed, 0 failed, 0 skipped; exit 7',
    'echo 5 passed, 0 failed, 0 skipped',
  );
  assert.equal(lastLine, '15 passed, 1 failed, 0 skipped');
  assert.equal(status, 1);
});

test('each linter that reports a problem counts as a failed test, and the long tests still run', () => {
  const passing = 'echo 5 passed, 0 failed, 0 skipped';
  for (const [linters, failed] of [
    ['build', 1],
    ['biome', 1],
    ['knip', 1],
    ['tidy', 1],
    ['complexity', 1],
    ['api-docs', 1],
    ['biome|knip|tidy', 3],
  ] as const) {
    const { status, lastLine, output } = run(passing, passing, linters);
    assert.equal(lastLine, `10 passed, ${failed} failed, 0 skipped`, linters);
    assert.equal(status, 1);
    assert.match(output, new RegExp(`(${linters}).* failed \\(exit code 1\\)`));
    assert.match(output, /^linter: .*biome ci --error-on-warnings .*\.$/m);
  }
});

test('--all adds the newest Node.js and PostgreSQL, and each part can run by itself', () => {
  const [short, long] = ['echo 10 passed, 0 failed, 0 skipped', 'echo 5 passed, 0 failed, 0 skipped'];
  for (const [args, passed, failed, longRuns] of [
    ['--all', 30, 1, ['postgres', '--times --all']],
    ['--all sim chaos', 5, 0, ['--times --all sim chaos']],
    ['long', 5, 0, ['--times']],
    ['newest-node', 10, 0, []],
    ['newest-postgres', 5, 0, ['postgres']],
    ['short lint', 10, 1, []],
  ] as const) {
    const { status, lastLine, output } = run(short, long, 'knip', args.split(' '));
    assert.equal(lastLine, `${passed} passed, ${failed} failed, 0 skipped`, args);
    assert.equal(status, failed, args);
    assert.deepEqual(output.match(/(?<=^npm run test:long -- ).*/gm) ?? [], longRuns, args);
  }
  assert.equal(run(short, long, 'knip', ['lint']).status, 1);
  assert.equal(run(short, long, '^$', ['lint']).status, 0);
  assert.equal(run(short, long, '^$', ['--al']).status, 2);
});

test('only the usual run leaves out the tests of unchanged subjects', () => {
  const passing = 'echo 5 passed, 0 failed, 0 skipped';
  const leftOut = (...args: string[]) =>
    /^without: (.*)/m.exec(run(passing, passing, '^$', args).output)?.[1];
  assert.match(leftOut() ?? '', /test\/cli\//);
  assert.deepEqual([leftOut('--all', 'long'), leftOut('cli')], ['', '']);
});
