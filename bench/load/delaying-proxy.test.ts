import assert from 'node:assert/strict';
import { once } from 'node:events';
import { type AddressInfo, connect, createServer } from 'node:net';
import { test } from 'vitest';
import { startDelayingProxy } from './delaying-proxy.js';
import { runAt } from './polling.js';

const DELAY_MS = 5;

test('the proxy delays both directions, and keeps the order of the bytes', async () => {
  const echo = createServer((socket) => socket.pipe(socket));
  await once(echo.listen(0, '127.0.0.1'), 'listening');
  const proxy = await startDelayingProxy((echo.address() as AddressInfo).port, DELAY_MS);
  const socket = connect({ host: '127.0.0.1', port: proxy.port, noDelay: true });
  try {
    await once(socket, 'connect');
    const startMs = performance.now();
    // The tasks are added out of order, and the last letter is sent after 2 ms.
    for (const index of [2, 0, 1]) runAt(startMs + index, () => socket.write('abc'[index]));
    let received = '';
    for await (const chunk of socket) {
      received += chunk;
      if (received.length === 3) break;
    }
    assert.equal(received, 'abc');
    assert.ok(performance.now() - startMs >= 2 + 2 * DELAY_MS);
  } finally {
    socket.destroy();
    await Promise.all([proxy.stop(), once(echo.close(), 'close')]);
  }
});
