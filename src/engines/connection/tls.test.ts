import assert from 'node:assert/strict';
import { test } from 'vitest';
import { certificate, expired, otherCertificate, privateKey } from './certificate.testkit.js';
import { Connection } from './connection.js';
import type { ConnectionEvent } from './connection-event.js';
import type { ConnectionOptions } from './connection-options.js';
import { eventually, FakeServer, ManualTime } from './fake-server.testkit.js';
import { openSocket } from './open-socket.js';
import { serverAt } from './server-address.js';
import { code } from './staged-connection.testkit.js';
import { utf8Text } from './string-decoders.js';

const NAME = 'cache.test';

async function withTls(
  tls: ConnectionOptions['tls'] & object,
  body: (connection: Connection, server: FakeServer, events: ConnectionEvent[]) => Promise<void>,
  server: Promise<FakeServer> = FakeServer.start({ cert: certificate, key: privateKey }),
): Promise<void> {
  const started = await server;
  const events: ConnectionEvent[] = [];
  const onEvent = (event: ConnectionEvent): void => {
    events.push(event);
  };
  const connection = new Connection({ port: started.port, tls, onEvent, connectDeadlineMs: 10_000 });
  try {
    await body(connection, started, events);
  } finally {
    connection.close();
    await started.stop();
  }
}

test('sends and receives small and large messages over TLS', async () => {
  await withTls({ ca: certificate, servername: NAME }, async (connection, server) => {
    const ready = connection.ready();
    const peer = await server.peer();
    await peer.greet();
    await ready;
    const large = 'v'.repeat(3_000_000);
    const calls = [
      connection.call(['GET', 'k'], { decode: utf8Text, deadlineMs: 10_000 }),
      connection.call(['SET', 'k', large], { deadlineMs: 10_000 }),
      connection.call(['GET', 'l'], { decode: utf8Text, deadlineMs: 10_000 }),
    ];
    assert.deepEqual(await peer.request(), ['GET', 'k']);
    assert.ok((await peer.request())[2] === large);
    peer.write('$1\r\nv\r\n+OK\r\n');
    assert.deepEqual(await peer.request(), ['GET', 'l']);
    for (const part of [`$${large.length}\r\n`, large, '\r\n']) peer.write(part);
    const answers = await Promise.all(calls);
    assert.ok(answers[2] === large);
    assert.deepEqual(answers.slice(0, 2), ['v', 'OK']);
    peer.close();
    await eventually(() => connection.state !== 'ready', 'the end was noticed');
    await (await server.peer()).greet();
    await eventually(() => connection.state === 'ready', 'it came back by itself');
  });
});

test('on Deno, a TLS socket passes on the chunks of its stream instead of reading into one buffer', async (t) => {
  Object.defineProperty(process.versions, 'deno', { value: '2.9.6', configurable: true });
  t.onTestFinished(() => {
    delete process.versions['deno'];
  });
  const server = await FakeServer.start({ cert: certificate, key: privateKey });
  t.onTestFinished(() => server.stop());
  const chunks: string[] = [];
  const socket = openSocket(
    { host: '127.0.0.1', port: server.port, address: NAME, tls: { ca: certificate, servername: NAME } },
    { onOpen() {}, onData: ({ bytes }) => chunks.push(Buffer.from(bytes).toString()), onError() {} },
  );
  t.onTestFinished(() => {
    socket.destroy();
  });
  (await server.peer()).write('+OK\r\n');
  await eventually(() => chunks.length > 0, 'the reply has arrived');
  assert.ok(chunks[0] === '+OK\r\n');
});

test('rejects a certificate from an unknown authority or for another host name', async () => {
  for (const tls of [{ servername: NAME }, { ca: otherCertificate, servername: NAME }, { ca: certificate }]) {
    await withTls(tls, async (connection, _server, events) => {
      await assert.rejects(connection.ready(), code('TLS_REFUSED'));
      const [broken] = events;
      assert.ok(broken.kind === 'broken' && broken.retryInMs >= 15_000);
      assert.match(
        broken.error.message,
        /^The TLS certificate of 127\.0\.0\.1:\d+ was rejected \(.*\)\. Check tls\.ca and/,
      );
    });
  }
});

test('advises renewing a certificate that has expired', async () => {
  await withTls(
    { ca: expired.cert, servername: 'expired' },
    (connection) => assert.rejects(connection.ready(), { code: 'TLS_REFUSED', message: /\. Renew it\./ }),
    FakeServer.start(expired),
  );
});

