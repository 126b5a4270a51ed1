/** Tests on real servers that a delete of a key reaches its dependents, also when they are many, or when its mark is lost. */
import assert from 'node:assert/strict';
import { type TestContext, test } from 'vitest';
import { type Cache, createCache } from '#layers/client';
import { mutants } from '#src/client/load/nested-mutants.testkit.js';
import { KeyTags } from '#src/engines/index.js';
import { ioredisLibrary, nodeRedisLibrary } from '../conformance/existing-clients.js';
import { RawConnection } from '../harness/connection.js';
import { eventually, succeeds } from '../harness/eventually.js';
import { missingRedis } from '../harness/servers.js';
import { skipFor } from '../harness/skip.js';
import { clusterEngine, type ModelEngine, nodeEngine, redisEngine, redisRingEngine } from './engines.js';
import { resizingEngine } from './resizing-engine.js';

const PREFIX = 'app:';
const IDS = Array.from({ length: 24 }, (_, id) => id);

/** Pages whose loaders read users. The ids spread both over all servers. */
class Site {
  readonly reader: Cache;
  readonly writer: Cache;
  version = 0;
  renders = 0;

  constructor(engine: ModelEngine) {
    [this.reader, this.writer] = [0, 1].map(() =>
      createCache({
        ...engine.storage(1, true).options,
        prefix: PREFIX,
        ttl: '1h',
        deadline: '10s',
        invalidationDeadline: '30s',
      }),
    );
    for (const cache of [this.reader, this.writer]) cache.on('cacheError', () => {});
  }

  static async start(t: TestContext, start: () => Promise<ModelEngine>): Promise<[Site, ModelEngine]> {
    const engine = await start();
    const site = new Site(engine);
    t.onTestFinished(() => Promise.all([site.reader.close(), site.writer.close()]).then(() => engine.stop()));
    for (const cache of [site.reader, site.writer])
      await eventually(() => succeeds(cache.ready()), 'the cache is ready');
    return [site, engine];
  }

  page(id: number | string, users = [id]): Promise<number> {
    return this.reader.getOrLoad(`page:${id}`, async () => {
      this.renders++;
      const versions = await this.reader.part<number>('user:').getOrLoadMany(users, (missing, context) => {
        for (const user of missing) context.for(user).tags = [`team:${user}`];
        return new Map(missing.map((user) => [user, this.version]));
      });
      return Math.max(...(versions as number[]));
    });
  }

  /** Reads until no loader runs any more. */
  async warm(
    read: () => Promise<unknown> = () => Promise.all(IDS.map((id) => this.page(id))),
  ): Promise<void> {
    await eventually(async () => {
      const { renders } = this;
      await read();
      await this.reader.settled();
      return this.renders === renders;
    }, 'the pages are cached');
  }

  /** Changes and deletes each user, and returns the pages that are stale afterwards. */
  async stalePages(): Promise<number[]> {
    const stale: number[] = [];
    this.version++;
    for (const id of IDS) {
      await this.writer.delete(`user:${id}`);
      if ((await this.page(id)) !== this.version) stale.push(id);
    }
    return stale;
  }
}

const skip = missingRedis();
const onRedis: Record<string, () => Promise<ModelEngine>> = {
  Redis: redisEngine,
  'a Redis Cluster': () => redisEngine({ isCluster: true }),
  'two independent Redis servers': redisRingEngine,
};
const engines: Record<string, () => Promise<ModelEngine>> = {
  'two independent nodes': () => nodeEngine(2),
  'a cluster': clusterEngine,
  ...onRedis,
  'ioredis with a keyPrefix': () => redisEngine({ makeClient: ioredisLibrary().one, hasKeyPrefix: true }),
  'node-redis with a cluster': () => redisEngine({ makeClient: nodeRedisLibrary().cluster, isCluster: true }),
};

for (const [name, start] of Object.entries(engines))
  test(`${name}: deletes reach small pages, and a page of a thousand users`, skipFor(skip), async (t) => {
    const [site] = await Site.start(t, start);
    await site.warm();
    assert.deepEqual(await site.stalePages(), []);
    await site.warm();
    await site.writer.getOrLoad('user:0', () => ++site.version, { forceFresh: true });
    assert.equal(await site.page(0), site.version, 'after forceFresh');
    const all = () =>
      site.page(
        'all',
        Array.from({ length: 1_000 }, (_, id) => id),
      );
    for (const id of [100, 101, 102, 103]) {
      await site.warm(all);
      site.version++;
      await (id % 2 === 0 ? site.writer.delete(`user:${id}`) : site.writer.deleteByTag(`team:${id}`));
      assert.equal(await all(), site.version, `user ${id}`);
    }
  });

for (const [name, start] of Object.entries(onRedis))
  test(
    `${name}: a delete reaches a page after the mark of its key has been evicted`,
    skipFor(skip),
    async (t) => {
      const [site, { ports }] = await Site.start(t, start);
      await site.warm();
      let evicted = 0;
      for (const port of ports.slice(0, name === 'a Redis Cluster' ? 3 : 1)) {
        const connection = await RawConnection.open(port);
        for (const id of IDS) {
          const [mark] = new KeyTags(PREFIX).marksOf(`${PREFIX}user:${id}`);
          if (String(await connection.call('DEL', mark)).replace(':', '') === '1') evicted++;
        }
        connection.close();
      }
      assert.ok(evicted > 0);
      assert.deepEqual(await site.stalePages(), []);
    },
  );

test('a delete reaches a page after the node with the mark has handed over its keys', async (t) => {
  const [site, { resizer }] = await Site.start(t, () => resizingEngine(1));
  const staleAfter = async (change: () => Promise<unknown> | undefined): Promise<number[]> => {
    await site.warm();
    await change();
    return site.stalePages();
  };
  const resize = () => resizer?.resize({ copy: true, removes: 'newest' });
  for (const change of [() => resizer?.handOver(), resize]) assert.deepEqual(await staleAfter(change), []);
  await site.warm();
  await site.writer.delete('unrelated');
  const { renders } = site;
  await Promise.all(IDS.map((id) => site.page(id)));
  assert.equal(site.renders, renders, 'only the first delete on each node removes all pages');
  t.onTestFinished(mutants.ignoresLostMarks());
  assert.notDeepEqual(await staleAfter(resize), []);
});
