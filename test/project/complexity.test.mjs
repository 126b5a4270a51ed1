/** `npm run tool -- complexity` fails when the number of complex functions rises, and when it falls. */
import assert from 'node:assert/strict';
import { test } from 'vitest';
import { inTree } from '#test/project/temporary-tree.js';
import { checkComplexity } from '../../scripts/complexity.mjs';

/** Each `if` adds 1 to the cognitive complexity. */
const functionOf = (complexity) => `export function f(a) {\n${'  if (a()) return;\n'.repeat(complexity)}}\n`;
const files = {
  'src/base/simple.ts': functionOf(15),
  'src/base/complex.ts': functionOf(16),
  'src/base/a.test.ts': functionOf(16),
  'src/base/a.testkit.ts': functionOf(16),
  'bench/a.ts': functionOf(16),
};
const check = (tree, allowed) => inTree(tree, (directory) => checkComplexity(directory, allowed));

test('only product code above a complexity of 15 counts', () => {
  assert.equal(check(files, 1), undefined);
});

test('a rise is reported with the functions and a remedy', () => {
  assert.match(
    check(files, 0),
    /^src\/base\/complex\.ts:1: .* 16 .*\n\n.* is 1, but the limit is 0\. Simplify/,
  );
});

test('a fall is reported with the new limit', () => {
  assert.match(check({ 'src/base/simple.ts': functionOf(15) }, 1), /Lower ALLOWED .* from 1 to 0\.$/);
});

test('a file that Biome cannot parse is not mistaken for a fall', () => {
  assert.throws(() => check({ 'src/base/a.ts': 'function (' }, 1), /Biome failed/);
});
