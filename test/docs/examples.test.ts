/** Checks examples/README.md against the examples that it describes. */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { readdirSync, readFileSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { promisify } from 'node:util';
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

test('examples/README.md links to every example', () => {
  const unlisted = readdirSync(directory, { recursive: true, encoding: 'utf8' })
    .filter((path) => path !== 'README.md' && statSync(join(directory, path)).isFile())
    .filter((path) => !readme.includes(`](${path})`));
  assert.deepEqual(unlisted, []);
});
