import assert from 'node:assert/strict';
import { test } from 'vitest';
import { describeProposal } from './topology-description.js';

test('a proposal is described by one sentence that names the action and the reason', () => {
  const to = { node: 'n3', incarnation: '1-a' };
  const text = describeProposal({
    kind: 'promote',
    shard: 1,
    epoch: 1,
    to,
    reason: 'shard 1 has no primary',
  });
  assert.equal(text, 'Proposing to promote n3: shard 1 has no primary.');
});
