import assert from 'node:assert/strict';
import { test } from 'vitest';
import { HashRing } from './hash-ring.pure.js';
import { type RingNode, RingNodesError } from './ring-nodes.pure.js';

function problemsOf(nodes: unknown): readonly string[] {
  try {
    new HashRing(nodes as RingNode[]);
  } catch (error) {
    assert.ok(error instanceof RingNodesError);
    assert.equal(error.message, error.problems.join(' '));
    assert.deepEqual([error.code, error.retryable], ['RING_NODES', false]);
    return error.problems;
  }
  return [];
}

test('rejects a list that is empty, too long or not an array', () => {
  assert.deepEqual(problemsOf([]), ['nodes must contain at least one node, but is empty.']);
  const many = Array.from({ length: 1025 }, (_, i) => ({ id: `n${i}`, weight: 0.01 }));
  assert.deepEqual(problemsOf(many), ['nodes can contain at most 1024 nodes, but has 1025.']);
  assert.deepEqual(problemsOf(many.slice(1)), []);
  for (const wrong of [undefined, null, 'a:6379', { id: 'a' }]) {
    assert.match(problemsOf(wrong)[0], /^nodes must be an array of \{ id, weight \} objects, but is .*\.$/);
  }
});

test('rejects a node that is not an object or has an invalid id', () => {
  const form = 'must be 1 to 255 printable ASCII characters without spaces';
  for (const [id, shown] of [
    ['', '""'],
    [' 10.0.0.1:6379', '" 10.0.0.1:6379"'],
    ['käse', '"käse"'],
    ['a\n', '"a\\n"'],
    ['x'.repeat(256), `"${'x'.repeat(40)}..."`],
    [undefined, 'undefined'],
    [7, '7'],
    [{}, 'an object'],
  ]) {
    assert.deepEqual(problemsOf([{ id: 'a' }, { id }]), [`nodes[1].id ${form}, but is ${shown}.`]);
  }
  assert.deepEqual(problemsOf(['a', null]), [
    'nodes[0] must be an object such as { id, weight }, but is "a".',
    'nodes[1] must be an object such as { id, weight }, but is null.',
  ]);
  assert.deepEqual(problemsOf([{ id: '!~' }, { id: 'x'.repeat(255) }]), []);
});

test('rejects a node that is listed twice', () => {
  assert.deepEqual(problemsOf([{ id: 'a' }, { id: 'b' }, { id: 'a', weight: 2 }]), [
    'nodes[0] and nodes[2] both have the id "a". List each node once, and set its weight to give it more keys.',
  ]);
});

test('rejects a weight that is out of range', () => {
  for (const weight of [0, -1, 0.009, 1025, Number.NaN, Number.POSITIVE_INFINITY, '2', null]) {
    const shown = typeof weight === 'string' ? '"2"' : weight;
    assert.deepEqual(problemsOf([{ id: 'a', weight }]), [
      `The weight of the node "a" must be a number from 0.01 to 1024, but is ${shown}.`,
    ]);
  }
  assert.deepEqual(
    problemsOf([
      { id: 'a', weight: 0.01 },
      { id: 'b', weight: undefined },
    ]),
    [],
  );
});

test('rejects weights whose sum is too large', () => {
  const heavy = (weight: number) => Array.from({ length: 5 }, (_, i) => ({ id: `n${i}`, weight }));
  assert.deepEqual(problemsOf(heavy(256)), [
    'The weights of the nodes add up to 1280, but the limit is 1024. Divide all weights by the same number.',
  ]);
});

test('all problems are reported together, up to ten', () => {
  assert.deepEqual(problemsOf([{ id: '' }, { id: 'a', weight: 0 }, { id: 'a' }]).length, 3);
  assert.deepEqual(problemsOf(Array.from({ length: 100 }, () => ({ id: '' }))).length, 10);
});
