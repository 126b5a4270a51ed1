import assert from 'node:assert/strict';
import { readdirSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { test } from 'vitest';
import { root } from '../../scripts/setup.mjs';
import { GROUPS, leftOut } from '../../scripts/test-subjects.mjs';

test('every test, subject and project in the table exists', () => {
  const starts = GROUPS.flatMap(({ tests, subject, needs = [] }) => [...tests, ...subject, ...needs]);
  const exists = (start) =>
    readdirSync(join(root, dirname(start))).some((name) => name.startsWith(basename(start)));
  assert.deepEqual(
    starts.filter((start) => !exists(start)),
    [],
  );
});

test('a change of a test or of its subject brings the test and its packages back', () => {
  const restoredBy = (path) => leftOut([]).filter((start) => !leftOut([path]).includes(start));
  assert.deepEqual(restoredBy('demo/shop/server.mjs'), [
    'test/demo/',
    'demo/shop',
    'test/browser/playwright',
  ]);
  assert.deepEqual(restoredBy('test/nextjs/next-site.ts'), [
    'test/nextjs/apps',
    'test/browser/playwright',
    'test/nextjs/',
  ]);
  assert.deepEqual(restoredBy('LICENSE'), []);
});

test('the model test, the simulator, the conformance suite and the tortures always run', () => {
  const always = ['model/', 'sim/', 'conformance/', 'chaos/', 'torture/', 'postgres/postgres-torture'];
  for (const path of always.map((name) => `test/${name}`))
    assert.ok(!leftOut([]).some((start) => path.startsWith(start) || start.startsWith(path)), path);
});
