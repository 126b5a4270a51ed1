import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { test } from 'vitest';
import { SavedTable, withFigures } from './readme.js';

test('the figures of the README are those of the saved tables', () => {
  const readme = readFileSync(new URL('../../README.md', import.meta.url), 'utf8');
  assert.equal(readme, withFigures(readme), 'Run node scripts/readme-figures.mjs.');
});

const table = new SavedTable(`
|  | CPU, ms | saved |
| --- | ---: | ---: |
| **Shop**, no cache | 6.2 |  |
| Nuthatch | 2.7 (0.43) | **71.4 %** |
`);

test('a cell is found by its row and its column', () => {
  assert.equal(table.row(/^Shop, no cache/).value('CPU, ms'), '6.2');
  const cached = table.row(/^Shop/, 1);
  assert.deepEqual(
    [cached.value('CPU, ms'), cached.ratio('CPU, ms'), cached.value('saved')],
    ['2.7', '0.43', '71.4 %'],
  );
});

test('a missing row, column, value or ratio is an error', () => {
  assert.throws(() => table.row(/^Blog/, 1).value('CPU, ms'), /the row \/\^Blog\//);
  assert.throws(() => table.row(/^Shop/).value('memory'), /the column "memory"/);
  assert.throws(() => table.row(/^Shop/).value('saved'), /the column "saved"/);
  assert.throws(() => table.row(/^Shop/).ratio('CPU, ms'), /the column "CPU, ms"/);
});