test('fails with TLS_REFUSED if the server requires a client certificate and there is none', async () => {
  const wanting = FakeServer.start({
    cert: certificate,
    key: privateKey,
    ca: certificate,
    requestCert: true,
  });
  await withTls(
    { ca: certificate, servername: NAME },
    async (connection) => {
      const refused = {
        code: 'TLS_REFUSED',
        message: /requires a client certificate, .* \([\w ]+\)\. Check tls\.cert and/,
      };
      await assert.rejects(connection.ready(), refused);
    },
    wanting,
  );
});

test('suspects the client certificate only if the server closes the connection before its first reply', async () => {
  const tls = { ca: certificate, servername: NAME, cert: certificate, key: privateKey };
  for (const hasReplied of [false, true]) {
    await withTls(tls, async (connection, server, events) => {
      connection.connect();
      const peer = await server.peer();
      if (hasReplied) await peer.greet();
      peer.socket.end();
      const broken = () => events.find((event) => event.kind === 'broken');
      await eventually(() => broken() !== undefined, 'the connection has broken');
      assert.equal(broken()?.error.message.includes('client certificate'), !hasReplied);
    });
  }
});

test('rejectUnauthorized: false turns off certificate verification', async () => {
  await withTls({ rejectUnauthorized: false }, async (connection, server) => {
    const ready = connection.ready();
    await (await server.peer()).greet();
    await ready;
  });
});

test('reconnects soon after losing a connection whose certificate was not verified', async () => {
  await withTls({ rejectUnauthorized: false }, async (connection, server, events) => {
    const ready = connection.ready();
    await (await server.peer()).greet();
    await ready;
    server.reset();
    await eventually(() => events.length === 2, 'the end was noticed');
    const [, broken] = events;
    assert.ok(broken.kind === 'broken' && broken.wasReady);
    assert.equal(broken.error.code, 'CONNECTION_LOST');
    assert.match(broken.error.message, /ECONNRESET/);
    assert.ok(broken.retryInMs <= 50);
  });
});

test('the timeout error mentions TLS only if the server did not answer the TLS handshake', async () => {
  const cases = [
    [
      undefined,
      /within 2000 ms\. The server does not answer the TLS handshake\. Check that this is its TLS port/,
    ],
    [{ cert: certificate, key: privateKey }, /within 2000 ms\.$/],
  ] as const;
  for (const [secure, message] of cases) {
    const server = await FakeServer.start(secure);
    const time = new ManualTime();
    const tls = { ca: certificate, servername: NAME };
    const connection = new Connection({ port: server.port, tls, time });
    try {
      connection.connect();
      const peer = await server.peer();
      await eventually(() => peer.socket.bytesRead > 0, 'the client has begun to speak');
      time.advance(2_000);
      await eventually(() => connection.state === 'waiting', 'it was given up');
      await assert.rejects(connection.call(['PING']), message);
    } finally {
      connection.close();
      await server.stop();
    }
  }
});

test('fails to connect if only one side uses TLS', async () => {
  await withTls(
    { servername: NAME },
    async (connection, server) => {
      const event = connection.ready().catch(() => {});
      const peer = await server.peer();
      peer.write('-ERR Protocol error\r\n');
      await eventually(() => connection.state === 'waiting', 'it was noticed');
      await assert.rejects(connection.call(['PING']), /Not connected to .* does not use TLS .*redis:/);
      connection.close();
      await event;
    },
    FakeServer.start(),
  );
  const server = await FakeServer.start({ cert: certificate, key: privateKey });
  const connection = new Connection({ port: server.port });
  connection.connect();
  await eventually(() => connection.state === 'waiting', 'it was noticed');
  await assert.rejects(connection.call(['PING']), code('NOT_CONNECTED'));
  connection.close();
  await server.stop();
});

test('suggests the scheme for TLS if the server resets the connection before its first reply', async (t) => {
  for (const [suffix, path] of [
    ['', ''],
    ['+sentinel', '/shop'],
  ]) {
    const server = await FakeServer.start();
    t.onTestFinished(() => server.stop());
    const options = serverAt(`redis${suffix}://127.0.0.1:${server.port}${path}`, []);
    const connection = new Connection({ ...options, time: new ManualTime() });
    t.onTestFinished(() => connection.close());
    connection.connect();
    await (await server.peer()).request();
    server.reset();
    await eventually(() => connection.state === 'waiting', 'the attempt has failed');
    const hint = `If the server requires TLS, use rediss${suffix}:// instead of redis${suffix}://.`;
    await assert.rejects(connection.call(['PING']), ({ message }: Error) => message.endsWith(hint));
  }
});
