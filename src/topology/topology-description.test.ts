import assert from 'node:assert/strict';
import { test } from 'node:test';
import { describeProposal, isProposalText } from './topology-description.js';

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
  assert.ok(isProposalText(text));
});

test('the proposals of older nodes are recognized, and other entries are not', () => {
  assert.ok(isProposalText('wants promote: shard 1 has no primary'));
  assert.ok(!isProposalText('This node is now the leader in term 2.'));
});
