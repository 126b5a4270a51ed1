/** The ready-made users of docs/server/users.md can do their jobs on a cluster, and nothing else. */

import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { test } from 'vitest';
import { createCache } from '#layers/client';
import { startTestCluster } from '#layers/testing';
import { withAclFile } from '#src/server/acl/acl.testkit.js';
import { eventually } from '../harness/eventually.js';
import { nuthatch } from '../harness/run-nuthatch.js';
import { LONG_WRITE_LEASE_MS } from '../harness/write-lease.js';

const page = readFileSync(new URL('../../../docs/server/users.md', import.meta.url), 'utf8');
const documented = /<<'END'\n(.*?)\nEND/s.exec(page)?.[1];
/** The rules that released versions of the docs list for the library. Users who have them must keep working. */
const listed = '+@read +@write +@connection +cluster|topology +@pubsub &nuthatch:group:shop:* -@dangerous';
const FILE = `${documented}\nuser listed on >listed-password ~shop:* ${listed}`;

test('the documented users work on a cluster', async (t) => {
  await withAclFile(FILE, async (aclFile) => {
    const cluster = await startTestCluster({
      shards: 2,
      replicas: 1,
      node: { aclFile },
      writeLeaseMs: LONG_WRITE_LEASE_MS,
    });
    t.onTestFinished(() => cluster.stop());
    const urlOf = (user: string): string => cluster.urls[0].replace('//', `//${user}:${user}-password@`);
    const open = (user: string, prefix: string) => {
      const near = { maxBytes: '1mb' } as const;
      const cache = createCache({
        url: urlOf(user),
        prefix,
        deadline: '10s',
        near,
        groups: { db: { cap: 8 } },
      });
      const errors: string[] = [];
      cache.on('cacheError', ({ error }) => errors.push(error.message));
      t.onTestFinished(() => cache.close());
      return { cache, errors };
    };

    const [first, second] = [open('shop', 'shop:'), open('listed', 'shop:')];
    const invalidated: unknown[] = [];
    second.cache.on('invalidate', (event) => invalidated.push(event));
    assert.equal(await first.cache.getOrLoad('a', () => 1, { tags: ['red'], group: 'db' }), 1);
    await first.cache.set('large', 'x'.repeat(1.1 * 2 ** 20));
    await first.cache.settled();
    assert.equal(await second.cache.get('a'), 1);
    await first.cache.deleteByTag('red');
    assert.equal(await second.cache.get('a'), undefined);
    await eventually(async () => {
      await first.cache.increment('count', 1, { tags: ['red'] });
      return invalidated.length > 0;
    }, 'the change feed reports a key');
    await second.cache.clear();
    assert.equal(await second.cache.get('count'), undefined);
    await first.cache.set('kept', 2);
    assert.deepEqual([...first.errors, ...second.errors], []);

    const reader = open('reader', 'shop:');
    assert.deepEqual(await reader.cache.getMany(['kept', 'none']), [2, undefined]);
    assert.deepEqual(reader.errors, []);

    const stranger = open('shop', 'billing:');
    assert.equal(await stranger.cache.getOrLoad('a', () => 'loaded'), 'loaded');
    assert.match(stranger.errors.join(), /NOPERM .* Give the user a key pattern/);
    const denied = [
      reader.cache.delete('kept'),
      stranger.cache.delete('a'),
      stranger.cache.clear(),
      stranger.cache.deleteByTag('red'),
    ];
    await Promise.all(denied.map((invalidation) => assert.rejects(invalidation, /NOPERM/)));

    const asMonitor = (...words: string[]) => nuthatch([...words, '-u', urlOf('monitor')]);
    const [status, doctor, hotKeys, read] = await Promise.all([
      asMonitor('cluster', 'status'),
      asMonitor('cluster', 'doctor'),
      asMonitor('hotkeys'),
      nuthatch([
        'call',
        '-u',
        cluster.urls[0],
        '--user',
        'monitor',
        '-a',
        'monitor-password',
        'GET',
        'shop:kept',
      ]),
    ]);
    for (const { stdout, stderr } of [status, doctor, hotKeys])
      assert.doesNotMatch(stdout + stderr, /NOPERM|NOAUTH/);
    assert.deepEqual([status.code, hotKeys.code], [0, 0]);
    assert.match(read.stdout + read.stderr, /NOPERM .* 'get' command/);
  });
});
