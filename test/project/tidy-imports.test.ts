/** `npm run tool -- tidy` reports forbidden imports between layers, and folders that import each other. */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'vitest';
import { allowedImports, layers } from './layer-table.js';
import { checkout, inTree } from './temporary-tree.js';
import { problemsIn } from './tidy-problems.js';

const importOf = (specifier: string) => `import { a } from '${specifier}';\n`;
const projects = Object.fromEntries(
  layers
    .map((layer) => `src/${layer}/tsconfig.json`)
    .map((path) => [path, readFileSync(join(checkout, path), 'utf8')]),
);

for (const layer of layers) {
  test(`src/${layer} and its tests may import exactly the layers that the architecture page lists`, () => {
    const others = layers.filter((other) => other !== layer);
    const code = others.map((other) => importOf(`../${other}/index.js`)).join('');
    const forbidden = others.filter((other) => !allowedImports[layer].includes(other));
    for (const path of [`src/${layer}/a.ts`, `src/${layer}/a.test.ts`]) {
      const problems = inTree({ ...projects, [path]: code }, problemsIn);
      assert.deepEqual(problems.match(/(?<=may not import src\/)\w+/g) ?? [], forbidden);
    }
  });
}

const forbiddenLayer = /:1: src\/\w+ may not import src\/\w+, because src\/\w+\/tsconfig\.json does not/;
const pastIndex = /:1: Import another layer only through its index/;

/** A case without a message must not be reported. */
const layerCases: [path: string, code: string, message?: RegExp][] = [
  ['src/lru/a.ts', "export const a = import('../client/index.js');", forbiddenLayer],
  ['src/lru/a.ts', "export const a = import(\n  '../client/index.js'\n);", forbiddenLayer],
  ['src/base/a.ts', "export type A = typeof import('../store/index.js');", forbiddenLayer],
  ['src/base/a.ts', "import type { A } from '../store/index.js';", forbiddenLayer],
  ['src/base/a.ts', "import * as store from '../store/index.js';", forbiddenLayer],
  [
    'src/base/a.ts',
    "import {\n  // It's {a}; b.\n  /** {c} */ a,\n} from '../store/index.js';",
    forbiddenLayer,
  ],
  ['src/base/a.ts', "export { a } from '../store/index.js';", forbiddenLayer],
  ['src/base/a.ts', "import '../store/index.js';", forbiddenLayer],
  ['src/base/a.ts', importOf('../../src/store/index.js'), forbiddenLayer],
  ['src/dashboard/a.tsx', importOf('../store/index.js'), forbiddenLayer],
  ['src/base/a.testkit.ts', importOf('../store/a.testkit.js'), forbiddenLayer],
  ['src/base/a.test.ts', importOf('#layers/store'), forbiddenLayer],
  ['src/base/a.test.ts', "await import('#src/store/a.js');", forbiddenLayer],
  ['src/base/a.test.ts', importOf('#test/harness/skip.js')],
  ['src/unknown/a.ts', importOf('../base/index.js'), forbiddenLayer],
  ['src/store/a.ts', importOf('../base/a.js'), pastIndex],
  ['src/server/a/a.ts', importOf('../../cluster/a.js'), pastIndex],
  ['src/server/a/b/c/d/e/a.ts', importOf('../../../../../../cluster/a.js'), pastIndex],
  ['src/server/a/a.ts', importOf('../cluster/a.js')],
  ['src/cli/a.ts', importOf('../engines/connection/redis-url.js')],
  ['src/cli/a.ts', importOf('../client/cache.js'), pastIndex],
  ['src/admin/a.ts', importOf('../engines/connection/open-socket.js')],
  ['src/cli/a.ts', importOf('../admin/text/a.js')],
  ['src/cli/a.ts', importOf('../admin/doctor/a.js'), pastIndex],
  ['src/adapters/a/a.ts', importOf('../../client/adapter-api.js')],
  ['src/metrics/a.ts', importOf('../client/adapter-api.js')],
  ['src/cli/a.ts', importOf('../client/adapter-api.js'), pastIndex],
  ['src/adapters/a.test.ts', importOf('../client/cache.js'), pastIndex],
  ['src/adapters/a.ts', importOf('../client/a.js'), pastIndex],
  ['src/adapters/a.ts', importOf('../engines/connection/redis-url.js'), pastIndex],
  ['src/client/a.test.ts', importOf('../topology/a.testkit.js')],
];

for (const [path, code, message] of layerCases) {
  test(`tidy ${message ? 'reports' : 'accepts'} in ${path}: ${code.replace(/\s+/g, ' ').trim()}`, () => {
    assert.match(inTree({ ...projects, [path]: code }, problemsIn), message ?? /^$/);
  });
}

