/** Over real servers: values of another serializer count as missing, and values that others SET are read as text. */
import assert from 'node:assert/strict';
import { afterAll, beforeAll, describe, test } from 'vitest';
import { type Cache, type CacheBehavior, createCache, type Serializer } from '#layers/client';
import { Connection } from '#src/engines/connection/connection.js';
import { utf8Text } from '#src/engines/connection/string-decoders.js';
import { missingRedis, startNuthatch, startRedis, type TestServer } from '../harness/servers.js';
import { skipFor } from '../harness/skip.js';

/** JSON with a required mark before it. */
const marked: Serializer = {
  name: 'marked',
  reads: 'text',
  encode: (value) => `#${JSON.stringify(value)}`,
  decode: (text) => {
    if (!String(text).startsWith('#')) throw new SyntaxError('the mark is missing');
    return JSON.parse(String(text).slice(1));
  },
};

for (const name of ['nuthatch', 'redis'] as const) {
  const skip = name === 'redis' && missingRedis();

  describe(`values of other programs, over ${name}`, skipFor(skip), () => {
    let server: TestServer;
    let plain: Connection;
    const caches: Cache[] = [];

    beforeAll(async () => {
      server = (await (name === 'redis' ? startRedis() : startNuthatch())) as TestServer;
      plain = new Connection({ port: server.port, deadlineMs: 10_000 });
      await plain.ready();
    });
    afterAll(async () => {
      for (const cache of caches) cache.close();
      plain?.close();
      await server?.stop();
    });

    async function cacheWith(behavior: CacheBehavior): Promise<Cache> {
      const url = `redis://127.0.0.1:${server.port}`;
      const cache = createCache({ url, ttl: '1h', earlyRefresh: false, deadline: '10s', ...behavior });
      caches.push(cache);
      await cache.ready();
      return cache;
    }

    for (const copy of [undefined, false, true]) {
      const near = copy === undefined ? false : ({ maxBytes: '1mb', copy } as const);
      const title = copy === undefined ? 'no near cache' : `a near cache, copy: ${copy}`;

      test(`values in another format are loaded again, once for all processes, with ${title}`, async () => {
        const old = await cacheWith({});
        const fleet = await Promise.all([1, 2, 3].map(() => cacheWith({ serializer: marked, near })));
        const errors: unknown[] = [];
        for (const cache of fleet)
          cache.on('cacheError', ({ error }) => errors.push((error as { code?: string }).code));
        for (const store of ['set', 'getOrLoad', 'writeThrough'] as const) {
          if (store === 'set') await old.set(store, { by: store });
          else if (store === 'getOrLoad') await old.getOrLoad(store, () => ({ by: store }));
          else await old.writeThrough(store, () => ({ by: store }));
          assert.deepEqual(await old.get(store), { by: store }, 'the value is stored');
          assert.equal(await fleet[0]?.get(store), undefined);
          assert.equal(await fleet[1]?.peek(store), undefined);
          let loads = 0;
          const load = async (): Promise<object> => {
            loads++;
            await new Promise((resolve) => setImmediate(resolve));
            return { loaded: store };
          };
          const answers = await Promise.all(fleet.map((cache) => cache.getOrLoad(store, load)));
          assert.deepEqual(answers, Array(3).fill({ loaded: store }));
          assert.equal(loads, 1);
          for (const cache of fleet) assert.deepEqual(await cache.get(store), { loaded: store });
        }
        assert.ok(errors.length >= 9 && errors.every((code) => code === 'VALUE'), errors.join(' '));
      });

      test(`a value that another program has SET is read as text, fresh and stale, with ${title}`, async () => {
        const cache = await cacheWith({ serializer: marked, near, staleWhileRevalidate: '1h' });
        cache.on('cacheError', ({ error }) => assert.fail(error));
        await plain.call(['SET', 'text', 'hello'], { decode: utf8Text });
        assert.equal(await cache.getOrLoad('text', () => 'no'), 'hello');
        assert.equal(await cache.get('text'), 'hello');
        assert.equal(await cache.expire('text'), true);
        assert.equal(await cache.get('text'), 'hello');
        assert.equal((await cache.peek('text'))?.state, 'stale');
        await plain.call(['SET', 'text', 'bye'], { decode: utf8Text });
        assert.equal((await cache.peek('text'))?.value, 'bye');
        await cache.delete('text');
      });
    }
  });
}
