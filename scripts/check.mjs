// `npm run check` runs every check that a change must pass, and prints one line for each. The output of a check is
// shown only if it fails.

import { spawnSync } from 'node:child_process';
import { root, setup } from './setup.mjs';

/** The commands run in a shell, which Windows needs for npm and npx. They contain no paths, so they need no quotes. */
const steps = [
  ['biome', 'npx --no -- biome ci --error-on-warnings --colors=off .'],
  ['tidy', 'npm run --silent tool -- tidy'],
  ['complexity', 'npm run --silent tool -- complexity'],
  ['knip', 'npx --no -- knip'],
  ['publint', 'npx --no -- publint --strict'],
  ['tests', 'npm run --silent test'],
];

let failed = 0;
step('build', () => {
  try {
    setup();
    return { ok: true, output: '' };
  } catch (error) {
    return { ok: false, output: error.message };
  }
});
for (const [name, command] of steps) step(name, () => runStep(command));
process.stdout.write(failed === 0 ? 'all checks passed\n' : `${failed} checks failed\n`);
process.exitCode = failed === 0 ? 0 : 1;

function step(name, work) {
  const start = performance.now();
  const { ok, output } = work();
  const seconds = ((performance.now() - start) / 1000).toFixed(1);
  process.stdout.write(
    `${ok ? 'ok    ' : 'FAILED'} ${name.padEnd(10)} ${seconds} s${ok ? lastLine(name, output) : ''}\n`,
  );
  if (ok) return;
  failed++;
  process.stdout.write(`${output.trimEnd()}\n`);
}

function runStep(command) {
  const done = spawnSync(command, {
    cwd: root,
    encoding: 'utf8',
    stdio: ['ignore', 'pipe', 'pipe'],
    maxBuffer: 64 * 1024 * 1024,
    shell: true,
  });
  return {
    ok: done.status === 0,
    output: `${done.stdout ?? ''}${done.stderr ?? ''}${done.error?.message ?? ''}`,
  };
}

/** Returns the summary line of the test run, and an empty string for the other steps. */
function lastLine(name, output) {
  return name === 'tests' ? `   ${output.trimEnd().split('\n').at(-1)}` : '';
}
