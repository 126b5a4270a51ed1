import assert from 'node:assert/strict';
import { test } from 'vitest';
import { KnownHotKeys } from './known-hot-keys.pure.js';

test("a primary's new list of hot keys replaces its previous list, but not the lists of other primaries", () => {
  const known = new KnownHotKeys();
  known.learn(0, ['a', 'b']);
  known.learn(1, ['c']);
  known.learn(0, ['b']);
  assert.deepEqual([known.primaryOf('a'), known.primaryOf('b'), known.primaryOf('c')], [undefined, 0, 1]);
});

test('replicas may be read for 4 s after the client sent a request that their primary answered', () => {
  const known = new KnownHotKeys();
  assert.equal(known.mayReadReplicas(0, 0), false);
  known.answered(0, 1_000);
  assert.equal(known.mayReadReplicas(0, 4_999), true);
  assert.equal(known.mayReadReplicas(0, 5_000), false);
  assert.equal(known.mayReadReplicas(1, 1_000), false);
});
