import assert from 'node:assert/strict';
import { test } from 'vitest';
import { Connection } from '../../engines/connection/connection.js';
import { eventually, FakeServer } from '../../engines/connection/fake-server.testkit.js';
import { serverAt } from '../../engines/connection/server-address.js';
import { type CacheConnection, createCache } from '../index.js';

/** Returns the first command that the client sends to a Sentinel, including any credentials. */
async function greetingTo(url: string, connection: CacheConnection): Promise<string[]> {
  const sentinel = await FakeServer.start();
  const problems: string[] = [];
  const server = serverAt(url.replace('SENTINEL', `127.0.0.1:${sentinel.port}`), problems, connection);
  assert.deepEqual(problems, []);
  const toPrimary = new Connection(server);
  toPrimary.connect();
  try {
    return await (await sentinel.peer()).request();
  } finally {
    toPrimary.close();
    await sentinel.stop();
  }
}

test('sends Sentinels their own credentials, and never those of the data servers', async () => {
  const url = 'redis+sentinel://app:secret@SENTINEL/shop';
  const given: readonly [string, CacheConnection, string[]][] = [
    [url, { clientName: 'web' }, ['HELLO', '3']],
    [url, { sentinel: { password: 'q' } }, ['HELLO', '3', 'AUTH', 'default', 'q']],
    [`${url}?sentinel_username=w&sentinel_password=p`, {}, ['HELLO', '3', 'AUTH', 'w', 'p']],
    [
      url,
      { sentinel: { username: 'w', password: async () => 'token' } },
      ['HELLO', '3', 'AUTH', 'w', 'token'],
    ],
  ];
  for (const [at, connection, greeting] of given)
    assert.deepEqual(await greetingTo(at, connection), greeting);
});

test("uses the data servers' TLS setting for Sentinels, unless they have their own", async () => {
  for (const [sentinel, isSecure] of [
    [undefined, true],
    [{ tls: false }, false],
  ] as const) {
    const server = await FakeServer.start();
    const url = `rediss+sentinel://127.0.0.1:${server.port}/shop`;
    const toPrimary = new Connection(serverAt(url, [], sentinel === undefined ? {} : { sentinel }));
    toPrimary.connect();
    const { socket } = await server.peer();
    let first: number | undefined;
    socket.once('data', (bytes: Buffer) => {
      first = bytes[0];
    });
    await eventually(() => first !== undefined, 'it sends something');
    // The first byte of a TLS handshake is 22.
    assert.equal(first === 22, isSecure);
    toPrimary.close();
    await server.stop();
  }
});

test('reports invalid Sentinel options', () => {
  const url = 'redis+sentinel://a/shop';
  const wrong: readonly [string, object, RegExp][] = [
    ['redis://a', { password: 'p' }, /^connection\.sentinel is set, but the URL is not a Sentinel URL\. Use/],
    [
      url,
      { host: 'b' },
      /^connection\.sentinel\.host is not an option\. The options are username, password, tls/,
    ],
    [url, [{ password: 'hunter2' }], /^connection\.sentinel must be an object, but is an array\. /],
    [url, 'redis://:hunter2@a' as never, /^connection\.sentinel must be an object, but is a string\. /],
    [url, { username: 'w' }, /username is 'w', but there is no password/],
    [url, { tls: { cert: 'none' } }, /tls is invalid/],
    [`${url}?x=1`, {}, /parameter 'x'/],
  ];
  for (const [at, sentinel, problem] of wrong) {
    const problems: string[] = [];
    serverAt(at, problems, { sentinel });
    assert.equal(problems.length, 1);
    assert.match(problems[0], problem);
  }
});

test('accepts several Sentinel groups as nodes, but not the same group twice', async () => {
  const sentinel = await FakeServer.start();
  const nodes = ['shop-1', 'shop-2'].map((group) => `redis+sentinel://127.0.0.1:${sentinel.port}/${group}`);
  await createCache({ nodes }).close();
  assert.throws(() => createCache({ nodes: [nodes[0], nodes[0]] }), /shop-1/);
  await sentinel.stop();
});
