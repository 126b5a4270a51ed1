/**
 * The compiler refuses forbidden imports between layers, and pure layers cannot see the globals of Node.js. This test
 * compiles a tree that has the real tsconfig files and contains every such mistake. The unit tests are one project, so
 * only `npm run tool -- tidy` checks their imports. See tidy-imports.test.ts.
 */
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { readdirSync, readFileSync, symlinkSync } from 'node:fs';
import { join, posix } from 'node:path';
import { test } from 'vitest';
import { allowedImports, layers, pureLayers } from './layer-table.js';
import { checkout, inTree } from './temporary-tree.js';

const hostGlobals = ['process', 'Buffer', 'setTimeout', 'console', 'TextEncoder', 'performance', 'fetch'];
const projects = layers.map((layer) => `src/${layer}/tsconfig.json`);
const read = (path: string) => readFileSync(join(checkout, path), 'utf8');
const output = compile();

/** Returns the paths of the tsconfig files that a project references. */
function referencesOf(project: string): string[] {
  const { references = [] } = JSON.parse(read(project)) as { references?: { path: string }[] };
  return references.map(({ path }) => posix.join(posix.dirname(project), path, 'tsconfig.json'));
}

/** Compiles a tree in which each layer imports all others and uses every global of Node.js. */
function compile(): string {
  const files: Record<string, string> = {};
  for (const path of ['package.json', 'tsconfig.base.json', ...projects]) files[path] = read(path);
  for (const layer of layers) {
    files[`src/${layer}/index.ts`] = 'export const value = 1;\n';
    files[`src/${layer}/host.ts`] = hostGlobals
      .map((name) => `export const of_${name} = ${name};\n`)
      .join('');
    files[`src/${layer}/files.ts`] = "export { readFileSync } from 'node:fs';\n";
    for (const other of layers.filter((one) => one !== layer)) {
      const code = `import { value } from '../${other}/index.js';\nexport const imported = value;\n`;
      files[`src/${layer}/imports-${other}.ts`] = code;
    }
  }
  return inTree(files, (cwd) => {
    symlinkSync(join(checkout, 'node_modules'), join(cwd, 'node_modules'));
    const compiler = join(checkout, 'node_modules', 'typescript', 'bin', 'tsc');
    const args = [compiler, '-b', '--pretty', 'false', ...projects];
    const done = spawnSync(process.execPath, args, { cwd, encoding: 'utf8' });
    assert.notEqual(done.status, 0);
    return done.stdout;
  });
}

function errorsOf(file: string): string[] {
  return output.split('\n').filter((line) => line.startsWith(`${file}(`));
}

test('every directory of src is in the table of layers', () => {
  const entries = readdirSync(join(checkout, 'src'), { withFileTypes: true });
  const names = entries.filter((entry) => entry.isDirectory()).map(({ name }) => name);
  assert.deepEqual(names.sort(), layers.toSorted());
});

test('the build includes every layer and the unit tests, which reference every layer', () => {
  const missingFrom = (project: string) => projects.filter((one) => !referencesOf(project).includes(one));
  assert.deepEqual(missingFrom('tsconfig.json'), []);
  assert.ok(referencesOf('tsconfig.json').includes('src/tsconfig.json'));
  assert.deepEqual(missingFrom('src/tsconfig.json'), []);
});

for (const [layer, allowed] of Object.entries(allowedImports)) {
  for (const other of layers.filter((one) => one !== layer)) {
    const isAllowed = allowed.includes(other);
    test(`src/${layer} ${isAllowed ? 'may' : 'may not'} import src/${other}`, () => {
      const errors = errorsOf(`src/${layer}/imports-${other}.ts`);
      if (isAllowed) assert.deepEqual(errors, []);
      else assert.match(errors.join('\n'), /TS6307/);
    });
  }

  if (layer === 'dashboard') {
    test('src/dashboard, which runs in a browser, cannot use the globals and modules of Node.js', () => {
      assert.match(errorsOf('src/dashboard/host.ts').join('\n'), /'process'[\s\S]*'Buffer'/);
      assert.equal(errorsOf('src/dashboard/files.ts').length, 1);
    });
    continue;
  }
  const isPure = pureLayers.includes(layer);
  test(`src/${layer} ${isPure ? 'cannot' : 'can'} use the globals and modules of Node.js`, () => {
    const errors = errorsOf(`src/${layer}/host.ts`);
    if (isPure) for (const name of hostGlobals) assert.match(errors.join('\n'), new RegExp(`'${name}'`));
    else assert.deepEqual(errors, []);
    assert.equal(errorsOf(`src/${layer}/files.ts`).length, isPure ? 1 : 0);
  });
}
