import assert from 'node:assert/strict';
import { inspect } from 'node:util';
import { test } from 'vitest';
import type { PasswordSource } from '../../engines/connection/connection-options.js';
import { eventually, FakeServer } from '../../engines/connection/fake-server.testkit.js';
import { withConnection } from '../../engines/connection/staged-connection.testkit.js';
import { createCache } from '../index.js';

test('calls a synchronous or asynchronous password function for each new connection', async () => {
  let tokens = 0;
  const sources: PasswordSource[] = [() => `token ${++tokens}`, async () => `token ${++tokens}`];
  for (const password of sources) {
    tokens = 0;
    await withConnection({ username: 'app', password }, async ({ connection, server, time }) => {
      const ready = connection.ready();
      for (const token of ['token 1', 'token 2']) {
        const peer = await server.peer();
        const [hello] = await peer.greet();
        assert.deepEqual(hello, ['HELLO', '3', 'AUTH', 'app', token]);
        await ready;
        await eventually(() => connection.state === 'ready', 'it was let in');
        peer.close();
        await eventually(() => connection.state === 'waiting', 'the end was noticed');
        time.advance(50);
      }
    });
  }
});

test('reports a password function that fails or returns no string, without showing its result', async () => {
  const failing = [
    { password: () => Promise.reject(new Error('no identity')), code: 'CONNECT_FAILED', retryable: true },
    { password: () => Buffer.from('hunter2'), code: 'AUTHENTICATION', retryable: false },
    { password: () => undefined, code: 'AUTHENTICATION', retryable: false },
  ];
  for (const { password, ...expected } of failing) {
    await withConnection({ password: password as PasswordSource }, async ({ connection, events }) => {
      connection.connect();
      await eventually(() => connection.state === 'waiting', 'it failed');
      const [broken] = events;
      assert.ok(broken.kind === 'broken');
      const { code, retryable, message } = broken.error;
      assert.deepEqual({ code, retryable }, expected);
      assert.match(message, /^The password function /);
      assert.ok(!inspect(broken, { depth: 9 }).includes('hunter2'));
    });
  }
});

test('retries a rejected login soon with a password function, but not with a fixed password', async () => {
  for (const [password, retryable] of [
    [() => 'token', true],
    ['password', false],
  ] as const) {
    await withConnection({ password, maxRetryMs: 2_000 }, async ({ connection, server, events }) => {
      connection.connect();
      const peer = await server.peer();
      for (let i = 0; i < 3; i++) await peer.request();
      peer.write('-WRONGPASS invalid username-password pair or user is disabled.\r\n+OK\r\n+OK\r\n');
      await eventually(() => connection.state === 'waiting', 'it was refused');
      const [broken] = events;
      assert.ok(broken.kind === 'broken' && broken.error.code === 'AUTHENTICATION');
      assert.equal(broken.error.retryable, retryable);
      assert.equal(broken.retryInMs <= 2_000, retryable);
    });
  }
});

test('fails the attempt if the password function takes too long, and never sends the late password', async () => {
  let give = (_: string): void => {};
  const password = () => new Promise<string>((resolve) => (give = resolve));
  await withConnection({ password }, async ({ connection, server, time, events }) => {
    connection.connect();
    const peer = await server.peer();
    await eventually(() => give.length === 1, 'it was asked for the password');
    time.advance(2_000);
    await peer.closed();
    const [broken] = events;
    assert.ok(broken.kind === 'broken');
    assert.match(
      broken.error.message,
      /within 2000 ms\. This includes the time that the password function took\.$/,
    );
    give('late');
    await new Promise((resolve) => setImmediate(resolve));
    assert.equal(peer.unread, 0);
  });
});

test('accepts the user name in the URL and the password in the connection option', async () => {
  const server = await FakeServer.start();
  const url = `redis://app@127.0.0.1:${server.port}`;
  const cache = createCache({ url, connection: { password: async () => 'token' } });
  try {
    assert.deepEqual((await (await server.peer()).request()).slice(2), ['AUTH', 'app', 'token']);
  } finally {
    cache.close();
    await server.stop();
  }
});
