import assert from 'node:assert/strict';
import { test } from 'vitest';
import { featuresOf, isIncarnation, isTooOld, lifeNumber, newIncarnation, nodesWithout } from './index.js';
import { cluster, nodesOf } from './topology.testkit.js';

const lifeWith = (incarnation: string) => ({ node: 'n1', incarnation });

test('a new incarnation announces all features, in a form that released nodes accept', () => {
  for (const random of [0, 0xab, 2 ** 32 - 1]) {
    const incarnation = newIncarnation(12, random);
    assert.ok(isIncarnation(incarnation), incarnation);
    assert.equal(lifeNumber(incarnation), 12);
    assert.deepEqual(featuresOf(lifeWith(incarnation)), [
      'slot-moves',
      'exit-notices',
      'recovery',
      'collections',
      'tag-moves',
    ]);
  }
});

test('a node that announces no level has no features and is too old, whatever its random digits are', () => {
  for (const incarnation of ['1-a', '7-9f3a01c2', '100-ffffffff', '1-00000001']) {
    assert.deepEqual(featuresOf(lifeWith(incarnation)), []);
    assert.ok(isTooOld(lifeWith(incarnation)), incarnation);
  }
});

test('the nodes of the previous release and of later ones are not too old', () => {
  for (const incarnation of ['7-9f3a01c201', newIncarnation(1, 0), '7-9f3a01c21f'])
    assert.ok(!isTooOld(lifeWith(incarnation)), incarnation);
});

test('a node of a later release has the features of this one', () => {
  for (const incarnation of ['7-9f3a01c202', '7-9f3a01c21f', '7-9f3a01c202abcdef'])
    assert.ok(featuresOf(lifeWith(incarnation)).includes('recovery'), incarnation);
});

test('nodesWithout lists the members that lack a feature', () => {
  const nodes = nodesOf(3).map((node, i) =>
    i === 1 ? node : { ...node, incarnation: newIncarnation(1, i) },
  );
  assert.deepEqual(nodesWithout(cluster(1, 0, nodes), 'slot-moves'), [nodes[1]]);
});
