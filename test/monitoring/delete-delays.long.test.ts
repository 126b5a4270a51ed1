/** An operator finds a real process that delays deletes in the log, the metrics, the doctor and the dashboard's page. */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { type TestContext, test } from 'vitest';
import { createCache } from '#layers/client';
import { startDashboard } from '#src/admin/dashboard/dashboard.js';
import { launchBrowser, looks, missingBrowser } from '../browser/chromium.js';
import { eventually } from '../harness/eventually.js';
import { fetchPage } from '../harness/http-pages.js';
import { infoField } from '../harness/node-info.js';
import { freePort } from '../harness/ports.js';
import { ProcessCluster } from '../harness/process-cluster.js';
import { nuthatch, withNode } from '../harness/run-nuthatch.js';
import { skipFor } from '../harness/skip.js';
import { LONG_WRITE_LEASE_MS } from '../harness/write-lease.js';

const NAME = '<b>web</b>,1';
const NAMED = /the client "<b>web<\/b>,1" at 127\.0\.0\.1:\d+/;
const KEYS = Array.from({ length: 16 }, (_, i) => `key:${i}`);

/** Kills processes that have the keys in their near caches and deletes the keys, until the node has noticed one. */
async function delayDeletes(t: TestContext, url: string, port: number): Promise<void> {
  const cache = createCache({ url, near: false, deadline: '30s' });
  t.onTestFinished(() => cache.close());
  const options = { url, near: { maxBytes: '1mb' }, deadline: '30s', connection: { clientName: NAME } };
  const script = `
    import { createCache } from ${JSON.stringify(import.meta.resolve('#layers/client'))};
    const cache = createCache(${JSON.stringify(options)});
    await cache.ready();
    for (let i = 0; i < 3; i++) for (const key of ${JSON.stringify(KEYS)}) await cache.getOrLoad(key, () => 1);
    process.kill(process.pid, 'SIGKILL');`;
  // On a busy machine, the read lease may end before the deletes arrive.
  const isNoticed = async (): Promise<boolean> => {
    await once(spawn(process.execPath, ['--input-type=module', '-e', script], { stdio: 'inherit' }), 'exit');
    await cache.deleteMany(KEYS);
    return (await infoField(port, 'delete_delays')) > 0;
  };
  await cache.ready();
  await eventually(isNoticed, 'the node has noticed a delay', { timeoutMs: 60_000 });
}

async function assertDoctorAndDashboard(t: TestContext, port: number): Promise<void> {
  const { code, stdout } = await nuthatch(['cluster', 'doctor', '--json', '--port', String(port)]);
  const { what, remedy } = JSON.parse(stdout).findings.find(
    ({ alert }: { alert: string }) => alert === 'NuthatchDeletesDelayed',
  );
  assert.match(what, NAMED);
  assert.match(what, /now disconnected/);
  assert.match(remedy, /close\(\)/);
  assert.equal(code, 0);

  const nodes = [{ host: '127.0.0.1', port }];
  const dashboard = await startDashboard({ nodes, access: () => ({ password: '' }), port: 0 });
  t.onTestFinished(() => dashboard.close());
  const browser = await launchBrowser();
  t.onTestFinished(() => browser.close());
  const page = await browser.newPage(looks.light);
  await page.goto(dashboard.url);
  await page.locator('.findings button').click();
  await page.locator('.findings li', { hasText: NAMED }).waitFor();
  await page.locator('.findings code', { hasText: 'near: false' }).waitFor();
}

test('a standalone node names a killed process', skipFor(missingBrowser), async (t) => {
  const httpPort = await freePort();
  await withNode(['--http-port', String(httpPort)], async (node, port) => {
    await delayDeletes(t, `redis://127.0.0.1:${port}`, port);
    await eventually(() => /Deletes are delayed by .*<b>web/.test(node.stdout + node.stderr), 'it is logged');
    assert.match(
      await fetchPage(`http://127.0.0.1:${httpPort}/metrics`),
      /^nuthatch_node_client_delete_delay_seconds\{client="<b>web<\/b>,1",address="127\.0\.0\.1:\d+"\} 0\.\d+$/m,
    );
    await assertDoctorAndDashboard(t, port);
  });
});

test('a cluster names it too, even through another node', skipFor(missingBrowser), async (t) => {
  const cluster = new ProcessCluster();
  t.onTestFinished(() => cluster.stop());
  await cluster.addNodes(3);
  const addresses = cluster.nodes.map(({ address }) => address);
  const lease = ['--write-lease', `${LONG_WRITE_LEASE_MS}ms`];
  const init = await nuthatch([
    'cluster',
    'init',
    '--shards',
    '3',
    '--replicas',
    '0',
    ...lease,
    ...addresses,
  ]);
  assert.equal(init.code, 0, init.stderr);
  await cluster.healthy();
  const [current, , other] = cluster.nodes;
  await delayDeletes(t, cluster.urls[0], current.port);
  await assertDoctorAndDashboard(t, other.port);
});
