import assert from 'node:assert/strict';
import { test } from 'vitest';
import { outlineOf } from './analysis.pure.js';
import { parseTree } from './tree.pure.js';

test('parses nodes, lists, bytes, and names that look like syntax', () => {
  const [node] = parseTree('({A :name :b :odd \\{a\\\nb :list ({B :n\n-1}) :none <> :bytes 2 [ 1 -2 ]})\n');
  assert.deepEqual([node.word('name'), node.word('odd')], [':b', '\\{a\\ b']);
  assert.equal(node.item('list', 1).number('n'), -1);
  assert.deepEqual([node.children('none'), node.numbers('bytes')], [[], [1, -2]]);
});

test('a missing field is never taken for false or empty', () => {
  const [node] = parseTree('({A})');
  for (const read of ['isSet', 'word', 'number', 'numbers', 'child', 'children'] as const)
    assert.throws(() => node[read]('gone'), /A has no valid field gone/);
});

test('a malformed or oversized tree is unclear', () => {
  const reasonOf = (tree: string): string => JSON.stringify(outlineOf(tree, ''));
  for (const tree of ['', '({QUERY', '({QUERY :a })', '({QUERY a b})', '({QUERY}) more', '({QUERY})', '(a)'])
    assert.match(reasonOf(tree), /unknown form/, tree);
  for (const tree of ['('.repeat(100_000), ' '.repeat(2_000_001)]) assert.match(reasonOf(tree), /too large/);
});

test('a write is recognized even in a tree that cannot be parsed', () => {
  assert.equal(outlineOf('({QUERY :commandType\n2 ?', '').kind, 'writes');
});
