/**
 * The library of a release and this one share a cache: on a node of either version, and on Redis. The libraries of all
 * releases keep their guarantees while slots move.
 */

import assert from 'node:assert/strict';
import { afterAll, beforeAll, describe, test } from 'vitest';
import { type Cache, createCache, type Serializer, structuredSerializer } from '#layers/client';
import { type NextCacheHandler, openHandler } from '#src/adapters/next/create-cache-handler.js';
import { cachedCall, requestPage, revalidate } from '#src/adapters/next/next-world.testkit.js';
import { shortLivedTag } from '#src/engines/keys/tag-names.pure.js';
import { withAclFile } from '#src/server/acl/acl.testkit.js';
import { eventually, succeeds } from '../harness/eventually.js';
import { Loops } from '../harness/loops.js';
import { asOwnProcess } from '../harness/own-process.js';
import { ProcessCluster } from '../harness/process-cluster.js';
import {
  buildRelease,
  missingRelease,
  PREVIOUS_RELEASE,
  RELEASES,
  type Release,
  TESTED_RELEASES,
} from '../harness/releases.js';
import { missingRedis, start, startNuthatch, startRedis, type TestServer } from '../harness/servers.js';
import { skipFor } from '../harness/skip.js';
import { isFullRun } from '../harness/test-size.js';

const skip = RELEASES.map(missingRelease).find(Boolean) ?? false;
/** There are enough of these keys for some of them to be in every step of a move. */
const KEYS = Array.from({ length: 24 }, (_, i) => `key:${i}`);

/** It does not write numbers as decimal digits. */
const wrapping: Serializer = {
  name: 'wrapping',
  reads: 'text',
  encode: (value) => JSON.stringify({ value }),
  decode(text) {
    const parsed = JSON.parse(text as string);
    assert.ok(typeof parsed === 'object');
    return parsed.value;
  },
};
const serializers = {
  JSON: {},
  structuredSerializer: { serializer: structuredSerializer },
  'a custom serializer': { serializer: wrapping },
};

const releases: Record<string, Release> = {};
beforeAll(async () => {
  for (const commit of skip ? [] : TESTED_RELEASES) releases[commit] = await buildRelease(commit);
});

const startNodeOf = (commit: string) =>
  start('nuthatch', (port) => [process.execPath, releases[commit].program, 'start', '--port', String(port)]);

const pairings = TESTED_RELEASES.flatMap(
  (commit) =>
    [
      [commit, 'a node', startNuthatch, skip],
      [commit, 'a released node', () => startNodeOf(commit), skip],
      [commit, 'Redis', startRedis, skip || missingRedis()],
    ] as const,
);

