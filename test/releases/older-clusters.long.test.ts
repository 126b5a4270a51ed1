/**
 * Current nodes open the data directories of all earlier builds. The library refuses a node that is too old, and says what to do
 * instead.
 */

import assert from 'node:assert/strict';
import { beforeAll, describe, type TestContext, test, vi } from 'vitest';
import { createCache } from '#layers/client';
import { readStatus } from '#src/admin/view/read-status.js';
import { eventually, succeeds } from '../harness/eventually.js';
import { ProcessCluster } from '../harness/process-cluster.js';
import {
  buildRelease,
  missingRelease,
  PREVIOUS_RELEASE,
  RELEASES,
  type Release,
} from '../harness/releases.js';
import { nuthatch } from '../harness/run-nuthatch.js';
import { skipFor } from '../harness/skip.js';
import { isFullRun, sized } from '../harness/test-size.js';

vi.setConfig({ maxConcurrency: 2 });

/** The builds before the first release. Their data directories may still be in use. */
const UNRELEASED = ['2c77fa8', 'b02eca97', 'c261b748', 'c5907260', 'cf564d47', '9f074c66'];
const BUILDS = [...UNRELEASED, ...RELEASES];
const POLL = { intervalMs: 500 };

/** The builds that use a data directory before the current version does. */
const histories = sized({
  usual: [[BUILDS[0]]],
  full: [...BUILDS.map((commit) => [commit]), [BUILDS[0], PREVIOUS_RELEASE]],
});

describe('older clusters', {
  ...skipFor(BUILDS.map(missingRelease).find(Boolean) ?? false),
  concurrent: true,
}, () => {
  const releases: Record<string, Release> = {};
  beforeAll(async () => {
    for (const commit of isFullRun ? BUILDS : histories.flat()) releases[commit] = await buildRelease(commit);
  });

  for (const [creator, ...later] of histories) {
    test(`the data directories of ${[creator, ...later].join(' and then ')} open whole`, async (t) => {
      const cluster = await clusterOf(t, releases[creator]);
      await checkServes(cluster.urls, releases[creator].createCache);
      if (UNRELEASED.includes(creator)) await checkRefuses(cluster.urls);
      const identities = await identitiesOf(cluster);
      for (const version of [...later.map((commit) => releases[commit]), {}]) {
        await Promise.all(cluster.nodes.map((node) => node.stop('SIGKILL')));
        await Promise.all(cluster.nodes.map((node) => node.start(version)));
        await cluster.healthy();
      }
      assert.deepEqual(await identitiesOf(cluster), identities);
      await checkServes(cluster.urls, createCache);
    });
  }
});

async function clusterOf(t: TestContext, version: Partial<Release>): Promise<ProcessCluster> {
  const cluster = new ProcessCluster();
  t.onTestFinished(() => cluster.stop());
  await cluster.create(1, version);
  return cluster;
}

async function checkServes(nodes: string[], create: typeof createCache): Promise<void> {
  const cache = create({ nodes, deadline: '10s', invalidationDeadline: '30s' });
  try {
    await eventually(() => succeeds(cache.ready()), 'the cache is ready', POLL);
    // On a busy machine, a primary may be without its write lease for a moment, and a `set` then stores nothing.
    const stores = async () =>
      (await succeeds(cache.set('k', 'stored'))) && (await cache.get('k')) === 'stored';
    await eventually(stores, 'a value is stored', POLL);
    await cache.delete('k');
    assert.equal(await cache.getOrLoad('k', () => 'loaded'), 'loaded');
  } finally {
    await cache.close();
  }
}

async function checkRefuses(nodes: string[]): Promise<void> {
  const cache = createCache({ nodes, deadline: '10s' });
  cache.on('cacheError', () => {});
  try {
    const isRefused = (error: Error): boolean => /too old\. Upgrade the node/.test(error.message);
    await eventually(() => cache.ready().then(() => false, isRefused), 'the library names the remedy', POLL);
  } finally {
    await cache.close();
  }
}

async function statusOf(port: number): Promise<NonNullable<ReturnType<typeof readStatus>>> {
  const { stdout, stderr } = await nuthatch(['call', '--port', `${port}`, 'CLUSTER', 'STATUS']);
  return readStatus(stdout) ?? assert.fail(stdout + stderr);
}

async function identitiesOf({ nodes }: ProcessCluster): Promise<unknown[]> {
  const all = await Promise.all(nodes.map(({ port }) => statusOf(port)));
  return all.map(({ node, clusterId }) => [node, clusterId ?? assert.fail()]);
}
