/** The options of an application's client, in all the forms in which its library accepts them. */
import assert from 'node:assert/strict';
import { Cluster, Redis } from 'ioredis';
import { createClient } from 'redis';
import { afterAll, beforeAll, describe, test } from 'vitest';
import { createCache, type ExistingClient } from '#layers/client';
import { missingRedis, startRedis, type TestServer } from '../harness/servers.js';
import { skipFor } from '../harness/skip.js';

test('createCache refuses a client with which it cannot work, and names the option', () => {
  const lazy = { lazyConnect: true };
  const refused: [client: unknown, problem: RegExp][] = [
    [new Cluster([], { ...lazy, redisOptions: { stringNumbers: true } }), /redisOptions\.stringNumbers/],
    [new Redis('redis://127.0.0.1?stringNumbers=true', lazy), /the option stringNumbers/],
    [new Redis('redis://127.0.0.1?role=slave', lazy), /the option role/],
    // GLIDE keeps its options in `config`.
    [{ customCommand() {}, close() {}, config: { readOnly: true } }, /the option readOnly/],
    [Promise.resolve(createClient()), /is a promise\. Await it/],
  ];
  for (const [client, message] of refused) {
    assert.throws(() => createCache({ redis: client as ExistingClient }), { code: 'OPTIONS', message });
  }
});

describe('clients with unusual options', skipFor(missingRedis()), () => {
  const patient = { deadline: '30s', invalidationDeadline: '30s' } as const;
  let server: TestServer;
  beforeAll(async () => {
    server = (await startRedis()) as TestServer;
  });
  afterAll(() => server?.stop());

  for (const first of ['ready', 'peek'] as const) {
    test(`a lazy ioredis client without an offline queue connects at the first ${first}()`, async (t) => {
      const redis = new Redis({ port: server.port, lazyConnect: true, enableOfflineQueue: false });
      const cache = createCache({ redis, prefix: `${first}:`, ...patient });
      t.onTestFinished(() => cache.close().then(() => redis.disconnect()));
      await new Promise(setImmediate);
      assert.equal(redis.status, 'wait', 'the application can still call connect() itself');
      if (first === 'ready') await cache.ready();
      else assert.equal(await cache.peek('a'), undefined);
      assert.equal(redis.options.enableOfflineQueue, false);
      await cache.set('a', 1);
      assert.equal(await cache.get('a'), 1);
    });
  }

  test('a node-redis client with the command option asap keeps the order of writes', async (t) => {
    const redis = await createClient({
      socket: { port: server.port },
      commandOptions: { asap: true },
    }).connect();
    const cache = createCache({ redis, prefix: 'asap:', ...patient });
    t.onTestFinished(() => cache.close().then(() => redis.destroy()));
    // The first round loads the scripts.
    for (let round = 0; round < 2; round++) await Promise.all([cache.set('a', 1), cache.delete('a')]);
    assert.equal(await cache.get('a'), undefined);
  });
});
