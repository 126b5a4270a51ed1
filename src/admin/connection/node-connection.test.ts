import assert from 'node:assert/strict';
import { once } from 'node:events';
import { type AddressInfo, createServer } from 'node:net';
import { createServer as createTlsServer } from 'node:tls';
import { test, vi } from 'vitest';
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

/** A self-signed certificate that has expired. Its key guards nothing. */
const expired = {
  cert: `-----BEGIN CERTIFICATE-----
MIIBejCCAR+gAwIBAgIUBgD1yROwBkb77NG9a6PKeD1fYlUwCgYIKoZIzj0EAwIw
EjEQMA4GA1UEAwwHZXhwaXJlZDAeFw0yMDA4MjgwNzQ3NDBaFw0yMDA4MjkwNzQ3
NDBaMBIxEDAOBgNVBAMMB2V4cGlyZWQwWTATBgcqhkjOPQIBBggqhkjOPQMBBwNC
AARB+4kDH8g1B6p1VU1V5wv0/qErEnmGtlBZ7zVfqRW1lMnBpehS46IZrf6ofUDx
GtMADe3RsP3iioqt4NPB0Hj8o1MwUTAdBgNVHQ4EFgQU2QpyW3E8BOjg3So7nO8W
8g1atmswHwYDVR0jBBgwFoAU2QpyW3E8BOjg3So7nO8W8g1atmswDwYDVR0TAQH/
BAUwAwEB/zAKBggqhkjOPQQDAgNJADBGAiEAqo/ZF88umyNWEl4KyllXAhCjDg9t
s+89KrRBhyNFXiQCIQC4sX6ZPb/35VehKRDcJI689BWCDopaeQDjbsvOmuX+ZA==
-----END CERTIFICATE-----`,
  key: `-----BEGIN PRIVATE KEY-----
MIGHAgEAMBMGByqGSM49AgEGCCqGSM49AwEHBG0wawIBAQQgys/zobKxZqLE3BxO
jY8UjQ6BQALR4mddXXeeEsIQ3n6hRANCAARB+4kDH8g1B6p1VU1V5wv0/qErEnmG
tlBZ7zVfqRW1lMnBpehS46IZrf6ofUDxGtMADe3RsP3iioqt4NPB0Hj8
-----END PRIVATE KEY-----`,
};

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
