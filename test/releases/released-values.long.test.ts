/** During a deployment, the released library and this one share values. Each reads a value rightly, or treats it as missing. */
import assert from 'node:assert/strict';
import { test } from 'vitest';
import { createCache, jsonSerializer, type structuredSerializer } from '#layers/client';
import { buildRelease, missingRelease } from '../harness/releases.js';
import { missingRedis, startNuthatch, startRedis, type TestServer } from '../harness/servers.js';
import { skipFor } from '../harness/skip.js';

const RELEASE = 'e1778740';

class Member {
  readonly since = new Date(7);
}

const plain = { id: 7, names: ['Ada'] };
const typed = { at: new Date(7), roles: new Set(['admin']), file: Buffer.from('a'), none: undefined };

for (const [name, start] of Object.entries({ 'a node': startNuthatch, Redis: startRedis }))
  test(
    `no version misreads a value of the other on ${name}`,
    skipFor(missingRelease(RELEASE) || missingRedis()),
    async (t) => {
      const release = await buildRelease(RELEASE);
      const { structuredSerializer: serializer } = await release.load<{
        structuredSerializer: typeof structuredSerializer;
      }>('client/index.js');
      const server = (await start()) as TestServer;
      const options = { url: `redis://127.0.0.1:${server.port}`, deadline: '10s' } as const;
      const caches = [
        createCache(options),
        createCache({ ...options, serializer: jsonSerializer }),
        release.createCache(options),
        release.createCache({ ...options, serializer }),
      ];
      t.onTestFinished(() => Promise.all(caches.map((cache) => cache.close())).then(() => server.stop()));
      const [current, currentJson, released, releasedStructured] = caches;
      const readByAll = () => Promise.all(caches.map((cache) => cache.get('k')));
      const asJson = JSON.parse(JSON.stringify(typed));

      for (const cache of caches) {
        await cache.set('k', plain);
        assert.deepEqual(await readByAll(), [plain, plain, plain, plain]);
      }
      for (const cache of [released, currentJson]) {
        await cache.set('k', typed);
        assert.deepEqual(await readByAll(), [asJson, asJson, asJson, asJson]);
      }
      for (const cache of [current, releasedStructured]) {
        await cache.set('k', typed);
        assert.deepEqual(await readByAll(), [typed, undefined, undefined, typed]);
      }
      for (const value of [new Member(), Object.create(null)]) {
        await current.set('k', value);
        assert.deepEqual(await readByAll(), [value, undefined, undefined, undefined]);
        assert.equal(await released.getOrLoad('k', () => 'reloaded'), 'reloaded');
        await released.settled();
      }
    },
  );
