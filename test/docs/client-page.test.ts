/** docs/reference/events-and-errors.md lists every error of the client. */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'vitest';
import { clientErrors } from '#layers/client';
import { checkout } from './page.js';

const page = readFileSync(join(checkout, 'docs/reference/events-and-errors.md'), 'utf8');

test('the table of errors in the documentation lists all errors of the code', () => {
  const rows = [...page.matchAll(/^\| `([A-Z_]+)` +\| (yes|no) +\| (.*?) *\|$/gm)];
  const documented = rows.map(([, code, retryable, meaning]) => [code, retryable === 'yes', meaning]);
  const coded = Object.entries(clientErrors).map(([code, { retryable, meaning }]) => [
    code,
    retryable,
    meaning,
  ]);
  assert.deepEqual(documented, coded);
});
