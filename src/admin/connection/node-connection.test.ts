import assert from 'node:assert/strict';
import { once } from 'node:events';
import { type AddressInfo, createServer } from 'node:net';
import { test } from 'node:test';
import { NodeConnection } from './node-connection.js';

test('a node that hangs in the TLS handshake is not taken for one that is out of reach', async (t) => {
  t.mock.timers.enable({ apis: ['setTimeout'] });
  const server = createServer((socket) => socket.once('data', () => t.mock.timers.tick(2000)));
  t.after(() => server.close());
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const { port } = server.address() as AddressInfo;
  await assert.rejects(NodeConnection.connect({ host: '127.0.0.1', port, tls: { isChecked: true } }, 2000), {
    brief: 'no answer within 2 s',
    message: /did not complete the TLS handshake/,
  });
});
