/** Load leases that are taken and filled without a script, and the calls of one process that share them. */
import assert from 'node:assert/strict';
import { mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, type TestContext, test } from 'vitest';
import {
  type Cache,
  type CacheOptions,
  createCache,
  type Loader,
  structuredSerializer,
} from '#layers/client';
import { eventually } from '../harness/eventually.js';
import { ask } from '../harness/node-info.js';
import { missing, missingRedis70, startNuthatch, startRedis, type TestServer } from '../harness/servers.js';
import { skipFor } from '../harness/skip.js';

/** A long load lease keeps a busy machine from making the reading of the clock too rough. */
const OPTIONS = { ttl: '1h', lease: '1m', deadline: '10s', jitter: 0 } as const;

/** Returns a cache that has had its first load, which always uses the scripts. */
async function open(
  t: TestContext,
  { port }: TestServer,
  options: Partial<CacheOptions> = {},
): Promise<Cache> {
  const cache = createCache({ url: `redis://127.0.0.1:${port}`, ...OPTIONS, ...options } as CacheOptions);
  t.onTestFinished(() => cache.close());
  await cache.getOrLoad(`first ${Math.random()}`, () => 1);
  await cache.settled();
  return cache;
}

async function scriptsDuring({ port }: TestServer, work: () => Promise<unknown>): Promise<number> {
  await ask(port, 'CONFIG', 'RESETSTAT');
  await work();
  const calls = String(await ask(port, 'INFO', 'commandstats')).matchAll(/^cmdstat_eval\w*:calls=(\d+)/gm);
  return [...calls].reduce((total, [, count]) => total + Number(count), 0);
}

