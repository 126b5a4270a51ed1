import assert from 'node:assert/strict';
import dns from 'node:dns';
import { once } from 'node:events';
import { type AddressInfo, createServer } from 'node:net';
import { createServer as createTlsServer } from 'node:tls';
import { test, vi } from 'vitest';
import { expired } from '../../engines/connection/certificate.testkit.js';
import { NodeConnection } from './node-connection.js';

test('a node that hangs in the TLS handshake is not taken for one that is out of reach', async (t) => {
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] });
  const server = createServer((socket) => socket.once('data', () => vi.advanceTimersByTime(2000)));
  t.onTestFinished(() => {
    server.close();
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const { port } = server.address() as AddressInfo;
  await assert.rejects(NodeConnection.connect({ host: '127.0.0.1', port, tls: { isChecked: true } }, 2000), {
    brief: 'no answer within 2 s',
    message: /did not complete the TLS handshake/,
  });
});

test('an expired certificate is not taken for one from an unknown authority', async (t) => {
  const server = createTlsServer(expired);
  t.onTestFinished(() => {
    server.close();
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const { port } = server.address() as AddressInfo;
  const tls = { isChecked: true, ca: expired.cert };
  await assert.rejects(NodeConnection.connect({ host: '127.0.0.1', port, tls }, 60_000), {
    kind: 'certificate-expired',
    brief: 'its certificate has expired',
  });
});

test('a lookup without an answer is blamed on DNS', async (t) => {
  const lookup = vi.spyOn(dns, 'lookup').mockImplementation(() => {});
  t.onTestFinished(() => {
    for (const call of lookup.mock.calls) Object(call.at(-1))(new Error('The test has ended.'));
  });
  await assert.rejects(NodeConnection.connect({ host: 'slow.invalid', port: 20_001 }, 50), {
    advice: /^DNS has not answered/,
  });
});
