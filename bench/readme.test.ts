import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { test } from 'vitest';
import { SavedTable, withFigures } from './readme.js';

test('the figures of the README are those of the saved tables', () => {
  const readme = readFileSync(new URL('../../README.md', import.meta.url), 'utf8');
  assert.equal(readme, withFigures(readme), 'Run node scripts/readme-figures.mjs.');
});

test('a cell is found by its row and its column, and a missing one is an error', () => {
  const table = new SavedTable('|  | CPU | saved |\n| --- | ---: | ---: |\n| Shop | 2.7 (2.5–2.9) |  |');
  assert.equal(table.value(/^Shop/, 'CPU'), '2.7');
  assert.throws(() => table.value(/^Blog/, 'CPU'), /the row \/\^Blog\//);
  assert.throws(() => table.value(/^Shop/, 'memory'), /the column "memory"/);
  assert.throws(() => table.value(/^Shop/, 'saved'), /the column "saved"/);
});
