/** The event `busyKey`. A node is busy only under a long load, so a proxy adds its push. */
import assert from 'node:assert/strict';
import type { Socket } from 'node:net';
import { test } from 'vitest';
import { type CacheEvents, createCache } from '#layers/client';
import { startNuthatch, type TestServer } from '../harness/servers.js';
import { TcpProxy } from '../harness/tcp-proxy.js';

test('the event busyKey names the key without the prefix, and no key of another cache', async (t) => {
  const server = (await startNuthatch()) as TestServer;
  const sockets: Socket[] = [];
  const proxy = await TcpProxy.start(server.port, {
    relay(client) {
      sockets.push(client);
      return {};
    },
  });
  const node = `127.0.0.1:${proxy.port}`;
  const cache = createCache({ url: `redis://${node}`, prefix: 'shop:', deadline: '10s' });
  t.onTestFinished(async () => {
    await cache.close();
    await proxy.stop();
    await server.stop();
  });
  const events: CacheEvents['busyKey'][] = [];
  cache.on('busyKey', (event) => events.push(event));
  await cache.ready();
  await cache.get('k');
  for (const key of ['else:views', 'shop:views'])
    for (const socket of sockets) socket.write(`>3\r\n$4\r\nbusy\r\n$6\r\nwrites\r\n$10\r\n${key}\r\n`);
  // The pushes come before this answer.
  await cache.get('k');
  assert.deepEqual(events, [{ key: 'views', by: 'writes', node }]);
});
