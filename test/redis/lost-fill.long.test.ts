/** A failover of Redis can lose the value of a load, and keep its lease: replication is asynchronous. */
import assert from 'node:assert/strict';
import { test } from 'vitest';
import { createCache } from '#layers/client';
import { Connection } from '#src/engines/connection/connection.js';
import { missingRedis, startRedis, type TestServer } from '../harness/servers.js';
import { skipFor } from '../harness/skip.js';
import { TcpProxy } from '../harness/tcp-proxy.js';

const LEASE_MS = 60_000;

test(
  'nobody waits for a load that has ended, if the new primary lacks its value',
  skipFor(missingRedis()),
  async () => {
    const server = (await startRedis()) as TestServer;
    const proxy = await TcpProxy.start(server.port);
    const primary = new Connection({ port: server.port, deadlineMs: 10_000 });
    const options = { lease: LEASE_MS, waitTimeout: '1h', deadline: '10s' } as const;
    const cache = createCache({ url: `redis://127.0.0.1:${proxy.port}`, ...options });
    const other = createCache({ url: `redis://127.0.0.1:${server.port}`, ...options });
    try {
      await Promise.all([primary.ready(), cache.ready(), other.ready()]);
      let lease: unknown;
      await cache.getOrLoad('k', async () => {
        lease = await primary.call(['DUMP', 'k']);
        return 'loaded';
      });
      await cache.settled();
      // As the replica has it that is promoted now.
      await primary.call(['RESTORE', 'k', LEASE_MS, lease as Uint8Array, 'REPLACE']);
      const startMs = performance.now();
      proxy.cut();
      assert.equal(await other.getOrLoad('k', () => 'loaded again'), 'loaded again');
      assert.ok(performance.now() - startMs < LEASE_MS / 2);
    } finally {
      primary.close();
      await Promise.all([cache.close(), other.close()]);
      await proxy.stop();
      await server.stop();
    }
  },
);
