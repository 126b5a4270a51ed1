/** All names that programs, scripts and configuration files may use. test/golden/public-surface.txt lists them. */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { test } from 'vitest';

const checkout = fileURLToPath(new URL('../../../', import.meta.url));
const { publicSurface } = (await import(
  new URL('../../../scripts/public-surface.mjs', import.meta.url).href
)) as {
  publicSurface(root: string): Promise<string>;
};

test('all public names exist, and test/golden/public-surface.txt lists them', async () => {
  const listed = readFileSync(join(checkout, 'test/golden/public-surface.txt'), 'utf8');
  const found = await publicSurface(checkout);
  const missing = listed.split('\n').filter((name) => !found.split('\n').includes(name));
  assert.deepEqual(
    missing,
    [],
    'programs may use these names: keep them working, or add an upgrade step to the changelog',
  );
  assert.equal(found, listed, 'there are new names: run node scripts/public-surface.mjs');
});
