/** The `logger` option. The rate limit has its own tests in src/client/logging. */
import assert from 'node:assert/strict';
import { Console } from 'node:console';
import type { Socket } from 'node:net';
import { Writable } from 'node:stream';
import { pino } from 'pino';
import { afterAll, beforeAll, type TestContext, test, vi } from 'vitest';
import { z } from 'zod';
import { CacheMemory, type CacheOptions, createCache, jsonSerializer } from '#layers/client';
import { eventually } from '../harness/eventually.js';
import { freePort } from '../harness/ports.js';
import { startNuthatch, type TestServer } from '../harness/servers.js';
import { TcpProxy } from '../harness/tcp-proxy.js';

const memory = { maxBytes: '1mb' } as const;
const DATE_MESSAGE = /^\[nuthatch\] JSON changes the value of "%s %o": at \(Date\) becomes a string\./;

let server: TestServer;
beforeAll(async () => {
  server = await startNuthatch();
});
afterAll(() => server.stop());

function loggedCache(t: TestContext, options: CacheOptions) {
  const lines: string[] = [];
  const at = (level: string) => (line: string) => lines.push(line.replace('[nuthatch]', level));
  const cache = createCache({
    ...options,
    logger: { info: at('info'), warn: at('warn'), error: at('error') },
  });
  t.onTestFinished(() => cache.close());
  const logged = async (pattern: RegExp): Promise<void> => {
    const isLogged = () => lines.some((line) => pattern.test(line));
    await eventually(isLogged, '', { timeoutMs: 20_000 }).catch(() =>
      assert.match(lines.join('\n'), pattern),
    );
  };
  return { cache, lines, logged };
}

test('pino and the console receive the message unchanged, even if the key looks like a format', async () => {
  const output: string[] = [];
  const stream = new Writable({ write: (chunk, _, done) => done(void output.push(String(chunk))) });
  for (const logger of [pino(stream).child({ cache: 'shop' }), new Console(stream)]) {
    const cache = createCache({ memory, logger, serializer: jsonSerializer });
    await cache.set('%s %o', { at: new Date() });
    await cache.close();
  }
  const { level, cache, msg } = JSON.parse(output[0]);
  assert.deepEqual([level, cache, output.length], [40, 'shop', 2]);
  assert.match(msg, DATE_MESSAGE);
  assert.equal(output[1], `${msg}\n`);
});

test('an outage is logged in a few lines, from its start to its end', async (t) => {
  const proxy = await TcpProxy.start(server.port);
  t.onTestFinished(() => proxy.stop());
  const address = `127.0.0.1:${proxy.port}`;
  const { cache, lines, logged } = loggedCache(t, { url: address, allowPending: true, deadline: '5s' });
  await cache.ready();
  await cache.getOrLoad('a', () => 1);
  await cache.settled();
  assert.deepEqual(lines, []);
  assert.ok(
    proxy.connections <= 4,
    'there is one for calls, one to count processes and two samples, but no change feed',
  );

  proxy.targetPort = await freePort();
  proxy.cut();
  await logged(new RegExp(`^warn The cache server ${address} is unreachable\\. .*${address}`));
  for (let i = 0; i < 200; i++) await Promise.all([cache.getOrLoad(`r${i}`, () => i), cache.delete(`d${i}`)]);
  await logged(/^warn The cache operation 'read' failed for "r0"\. Not connected/);
  await logged(/^warn The invalidation of "d0" is pending/);

  proxy.targetPort = server.port;
  await logged(new RegExp(`^info The cache server ${address} is reachable again\\.$`));
  await logged(
    /^info All pending invalidations have been acknowledged\. \(Similar messages omitted: 197\.\)$/,
  );
  assert.ok(lines.length <= 16, lines.join('\n'));
});

test('lost invalidations are errors, and the passwords of the URLs are not logged', async (t) => {
  const [here, there] = [await freePort(), await freePort()];
  const { cache, lines, logged } = loggedCache(t, {
    url: `redis://app:hunter2@127.0.0.1:${here}`,
    alsoInvalidate: [`redis://app:hunter2@127.0.0.1:${there}`],
    allowPending: true,
    invalidationDeadline: '50ms',
  });
  await cache.delete('user:7');
  await logged(new RegExp(`^warn Invalidations are not reaching redis://127.0.0.1:${there}`));
  await Promise.all([cache.close(), cache.close()]);
  const errors = lines.filter((line) => line.startsWith('error'));
  assert.equal(errors.length, 2);
  for (const [at, port] of [here, there].entries())
    assert.match(
      errors[at],
      new RegExp(`${port} acknowledged all invalidations \\(1 lost, such as "user:7"`),
    );
  assert.doesNotMatch(lines.join(), /hunter2/);
});

test('a rejected password is an error', async (t) => {
  const { lines, logged } = loggedCache(t, { url: `redis://nobody:hunter2@127.0.0.1:${server.port}` });
  await logged(/^error The cache is unreachable\./);
  assert.doesNotMatch(lines.join(), /hunter2/);
});

test('a value that cannot be decoded is not quoted, and its key cannot forge a line', async (t) => {
  const key = 'a"\n[nuthatch] forged';
  const shared = new CacheMemory(memory);
  const decode = (text: unknown) => assert.fail(`Cannot read ${text}.`);
  const { cache, lines } = loggedCache(t, { memory: shared, serializer: { ...jsonSerializer, decode } });
  const writer = createCache({ memory: shared });
  await writer.set(key, 'hunter2');
  await writer.close();
  await cache.get(key);
  assert.deepEqual(lines, [
    String.raw`warn The cache operation 'read' failed for "a\"\n[nuthatch] forged". The stored value of 'a"\n[nuthatch] forged' is treated as missing, because the json serializer cannot decode it: Its error may quote the value, so only the cacheError event has it.`,
  ]);
});

