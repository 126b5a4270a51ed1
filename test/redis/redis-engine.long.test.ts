/** Engines over Redis and Valkey: flushed scripts, and changes by other programs. */
import assert from 'node:assert/strict';
import { afterAll, beforeAll, describe, test } from 'vitest';
import { createCache, ReplyFailure } from '#layers/client';
import {
  ioredisClients,
  nodeRedisClients,
  ownConnections,
  startRedisWorld,
} from '../conformance/redis-world.js';
import { type EngineWorld, failsWith, Stage } from '../conformance/world.js';
import { missingRedis, startRedis } from '../harness/servers.js';
import { skipFor } from '../harness/skip.js';

const skip = missingRedis();
const traits = { freesOnClose: false, readsPlainly: false, tracks: false };

const ways = {
  'our own connections': ownConnections,
  ioredis: ioredisClients,
  'node-redis, RESP3': () => nodeRedisClients(3),
  'node-redis, RESP2': () => nodeRedisClients(2),
};

for (const [name, way] of Object.entries(ways)) {
  describe(`Redis over ${name}`, skipFor(skip), () => {
    let world: EngineWorld;
    beforeAll(async () => {
      world = await startRedisWorld('redis-server', way());
    });
    afterAll(async () => {
      await world?.stop();
    });

    async function staged(body: (stage: Stage) => Promise<void>): Promise<void> {
      const stage = new Stage(world, traits);
      try {
        await body(stage);
      } finally {
        stage.end();
      }
    }
    const plain = async (...words: string[]): Promise<unknown> => world.plain?.(...words);

    test('scripts may be flushed between any two calls', async () => {
      await staged(async (stage) => {
        const [a, b] = await stage.clients(2);
        const key = stage.key();
        const flush = () => plain('SCRIPT', 'FLUSH');
        await flush();
        const token = await a.lease(key);
        await flush();
        assert.equal((await b.read(key)).status, 'wait');
        await flush();
        assert.equal(await a.renew(key, token), true);
        await flush();
        assert.equal(await a.fill(key, token, 'v'), true);
        await b.hears('woken', key);
        await flush();
        assert.equal(await b.markStale(key), true);
        await flush();
        const { token: refresh } = await a.read(key);
        await flush();
        await a.fail(key, String(refresh), 'why', 60_000);
        await flush();
        assert.equal((await b.read(key)).error, 'why');
        await flush();
        await b.put(key, 'w');
        await flush();
        const write = await b.beginWrite(key);
        await flush();
        assert.equal(await b.fill(key, String(write), 'x'), true);
        await flush();
        assert.equal(await a.remove(key), true);
        await a.put(key, 'y');
        await flush();
        assert.equal(await a.clear(key), 1);
      });
    });

    test('if the scripts are flushed, many calls at once are all answered', async () => {
      await staged(async (stage) => {
        const clients = await stage.clients(4);
        const keys = Array.from({ length: 100 }, (_, i) => stage.key(`${i}`));
        await plain('SCRIPT', 'FLUSH');
        const answers = await Promise.all(
          keys.flatMap((key) => clients.map(async (client) => ({ key, ...(await client.read(key)) }))),
        );
        for (const key of keys) {
          const of = answers.filter((answer) => answer.key === key).map(({ status }) => status);
          assert.deepEqual(of.sort(), ['load', 'wait', 'wait', 'wait']);
        }
      });
    });

    test('a waiting process is notified when another client changes the key in any way', async () => {
      await staged(async (stage) => {
        const [a, b] = await stage.clients(2);
        const doings = [
          ['DEL', 'KEY'],
          ['SET', 'KEY', '1'],
          ['RENAME', 'KEY', 'elsewhere'],
          ['PEXPIRE', 'KEY', '-1'],
          ['FLUSHALL'],
        ];
        for (const doing of doings) {
          for (const isRefresh of [false, true]) {
            const key = stage.key(`${doing[0]} ${isRefresh}`);
            if (isRefresh) {
              await a.put(key, 'old');
              await a.markStale(key);
            }
            await a.lease(key);
            assert.equal((await b.read(key)).status, isRefresh ? 'stale' : 'wait');
            await plain(...doing.map((word) => (word === 'KEY' ? key : word)));
            await b.hears('woken', key);
          }
        }
      });
    });

    test('if a lease could not be given back because the connection was lost, the next connection does so', async () => {
      await staged(async (stage) => {
        const [a, b] = await stage.clients(2);
        const key = stage.key();
        const token = await a.lease(key);
        world.network?.hang();
        world.network?.cut();
        await a.hears('unreachable');
        await assert.rejects(a.fail(key, token, '', 0), failsWith(['NOT_CONNECTED'], true));
        world.network?.resume();
        // Without this, the lease would last for 30 s.
        const endMs = performance.now() + 25_000;
        for (let status = ''; status !== 'load'; await new Promise(setImmediate)) {
          assert.ok(performance.now() < endMs, 'the lease is free');
          status = await b.read(key).then(
            (answer) => answer.status,
            () => 'not connected yet',
          );
        }
      });
    });

    test('a key of another type is reported as an error of the server', async () => {
      await staged(async (stage) => {
        const a = await stage.client();
        const key = stage.key();
        await plain('RPUSH', key, 'x');
        await assert.rejects(a.read(key), (error: unknown) => {
          assert.ok(error instanceof ReplyFailure);
          assert.deepEqual([error.replyCode, error.retryable], ['WRONGTYPE', false]);
          return true;
        });
        await a.put(key, 1);
        assert.equal(await a.hit(key), 1);
      });
    });
  });
}

test(
  'when a cache is closed during a load, another process can load the key at once',
  skipFor(skip),
  async () => {
    const server = await startRedis();
    const url = `redis://127.0.0.1:${server?.port}`;
    const leaseMs = 60_000;
    const [a, b] = [0, 1].map(() =>
      createCache({ url, lease: leaseMs, waitTimeout: '1h', hardTimeout: '1h' }),
    );
    let end = (_: string): void => {};
    try {
      await Promise.all([a.ready(), b.ready()]);
      await new Promise<void>((begun) => {
        void a.getOrLoad('k', () => {
          begun();
          return new Promise<string>((resolve) => {
            end = resolve;
          });
        });
      });
      a.close();
      const closedMs = performance.now();
      assert.equal(await b.getOrLoad('k', () => 'b'), 'b');
      assert.ok(
        performance.now() - closedMs < leaseMs / 2,
        'the load began long before the lease would have expired',
      );
    } finally {
      end('a');
      b.close();
      await server?.stop();
    }
  },
);
