/** What an application sees of a Redis or Valkey cluster while slots move, and while a primary is dead. */

import assert from 'node:assert/strict';
import { describe, test } from 'vitest';
import { textSlot } from '#layers/base';
import { createCache } from '#layers/client';
import { eventually } from '../harness/eventually.js';
import { asOwnProcess } from '../harness/own-process.js';
import { RedisCluster } from '../harness/redis-cluster.js';
import { installed, missingRedis } from '../harness/servers.js';
import { skipFor } from '../harness/skip.js';
import { isFullRun, sized } from '../harness/test-size.js';
import { runTorture } from '../torture/run.js';
import type { NearMode } from '../torture/server.js';

const KEYS = Array.from({ length: 60 }, (_, i) => `key:${i}`);
const SECONDS = sized({ usual: 4, full: 8 });
/** A primary is killed after ten. */
const SECONDS_WITH_KILLS = 20;

const print = (line: string): void => {
  console.log(line);
};

for (const [engine, program] of [
  ['redis-cluster', 'redis-server'],
  ['valkey-cluster', 'valkey-server'],
] as const) {
  // Valkey is tested only in the full run, and only where it is installed.
  if (program === 'valkey-server' && !(isFullRun && installed(program))) continue;
  const torture = async (near: NearMode, killsPrimaries: boolean): Promise<void> => {
    const { violations, problems, interleavings, confirmedHits, lines } = await runTorture({
      processes: 4,
      ...{ engine, near, killsPrimaries, isSmall: false, hasFence: true, endsWithViolation: false, print },
      ...{ interleavings: 30_000, seconds: killsPrimaries ? SECONDS_WITH_KILLS : SECONDS, seed: 1, keys: 64 },
    });
    for (const line of lines) print(line);
    assert.deepEqual(problems, []);
    assert.ok(violations === 0 && interleavings > 0);
    assert.equal(confirmedHits > 0, near === 'default');
  };

  describe(
    `torture of a cluster of ${program}`,
    skipFor(program === 'redis-server' && missingRedis()),
    () => {
      test('while slots move, no read returns a value from before an invalidation', () =>
        torture('default', false));
      if (isFullRun)
        test('while slots move, near values are within their bound', () => torture('all', false));
      // In the usual run, the tests below cover the failure of a primary.
      if (isFullRun)
        test('when primaries die, only their last writes are lost', () => torture('default', true));
    },
  );
}