for (const [commit, server, startServer, missing] of pairings) {
  describe(`${commit} on ${server}`, skipFor(missing), () => {
    let running: TestServer;
    beforeAll(async () => {
      running = (await startServer()) as TestServer;
    });
    afterAll(() => running.stop());

    test("the released library's invalidations void a ticket, and it reads what a ticket has stored", async (t) => {
      const options = {
        url: `redis://127.0.0.1:${running.port}`,
        prefix: 'tickets:',
        deadline: '10s',
      } as const;
      const [released, current] = [
        releases[commit].createCache(options),
        createCache({ ...options, lease: '1m' }),
      ];
      t.onTestFinished(async () => {
        await Promise.all([released.close(), current.close()]);
      });
      for (const invalidate of [() => released.delete('k'), () => released.deleteByTag('red')]) {
        const { ticket } = await current.getOrTicket('k');
        await invalidate();
        assert.equal(await ticket?.set('old', { tags: ['red'] }), false);
      }
      assert.equal(await (await current.getOrTicket('k', { wait: '10s' })).ticket?.set('new'), true);
      assert.equal(await released.get('k'), 'new');
      assert.equal(current.stats().cacheErrors, 0);
    });

    test('the released library notices the invalidations of a short-lived tag', async (t) => {
      const options = { url: `redis://127.0.0.1:${running.port}`, prefix: 'rows:', deadline: '10s' } as const;
      const released = releases[commit].createCache({ ...options, near: { maxBytes: '1mb', ttl: '1h' } });
      const current = createCache(options);
      t.onTestFinished(async () => {
        await Promise.all([released.close(), current.close()]);
      });
      const tag = shortLivedTag('row');
      for (const method of ['deleteByTag', 'expireByTag'] as const) {
        await current.set('k', 1, { tags: [tag] });
        for (const _times of [1, 2]) assert.equal(await released.get('k'), 1);
        await current[method](tag);
        await eventually(async () => (await released.get('k')) === undefined, method);
      }
    });

    test('neither library serves a value with many tags after one of them is deleted', async (t) => {
      const options = { url: `redis://127.0.0.1:${running.port}`, prefix: 'many:', deadline: '10s' } as const;
      const released = releases[commit].createCache({ ...options, near: { maxBytes: '4mb', ttl: '1h' } });
      const current = createCache(options);
      t.onTestFinished(async () => {
        await Promise.all([released.close(), current.close()]);
      });
      const errors: string[] = [];
      current.on('cacheError', ({ error }) => errors.push(error.message));
      const tags = Array.from({ length: 500 }, (_, i) => `item:${i}`);
      for (const deleter of [released, current]) {
        await assert.rejects(
          current.getOrLoad('failed', () => assert.fail('down'), { tags, errorTtl: 0 }),
          /down/,
        );
        assert.equal(await current.getOrLoad('list', () => 1, { tags }), 1);
        await current.settled();
        for (const _times of [1, 2]) assert.equal(await released.get('list'), 1);
        await deleter.deleteByTag('item:499');
        assert.equal(await current.get('list'), undefined);
        await eventually(async () => (await released.get('list')) === undefined, 'the near cache drops it');
      }
      assert.deepEqual(errors, []);
      assert.equal(await released.getOrLoad('failed', () => 'free', { waitTimeout: '1m' }), 'free');
    });

    test('a loader that finds nothing deletes the stale value', async (t) => {
      const cache = createCache({ url: `redis://127.0.0.1:${running.port}`, deadline: '10s' });
      t.onTestFinished(() => cache.close());
      await cache.set('removed', 1, { staleIfError: '1h' });
      await cache.expire('removed');
      assert.equal((await cache.peek('removed'))?.value, 1);
      await cache.getOrLoad('removed', () => undefined);
      await cache.settled();
      assert.deepEqual([await cache.peek('removed'), cache.stats().cacheErrors], [undefined, 0]);
    });

    test('the Next.js handler supports 128 tags of 1,024 characters', async (t) => {
      const handler = openHandler({ url: `redis://127.0.0.1:${running.port}`, deadline: '10s' });
      t.onTestFinished(() => handler.cache.close());
      const tags = Array.from({ length: 128 }, (_, i) => String(i).padStart(1_024, '/'));
      const source = async () => (await requestPage(handler, 'page', tags, () => 'html')).source;
      assert.deepEqual([await source(), await source()], ['rendered', 'fresh']);
      await revalidate(handler, tags[127], 3_600);
      assert.equal(await source(), 'stale');
      await revalidate(handler, tags[0]);
      assert.deepEqual([await source(), await source()], ['rendered', 'fresh']);
    });

    test('the Next.js handlers of both versions share pages, cached functions and tags', async (t) => {
      const options = {
        url: `redis://127.0.0.1:${running.port}`,
        prefix: 'next:',
        deadline: '10s',
      } as const;
      const released = await releases[commit].load<{ openHandler: typeof openHandler }>(
        'adapters/next/create-cache-handler.js',
      );
      const handlers = [released.openHandler(options), openHandler(options)];
      t.onTestFinished(async () => {
        await Promise.all(handlers.map(({ cache }) => cache.close()));
      });
      for (const [i, request] of [requestPage, cachedCall, requestPage, cachedCall].entries()) {
        const [writer, reader] = i < 2 ? handlers : handlers.toReversed();
        const read = async (handler: NextCacheHandler, content: string) =>
          (await request(handler, `key-${i}`, [`tag-${i}`], () => content)).text;
        assert.deepEqual([await read(writer, 'old'), await read(reader, 'unused')], ['old', 'old']);
        await revalidate(reader, `tag-${i}`);
        assert.equal(await read(writer, 'new'), 'new');
      }
    });

    for (const [name, serializer] of Object.entries(serializers)) {
      test(`both libraries share values, tags and counters with ${name}`, async (t) => {
        const url = `redis://127.0.0.1:${running.port}`;
        const options = { url, prefix: `${name}:`, deadline: '10s', ...serializer } as const;
        const [released, current] = [releases[commit].createCache(options), createCache(options)];
        t.onTestFinished(async () => {
          await Promise.all([released.close(), current.close()]);
        });
        await Promise.all([released.ready(), current.ready()]);
        await checkSharing(released, current, 'a');
        await checkSharing(current, released, 'b');
      });
    }
  });
}

