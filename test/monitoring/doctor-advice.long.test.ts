/** Breaks a cluster of real processes, and types the commands that the doctor prints. */

import assert from 'node:assert/strict';
import { type TestContext, test } from 'vitest';
import { type Cache, createCache } from '#layers/client';
import { changeEvents } from '#src/admin/dashboard/change-sentences.js';
import type { Finding } from '#src/admin/doctor/finding.js';
import { viewCluster } from '#src/admin/view/cluster-view.js';
import { eventually, succeeds } from '../harness/eventually.js';
import { ProcessCluster } from '../harness/process-cluster.js';
import { type Ended, nuthatch } from '../harness/run-nuthatch.js';
import { isFullRun } from '../harness/test-size.js';

const SLOWLY = { intervalMs: 600, timeoutMs: 120_000 };

/** Returns one shard on three nodes, all of which vote. */
async function startCluster(t: TestContext): Promise<ProcessCluster> {
  const cluster = new ProcessCluster();
  t.onTestFinished(() => cluster.stop());
  await cluster.addNodes(3);
  const { code, stderr } = await nuthatch([
    'cluster',
    'init',
    ...cluster.nodes.map(({ address }) => address),
  ]);
  assert.equal(code, 0, stderr);
  return cluster;
}

function openCache(t: TestContext, nodes: string[]): Cache {
  const cache = createCache({ nodes, near: { maxBytes: '1mb' }, deadline: '5s' });
  cache.on('cacheError', () => {});
  t.onTestFinished(() => cache.close());
  return cache;
}

async function firstFinding({ nodes }: ProcessCluster): Promise<Finding> {
  return JSON.parse((await nodes[0].command('doctor', '--json')).stdout).findings[0];
}

function runCommandIn({ remedy }: Finding): Promise<Ended> {
  const [, words] = /`nuthatch (.*?)`/.exec(remedy) ?? assert.fail(remedy);
  return nuthatch(words.split(' '));
}

/** The command refuses until the lost voters have been silent for a few seconds. */
async function recoverAsAdvised(cluster: ProcessCluster): Promise<void> {
  let ended: Ended | undefined;
  await eventually(
    async () => {
      ended = await runCommandIn(await firstFinding(cluster));
      return !ended.stderr.includes('has not been silent');
    },
    'the voters have been silent for long enough',
    SLOWLY,
  );
  assert.match(`${ended?.stdout}${ended?.stderr}`, /^The cluster was recovered/);
}

if (isFullRun)
  test('one of three voters is replaced as the doctor says', async (t) => {
    const cluster = await startCluster(t);
    await cluster.nodes[2].stop('SIGKILL');
    const finding = await firstFinding(cluster);
    assert.match(finding.remedy, /gone for good, start a new node with --join/);
    await cluster.addNodes(1);
    await eventually(
      async () => (await firstFinding(cluster)).remedy.includes('gone for good, run'),
      'the new node has joined',
      SLOWLY,
    );
    const { code, stderr } = await runCommandIn(finding);
    assert.equal(code, 0, stderr);
    await cluster.healthy();
  });

test('after a recovery, applications follow by themselves, and the lost majority joins when it comes back', async (t) => {
  const cluster = await startCluster(t);
  const [survivor, ...lost] = cluster.nodes;
  const running = openCache(t, cluster.urls);
  await running.set('price', 'from before');
  assert.match((await survivor.command('recover', '--confirm-stopped')).stderr, /needs no recovery/);
  await Promise.all(lost.map((node) => node.stop('SIGKILL')));
  assert.equal((await firstFinding(cluster)).kind, 'no-majority');
  assert.match((await survivor.command('recover')).stderr, /^Nothing was changed/);
  await recoverAsAdvised(cluster);
  const view = await viewCluster({ host: '127.0.0.1', port: survivor.port, password: '' });
  const shown = changeEvents(view.nodes, () => undefined).map(({ text }) => text);
  assert.match(shown.join('\n'), /^The cluster was recovered/m, "the dashboard's timeline");

  await eventually(() => succeeds(running.delete('other')), 'the running cache has followed', SLOWLY);
  assert.equal(await running.get('price'), undefined);
  assert.equal(await running.getOrLoad('price', () => 'loaded'), 'loaded');

  await Promise.all(lost.map((node) => node.start({})));
  await cluster.healthy();
  const fresh = openCache(t, cluster.urls.slice(1));
  assert.equal(await fresh.get('price'), 'loaded');
  await fresh.delete('price');
  assert.equal(await running.get('price'), undefined);
});

if (isFullRun)
  test('a survivor that has restarted is recovered together with new nodes, and keeps that across a restart', async (t) => {
    const cluster = await startCluster(t);
    await Promise.all(cluster.nodes.map((node) => node.stop('SIGKILL')));
    await cluster.nodes[0].start({});
    await cluster.addNodes(2);
    const running = [cluster.nodes[0], ...cluster.nodes.slice(3)];
    assert.equal((await firstFinding(cluster)).kind, 'no-majority-since-start');
    await recoverAsAdvised(cluster);
    await cluster.healthy();
    await Promise.all(running.map((node) => node.stop('SIGKILL')));
    await Promise.all(running.map((node) => node.start({})));
    await cluster.healthy();
  });
