/**
 * A cluster of an earlier release is upgraded node by node, gets another shard, and is rolled back, while programs of both
 * versions use it. No read fails or returns a deleted value, every delete is acknowledged, no key is lost, and the data
 * directories are taken over in both directions.
 */

import assert from 'node:assert/strict';
import { test } from 'vitest';
import { type Cache, createCache } from '#layers/client';
import { PREVIOUS_RELEASE } from '#layers/topology';
import { eventually, succeeds } from '../harness/eventually.js';
import { Loops } from '../harness/loops.js';
import { ProcessCluster } from '../harness/process-cluster.js';
import { buildRelease, missingRelease, RELEASES } from '../harness/releases.js';
import { skipFor } from '../harness/skip.js';
import { sized } from '../harness/test-size.js';

/** The number of rows that each program keeps changing. */
const ROWS = sized({ usual: 3, full: 25 });
const KEPT_KEYS = Array.from({ length: 500 }, (_, i) => `kept:${i}`);
/** Current nodes copy a value of this size in pieces. */
const LARGE_VALUE = Array.from({ length: 400_000 }, (_, i) => i).join();

/** Current nodes form a cluster with those of these releases. */
const COMPATIBLE = RELEASES.slice(RELEASES.indexOf(PREVIOUS_RELEASE));

for (const commit of sized({ usual: COMPATIBLE.slice(-1), full: COMPATIBLE }))
  test(
    `a cluster of ${commit} is upgraded, gets a shard and is rolled back while it is used`,
    skipFor(missingRelease(commit)),
    async (t) => {
      const release = await buildRelease(commit);
      const cluster = new ProcessCluster();
      const loops = new Loops();
      const caches: Cache[] = [];
      t.onTestFinished(async () => {
        loops.stop();
        for (const cache of caches) await cache.close();
        await cluster.stop();
      });
      const released = { program: release.program };
      await cluster.create(2, released);

      const options = {
        nodes: cluster.urls,
        invalidationDeadline: '60s',
        near: { maxBytes: '1mb' },
      } as const;
      caches.push(createCache(options), release.createCache(options));
      for (const cache of caches) await eventually(() => succeeds(cache.ready()));
      for (const [i, cache] of caches.entries())
        for (let row = 0; row < ROWS; row++) {
          const change = row % 3 === 0 ? changeTaggedRow : changeRow;
          change(loops, cache, `program-${i}:${row}`);
        }
      // Without a near cache, and with a deadline that a busy machine can meet, every set is stored and every miss is real.
      const auditor = release.createCache({ nodes: cluster.urls, deadline: '10s', near: false });
      caches.push(auditor);
      await eventually(() => succeeds(auditor.ready()));
      await Promise.all(KEPT_KEYS.map((key) => auditor.set(key, key, { ttl: '1d' })));
      await auditor.set('large', LARGE_VALUE, { ttl: '1d' });
      // These keys share a tag with the rows, so they are lost if any node drops or replaces that tag. Their TTL is
      // short enough that the rows still have to extend the tag's lifetime.
      const taggedKeys = KEPT_KEYS.slice(0, 100).map((key) => `tagged-${key}`);
      const keepTaggedKeys = (): Promise<unknown> =>
        Promise.all(taggedKeys.map((key) => auditor.set(key, key, { ttl: '15m', tags: [key, 'rows'] })));
      await keepTaggedKeys();
      const keptKeys = [...KEPT_KEYS, ...taggedKeys];
      const lists = KEPT_KEYS.slice(0, 10).map((key) => `list-${key}`);
      const manyTags = Array.from({ length: 500 }, (_, i) => `item:${i}`);
      const writer = createCache({ nodes: cluster.urls, deadline: '10s' });
      writer.on('cacheError', () => {});
      caches.push(writer);
      let keptLists = 0;
      const check = async (): Promise<void> => {
        await cluster.healthy();
        keptLists += (await auditor.getMany(lists)).filter(Boolean).length;
        await auditor.deleteByTag('item:499');
        assert.deepEqual((await auditor.getMany(lists)).filter(Boolean), []);
        await Promise.all(lists.map((key) => writer.set(key, key, { tags: manyTags })));
        await loops.check();
        assert.deepEqual(await auditor.getMany(keptKeys), keptKeys);
        assert.ok((await auditor.get('large')) === LARGE_VALUE, 'the large value is complete');
      };

      await check();

      for (const node of cluster.nodes.slice(1)) {
        await node.restart();
        await check();
      }
      const doctor = await cluster.nodes[1].command('doctor');
      assert.ok(
        new RegExp(`different versions of Nuthatch: .*\\(127.0.0.1:${cluster.nodes[0].port}\\)`).test(
          doctor.stdout.replaceAll(/\s+/g, ' '),
        ),
        `the doctor names the node that is left: ${doctor.stdout}`,
      );
      await cluster.addNodes(2);
      // The slots move while one node still runs the earlier release.
      const { code, stdout, stderr } = await cluster.nodes[0].command('add-shard');
      assert.equal(code, 0, stdout + stderr);
      await check();

      for (const node of sized({ usual: cluster.nodes.slice(1, 2), full: cluster.nodes })) {
        await node.restart(released);
        await check();
      }
      assert.ok(keptLists > 0, 'values with many tags have outlasted a restart');
    },
  );

/** Reads a row through the cache, changes it in the database, and then deletes it in the cache, again and again. */
function changeRow(loops: Loops, cache: Cache, key: string): void {
  loops.repeat(key, async (version) => {
    assert.equal(await cache.getOrLoad(key, () => version), version);
    await cache.delete(key);
  });
}

/** Like `changeRow`, but deletes the row by a tag. Its TTL grows, so current nodes keep extending the tag that all rows share. */
function changeTaggedRow(loops: Loops, cache: Cache, key: string): void {
  loops.repeat(key, async (version) => {
    const options = { tags: [key, 'rows'], ttl: `${version + 1}m` } as const;
    assert.equal(await cache.getOrLoad(key, () => version, options), version);
    await cache.deleteByTag(key);
  });
}
