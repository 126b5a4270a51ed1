import assert from 'node:assert/strict';
import { test } from 'vitest';
import { FIRST, withRedisCluster } from '#src/client/on-engines/fake-redis-cluster.testkit.js';

test('clear repeats each scan during which a slot may have left and returned', async () => {
  await withRedisCluster(async ({ nodes, engine, agree }) => {
    let scans = 0;
    for (const node of nodes) {
      node.answer = ([command]) => {
        if (command !== 'SCAN') return ':0\r\n';
        if (node === nodes[0] && ++scans <= 2) agree([{ ...FIRST[0], epoch: 3 * scans }, FIRST[1]]);
        return '*2\r\n$1\r\n0\r\n*0\r\n';
      };
    }
    await engine.clear('a:', 1_000);
    assert.equal(scans, 3);
  });
});
