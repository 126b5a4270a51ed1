import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { test } from 'vitest';
import { certificate, privateKey } from '../engines/connection/certificate.testkit.js';
import { FakeServer } from '../engines/connection/fake-server.testkit.js';
import { type CacheOptions, ClientOptionsError, createCache, jsonSerializer } from './index.js';

const run = promisify(execFile);

/** Returns the problems that createCache finds in these options. */
function problemsOf(options: unknown): readonly string[] {
  try {
    createCache(options as CacheOptions).close();
  } catch (error) {
    assert.ok(error instanceof ClientOptionsError, String(error));
    return error.problems;
  }
  return [];
}

test('reports unknown options and options of the wrong type', () => {
  const memory = { maxBytes: '1mb' };
  const url = 'redis://127.0.0.1:1';
  for (const [options, ...expected] of [
    [undefined, /^createCache expects a URL or an options object, but received undefined\.$/],
    [null, /but received null\.$/],
    [
      { memory, tttl: 5, near: { maxBytes: '1mb', tl: 5 } },
      /^tttl is not a cache option\. Did you mean ttl\?$/,
      /^near\.tl is not an option/,
    ],
    [{ memory, near: null }, /^near must be false, 'hot' or an object .* is null\.$/],
    [{ memory, near: 'on' }, /^near must be false, 'hot' or an object such as \{ maxBytes.* is "on"\.$/],
    [{ memory, near: { maxBytes: '1mb', copy: 'no' } }, /^near\.copy must be a boolean, but is "no"/],
    [{ memory, groups: 5 }, /^groups must be an object .* is 5\.$/],
    [{ memory, groups: { db: null } }, /^groups\.db must be an object, but is null/],
    [
      { url: 'redis://h', password: 'p' },
      /^password is not a cache option\. Put it in the URL, as in 'redis:/,
    ],
    [{ memory, groups: { db: { caps: 5 } } }, /^groups\.db\.caps is not an option\. The options are cap, /],
    [{ memory, serializer: null }, /^serializer must be structuredSerializer, /],
    [
      { memory, serializer: { ...jsonSerializer, reads: 'json' } },
      /^serializer must be structuredSerializer, /,
    ],
    [{ memory: null }, /^memory must be an object, but is null/],
    [{ nodes: 'redis://a' }, /^nodes must be an array of URLs, but is a string\.$/],
    [{ memory, prefix: { password: 'secret' } }, /^prefix must be a string, but is an object\.$/],
    [{ url, memory }, /^Exactly one of url, .* must be set, but url and memory are set\.$/],
    [{}, /^Exactly one of url, .* must be set, but none of them is set\.$/],
    [{ memory: { maxBytes: 5 } }, /^memory\.maxBytes must be an integer from .*, but is 5\.$/],
    [{ nodes: [url, null] }, /^nodes\[1\] must be an object, but is null/],
    [{ nodes: [{ url, wieght: 2 }] }, /^nodes\[0\]\.wieght is not an option/],
    [{ url, connection: 5 }, /^connection must be an object, but is 5/],
    [{ url, connection: { setup: [['MULTI']] } }, /^connection\.setup is not an option/],
  ] as [unknown, ...RegExp[]][]) {
    const problems = problemsOf(options);
    for (const [place, form] of expected.entries()) assert.match(problems[place] ?? '', form);
  }
  assert.deepEqual(
    problemsOf({ memory, url: undefined, ttl: '5m', near: false, serializer: jsonSerializer }),
    [],
  );
});

test('a process stays alive for a loader that a caller awaits, but not for one in the background', async () => {
  const said = async (program: string): Promise<string> => {
    const source = `
      import { createCache } from '${new URL('./index.js', import.meta.url).href}';
      const never = () => new Promise(() => {});
      ${program}`;
    return (await run(process.execPath, ['--input-type=module', '--eval', source])).stdout;
  };
  const awaited = await said(`
    const cache = createCache({ memory: { maxBytes: '1mb' }, hardTimeout: 200 });
    await cache.getOrLoad('k', never).catch(({ code }) => console.log(code));`);
  assert.equal(awaited, 'LOAD_TIMEOUT\n');
  const behind = await said(`
    const cache = createCache({ memory: { maxBytes: '1mb' }, hardTimeout: '1h', staleWhileRevalidate: '1h' });
    await cache.set('k', 'stale');
    await cache.expire('k');
    console.log(await cache.getOrLoad('k', never));`);
  assert.equal(behind, 'stale\n');
});

test('a rediss:// URL enables TLS, and connection.tls configures it', async () => {
  const server = await FakeServer.start({ cert: certificate, key: privateKey });
  const tls = { ca: certificate, servername: 'cache.test' };
  const cache = createCache({ url: `rediss://127.0.0.1:${server.port}`, connection: { tls } });
  try {
    assert.equal((await (await server.peer()).request())[0], 'HELLO');
  } finally {
    cache.close();
    await server.stop();
  }
});

test('accepts addresses without redis://, also in a list of nodes', async () => {
  const server = await FakeServer.start();
  const { port } = server;
  const cache = createCache({ nodes: [`127.0.0.1:${port}`, ` "localhost:${port}" `] });
  assert.equal((await cache.explain('k')).engine, `2 nodes: 127.0.0.1:${port}, localhost:${port}`);
  cache.close();
  await server.stop();
  assert.deepEqual(problemsOf('redis://app@127.0.0.1:1'), [
    'The URL has a user name but no password. Write user:password@, or :password@ for the default user.',
  ]);
});

test('shows IPv6 addresses in brackets', async () => {
  const cache = createCache({ nodes: ['redis://[::1]:1', 'redis://[::2]'] });
  assert.equal((await cache.explain('k')).engine, '2 nodes: [::1]:1, [::2]:6379');
  cache.close();
});

test('an error shows a value of the wrong type, even if JSON cannot represent it', () => {
  const wrong = { memory: { maxBytes: 64n }, near: { maxBytes: 64n } } as unknown as CacheOptions;
  assert.throws(
    () => createCache(wrong),
    ({ message }: Error) =>
      /near\.maxBytes must be [^.]* but is 64n\./.test(message) &&
      message.includes('memory.maxBytes must be a size, but is 64n. '),
  );
});
