/** A failover in a Redis or Valkey cluster brings nothing back, and a move of slots loses nothing. */
import assert from 'node:assert/strict';
import { describe, type TestContext, test } from 'vitest';
import type { Cache } from '#layers/client';
import { slotOf } from '#src/engines/keys/slot-of.js';
import { tagName } from '#src/engines/keys/tag-names.pure.js';
import { eventually } from '../harness/eventually.js';
import { RedisCluster } from '../harness/redis-cluster.js';
import { buildRelease, missingRelease, RELEASES } from '../harness/releases.js';
import { installed, missing } from '../harness/servers.js';
import { skipFor } from '../harness/skip.js';
import { isFullRun } from '../harness/test-size.js';
import {
  clientOpeners,
  connected,
  killsMutants,
  type LosingServers,
  type Open,
  opener,
  runHistoryModel,
} from './history-model.js';

const PRIMARIES = 3;
const POLL = { intervalMs: 20 } as const;
/** This is so long that only the tests cause failovers. */
const NODE_TIMEOUT_MS = 15_000;

/** The first shard fails over to a replica that has been cut off. Its two nodes take turns, and their connections stay open. */
class FirstShard implements LosingServers {
  readonly #cluster: RedisCluster;
  #primary = 0;
  #replica = PRIMARIES;

  constructor(cluster: RedisCluster) {
    this.#cluster = cluster;
  }

  get primary(): number {
    return this.#primary;
  }

  async beginLoss(): Promise<void> {
    const offsetOf = async (node: number): Promise<number> =>
      Number(
        /master_repl_offset:(\d+)/.exec(String(await this.#cluster.call(node, 'INFO', 'replication')))?.[1],
      );
    const offset = await offsetOf(this.#primary);
    await eventually(async () => (await offsetOf(this.#replica)) >= offset, 'the replica is in sync', POLL);
    await this.#cluster.call(this.#replica, 'CONFIG', 'SET', 'masterauth', 'wrong');
    await this.#cluster.call(this.#replica, 'CLIENT', 'KILL', 'TYPE', 'master');
  }

  async changeHistory(): Promise<void> {
    assert.equal(await this.#cluster.call(this.#replica, 'CLUSTER', 'FAILOVER', 'TAKEOVER'), 'OK');
    await this.#cluster.call(this.#replica, 'CONFIG', 'SET', 'masterauth', '');
    [this.#primary, this.#replica] = [this.#replica, this.#primary];
    await this.#cluster.ready();
  }
}

interface World {
  readonly cluster: RedisCluster;
  readonly shard: FirstShard;
  readonly opens: readonly Open[];
  /** Returns a key or a tag that is stored on a node. */
  nameOn(node: number, stored: (name: string) => string): Promise<string>;
}

async function startWorld(t: TestContext, program: string): Promise<World> {
  const cluster = await RedisCluster.start(program, { nodeTimeoutMs: NODE_TIMEOUT_MS });
  t.onTestFinished(() => cluster.stop());
  const opens = [
    opener(t, { url: cluster.urls[1] }),
    ...(await clientOpeners(t, 'cluster', cluster.ports[1])),
  ];
  let count = 0;
  const nameOn: World['nameOn'] = async (node, stored) => {
    const slots = await cluster.slotsOf(node);
    while (!slots.has(slotOf(stored(String(++count)))));
    return String(count);
  };
  return { cluster, shard: new FirstShard(cluster), opens, nameOn };
}

async function load(cache: Cache, key: string, value: string, tag?: string): Promise<string> {
  const result = await cache.getOrLoad(key, () => value, { tags: tag === undefined ? [] : [tag] });
  await cache.settled();
  return result;
}

const programs =
  isFullRun || !installed('valkey-server') ? ['redis-server', 'valkey-server'] : ['valkey-server'];
for (const program of programs) {
  describe(`the histories of a cluster of ${program}`, skipFor(missing(program)), () => {
    test('the model passes with failovers that lose writes', async (t) => {
      const { cluster, shard, opens } = await startWorld(t, program);
      const near = opener(t, { url: cluster.urls[1], near: { maxBytes: '1mb' } });
      await killsMutants(['stampsNoTags'], (prefix) => runHistoryModel(shard, [...opens, near], prefix, 2));
    });

    test('a load is not stored if the server of its tag fails over in the meantime', async (t) => {
      const { shard, opens, nameOn } = await startWorld(t, program);
      await killsMutants(['ignoresNewHistoriesOfTags'], async (prefix) => {
        const [cache, other] = await Promise.all([opens[0](prefix), opens[1](prefix)]);
        const key = await nameOn(1, (name) => prefix + name);
        const tag = await nameOn(shard.primary, (name) => tagName(prefix, name));
        const query = async (): Promise<string> => {
          await shard.beginLoss();
          await other.deleteByTag(tag);
          await shard.changeHistory();
          await connected(cache);
          return 'old';
        };
        await cache.getOrLoad(key, query, { tags: [tag], hardTimeout: '5m' });
        await cache.settled();
        assert.equal(await load(cache, key, 'new', tag), 'new');
      });
    });

    test('values and tags stay valid when they move, unless they are from an earlier history', async (t) => {
      const { cluster, shard, opens, nameOn } = await startWorld(t, program);
      await killsMutants(['trustsMovedValues', 'dropsMovedValues'], async (prefix) => {
        const caches = await Promise.all(opens.map((open) => open(prefix)));
        const keyOn = (node: number) => nameOn(node, (name) => prefix + name);
        const plans = await Promise.all(
          caches.map(async (cache) => ({
            cache,
            old: await keyOn(shard.primary),
            moved: await keyOn(1),
            tagged: await keyOn(1),
            tag: await nameOn(1, (name) => tagName(prefix, name)),
          })),
        );
        for (const { cache, old, moved, tagged, tag } of plans)
          await Promise.all([
            load(cache, old, 'first'),
            load(cache, moved, 'first'),
            load(cache, tagged, 'first', tag),
          ]);
        await shard.beginLoss();
        await shard.changeHistory();
        for (const { old, moved, tag } of plans)
          for (const name of [prefix + old, prefix + moved, tagName(prefix, tag)])
            await cluster.moveSlot(slotOf(name), 2);
        for (const { cache, old, moved, tagged, tag } of plans) {
          await connected(cache);
          const values = [
            await load(cache, old, 'second'),
            await load(cache, moved, 'second'),
            await load(cache, tagged, 'second', tag),
          ];
          assert.deepEqual(values, ['second', 'first', 'first']);
        }
      });
    });

    test(
      'the first release reads values whose tags have stamps',
      skipFor(missingRelease(RELEASES[0])),
      async (t) => {
        const cluster = await RedisCluster.start(program, {
          replicasPerPrimary: 0,
          nodeTimeoutMs: NODE_TIMEOUT_MS,
        });
        t.onTestFinished(() => cluster.stop());
        const { createCache } = await buildRelease(RELEASES[0]);
        const [old, cache] = await Promise.all(
          [createCache, undefined].map((create) => opener(t, { url: cluster.urls[0] }, create)('a:')),
        );
        for (const value of ['first', 'second']) {
          await eventually(
            async () =>
              (await load(cache, 'key', value, 'tag')) === value && (await cache.get('key')) === value,
          );
          assert.equal(await old.get('key'), value);
          await old.expireByTag('tag');
          assert.equal(await cache.get('key'), undefined);
        }
      },
    );
  });
}
