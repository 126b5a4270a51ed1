/** `exports` in package.json lists the entry points. Older resolvers read other fields, which must agree with it. */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { test } from 'vitest';
import { checkout } from './temporary-tree.js';

const manifest = JSON.parse(readFileSync(join(checkout, 'package.json'), 'utf8'));
const {
  '.': main,
  './package.json': _,
  ...subpaths
} = manifest.exports as Record<string, Record<string, string>>;

test('main and types name the files of the main entry point', () => {
  assert.deepEqual([manifest.main, manifest.types], [main.default, main.types]);
});

test('typesVersions names the types of every other entry point', () => {
  const expected = Object.entries(subpaths).map(([subpath, { types }]) => [
    subpath.slice('./'.length),
    [types],
  ]);
  assert.deepEqual(manifest.typesVersions, { '*': Object.fromEntries(expected) });
});

test('the entry for bundlers leads Node.js to the same file as the public name does', () => {
  const { './register': _program, ...modules } = subpaths;
  for (const { module, default: file } of [main, ...Object.values(modules)])
    assert.equal(manifest.imports[`#entries/${basename(module, '.js')}`].default, file);
});
