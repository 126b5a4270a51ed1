import assert from 'node:assert/strict';
import { test } from 'vitest';
import { clusterErrors } from '../cluster/serving/cluster-errors.js';
import { withNode } from '../test-client.testkit.js';
import { Stats } from './stats.js';

test("the errors of scripts are counted as OTHER, and do not crowd out the node's own codes", () =>
  withNode({}, async (node) => {
    const client = await node.connect();
    for (let i = 0; i < 150; i++)
      await client.ask('EVAL', "return redis.error_reply(KEYS[1] .. ' is locked')", '1', `USER${i}`);
    await client.ask('EVAL', "error({err = 'SECRET'})", '0');
    await client.ask('EVALSHA', '0'.repeat(40), '0');
    await client.ask('HELLO', '4');
    assert.deepEqual(Object.fromEntries(node.inside.stats.errorKinds), {
      OTHER: 151,
      NOSCRIPT: 1,
      NOPROTO: 1,
    });
  }));

test('every error of a cluster node is counted under its code', () => {
  const stats = new Stats();
  for (const { text } of Object.values(clusterErrors)) stats.countError(text.split(' ')[0]);
  assert.equal(stats.errorKinds.has('OTHER'), false);
});
