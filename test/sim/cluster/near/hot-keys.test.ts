import assert from 'node:assert/strict';
import { test } from 'vitest';
import { SharedKeys } from '#layers/cluster';
import { KnownHotKeys } from '#src/engines/routing/cluster/known-hot-keys.pure.js';

test('writes of a key that has cooled down wait as long as a client may read it from replicas, even with clock drift', () => {
  const [client, node] = [new KnownHotKeys(), new SharedKeys()];
  const progress = { epoch: 1, offset: 0, confirmed: 0 };
  node.update(new Set(['k']), progress, 0);
  client.answered(0, 0);
  let nowMs = 0;
  // The client never gets the push. Its clock is 5 % slow, that of the node 5 % fast.
  for (; client.mayReadReplicas(0, nowMs * 0.95); nowMs += 10) {
    node.update(new Set(), progress, nowMs * 1.05);
    assert.ok(node.mustWait('k'), `after ${nowMs} ms`);
  }
  assert.ok(nowMs > 0);
});
