/** Tags that are invalidated in the same tick reach each Nuthatch node in one command. */
import assert from 'node:assert/strict';
import { type TestContext, test } from 'vitest';
import { type Cache, type CacheOptions, createCache } from '#layers/client';
import { MAX_BATCH_TAGS } from '#src/engines/drivers/nuthatch/tag-batches.js';
import { withAclFile } from '#src/server/acl/acl.testkit.js';
import { RawConnection } from '../harness/connection.js';
import { eventually } from '../harness/eventually.js';
import { freePort } from '../harness/ports.js';
import { startNuthatch } from '../harness/servers.js';

const tagsOf = (count: number): string[] => Array.from({ length: count }, (_, i) => `row:${i}`);

async function startNode(t: TestContext, flags: string[] = [], port?: number) {
  const server = await startNuthatch(flags, [], port);
  const admin = await RawConnection.open(server.port);
  t.onTestFinished(async () => {
    await Promise.all([admin.close(), server.stop()]);
  });
  const callsOf = async (command: string): Promise<number> => {
    const stats = String(await admin.call('INFO', 'commandstats'));
    return Number(new RegExp(`cmdstat_${command}:calls=(\\d+)`).exec(stats)?.[1] ?? 0);
  };
  return { address: `127.0.0.1:${server.port}`, url: `redis://127.0.0.1:${server.port}`, admin, callsOf };
}

async function connect(t: TestContext, options: CacheOptions): Promise<Cache> {
  const cache = createCache({ prefix: 'p:', deadline: '10s', near: false, ...options });
  cache.on('cacheError', () => {});
  t.onTestFinished(() => cache.close());
  await cache.ready();
  return cache;
}

test('each node of a ring and each region gets commands of bounded size', async (t) => {
  const [a, b, region] = await Promise.all([startNode(t), startNode(t), startNode(t)]);
  const alsoInvalidate = [{ url: region.url, databaseLag: 0 }];
  const cache = await connect(t, { nodes: [a.url, b.url], alsoInvalidate });
  await cache.deleteByTag('until all are connected');
  await cache.settled();
  const nodes = [a, b, region];
  for (const { admin } of nodes) await admin.call('CONFIG', 'RESETSTAT');
  await Promise.all([
    // Each tag is sent with its group.
    ...tagsOf(MAX_BATCH_TAGS / 2 + 1).map((tag) => cache.deleteByTag(tag)),
    ...['x', 'y'].map((tag) => cache.expireByTag(tag)),
  ]);
  await cache.settled();
  for (const { callsOf } of nodes)
    assert.deepEqual([await callsOf('lease.deltag'), await callsOf('lease.expiretag')], [2, 1]);
});

test('pending tags are retried together when their node comes up', async (t) => {
  const port = await freePort();
  const cache = createCache({ url: `redis://127.0.0.1:${port}`, prefix: 'p:', allowPending: true });
  cache.on('cacheError', () => {});
  t.onTestFinished(() => cache.close());
  await Promise.all(tagsOf(100).map((tag) => cache.deleteByTag(tag)));
  assert.equal(cache.stats().pendingInvalidations, 100);
  const { callsOf } = await startNode(t, [], port);
  await eventually(() => cache.stats().pendingInvalidations === 0, 'the tags are acknowledged');
  assert.ok((await callsOf('lease.deltag')) < 50);
});

test('a read or a write in the same tick does not overtake a tag', async (t) => {
  const cache = await connect(t, { url: (await startNode(t)).url });
  const tagged = { tags: ['red'] };
  await cache.set('k', 1, tagged);
  assert.deepEqual(await Promise.all([cache.deleteByTag('red'), cache.get('k')]), [undefined, undefined]);
  await Promise.all([cache.deleteByTag('red'), cache.set('k', 2, tagged)]);
  await Promise.all([cache.deleteByTag('blue'), cache.increment('n', 3, { tags: ['blue'] })]);
  assert.deepEqual(await cache.getMany(['k', 'n']), [2, 3]);
});

test('a tag that is denied, invalid or too large does not fail the others', async (t) => {
  const users = 'user default on nopass ~* &* +@all\nuser app on >pw ~p:?tag:row:* &* +@all\n';
  await withAclFile(users, async (path) => {
    const { address, url } = await startNode(t, ['--acl-file', path]);
    const reader = await connect(t, { url });
    const cache = await connect(t, {
      url: `redis://app:pw@${address}`,
      connection: { maxPendingBytes: 16_384 },
    });
    for (const [bad, code] of [
      ['other', 'NOPERM'],
      ['row:\ud800', 'ARGUMENT'],
      [`row:${'x'.repeat(17_000)}`, 'TOO_LARGE'],
    ]) {
      const keys = tagsOf(2);
      for (const key of keys) await reader.set(key, 1, { tags: [key] });
      const outcomes = [keys[0], bad, keys[1]].map((tag) =>
        cache.deleteByTag(tag).catch((error) => error.replyCode ?? error.code),
      );
      assert.deepEqual(await Promise.all(outcomes), [undefined, code, undefined]);
      assert.deepEqual(await reader.getMany(keys), [undefined, undefined]);
      assert.equal(cache.stats().pendingInvalidations, 0);
    }
  });
});
