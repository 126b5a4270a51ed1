/** Runs `nuthatch explain` for plain keys. test/postgres/postgres-tools.long.test.ts has the followed ones, and a cluster. */
import assert from 'node:assert/strict';
import { deserialize, serialize } from 'node:v8';
import { test } from 'vitest';
import { createCache, type Serializer } from '#layers/client';
import { ask } from '../harness/node-info.js';
import { freePort } from '../harness/ports.js';
import { nuthatch } from '../harness/run-nuthatch.js';
import { missingRedis, startNuthatch, startRedis, type TestServer } from '../harness/servers.js';
import { skipFor } from '../harness/skip.js';
import { urlOf } from '../model/engines.js';

const serializer: Serializer = {
  name: 'v8',
  reads: 'bytes',
  encode: serialize,
  decode: (data) => deserialize(data as Uint8Array),
};

test(
  'nuthatch explain describes keys on independent servers, whatever their serializer',
  skipFor(missingRedis()),
  async (t) => {
    const servers = [await startNuthatch(), (await startRedis()) as TestServer];
    t.onTestFinished(async () => void (await Promise.all(servers.map((server) => server.stop()))));
    for (const { port } of servers) {
      await using cache = createCache({
        url: urlOf(port),
        prefix: 'shop:',
        serializer,
        ttl: '1h',
        deadline: '10s',
      });
      await cache.set('user:7', 'secret\u001b', { tags: ['team:1 ', 'a\nb'] });
      await cache.set('stale', 1, { staleIfError: '1h' });
      await cache.expire('stale');
      await cache.getOrLoad('page', () => cache.getOrLoad('theme', () => 1));
      await ask(port, 'SET', 'shop:plain', 'text');
    }
    const run = async (...args: string[]): Promise<string> => {
      const { code, stdout, stderr } = await nuthatch([
        'explain',
        ...servers.flatMap(({ port }) => ['-u', urlOf(port)]),
        ...args,
      ]);
      assert.deepEqual([code, stderr], [0, '']);
      return stdout;
    };
    const assertOnBoth = (text: string, pattern: RegExp) =>
      assert.equal(text.match(pattern)?.length, 2, text);

    const text = await run('--prefix', 'shop:', 'user:7');
    assertOnBoth(
      text,
      /Key +shop:user:7\nServer +.*:\d+\nState +fresh for another [\d.]+ min\nAge +at most .*\nSize +11 B\nTags +'a\\nb'\n +'team:1 '\n/g,
    );
    assert.doesNotMatch(text, /secret/);
    assertOnBoth(
      await run('--no-prefix', '--key', 'shop:user:7', '--value'),
      /'team:1 +\(with the prefix 'shop:'\)'\nValue .*secret\\u001b\n/g,
    );
    assertOnBoth(
      await run('--prefix', 'shop:', 'stale'),
      /stale for .*\nAge +unknown\n.*\nTags +unknown, because servers/g,
    );
    assertOnBoth(await run('--prefix', 'shop:', 'page'), /Tags +none\nBuilt from +'theme'\n/g);
    const [{ server, ...plain }] = JSON.parse(await run('--prefix', 'shop:', 'plain', '--json')).entries;
    assert.deepEqual(plain, { name: 'shop:plain', state: 'fresh', bytes: 4, tags: [] });

    assert.match(
      await run('--prefix', 'shop-', 'user:7'),
      /Nothing is stored under 'shop-user:7'.*\nThe server has 'shop:user:7'\./,
    );
    assert.match(await run('--prefix', 'shop:', 'shop:user:7'), /If you meant 'user:7'/);
  },
);

test('nuthatch explain refuses an incomplete command line, and reports an unreachable server', async () => {
  const incomplete = await nuthatch(['explain']);
  assert.equal(incomplete.code, 64);
  assert.match(incomplete.stderr, /Pass the prefix option.*Pass one key/s);
  const url = `redis://app:secret@127.0.0.1:${await freePort()}`;
  const { code, stderr } = await nuthatch(['explain', '--no-prefix', 'k', '-u', url, '--timeout', '1s']);
  assert.equal(code, 69);
  assert.match(stderr, /^The key could not be read\..*ECONNREFUSED/s);
  assert.doesNotMatch(stderr, /secret/);
});
