import assert from 'node:assert/strict';
import { test, vi } from 'vitest';
import { withUsers } from '../acl/acl.testkit.js';
import { resolve } from '../config/options.js';
import { metricsOf } from '../http/pages.testkit.js';
import { withNode } from '../test-client.testkit.js';

const USERS = `user default on nopass ~* +@all
user monitor on >pw %R~* +info +hotkeys|top
user shop on >pw ~shop:* +@all
user narrow on >pw ~shop: ~shop:1* ~?:cart +@all
user exporter on >pw ~* +info`;

test('a user sees a prefix only if it may list hot keys, and may see all keys with that prefix', () =>
  withUsers(USERS, async (node) => {
    const client = await node.connect();
    await client.ask('MSET', 'shop:1', 'v', 'id=\xff:1', 'v', '7:cart', 'v');
    const expected = {
      monitor: ['*:cart', 'id%3d', 'id%3d%ff:', 'shop:'],
      shop: ['shop:'],
      narrow: [],
      exporter: [],
    };
    for (const [user, names] of Object.entries(expected)) {
      const info = String(await (await node.logIn(user)).ask('INFO', 'prefixes'));
      assert.deepEqual([...(info.match(/(?<=name=).*/g) ?? [])].sort(), names);
      assert.ok(info.includes(`prefixes_hidden:${Number(user !== 'monitor')}`));
    }
    assert.doesNotMatch(String(await client.ask('INFO', 'everything')), /shop:/);
  }));

test('the metrics have only the prefixes that the operator has named, and survive CONFIG RESETSTAT', () =>
  withNode({ httpPort: 0, metricsPrefixes: ['shop:', 'shop:'] }, async (node) => {
    const client = await node.connect();
    for (const command of [
      'MSET shop:1 v private:1 v',
      'MGET shop:1 shop:1 shop:2 private:1',
      'CONFIG RESETSTAT',
    ])
      await client.ask(...command.split(' '));
    const metrics = Object.entries(await metricsOf(node)).filter(([name]) =>
      /prefix|private|flooded/.test(name),
    );
    assert.deepEqual(Object.fromEntries(metrics), {
      nuthatch_node_flooded: 0,
      'nuthatch_node_prefix_memory_bytes{prefix="shop:"}': await client.ask('MEMORY', 'USAGE', 'shop:1'),
      'nuthatch_node_prefix_hits_total{prefix="shop:"}': 2,
      'nuthatch_node_prefix_misses_total{prefix="shop:"}': 1,
      'nuthatch_node_prefix_evicted_keys_total{prefix="shop:"}': 0,
    });
  }));

test('the first scrape waits for a sample of the memory', () =>
  withNode({ httpPort: 0, metricsPrefixes: ['shop:'] }, async (node) => {
    const client = await node.connect();
    await client.ask('MSET', ...Array.from({ length: 500 }, (_, i) => [`shop:${100 + i}`, 'v']).flat());
    // With this clock stopped, the scrape waits however busy the machine is.
    const now = vi.spyOn(performance, 'now').mockReturnValue(performance.now());
    const metrics = await metricsOf(node).finally(() => now.mockRestore());
    const bytes = 500 * Number(await client.ask('MEMORY', 'USAGE', 'shop:100'));
    assert.equal(metrics['nuthatch_node_prefix_memory_bytes{prefix="shop:"}'], bytes);
  }));

test('metricsPrefixes must be a short list of plain prefixes', () => {
  for (const wrong of ['shop:', [''], ['shop:*'], [7], ['x'.repeat(129)], new Array(33).fill('a')])
    assert.throws(() => resolve({ metricsPrefixes: wrong as string[] }), /metricsPrefixes must be/);
});
