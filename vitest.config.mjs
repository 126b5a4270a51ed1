// Vitest finds the tests among the sources, but runs what the compiler has built from them. Start it with `npm test` or
// `npm run test:long`, which build first.

import { readFileSync } from 'node:fs';
import { availableParallelism } from 'node:os';
import { join, relative } from 'node:path';
import { pathToFileURL } from 'node:url';
import { globFiles } from './scripts/files.mjs';
import { root } from './scripts/setup.mjs';

/**
 * One process more than the machine has cores keeps those busy while some tests wait. With many more, the nodes in a test
 * would wait so long for the CPU that their leases expire.
 */
const PROCESSES = Math.min(availableParallelism() + 1, 8);
const MINUTE_MS = 60_000;
const isFull = process.env.TEST_SIZE === 'full';
/** .ci/run sets this variable to the output of scripts/test-subjects.mjs. */
const leftOut = process.env.TEST_LEFT_OUT?.match(/\S+/g) ?? [];

const files = ['src', 'test', 'bench', 'demo'].flatMap((directory) =>
  globFiles(join(root, directory), '.test.ts', '.test.mjs').map((path) => `${directory}/${path}`),
);

/** Optimizing the code of short tests costs more CPU time than it saves. Later versions of V8 lack this flag. */
const OPTIMIZE_LATE = process.versions.node.startsWith('20.') ? ['--interrupt-budget=600000'] : [];

export default {
  test: {
    projects: [
      // Most files share their processes, because each new process has to load the sources.
      project('short', 3, { isolate: false, execArgv: OPTIMIZE_LATE }),
      // The time limit only ends tests that hang. At full size, some need almost 10 minutes on a busy machine.
      project('long', isFull ? 20 : 10, { isolate: false }),
      project('alone', 40, { maxWorkers: 1, sequence: { groupOrder: 1 } }),
      // These tests get little CPU time until all others have finished, which at full size can take hours.
      project('background', 180, {
        maxWorkers: 2,
        sequence: { groupOrder: 3 },
        provide: { hasLowPriority: true },
      }),
    ],
    watch: false,
    silent: 'passed-only',
    slowTestThreshold: MINUTE_MS,
  },
};

/** Returns the project that runs a file, or undefined if the file is not part of this run. */
function projectOf(file) {
  if (!/\.(long|full)\.test\./.test(file)) return 'short';
  if (file.endsWith('.full.test.ts') && !isFull) return undefined;
  if (leftOut.some((start) => file.startsWith(start))) return undefined;
  const how = /^\/\/ @runs (.*)/.exec(readFileSync(join(root, file), 'utf8'))?.[1];
  if (how === undefined) return 'long';
  if (how === 'alone') return 'alone';
  if (how === 'in the background') return 'background';
  throw new Error(`${file} begins with "@runs ${how}". Write "alone" or "in the background".`);
}

function project(name, timeoutMinutes, { execArgv = [], ...options } = {}) {
  return {
    plugins: [{ name: 'compiled-tests', enforce: 'pre', load: importCompiled }],
    oxc: false,
    test: {
      name,
      include: files.filter((file) => projectOf(file) === name),
      setupFiles: ['scripts/test-hooks.mjs'],
      // Node.js itself loads the compiled code, as it does for users.
      server: { deps: { external: [/\.js$/] } },
      // A larger young generation needs fewer garbage collections. Many tests cause warnings on purpose.
      execArgv: ['--max-semi-space-size=64', '--no-warnings', ...execArgv],
      testTimeout: timeoutMinutes * MINUTE_MS,
      hookTimeout: timeoutMinutes * MINUTE_MS,
      maxWorkers: PROCESSES,
      maxConcurrency: 32,
      sequence: { groupOrder: 2 },
      ...options,
    },
  };
}

/** Replaces src/base/x.test.ts with an import of dist/base/x.test.js, and test/x.test.ts with one of dist/test/x.test.js. */
function importCompiled(file) {
  if (!file.endsWith('.test.ts')) return undefined;
  const compiled = relative(root, file)
    .replace(/^src\b/, '')
    .replace(/ts$/, 'js');
  return `import ${JSON.stringify(pathToFileURL(join(root, 'dist', compiled)))};`;
}