if (isFullRun)
  test(
    'the released library works as a user who may not run INFO, and has only its own keys',
    skipFor(skip),
    async (t) => {
      const file = 'user default off\nuser shop on >pw ~shop:* &nuthatch:group:shop:* +@all -@dangerous';
      const node = await withAclFile(file, (path) => startNuthatch(['--acl-file', path]));
      const options = {
        url: `redis://shop:pw@127.0.0.1:${node.port}`,
        prefix: 'shop:',
        deadline: '10s',
      } as const;
      const [released, current] = [releases[PREVIOUS_RELEASE].createCache(options), createCache(options)];
      t.onTestFinished(() => Promise.all([released.close(), current.close()]).then(() => node.stop()));
      await checkSharing(released, current, 'a');
      await checkSharing(current, released, 'b');
    },
  );

async function checkSharing(first: Cache, second: Cache, tag: string): Promise<void> {
  await first.set('set', { n: 1 });
  await first.getOrLoad('loaded', () => 2, { tags: [tag] });
  await first.settled();
  assert.deepEqual(await second.getMany(['set', 'loaded']), [{ n: 1 }, 2]);
  await second.deleteByTag(tag);
  assert.deepEqual(await first.getMany(['set', 'loaded']), [{ n: 1 }, undefined]);

  const sums = [];
  for (const cache of [first, second, first, second]) sums.push(await cache.increment('count', 2));
  assert.deepEqual(sums, [2, 4, 6, 8]);
  await second.clear();
  assert.equal(await first.get('set'), undefined);
}

if (isFullRun)
  test(
    'the libraries of all releases keep working while a shard is added and removed',
    skipFor(skip),
    async (t) => {
      const cluster = new ProcessCluster();
      const loops = new Loops();
      const caches: Cache[] = [];
      t.onTestFinished(async () => {
        loops.stop();
        for (const cache of caches) await cache.close();
        await cluster.stop();
      });
      await cluster.create(2);
      const nodes = cluster.urls;
      await cluster.addNodes(2);

      for (const [version, library] of Object.entries({ ...releases, 'this version': { createCache } })) {
        for (const [name, check] of Object.entries(checks)) {
          // The deadlines are long, so that a busy machine causes no misses.
          const options = {
            nodes,
            prefix: `${version}:${name}:`,
            deadline: '20s',
            invalidationDeadline: '20s',
          } as const;
          const near = { maxBytes: '1mb' as const };
          const writer = library.createCache({ ...options, ...asOwnProcess(), near: false });
          const reader = library.createCache({ ...options, ...asOwnProcess(), near });
          caches.push(writer, reader);
          await eventually(() => succeeds(Promise.all([writer.ready(), reader.ready()])));
          loops.repeat(`${name} of ${version}`, (round) => check(writer, reader, round));
        }
      }
      await loops.check();
      await cluster.resize('add-shard');
      await loops.check();
      await cluster.resize('remove-shard', '3');
      await loops.check();
    },
  );

/** One round of a check. The writer and the reader have their own connections and their own idea of the topology. */
type Check = (writer: Cache, reader: Cache, round: number) => Promise<void>;

const checks: Readonly<Record<string, Check>> = {
  async 'keys that are written once'(writer, reader, round) {
    if (round === 1) await forAllKeys((key) => writer.set(key, key, { ttl: '1h' }));
    assert.deepEqual(await reader.getMany(KEYS), KEYS);
  },
  async set(writer, reader, round) {
    await forAllKeys((key) => writer.set(key, round));
    assertAll(await reader.getMany(KEYS), round);
  },
  delete: invalidation((writer) => forAllKeys((key) => writer.delete(key))),
  clear: invalidation((writer) => writer.clear()),
  deleteByPrefix: invalidation((writer) => writer.deleteByPrefix('key:')),
  deleteByTag: invalidation((writer) => writer.deleteByTag('tag'), { tags: ['tag'] }),
  async increment(writer, _reader, round) {
    assertAll(await forAllKeys((key) => writer.increment(key)), round);
  },
};

/** Loads all keys with the number of the round, which works only if the previous round has invalidated them. */
function invalidation(invalidate: (writer: Cache) => Promise<unknown>, options = {}): Check {
  return async (writer, reader, round) => {
    assertAll(await forAllKeys((key) => reader.getOrLoad(key, () => round, options)), round);
    // This puts the values into the near cache.
    await reader.getMany(KEYS);
    await invalidate(writer);
  };
}

function forAllKeys<T>(use: (key: string) => Promise<T>): Promise<T[]> {
  return Promise.all(KEYS.map(use));
}

function assertAll(values: readonly unknown[], expected: number): void {
  assert.deepEqual(values, Array(KEYS.length).fill(expected));
}
