import assert from 'node:assert/strict';
import { once } from 'node:events';
import { type AddressInfo, connect } from 'node:net';
import { test } from 'vitest';
import { fetchPage } from '#test/harness/http-pages.js';
import { HangWatch, HUNG_TICKS, STUCK_TICKS } from './hang-watch.js';
import { serveLiveness } from './liveness-port.js';

test('the liveness probe fails only for a node that survives SIGKILL, and not for idle connections', async (t) => {
  const watch = new HangWatch();
  const server = await serveLiveness('127.0.0.1', 0, () => (watch.isStuck ? ['node 1'] : []));
  const { port } = server.address() as AddressInfo;
  const idle = Array.from({ length: 40 }, () => connect(port, '127.0.0.1').on('error', () => {}));
  t.onTestFinished(() => {
    for (const socket of idle) socket.destroy();
    server.close();
  });
  await Promise.all(idle.map((socket) => once(socket, 'connect')));
  const probe = () => fetchPage(`http://127.0.0.1:${port}/healthz`);
  for (let i = 1; i < HUNG_TICKS + STUCK_TICKS; i++) watch.tick();
  assert.equal(await probe(), '200 ok\n');
  assert.equal(watch.tick(), 'stuck');
  assert.equal(await probe(), '503 The supervisor cannot replace node 1.\n');
});
