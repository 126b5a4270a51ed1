/** A long `deadline` must not keep a delete on a frozen primary, which could acknowledge it after it has been replaced. */
import assert from 'node:assert/strict';
import { test } from 'vitest';
import { ClientError, createCache } from '#layers/client';
import { eventually } from '../harness/eventually.js';
import { startNuthatch } from '../harness/servers.js';

test('a delete reconnects to a silent server long before the deadline of reads', async (t) => {
  const node = await startNuthatch();
  t.onTestFinished(() => node.stop());
  const url = `redis://127.0.0.1:${node.port}`;
  await using cache = createCache({ url, near: false, deadline: '1h', invalidationDeadline: '2m' });
  let hasLeft = false;
  cache.on('cacheError', () => {});
  await cache.set('key', 'old');
  cache.on('reachable', ({ problem }) => {
    hasLeft ||= problem instanceof ClientError && problem.code === 'UNRESPONSIVE';
  });
  node.signal('SIGSTOP');
  const deleted = cache.delete('key');
  await eventually(() => hasLeft, 'the cache gives up the connection').finally(() => node.signal('SIGCONT'));
  await deleted;
  assert.equal(await cache.get('key'), undefined);
});
