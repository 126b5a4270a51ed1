/** Runs `nuthatch prefixes` and the doctor against real processes. */
import assert from 'node:assert/strict';
import { test } from 'vitest';
import { createCache } from '#layers/client';
import type { PrefixTable } from '#src/dashboard/index.js';
import { withAclFile } from '#src/server/acl/acl.testkit.js';
import { USERS } from '../deployment/machines.js';
import { eventually, succeeds } from '../harness/eventually.js';
import { ProcessCluster } from '../harness/process-cluster.js';
import { nuthatch, withNode } from '../harness/run-nuthatch.js';
import { isFullRun } from '../harness/test-size.js';

const SLOWLY = { intervalMs: 1000, timeoutMs: 120_000 };

async function fill(url: string, prefix: string, count: number, bytes: number): Promise<void> {
  const cache = createCache({ url, prefix, ttl: '1h', near: false, deadline: '60s' });
  try {
    await Promise.all(Array.from({ length: count }, (_, i) => cache.set(String(i), 'x'.repeat(bytes))));
  } finally {
    await cache.close();
  }
}

test('the monitoring user learns which prefix floods a node', { timeout: 120_000 }, () =>
  withAclFile(USERS, (path) =>
    withNode(['--acl-file', path, '--max-memory', '4mb'], async (_, port) => {
      const url = `redis://admin:admin-password@127.0.0.1:${port}`;
      await fill(url, 'shop:', 500, 2000);
      await fill(url, 'batch:', 500, 10_000);
      const variables = {
        NUTHATCH_USER: 'monitor',
        NUTHATCH_PASSWORD: 'monitor-password',
        NUTHATCH_PORT: String(port),
      };
      assert.match(
        (await nuthatch(['prefixes'], { variables })).stdout,
        /prefix\n.*100% .* batch: {2}flooding\n +0 B .* shop:\n$/,
      );
      const [{ what, remedy }] = JSON.parse(
        (await nuthatch(['cluster', 'doctor', '--json'], { variables })).stdout,
      ).findings;
      assert.match(what, /the prefix `batch:` are pushing the other keys out/);
      assert.match(remedy, /Switch to S3-FIFO/);
    }),
  ),
);

if (isFullRun)
  test('a cluster counts each key once after a failover and a resize', {
    timeout: 600_000,
  }, async (t) => {
    const cluster = new ProcessCluster();
    t.onTestFinished(() => cluster.stop());
    await cluster.create(1);
    const [url] = cluster.urls;
    const run = async (...args: string[]): Promise<string> =>
      (await nuthatch(args, { variables: { NUTHATCH_PORT: String(cluster.nodes[0].port) } })).stdout;
    await fill(url, 'shop:', 4000, 1000);
    await fill(url, 'video:', 1, 250_000);
    const members = Array.from({ length: 50 }, (_, i) => String(i).padEnd(5000, 'x'));
    await run('call', 'SADD', 'set:0', ...members);
    const truth = new Map<string, number>();
    for (const [prefix, count] of [
      ['shop:', 4000],
      ['video:', 1],
      ['set:', 1],
    ] as const)
      truth.set(prefix, count * Number(/\d+/.exec(await run('call', 'MEMORY', 'USAGE', `${prefix}0`))));
    const isAccurate = (): Promise<void> =>
      eventually(
        async () => {
          const { rows, gaps }: PrefixTable = JSON.parse(await run('prefixes', '--json'));
          const estimateOf = (prefix: string): number => rows.find(({ name }) => name === prefix)?.bytes ?? 0;
          return (
            gaps.length === 0 &&
            [...truth].every(([prefix, bytes]) => Math.abs(estimateOf(prefix) - bytes) < bytes / 5)
          );
        },
        `the estimates are within a fifth of ${[...truth]}`,
        SLOWLY,
      );
    await isAccurate();
    assert.equal((await cluster.nodes[0].command('failover', '1')).code, 0);
    await isAccurate();
    await cluster.addNodes(2);
    await eventually(() => succeeds(cluster.resize('add-shard')), 'a shard is added', SLOWLY);
    await isAccurate();
  });
