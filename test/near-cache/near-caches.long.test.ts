/** Near caches over real servers: lost and delayed invalidations, and the limit of their size. */
import assert from 'node:assert/strict';
import type { Socket } from 'node:net';
import { afterAll, beforeAll, describe, test } from 'vitest';
import { type Cache, createCache } from '#layers/client';
import { Connection } from '#src/engines/connection/connection.js';
import { eventually } from '../harness/eventually.js';
import { missing, missingRedis, startNuthatch, startRedis, type TestServer } from '../harness/servers.js';
import { skipFor } from '../harness/skip.js';
import { type Relay, TcpProxy } from '../harness/tcp-proxy.js';
import { isFullRun } from '../harness/test-size.js';

const KB = 1_024;

/** Holds back the output of the server, and then delivers it in a single write, as a network may. */
class HeldOutput {
  readonly #chunks = new Map<Socket, Buffer[]>();
  #isHolding = false;

  readonly relay: Relay = (client) => {
    const chunks: Buffer[] = [];
    this.#chunks.set(client, chunks);
    client.on('close', () => this.#chunks.delete(client));
    return { onServerData: (chunk) => (this.#isHolding ? chunks.push(chunk) : client.write(chunk)) };
  };

  get held(): string {
    return Buffer.concat([...this.#chunks.values()].flat()).toString('latin1');
  }

  hold(): void {
    this.#isHolding = true;
  }

  release(): void {
    this.#isHolding = false;
    for (const [client, chunks] of this.#chunks) client.write(Buffer.concat(chunks.splice(0)));
  }
}

for (const name of ['nuthatch', 'redis'] as const) {
  const skip = name === 'redis' && missingRedis();

  describe(`near caches over ${name}`, skipFor(skip), () => {
    let server: TestServer;
    let peer: Cache;
    let plain: Connection;

    beforeAll(async () => {
      server = (await (name === 'redis' ? startRedis() : startNuthatch())) as TestServer;
      peer = createCache({ url: `redis://127.0.0.1:${server.port}`, deadline: '10s' });
      plain = new Connection({ port: server.port, deadlineMs: 10_000 });
      await Promise.all([peer.ready(), plain.ready()]);
    });
    afterAll(async () => {
      peer?.close();
      plain?.close();
      await server?.stop();
    });

    /** A near cache whose entries neither expire nor are refreshed early. */
    const nearCache = (port: number, maxBytes = 8 * 1_024 * KB): Cache =>
      createCache({
        url: `redis://127.0.0.1:${port}`,
        near: { maxBytes, ttl: '1h' },
        ttl: '1h',
        deadline: '10s',
        earlyRefresh: false,
      });

    test('a value that was deleted while the connection was cut is not served afterwards', async () => {
      const proxy = await TcpProxy.start(server.port);
      const cache = nearCache(proxy.port);
      try {
        await cache.ready();
        assert.equal(await cache.getOrLoad('cut', () => 'old'), 'old');
        await eventually(() => cache.stats().near?.entries === 1, 'the value is in the near cache');
        assert.equal(await cache.getOrLoad('cut', () => 'no'), 'old');
        assert.equal(cache.stats().nearHits, 1);
        proxy.hang();
        await peer.delete('cut');
        const broken = new Promise((resolve) => cache.on('reachable', ({ problem }) => resolve(problem)));
        proxy.cut();
        assert.ok((await broken) instanceof Error);
        assert.equal(cache.stats().near?.entries, 0, 'a near cache without a connection is emptied');
        proxy.resume();
        await cache.ready();
        assert.equal(await cache.getOrLoad('cut', () => 'new'), 'new');
      } finally {
        cache.close();
        await proxy.stop();
      }
    });

    if (name === 'nuthatch')
      test('a value with a tag that another program has named is dropped with that tag', async (t) => {
        const cache = nearCache(server.port);
        t.onTestFinished(() => cache.close());
        await plain.call(['LEASE.FILL', 'foreign', '*', '1', 'TAGS', 1, 'team:1']);
        await eventually(
          async () => (await cache.get('foreign')) === 1 && cache.stats().nearHits > 0,
          'it is near',
        );
        await plain.call(['LEASE.DELTAG', 'team:1']);
        assert.equal(await cache.get('foreign'), undefined);
      });

    test('the server learns that a value in the near cache is in use', async (t) => {
      const cache = createCache({
        url: `redis://127.0.0.1:${server.port}`,
        near: { maxBytes: '1mb' },
        ttl: '1d',
      });
      t.onTestFinished(() => cache.close());
      await cache.ready();
      const idleSeconds = async (): Promise<number> => {
        await cache.getOrLoad('in use', () => 1);
        return Number(await plain.call(['OBJECT', 'IDLETIME', 'in use']));
      };
      await eventually(async () => (await idleSeconds()) >= 3, 'the key is idle on the server');
      await eventually(async () => (await idleSeconds()) < 3, 'the key is used on the server');
      // After this round trip, the cache has also received the replies to its earlier reads.
      await cache.has('another key');
      assert.equal(cache.stats().hits > 0, name === 'redis', 'only on Redis is the value read again');
    });

    test('if a reply and an invalidation behind it arrive together, the value is not kept', async () => {
      // Redis also reports the first write, and the key with which a new cache tests the server. A flush has null instead of keys.
      const replyThenInvalidation = /value before.*invalidate\r\n(_|\*1\r\n\$6\r\nsplice)/s;
      for (const change of [['FLUSHALL'], ['DEL', 'splice'], ['SET', 'splice', '"new"']]) {
        const output = new HeldOutput();
        const proxy = await TcpProxy.start(server.port, { relay: output.relay });
        const cache = nearCache(proxy.port);
        try {
          await cache.ready();
          await peer.set('splice', 'value before');
          output.hold();
          const reading = cache.getOrLoad('splice', () => 'no');
          await eventually(() => output.held.includes('value before'), 'the answer is on its way');
          await plain.call(change);
          await eventually(
            () => replyThenInvalidation.test(output.held),
            'the invalidation is behind the reply',
          );
          output.release();
          assert.equal(await reading, 'value before', 'the reply was sent before the change');
          assert.equal(cache.stats().near?.entries, 0);
          assert.equal(await cache.getOrLoad('splice', () => 'new'), 'new');
        } finally {
          cache.close();
          await proxy.stop();
        }
      }
    });

    test('SWAPDB, FLUSHALL and FLUSHDB empty the near cache', async () => {
      const cache = nearCache(server.port);
      try {
        await cache.ready();
        for (const change of [['SWAPDB', 0, 1], ['SWAPDB', 1, 0], ['FLUSHALL'], ['FLUSHDB']]) {
          await cache.getOrLoad('swapped', () => 'old');
          await eventually(() => cache.stats().near?.entries === 1, 'the value is in the near cache');
          await plain.call(change);
          await eventually(
            () => cache.stats().near?.entries === 0,
            `the near cache is empty after ${change[0]}`,
          );
        }
      } finally {
        cache.close();
      }
    });

    test('the possible staleness of near values is measured while others write', async () => {
      const cache = nearCache(server.port);
      const names = Array.from({ length: 50 }, (_, i) => `pushed:${i}`);
      try {
        await cache.ready();
        let [beats, before, sum] = [0, 0, 0];
        for (let round = 0; beats < 3; round++) {
          await Promise.all(names.map((key) => cache.getOrLoad(key, () => round)));
          await Promise.all(names.map((key, i) => (i % 3 === 0 ? peer.delete(key) : peer.set(key, round))));
          for (const key of names) if ((await cache.get(key)) !== undefined) sum++;
          const near = cache.stats().near;
          assert.ok(near !== undefined && near.largestStalenessMs >= 0);
          if (near.stalenessMs < before) beats++;
          before = near.stalenessMs;
        }
        assert.ok(sum > 0);
        const near = cache.stats().near;
        assert.ok(near !== undefined && near.largestStalenessMs > 0);
        assert.ok(near.invalidations > names.length);
      } finally {
        cache.close();
      }
    });

    test('the size of a near cache is limited in bytes, for any number and size of values', async () => {
      const cache = nearCache(server.port, 256 * KB);
      try {
        await cache.ready();
        for (let i = 0; i < 300; i++) {
          const text = 'x'.repeat(i % 10 === 0 ? 20 * KB : KB);
          await cache.getOrLoad(`bytes:${i}`, () => ({ text }));
          const near = cache.stats().near;
          assert.ok(near !== undefined && near.bytes <= 256 * KB, `the near cache has ${near?.bytes} bytes`);
        }
        const near = cache.stats().near;
        assert.ok(
          near !== undefined && near.entries > 20 && near.entries < 256,
          `the near cache has ${near?.entries} entries`,
        );
        assert.ok(near.evictions > 0);
      } finally {
        cache.close();
      }
    });
  });
}

/** Servers with little memory for values and for the tracking table. */
const small = {
  nuthatch: () => startNuthatch(['--max-memory', '4mb', '--tracking-table-max-bytes', '1mb']),
  redis: () => startRedis(['--maxmemory', '4mb', '--tracking-table-max-keys', '100']),
  valkey: () => startRedis(['--maxmemory', '4mb', '--tracking-table-max-keys', '100'], 'valkey-server'),
};
const missingOf = {
  nuthatch: () => undefined,
  redis: missingRedis,
  valkey: () => missing('valkey-server'),
} as const;

for (const name of ['nuthatch', 'redis', 'valkey'] as const) {
  // Valkey is tested only in the full run, and only where it is installed.
  if (name === 'valkey' && (!isFullRun || missingOf.valkey() !== false)) continue;

  describe(`near caches over a small ${name}`, skipFor(missingOf[name]()), () => {
    let server: TestServer;
    let cache: Cache;
    let peer: Cache;

    beforeAll(async () => {
      server = (await small[name]()) as TestServer;
      const url = `redis://127.0.0.1:${server.port}`;
      const lasting = { url, ttl: '1h', deadline: '10s', earlyRefresh: false } as const;
      cache = createCache({ ...lasting, near: { maxBytes: '64mb', ttl: '1h' } });
      peer = createCache(lasting);
      await Promise.all([cache.ready(), peer.ready()]);
    });
    afterAll(async () => {
      cache?.close();
      peer?.close();
      await server?.stop();
    });

    /** Deletes the keys by another process, and checks that no old value is served afterwards. */
    async function deletesAll(keys: readonly string[]): Promise<void> {
      await Promise.all(keys.map((key) => peer.delete(key)));
      await cache.peek('behind the pushes');
      const values = await Promise.all(keys.map((key) => cache.getOrLoad(key, () => 'new')));
      assert.equal(
        values.filter((value) => value !== 'new').length,
        0,
        'no old value is served after its delete',
      );
    }

    test("keys that a process's own writes evict from the server leave its near cache", async () => {
      const keys = Array.from({ length: 50 }, (_, i) => `evicted:${i}`);
      for (const key of keys) assert.equal(await cache.getOrLoad(key, () => 'old'), 'old');
      const text = 'x'.repeat(10 * KB);
      for (let i = 0; i < 1_500; i++) await cache.set(`filler:${i}`, text);
      const left = await Promise.all(keys.map((key) => peer.peek(key)));
      assert.ok(left.includes(undefined), 'some keys were evicted');
      await deletesAll(keys);
    });

    test("keys that a process's own reads push out of the tracking table leave its near cache", async () => {
      const keys = Array.from({ length: 3_000 }, (_, i) => `${'long'.repeat(100)}:${i}`);
      for (const key of keys) await cache.getOrLoad(key, () => 'old');
      await deletesAll(keys);
    });
  });
}
