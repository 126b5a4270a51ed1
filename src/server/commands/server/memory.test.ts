import assert from 'node:assert/strict';
import { test } from 'vitest';
import { ReplyMap } from '../../../resp/index.js';
import { resp3, withNode } from '../../test-client.testkit.js';

/** The fields of redis-server 7.0, in its order. */
const NAMES =
  'peak.allocated total.allocated startup.allocated replication.backlog clients.slaves clients.normal cluster.links aof.buffer lua.caches functions.caches ' +
  'overhead.total keys.count keys.bytes-per-key dataset.bytes dataset.percentage peak.percentage allocator.allocated allocator.active allocator.resident ' +
  'allocator-fragmentation.ratio allocator-fragmentation.bytes allocator-rss.ratio allocator-rss.bytes rss-overhead.ratio rss-overhead.bytes fragmentation ' +
  'fragmentation.bytes';

test('MEMORY STATS has the fields that tools read', async () => {
  await withNode({}, async (node) => {
    const client = await node.connect();
    await resp3(client);
    await client.exchange('SET k v', '+OK\r\n');
    await client.exchange('SET l v EX 100', '+OK\r\n');
    const reply = (await client.ask('MEMORY', 'STATS')) as ReplyMap<string>;
    assert.ok(reply instanceof ReplyMap);
    const stats = new Map<unknown, unknown>();
    for (let i = 0; i < reply.items.length; i += 2) stats.set(reply.items[i], reply.items[i + 1]);
    for (const name of NAMES.split(' ')) assert.ok(stats.has(name), name);
    const { store } = node.inside;
    assert.equal(stats.get('total.allocated'), store.usedBytes);
    assert.equal(stats.get('keys.count'), 2);
    assert.equal(stats.get('keys.bytes-per-key'), Math.round(store.usedBytes / 2));
    assert.equal(Number(stats.get('dataset.bytes')) + Number(stats.get('overhead.total')), store.usedBytes);
    assert.deepEqual((stats.get('db.0') as ReplyMap<string>).items, [
      'overhead.hashtable.main',
      8,
      'overhead.hashtable.expires',
      4,
    ]);
  });
});

test('MEMORY DOCTOR and INFO memory agree on the memory in use', async () => {
  await withNode({}, async (node) => {
    const client = await node.connect();
    await client.ask('SET', 'k', 'x'.repeat(4 * 2 ** 20));
    const { usedBytes, maxBytes } = node.inside.store;
    const share = ((100 * usedBytes) / maxBytes).toFixed(1);
    assert.ok(String(await client.ask('MEMORY', 'DOCTOR')).startsWith(`${share} % of maxmemory is used; `));
    const info = String(await client.ask('INFO', 'memory'));
    for (const name of ['used_memory', 'allocator_allocated', 'allocator_active', 'allocator_resident'])
      assert.ok(info.includes(`\r\n${name}:${usedBytes}\r\n`), name);
  });
});