test('the line about a rejected value names the cause and the field, but not the value', async (t) => {
  const schema = z.object({ user: z.object({ pin: z.number({ error: ({ input }) => `It is ${input}.` }) }) });
  const [checked, plain] = [loggedCache(t, { memory }), loggedCache(t, { memory })];
  await assert.rejects(checked.cache.part('a:', { schema }).set('1', { user: { pin: 'hunter2' as never } }));
  await assert.rejects(plain.cache.set('b', { user: { pin: () => 'hunter2' } }));
  assert.match(checked.lines[0], /the schema rejects it\. Its first issue concerns the property user\.pin/);
  assert.match(plain.lines[0], /user\.pin is a function, which cannot be stored/);
  assert.doesNotMatch([...checked.lines, ...plain.lines].join(), /hunter2/);
});

test("a loader's error is logged only if no caller receives it, without passwords and parameters", async (t) => {
  const { cache, lines } = loggedCache(t, { memory, staleWhileRevalidate: '1m' });
  await assert.rejects(cache.getOrLoad('a', () => Promise.reject(new Error('The caller gets this.'))));
  const errors = [new Error('postgres://app:hunter2@db failed: select $1\nparams: hunter2'), null];
  for (const [i, error] of errors.entries()) {
    await cache.set(`k${i}`, 1);
    await cache.expire(`k${i}`);
    await cache.getOrLoad(`k${i}`, () => Promise.reject(error));
    await cache.settled();
  }
  assert.deepEqual(lines, [
    'error The background refresh of "k0" failed. postgres://app:***@db failed: select $1',
    'error The background refresh of "k1" failed. The error is of type object, and has no message.',
  ]);
});

test('a shed load is a warning', async (t) => {
  const { cache, lines } = loggedCache(t, { memory, groups: { default: { cap: 1, maxQueued: 0 } } });
  const slow = () => new Promise((resolve) => setImmediate(resolve, 1));
  await Promise.allSettled([cache.getOrLoad('a', slow), cache.getOrLoad('b', slow)]);
  assert.deepEqual(lines, [
    'warn The load of "b" was rejected, because the loader group "default" is overloaded.',
  ]);
});

test('process warnings also go to each logger once, until its caches are closed', async () => {
  const listeners = process.listenerCount('warning');
  const warn = vi.fn((_line: string) => {});
  const logger = { info: warn, warn, error: warn };
  const caches = [createCache({ memory, logger, ttl: 3_600 }), createCache({ memory, logger })];
  process.emitWarning('This is not a warning of the cache.');
  // A cache without a logger reports its own failures, whose messages may quote values.
  await createCache({ memory }).set('large', 'x'.repeat(2 ** 21));
  await caches[0].getMany(['k'], { forceFresh: true } as never);
  await Promise.all(caches.map((cache) => cache.close()));
  await new Promise(setImmediate);
  await createCache({ memory }).delete('k', { ttl: 60 } as never);
  await new Promise(setImmediate);
  const lines = warn.mock.calls.map(([line]) => line);
  assert.equal(lines.length, 2, lines.join('\n'));
  assert.match(lines[0], /^\[nuthatch\] ttl is 3600, .* \(NUTHATCH_TTL_IN_SECONDS\)$/);
  assert.match(lines[1], /forceFresh.* \(NUTHATCH_IGNORED_OPTION\)$/);
  assert.ok(process.listenerCount('warning') <= listeners);
});

test('a busy key is a warning', async (t) => {
  // A node is busy only under a long load, so the proxy adds its push.
  const sockets: Socket[] = [];
  const relay = (client: Socket) => {
    sockets.push(client);
    return {};
  };
  const proxy = await TcpProxy.start(server.port, { relay });
  const { cache, logged } = loggedCache(t, { url: `127.0.0.1:${proxy.port}` });
  t.onTestFinished(() => proxy.stop());
  await cache.ready();
  for (const socket of sockets) socket.write('>3\r\n$4\r\nbusy\r\n$6\r\nwrites\r\n$5\r\nviews\r\n');
  await logged(/^warn The writes of "views" put a high load on the cache server 127\.0\.0\.1:\d+\.$/);
});

test('a logger that throws or rejects does not affect the call or the process', async () => {
  const throwing = vi.fn(() => assert.fail('The disk is full.'));
  const rejecting = vi.fn(async () => throwing());
  for (const method of [throwing, rejecting]) {
    const cache = createCache({
      memory,
      serializer: jsonSerializer,
      logger: { log: method, warn: method, error: method },
    });
    assert.deepEqual(await cache.getOrLoad('a', () => [Number.NaN]), [null]);
    await cache.close();
    await new Promise(setImmediate);
  }
  assert.deepEqual([throwing.mock.calls.length, rejecting.mock.calls.length], [2, 1]);
});

test('anything that is not a logger is refused, and false means no logger', async () => {
  for (const [logger, actual] of [
    [true, 'true'],
    [pino, 'a function'],
    [console.log, 'a function'],
    [{ level: 'info' }, 'an object without them'],
  ]) {
    const message = new RegExp(`logger must have the methods .* but is ${actual}\\. Pass the logger itself`);
    assert.throws(() => createCache({ memory, logger } as CacheOptions), message);
  }
  await createCache({ memory, logger: false }).close();
});
