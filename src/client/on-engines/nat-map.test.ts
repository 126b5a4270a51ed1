import assert from 'node:assert/strict';
import type { TLSSocket } from 'node:tls';
import { type TestContext, test } from 'vitest';
import { certificate, privateKey } from '../../engines/connection/certificate.testkit.js';
import { Connection } from '../../engines/connection/connection.js';
import type { ConnectionOptions, TlsOptions } from '../../engines/connection/connection-options.js';
import { FakeServer } from '../../engines/connection/fake-server.testkit.js';
import { type NatMap, resolveNatMap } from '../../engines/connection/nat-map.js';
import { type CacheOptions, createCache } from '../index.js';

const target = { host: 'gateway', port: 7001 };

function translate(natMap: NatMap, host: string): unknown {
  const problems: string[] = [];
  const translated = resolveNatMap(natMap, problems)?.({ host, port: 6379 });
  assert.deepEqual(problems, []);
  return translated;
}

test('accepts objects, Maps and functions, whose targets are objects or strings', () => {
  for (const to of [target, { ...target, port: '7001' }, 'gateway:7001']) {
    const table: Record<string, typeof to> = { '10.0.0.1:6379': to };
    for (const natMap of [table, new Map(Object.entries(table)), (key: string) => table[key] ?? null]) {
      assert.deepEqual(translate(natMap, '10.0.0.1'), target);
      assert.equal(translate(natMap, '10.0.0.2'), undefined);
    }
  }
});

test('matches every spelling of an IPv6 address or a host name', () => {
  for (const key of ['fd00::1:6379', '[fd00::1]:6379', '[FD00:0::0001]:6379'])
    assert.deepEqual(translate({ [key]: target }, 'fd00::1'), target);
  assert.deepEqual(translate({ 'Node-1:6379': target }, 'node-1'), target);
  for (const to of ['[::1]:7001', '::1:7001', { host: '::1', port: 7001 }, { host: '[::1]', port: 7001 }])
    assert.deepEqual(
      translate((key) => (key === 'fd00::1:6379' ? to : null), 'fd00::1'),
      { host: '::1', port: 7001 },
    );
});

test('createCache refuses an invalid map, and does not show a password', () => {
  const refuses = (options: object, message: RegExp) =>
    assert.throws(() => createCache({ url: '127.0.0.1:1', ...options } as CacheOptions), message);
  refuses({ natMap: {} }, /natMap is not a cache option\. Pass it as connection: \{ natMap \}\./);
  for (const [natMap, message] of [
    [[], /natMap must be a function or an object such as .* but is an array\./],
    [
      { '10.0.0.1': 'a:1' },
      /keys of connection\.natMap must have the form 'HOST:PORT', but one is '10\.0\.0\.1'/,
    ],
    [{ 'a:1': 7001 }, /natMap\['a:1'\] must be 'HOST:PORT' or \{ host, port \}, .* but is 7001\./],
    [{ 'a:1': { host: 'b', port: 70_000, password: 'p' } }, /but is \{ host: 'b', port: 70000 \}\./],
    [{ 'a:1': { host: 'b' } }, /but is \{ host: 'b', port: undefined \}\./],
    [{ 'a:1': 'redis://u:p@b:1' }, /but is a URL\./],
  ] as const)
    refuses({ connection: { natMap } }, message);
});

function connect(t: TestContext, natMap: NatMap, options: ConnectionOptions, seedHost?: string): Connection {
  const announcement = { translate: resolveNatMap(natMap, []), seedHost };
  const connection = new Connection({ port: 1, connectDeadlineMs: 20_000, announcement, ...options });
  t.onTestFinished(() => connection.close());
  return connection;
}

test('a function that fails makes the attempt fail, and is called again for the next one', async (t) => {
  const server = await FakeServer.start();
  t.onTestFinished(() => server.stop());
  const calls = [
    () => assert.fail('No such pod.'),
    () => 'gateway',
    () => Promise.reject(new Error('This must not become an unhandled rejection.')),
    () => `127.0.0.1:${server.port}`,
  ];
  const messages: string[] = [];
  const connection = connect(t, () => calls.shift()?.() as string, {
    firstRetryMs: 1,
    onEvent: (event) => event.kind === 'broken' && messages.push(event.error.message),
  });
  await Promise.all([connection.ready(), server.peer().then((peer) => peer.greet())]);
  assert.equal(messages.length, 3);
  assert.equal(messages[0], 'connection.natMap threw an error for 127.0.0.1:1: No such pod.');
  assert.match(messages[1], /must return .* but returned 'gateway' for 127\.0\.0\.1:1\.$/);
  assert.match(messages[2], /but returned a promise/);
});

test('a certificate may be for the announced host or the seed, unless the options say otherwise', async (t) => {
  const server = await FakeServer.start({ cert: certificate, key: privateKey });
  t.onTestFinished(() => server.stop());
  const ready = (host: string, seedHost?: string, tls?: TlsOptions): Promise<void> =>
    connect(
      t,
      () => `127.0.0.1:${server.port}`,
      { host, tls: { ca: certificate, ...tls } },
      seedHost,
    ).ready();
  for (const [host, seedHost] of [['cache.test'], ['127.0.0.2', 'cache.test']]) {
    const connected = ready(host, seedHost);
    const peer = await server.peer();
    await Promise.all([connected, peer.greet()]);
    assert.equal((peer.socket as TLSSocket).servername, 'cache.test');
  }
  const refused = { code: 'TLS_REFUSED', message: /127\.0\.0\.1:\d+ \(announced as \w+\.test:1\)/ };
  await assert.rejects(ready('other.test', 'seed.test'), refused);
  await assert.rejects(ready('cache.test', undefined, { servername: 'other.test' }), refused);
  await assert.rejects(
    ready('cache.test', undefined, { checkServerIdentity: () => new Error('No.') }),
    refused,
  );
});
