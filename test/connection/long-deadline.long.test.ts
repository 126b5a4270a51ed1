/** A cache with a long `deadline` keeps its connection, and with it its load leases, while its server pauses for a shorter time. */
import assert from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';
import { type TestContext, test } from 'vitest';
import { type CacheOptions, createCache } from '#layers/client';
import { startNuthatch } from '../harness/servers.js';

/** Pauses the server during a load. The delete has a deadline of its own, which is shorter than the pause. */
async function loadDuringPause(t: TestContext, options: CacheOptions) {
  const node = await startNuthatch();
  const cache = createCache({ url: `redis://127.0.0.1:${node.port}`, lease: '1m', ...options });
  t.onTestFinished(() => cache.close().then(() => node.stop()));
  cache.on('cacheError', () => {});
  await cache.ready();
  let isReconnecting = false;
  cache.on('reachable', ({ problem }) => {
    isReconnecting ||= problem !== undefined;
  });
  await cache.getOrLoad('key', async () => {
    node.signal('SIGSTOP');
    const deleted = cache.delete('other', { allowPending: true });
    await sleep(3_000);
    while (options.connection !== undefined && !isReconnecting) await sleep(50);
    node.signal('SIGCONT');
    await deleted;
    return 'first';
  });
  await cache.settled();
  return { isReconnecting, value: await cache.getOrLoad('key', () => 'second') };
}

test.concurrent('a pause within the deadline causes no second load', async (t) => {
  assert.deepEqual(await loadDuringPause(t, { deadline: '1m' }), { isReconnecting: false, value: 'first' });
});

test.concurrent('maxSilenceMs takes precedence over the deadline', async (t) => {
  const result = await loadDuringPause(t, { deadline: '1m', connection: { maxSilenceMs: 1_000 } });
  assert.equal(result.isReconnecting, true);
});