describe('an application on a Redis Cluster', skipFor(missingRedis()), () => {
  test('while a primary is dead its keys are loaded, and they are cached again after the failover', async () => {
    const cluster = await RedisCluster.start('redis-server');
    const cache = createCache({ nodes: [...cluster.urls], near: { maxBytes: '1mb' }, deadline: '10s' });
    try {
      const loaded: string[] = [];
      const read = (key: string) =>
        cache.getOrLoad(key, () => {
          loaded.push(key);
          return key;
        });
      for (const key of KEYS) assert.equal(await read(key), key);
      assert.equal(loaded.length, KEYS.length);
      const slot = textSlot(KEYS[0]);
      const victim = (await cluster.ownerOf(slot)) ?? assert.fail('the slot has an owner');
      await cluster.kill(victim);
      let isReplaced = false;
      const replaced = cluster.replaced(slot, victim).then(() => {
        isReplaced = true;
      });
      loaded.length = 0;
      // The near value is served until the client has seen that its connection closed. On a busy machine
      // the cluster may have chosen another primary by then.
      await eventually(async () => {
        assert.equal(await read(KEYS[0]), KEYS[0]);
        return isReplaced || loaded.length > 0;
      }, 'the key is loaded');
      await replaced;
      await cache.delete(KEYS[0]);
      await eventually(async () => {
        const before = loaded.length;
        await read(KEYS[0]);
        return loaded.length === before;
      }, 'the key is cached again');
      assert.equal(await cache.deleteByPrefix('key'), KEYS.length);
    } finally {
      await cache.close();
      await cluster.stop();
    }
  });

  test('caches count each other, and get changes from all primaries, also after a failover', async () => {
    const cluster = await RedisCluster.start('redis-server');
    const open = (url: string) => createCache({ url, groups: { default: { cap: 60 } }, ...asOwnProcess() });
    const caches = cluster.urls.slice(0, 3).map(open);
    const [cache, other] = caches;
    const changed = new Set<string | undefined>();
    cache.on('invalidate', ({ key }) => changed.add(key));
    const isShared = async () => caches.every((one) => one.stats().groups.default.share === 20);
    const isHeard = async () => {
      await Promise.all(KEYS.map((key) => other.set(key, 1, { allowPending: true })));
      return KEYS.every((key) => changed.has(key));
    };
    try {
      await eventually(isShared, 'three caches share 60 loads');
      await eventually(isHeard, 'all changes are heard');
      // They have met at the primary of this channel.
      const slot = textSlot('nuthatch:group:default');
      const victim = (await cluster.ownerOf(slot)) ?? 0;
      await cluster.kill(victim);
      await cluster.replaced(slot, victim);
      changed.clear();
      await eventually(isHeard, 'all changes are heard again');
      caches.push(open(cluster.urls[(victim + 1) % 3]));
      const isSharedAgain = async () => caches.every((one) => one.stats().groups.default.share === 15);
      await eventually(isSharedAgain, 'a fourth cache is counted at the new primary');
    } finally {
      await Promise.all(caches.map((one) => one.close()));
      await cluster.stop();
    }
  });

  test('while slots are being migrated, deleting a tag causes no error, and leaves no load lease behind', async (t) => {
    const cluster = await RedisCluster.start('redis-server');
    const cache = createCache({ url: cluster.urls[0], deadline: '10s', lease: '1m' });
    t.onTestFinished(() => cache.close().then(() => cluster.stop()));
    const errors: string[] = [];
    cache.on('cacheError', ({ error }) => errors.push(error.message));
    await cache.set('k', 1, { tags: ['t'] });
    for (const slot of ['\0tag:t', 'loaded'].map(textSlot)) {
      const owner = (await cluster.ownerOf(slot)) ?? assert.fail('the slot has an owner');
      await cluster.beginMove(slot, owner, (await cluster.primaries()).find((node) => node !== owner) ?? 0);
    }
    await cache.getOrLoad('loaded', () => cache.deleteByTag('t').then(() => 'old'), { tags: ['t'] });
    await cache.settled();
    assert.equal(await cache.get('k'), undefined);
    // Without the lease, this call could not store its value.
    await cache.getOrLoad('loaded', () => 'new');
    await cache.settled();
    assert.equal(await cache.get('loaded'), 'new');
    assert.deepEqual(errors, []);
  });

  test('a program that knows nothing of slots does not notice when they move', async () => {
    const cluster = await RedisCluster.start('redis-server');
    const cache = createCache({ url: cluster.urls[4], prefix: 'moving:', deadline: '10s' });
    const errors: string[] = [];
    cache.on('cacheError', ({ operation, error }) => errors.push(`${operation}: ${error.message}`));
    try {
      for (const key of KEYS) await cache.set(key, 1);
      let isOver = false;
      const moving = (async () => {
        for (const key of KEYS.slice(0, 20)) {
          const slot = textSlot(`moving:${key}`);
          const owner = (await cluster.ownerOf(slot)) ?? 0;
          await cluster.moveSlot(slot, (await cluster.primaries()).find((node) => node !== owner) ?? 0);
        }
        isOver = true;
      })();
      while (!isOver) {
        for (const key of KEYS) {
          assert.equal(await cache.delete(key), true);
          await cache.set(key, 2);
          assert.deepEqual({ value: await cache.get(key), errors }, { value: 2, errors: [] });
        }
      }
      await moving;
      assert.deepEqual(errors, []);
      assert.equal(await cache.clear(), KEYS.length);
      assert.deepEqual(
        await cache.getMany(KEYS),
        KEYS.map(() => undefined),
      );
    } finally {
      await cache.close();
      await cluster.stop();
    }
  });
});