for (const [program, skip, scripts] of [
  ['valkey-server', missing('valkey-server'), 0],
  ['redis-server', missingRedis70(), 1],
] as const)
  describe(`a miss on ${program}`, skipFor(skip), () => {
    let server: TestServer;
    beforeAll(async () => {
      server = (await startRedis([], program)) as TestServer;
      return () => server.stop();
    });
    const contents = async (key: string): Promise<string> => String(await ask(server.port, 'GET', key));

    test(`runs ${scripts} scripts, also after a delete`, async (t) => {
      const cache = await open(t, server);
      const load = (): Promise<void> => cache.getOrLoad('counted', () => 1).then(() => cache.settled());
      assert.equal(await scriptsDuring(server, load), scripts);
      await cache.delete('counted');
      assert.equal(await scriptsDuring(server, load), scripts);
      assert.equal(cache.stats().fills, 3);
    });

    test('stores the same bytes and lifetimes as the scripts', async (t) => {
      const loaders: [Loader<unknown>, object][] = [
        [() => ({ name: 'Zoë \u{1f426}' }), {}],
        [(context) => context.notFound(), {}],
        [() => 'tagged', { tags: ['ä b'] }],
        [() => 'with a grace period', { staleIfError: '1h' }],
      ];
      for (const serializer of [{}, { serializer: structuredSerializer }])
        for (const [loader, options] of loaders) {
          const stored: unknown[] = [];
          // With a near cache of this kind, the client uses the scripts.
          for (const near of [false, { maxBytes: '1mb' }] as const) {
            const cache = await open(t, server, { near, ...serializer });
            const describeKey = async (time: RegExp): Promise<unknown[]> => {
              const [text, endMs] = [await contents('same'), await ask(server.port, 'PEXPIRETIME', 'same')];
              const laterMinutes = Math.abs(
                Math.round((Number(endMs) - Number(time.exec(text)?.[1])) / 60_000),
              );
              const minutes = Math.round(Number(await ask(server.port, 'PTTL', 'same')) / 60_000);
              return [text.replace(time, ''), laterMinutes, minutes];
            };
            await cache.delete('same');
            let lease: unknown;
            const load: Loader<unknown> = async (context) => {
              lease = await describeKey(/ \S+ (\d{13})(?=\n)/);
              return loader(context);
            };
            await cache.getOrLoad('same', load, options);
            await cache.settled();
            stored.push([lease, await describeKey(/ (\d{13}) \d+(?= 0 l @\d+\n)/)]);
          }
          assert.deepEqual(stored[0], stored[1]);
        }
    });

    const changes: Record<string, (other: Cache, key: string) => Promise<unknown>> = {
      delete: (other, key) => other.delete(key),
      expire: (other, key) => other.expire(key),
      set: (other, key) => other.set(key, 'new'),
      increment: (other, key) => other.increment(key),
      writeThrough: (other, key) => other.writeThrough(key, () => undefined),
      forceFresh: (other, key) => other.getOrLoad(key, () => 'new', { forceFresh: true }),
      deleteByPrefix: (other, key) => other.deleteByPrefix(key),
      deleteByTag: (other, key) => other.deleteByTag(key),
      'a list': (_, key) => ask(server.port, 'DEL', key).then(() => ask(server.port, 'RPUSH', key, 'item')),
    };
    for (const [key, change] of Object.entries(changes))
      test(`is not stored after ${key} in another process`, async (t) => {
        const [cache, other] = [await open(t, server), await open(t, server)];
        const errors: unknown[] = [];
        cache.on('cacheError', (event) => errors.push(event));
        await cache.getOrLoad(key, () => change(other, key).then(() => 'old'), { tags: [key] });
        await cache.settled();
        assert.deepEqual([cache.stats().refusedFills, errors], [1, []]);
        assert.doesNotMatch(await contents(key).catch(String), /"old"/);
      });

    test('gets a whole load lease although its request was delayed', async (t) => {
      const cache = await open(t, server, { lease: '2s' });
      await ask(server.port, 'CLIENT', 'PAUSE', '1900', 'WRITE');
      await cache.getOrLoad('delayed', async () => {
        const first = await contents('delayed');
        await eventually(async () => (await contents('delayed')) !== first, 'the load lease is renewed');
        return 'done';
      });
      await cache.settled();
      assert.match(await contents('delayed'), /"done"$/);
    });

    test('takes no load lease that it cannot release, once its user may no longer run scripts', async (t) => {
      await ask(server.port, 'ACL', 'SETUSER', 'app', 'on', '>secret', '~*', '&*', '+@all');
      const cache = await open(t, server, { url: `redis://app:secret@127.0.0.1:${server.port}` });
      cache.on('cacheError', () => {});
      await ask(server.port, 'ACL', 'SETUSER', 'app', '-@scripting');
      for (const key of ['noticed', 'denied']) {
        await assert.rejects(cache.getOrLoad(key, () => assert.fail()));
        await cache.settled();
      }
      assert.equal(await ask(server.port, 'EXISTS', 'denied'), '0');
    });

    test('reaches the append-only file in a form that older servers can read', async (t) => {
      const directory = mkdtempSync(join(tmpdir(), 'nuthatch-aof-'));
      const logging = (await startRedis(['--appendonly', 'yes', '--dir', directory], program)) as TestServer;
      t.onTestFinished(() => rmSync(directory, { recursive: true }));
      const cache = await open(t, logging);
      await cache.getOrLoad('logged', () => 'a logged value');
      await cache.close();
      await logging.stop();
      const files = join(directory, 'appendonlydir');
      const log = readdirSync(files).map((file) => readFileSync(join(files, file), 'latin1'));
      assert.match(log.join(), /a logged value/);
      assert.doesNotMatch(log.join(), /IFEQ/i);
    });

    test('is stored after its load lease has been renewed', async (t) => {
      const cache = await open(t, server, { lease: '3s' });
      await cache.getOrLoad('slow', async () => {
        const first = await contents('slow');
        await eventually(async () => (await contents('slow')) !== first, 'the load lease is renewed');
        return 'done';
      });
      await cache.settled();
      assert.match(await contents('slow'), /"done"$/);
    });
  });

describe('a read that follows a delete of its own process', skipFor(missing('valkey-server')), () => {
  const servers: TestServer[] = [];
  beforeAll(async () => {
    servers.push(await startNuthatch(), (await startRedis([], 'valkey-server')) as TestServer);
  });
  afterAll(() => Promise.all(servers.map((server) => server.stop())));

  test('is joined by later callers, who do not wait for its load lease at the server', async (t) => {
    for (const server of servers)
      for (const near of [false, { maxBytes: '1mb' }] as const) {
        const cache = await open(t, server, { near });
        await cache.getOrLoad('own', () => 'old');
        await cache.settled();
        let finish: ((value: string) => void) | undefined;
        const deleted = cache.delete('own');
        const first = cache.getOrLoad('own', () => new Promise((resolve) => (finish = resolve)));
        await deleted;
        await eventually(() => finish !== undefined, 'the loader has started');
        const second = cache.getOrLoad('own', () => assert.fail());
        await cache.peek('own');
        finish?.('new');
        assert.deepEqual([await first, await second, cache.stats().waits], ['new', 'new', 0]);
        await cache.delete('own');
      }
  });
});
