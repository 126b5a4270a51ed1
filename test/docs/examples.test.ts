/** Checks examples/README.md and docs/integrations/recipes.md against the examples that they describe. */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { test } from 'vitest';
import { blocksOf } from './blocks.js';
import { checkout } from './page.js';

const directory = join(checkout, 'examples');
const readme = readFileSync(join(directory, 'README.md'), 'utf8');

test('examples/basic.mjs prints the output that its README shows, and exits', async () => {
  const expected = blocksOf('examples/README.md', readme).find(({ language }) => language === 'text');
  const output = await promisify(execFile)(process.execPath, [join(directory, 'basic.mjs')], {
    timeout: 60_000,
  });
  assert.deepEqual({ ...output }, { stdout: expected?.text, stderr: '' });
});

/** Returns the paths of the examples below a directory. It leaves out the files that belong to npm. */
function examplesIn(prefix: string): string[] {
  return readdirSync(join(directory, prefix), { withFileTypes: true })
    .filter(({ name }) => !/^(README\.md|node_modules|package(-lock)?\.json|\.npmrc)$/.test(name))
    .flatMap((entry) => (entry.isDirectory() ? examplesIn(`${prefix}${entry.name}/`) : prefix + entry.name));
}

test('examples/README.md links to every example', () => {
  const unlisted = examplesIn('').filter((path) => !readme.includes(`](${path})`));
  assert.deepEqual(unlisted, []);
});

test('docs/integrations/recipes.md links to every recipe', () => {
  const page = readFileSync(join(checkout, 'docs/integrations/recipes.md'), 'utf8');
  const unlisted = examplesIn('recipes/').filter((path) => !page.includes(`](../../examples/${path})`));
  assert.deepEqual(unlisted, []);
});
