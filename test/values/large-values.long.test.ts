/** A value that is too large for the server must not affect other keys. */
import assert from 'node:assert/strict';
import { type TestContext, test } from 'vitest';
import { type CacheOptions, type ClientError, createCache } from '#layers/client';
import { eventually } from '../harness/eventually.js';
import { missingRedis, startNuthatch, startRedis, type TestServer } from '../harness/servers.js';
import { skipFor } from '../harness/skip.js';

const MIB = 2 ** 20;
const LARGE = 'x'.repeat(2 * MIB);
const redisWith = async (...args: string[]) =>
  (await startRedis(['--proto-max-bulk-len', '1mb', ...args])) as TestServer;

async function open(t: TestContext, server: TestServer, options: CacheOptions = {}) {
  const cache = createCache({
    url: `redis://127.0.0.1:${server.port}`,
    deadline: '10s',
    lease: '30s',
    ...options,
  });
  const [codes, losses]: string[][] = [[], []];
  cache.on('cacheError', ({ error }) => codes.push((error as ClientError).code));
  cache.on('reachable', ({ problem }) => problem && losses.push(problem.message));
  t.onTestFinished(async () => {
    await cache.close();
    await server.stop();
  });
  await cache.ready();
  return { cache, codes, losses };
}

const limits = [
  ['--max-value of a node', () => startNuthatch(['--max-value', '1mb']), LARGE, {}],
  ['the memory of a node', () => startNuthatch(['--max-memory', '16mb']), LARGE.repeat(9), {}],
  ['maxPendingBytes', () => startNuthatch(), LARGE, { connection: { maxPendingBytes: MIB } }],
  ['proto-max-bulk-len of Redis', redisWith, LARGE, {}],
] as const;

for (const [name, start, value, options] of limits) {
  const skip = start === redisWith && missingRedis();
  test(`a value above ${name} is returned uncached, and replaces no value`, skipFor(skip), async (t) => {
    const { cache, codes, losses } = await open(t, await start(), options);
    await cache.setMany({ set: 'old', other: 'kept' });
    assert.ok((await cache.getOrLoad('loaded', () => value)) === value);
    await cache.set('set', value);
    await cache.settled();
    assert.deepEqual(await cache.getMany(['loaded', 'set', 'other']), [undefined, undefined, 'kept']);
    assert.deepEqual([codes, losses], [['TOO_LARGE', 'TOO_LARGE'], []]);
  });
}

test('a large value within the limit is stored', async (t) => {
  const { cache, codes } = await open(t, await startNuthatch(['--max-value', '4mb']));
  await cache.set('k', LARGE);
  assert.ok((await cache.get('k')) === LARGE);
  assert.deepEqual(codes, []);
});

test(
  'a server that hides its limit loses the connection at most twice',
  skipFor(missingRedis()),
  async (t) => {
    const { cache, codes, losses } = await open(t, await redisWith('--rename-command', 'CONFIG', ''));
    for (const _attempt of [1, 2]) {
      await cache.set('k', LARGE);
      await eventually(
        () => losses.length > 0 && cache.stats().unreachable.length === 0,
        'it has reconnected',
      );
    }
    const lost = losses.length;
    codes.length = 0;
    for (const value of [LARGE, `${LARGE}and more`]) await cache.set('k', value);
    assert.deepEqual([codes, losses.length], [['TOO_LARGE', 'TOO_LARGE'], lost]);
  },
);
