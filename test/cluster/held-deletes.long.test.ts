/** Deletes that still wait for their acknowledgement when a hand-over begins. */
import assert from 'node:assert/strict';
import { test } from 'vitest';
import { type Cache, createCache } from '#layers/client';
import { startTestCluster } from '#layers/testing';
import { eventually } from '../harness/eventually.js';
import { LONG_WRITE_LEASE_MS } from '../harness/write-lease.js';

test('a hand-over does not fail a delete that waits for near caches', async (t) => {
  const cluster = await startTestCluster({ writeLeaseMs: LONG_WRITE_LEASE_MS });
  const connect = (): Cache =>
    createCache({ nodes: cluster.urls, near: false, deadline: '20s', invalidationDeadline: '1m' });
  const [writer, reader] = [connect(), connect()];
  t.onTestFinished(async () => {
    await Promise.all([writer.close(), reader.close()]);
    await cluster.stop();
  });
  const errors: string[] = [];
  writer.on('cacheError', ({ error }) => errors.push(error.message));
  const handOver = async (): Promise<void> => {
    const { control } = cluster.primaryOf('key');
    await eventually(async () => {
      // A node refuses while its replica lags behind.
      await control.handOver();
      return (await control.status()).copy?.role !== 'primary';
    }, 'the shard is handed over');
  };

  await writer.set('key', 'old');
  // The new primary holds deletes back until the read leases of its predecessor have expired.
  await handOver();
  const deleted = writer.delete('key');
  await eventually(async () => (await reader.get('key')) === undefined, 'the delete is executed');
  await handOver();
  assert.deepEqual({ wasFound: await deleted, errors }, { wasFound: true, errors: [] });
});
