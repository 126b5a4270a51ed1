/**
 * A cluster of each release is upgraded node by node, gets another shard, and is rolled back, while programs of both
 * versions use it. No read fails or returns a deleted value, every delete is acknowledged, no key is lost, and the data
 * directories are taken over in both directions.
 */

import assert from 'node:assert/strict';
import { before, describe, type TestContext, test } from 'node:test';
import { type Cache, createCache } from '#layers/client';
import { eventually, succeeds } from '../harness/eventually.js';
import { Loops } from '../harness/loops.js';
import { ProcessCluster } from '../harness/process-cluster.js';
import { buildRelease, missingRelease, RELEASES, type Release } from '../harness/releases.js';
import { nuthatch } from '../harness/run-nuthatch.js';
import { sized } from '../harness/test-size.js';

/** The number of rows that each program keeps changing. */
const ROWS = sized({ usual: 6, full: 25 });
const COMMITS = sized({ usual: RELEASES.slice(-1), full: RELEASES });
const RELEASES_WITHOUT_MOVES = ['2c77fa8', 'b02eca97'];
const RELEASE_WITHOUT_TAGS = '2c77fa8';
const KEPT_KEYS = Array.from({ length: 500 }, (_, i) => `kept:${i}`);

describe('a rolling upgrade', { concurrency: true }, () => {
  const releases = new Map<string, Release>();
  // Building blocks the event loop, so it is done before any cluster is in use.
  before(async () => {
    for (const commit of COMMITS)
      if (!missingRelease(commit)) releases.set(commit, await buildRelease(commit));
  });

  for (const commit of COMMITS) {
    const name = `a cluster of ${commit} is upgraded, gets a shard and is rolled back while it is used`;
    test(name, { skip: missingRelease(commit) }, (t) => upgrade(t, commit, releases.get(commit) as Release));
  }
});

async function upgrade(t: TestContext, commit: string, release: Release): Promise<void> {
  const cluster = new ProcessCluster();
  const loops = new Loops();
  const caches: Cache[] = [];
  t.after(async () => {
    loops.stop();
    for (const cache of caches) await cache.close();
    await cluster.stop();
  });
  const released = { program: release.program };
  await cluster.create(2, released);

  const options = { nodes: cluster.urls, invalidationDeadline: '60s', near: { maxBytes: '1mb' } } as const;
  caches.push(createCache(options), release.createCache(options));
  for (const cache of caches) await eventually(() => succeeds(cache.ready()));
  for (const [i, cache] of caches.entries())
    for (let row = 0; row < ROWS; row++) {
      const change = row % 3 === 0 && commit !== RELEASE_WITHOUT_TAGS ? changeTaggedRow : changeRow;
      change(loops, cache, `program-${i}:${row}`);
    }
  // Without a near cache, and with a deadline that a busy machine can meet, every set is stored and every miss is real.
  const auditor = release.createCache({ nodes: cluster.urls, deadline: '10s', near: false });
  caches.push(auditor);
  await eventually(() => succeeds(auditor.ready()));
  await Promise.all(KEPT_KEYS.map((key) => auditor.set(key, key, { ttl: '1d' })));
  // These keys share a tag with the rows, so they are lost if any node drops or replaces that tag. Their TTL is
  // short enough that the rows still have to extend the tag's lifetime.
  const taggedKeys =
    commit === RELEASE_WITHOUT_TAGS ? [] : KEPT_KEYS.slice(0, 100).map((key) => `tagged-${key}`);
  const keepTaggedKeys = (): Promise<unknown> =>
    Promise.all(taggedKeys.map((key) => auditor.set(key, key, { ttl: '15m', tags: [key, 'rows'] })));
  await keepTaggedKeys();
  const keptKeys = [...KEPT_KEYS, ...taggedKeys];
  const check = async (): Promise<void> => {
    await cluster.healthy();
    await loops.check();
    assert.deepEqual(await auditor.getMany(keptKeys), keptKeys);
  };

  await check();

  const [last, ...others] = cluster.nodes;
  for (const node of others) {
    await node.restart();
    await check();
  }
  await cluster.addNodes(2);
  if (RELEASES_WITHOUT_MOVES.includes(commit)) {
    const refusal = await last.command('add-shard');
    assert.notEqual(refusal.code, 0);
    assert.match(refusal.stderr, new RegExp(`:${last.port} runs an older release`));
    // The command line refuses by itself, and a node has to refuse other programs too.
    const call = await nuthatch(['call', '--port', String(others[0].port), 'CLUSTER', 'ADDSHARDS', '1']);
    assert.match(call.stdout + call.stderr, new RegExp(`older release.*:${last.port}`));
    await last.restart();
    await check();
  }
  // After any later release, the slots move while one node still runs that release.
  await cluster.resize('add-shard');
  // Values with tags are not moved with their slots.
  await keepTaggedKeys();
  await check();

  for (const node of cluster.nodes) {
    await node.restart(released);
    await check();
  }
}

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
