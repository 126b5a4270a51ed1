import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { test } from 'vitest';
import { replaceTable, tablePages } from '../../bench/results.js';
import { savedTable, sceneTables } from './saved-tables.js';

test.each(sceneTables)('the table $name shows the saved results of its scenes', (table) => {
  const page = readFileSync(new URL(`../../../${tablePages[table.name]}`, import.meta.url), 'utf8');
  assert.equal(replaceTable(page, table.name, savedTable(table)), page);
});
