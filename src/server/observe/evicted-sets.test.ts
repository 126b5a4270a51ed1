import assert from 'node:assert/strict';
import { test } from 'vitest';
import { allKeysPolicies } from '../../store/index.js';
import { statisticsMetrics } from '../http/node-metrics.js';
import { withNode } from '../test-client.testkit.js';

test.each(allKeysPolicies)(
  'INFO and the metrics count evicted sets and sorted sets, and no other keys (%s)',
  async (eviction) => {
    await withNode({ maxMemoryBytes: 4 * 2 ** 20, eviction }, async (node) => {
      const client = await node.connect();
      const info = async () => String(await client.ask('INFO', 'stats'));
      const value = 'x'.repeat(100_000);
      const member = value.repeat(2);
      await client.ask('SADD', 'large', value.repeat(2));
      for (const key of ['small', 'deleted', 'expired']) await client.ask('SADD', key, member);
      await client.ask('DEL', 'deleted');
      await client.ask('PEXPIREAT', 'expired', '1');
      await client.ask('ZADD', 'sorted', '1', member);
      await client.ask('HSET', 'hash', 'field', member);
      for (let i = 0; i < 100; i++) await client.ask('SET', `key:${i}`, value);
      assert.match(await info(), /evicted_sets:0\r\nevicted_sorted_sets:0\r\n/);
      const { store } = node.inside;
      while (store.count(0) > 0) store.evictOne();
      assert.match(await info(), /evicted_sets:2\r\nevicted_sorted_sets:1\r\n/);
      const metric = statisticsMetrics.find(({ name }) => name === 'nuthatch_node_evicted_sets_total');
      assert.deepEqual(metric?.read(node.inside), [
        ['{type="set"}', 2],
        ['{type="zset"}', 1],
      ]);
      await client.ask('CONFIG', 'RESETSTAT');
      assert.match(await info(), /evicted_sets:0\r\nevicted_sorted_sets:0\r\n/);
    });
  },
);