/** In these trees, the folder a imports the folder b. */
function problemsWith(files: Record<string, string>): string {
  return inTree({ 'src/server/a/one.ts': importOf('../b/two.js'), ...files }, problemsIn);
}

/** Returns the files of a manual whose architecture page consists of `text`. */
function architecture(text: string): Record<string, string> {
  return {
    'docs/README.md': '[a](internals/architecture.md)\n',
    'docs/internals/architecture.md': `${text}\n`,
  };
}

const waysBack: [code: string, isCycle: boolean][] = [
  ["import { a } from '../a/one.js';", true],
  ["import { type A } from '../a/one.js';", true],
  ["import '../a/one.js';", true],
  ["export { a } from '../a/one.js';", true],
  ["const { a } = await import('../a/one.js');", true],
  ["import('../a/one.js').then(run);", true],
  ["import { a } from '../a/inner/other.js';", true],
  ["import type { A } from '../a/one.js';", false],
  ["export type { A } from '../a/one.js';", false],
  ["type A = typeof import('../a/one.js');", false],
  ["type A = import('../a/one.js').A;", false],
  ["// import { a } from '../a/one.js';", false],
];

for (const [code, isCycle] of waysBack) {
  test(`this ${isCycle ? 'closes a' : 'closes no'} cycle: ${code}`, () => {
    assert.match(problemsWith({ 'src/server/b/two.ts': code }), isCycle ? /Folders import each other/ : /^$/);
  });
}

test('in the client, types close a cycle too', () => {
  const cycle = {
    'src/client/a/one.ts': importOf('../b/two.js'),
    'src/client/b/two.ts': "import type { A } from '../a/one.js';\n",
  };
  assert.match(inTree(cycle, problemsIn), /Folders import each other/);
});

test('tests and the loose files of the parent close no cycle', () => {
  const problems = problemsWith({
    'src/server/b/two.test.ts': importOf('../a/one.js'),
    'src/server/b/two.testkit.ts': importOf('../a/one.js'),
    'src/server/b/two.ts': importOf('../loose.js'),
    'src/server/loose.ts': importOf('./a/one.js'),
  });
  assert.equal(problems, '');
});

test('a cycle of three folders is reported once, with the imports that form it', () => {
  const problems = problemsWith({
    'src/server/b/two.ts': importOf('../c/three.js') + importOf('../d/four.js'),
    'src/server/c/inner/three.ts': `\n${importOf('../../a/one.js')}`,
  });
  const [first, ...imports] = problems.trimEnd().split('\n');
  assert.match(
    first,
    /^src\/server\/a\/one\.ts:1: .*"`src\/server\/a\/`, `src\/server\/b\/` and `src\/server\/c\/` import/,
  );
  assert.deepEqual(imports, [
    '  src/server/a/one.ts:1 imports src/server/b/two.js',
    '  src/server/b/two.ts:1 imports src/server/c/three.js',
    '  src/server/c/inner/three.ts:2 imports src/server/a/one.js',
  ]);
});

test('a cycle is found deep in the tree, and in any layer', () => {
  const problems = problemsWith({
    'src/cli/a/b/x/one.ts': importOf('../y/two.js'),
    'src/cli/a/b/y/two.ts': importOf('../x/one.js'),
  });
  assert.match(problems, /`src\/cli\/a\/b\/x\/` and `src\/cli\/a\/b\/y\/` import each other/);
});

const cycle = { 'src/server/b/two.ts': importOf('../a/one.js') };
const explained = architecture(
  '# A\n\n`src/server/b` and\n`src/server/a/` import each other because they must.',
);

test('a cycle is accepted only if the architecture page gives a reason', () => {
  assert.equal(problemsWith({ ...cycle, ...explained }), '');
  const withoutReason = architecture('`src/server/a/` and `src/server/b/` import each other.');
  assert.match(problemsWith({ ...cycle, ...withoutReason }), /Folders import each other/);
});

test('an explanation does not cover a further folder that joins the cycle', () => {
  const third = { 'src/server/a/x.ts': importOf('../c/y.js'), 'src/server/c/y.ts': importOf('../a/x.js') };
  assert.match(
    problemsWith({ ...cycle, ...explained, ...third }),
    /and `src\/server\/c\/` import each other/,
  );
  const all = architecture(
    '`src/server/a/`, `src/server/b/` and `src/server/c/` import each other because of x.',
  );
  assert.equal(problemsWith({ ...cycle, ...all, ...third }), '');
});

test('an explanation that is no longer needed is reported', () => {
  assert.match(problemsWith(explained), /^docs\/internals\/architecture\.md:3: No cycle consists of exactly/);
});
