/** The reads and fills of one event loop iteration share a write to each server, although each is made in a tick of its own. */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { Socket } from 'node:net';
import { promisify } from 'node:util';
import { test, vi } from 'vitest';
import { createCache } from '#layers/client';
import { missingRedis } from '../harness/servers.js';
import { skipFor } from '../harness/skip.js';
import { clusterEngine, type ModelEngine, nodeEngine, redisEngine } from '../model/engines.js';

const KEYS = Array.from({ length: 40 }, (_, n) => `key:${n}`);

for (const [name, start, servers, skip] of [
  ['a node', nodeEngine, 1, false],
  ['two independent nodes', () => nodeEngine(2), 2, false],
  ['a cluster', clusterEngine, 3, false],
  ['Redis', redisEngine, 1, missingRedis()],
  ['a Redis Cluster', () => redisEngine({ isCluster: true }), 3, missingRedis()],
] as const) {
  test(`the reads of one iteration share a write on ${name}`, skipFor(skip), async (t) => {
    const engine = await start();
    const cache = createCache({
      ...engine.storage(1, false).options,
      deadline: '10s',
      ttl: '1h',
      near: false,
    });
    t.onTestFinished(() => cache.close().then(() => engine.stop()));
    await cache.ready();
    for (const tags of [[], ['t']]) {
      await cache.setMany(new Map(KEYS.map((key) => [key, key])), { tags });
      await cache.getMany(KEYS);
      for (const read of [
        (key: string) => cache.get(key),
        (key: string) => cache.getOrLoad(key, () => 'loaded'),
      ]) {
        let writes = 0;
        const { write } = Socket.prototype;
        const mock = vi.spyOn(Socket.prototype, 'write').mockImplementation(function (this: Socket, ...args) {
          if (/GET\r\n\$\d+\r\nkey:/.test(Buffer.from(args[0]).toString())) writes++;
          return write.apply(this, args);
        });
        const values = KEYS.map((key) => new Promise((done) => setImmediate(() => done(read(key)))));
        assert.deepEqual(await Promise.all(values), KEYS);
        mock.mockRestore();
        // The first 2 KB are written at once.
        assert.ok(writes >= servers && writes <= 2 * servers, `${writes} writes with ${tags.length} tags`);
      }
    }
  });

  test(
    `the fills of one iteration share a write on ${name}, before any caller gets its value`,
    skipFor(skip),
    async (t) => {
      const engine = await start();
      const cache = createCache({ ...engine.storage(1, false).options, deadline: '10s', ttl: '1h' });
      t.onTestFinished(() => cache.close().then(() => engine.stop()));
      await cache.ready();
      const written: string[] = [];
      const { write } = Socket.prototype;
      vi.spyOn(Socket.prototype, 'write').mockImplementation(function (this: Socket, ...args) {
        const text = Buffer.from(args[0]).toString();
        if (text.includes('"value of ')) written.push(text);
        return write.apply(this, args);
      });
      const keys = KEYS.slice(0, 10);
      const queries: (() => void)[] = [];
      const query = (value: string): Promise<string> =>
        new Promise((resolve) => {
          if (queries.push(() => resolve(value)) === keys.length)
            for (const end of queries) setImmediate(end);
        });
      const read = async (key: string): Promise<void> => {
        const value = await cache.getOrLoad(key, () => query(`value of ${key}`.padEnd(1_000)));
        assert.ok(written.join().includes(`"${value}"`), `the fill of ${key} has been written`);
      };
      await Promise.all(keys.map(read));
      assert.ok(written.length <= servers, `${written.length} writes`);
    },
  );
}

test('deadlines start with the write, even if another request blocks the event loop before it', async (t) => {
  const engine = await nodeEngine();
  const cache = createCache({ ...engine.storage(1, false).options, deadline: '500ms', ttl: '1h' });
  t.onTestFinished(() => cache.close().then(() => engine.stop()));
  await cache.ready();
  await cache.setMany({ kept: 1, deleted: 1 });
  const requests: (() => unknown)[] = [
    () => cache.get('kept'),
    () => cache.delete('deleted'),
    () => cache.getOrLoad('deleted', () => 2),
    () => void Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 600),
  ];
  const results = requests.map((request) => new Promise((done) => setImmediate(() => done(request()))));
  assert.deepEqual(await Promise.all(results), [1, true, 2, undefined]);
  assert.equal(cache.stats().around, 0, 'no read has bypassed the cache');
});

/** Runs the body of an ES module, which can call `open()` to get a cache that is ready. */
async function runScript(engine: ModelEngine, body: string): Promise<void> {
  const library = JSON.stringify(import.meta.resolve('#layers/client'));
  const options = JSON.stringify({ ...engine.storage(1, false).options, deadline: '10s' });
  const open = `async function open() {
    const cache = (await import(${library})).createCache(${options});
    await cache.ready();
    return cache;
  }`;
  const args = ['--no-warnings', '--input-type=module', '--eval', `${open}\n${body}`];
  await promisify(execFile)(process.execPath, args, { timeout: 60_000 });
}

test('a closed cache leaves no listener on the process', async (t) => {
  const engine = await nodeEngine();
  t.onTestFinished(() => engine.stop());
  await runScript(
    engine,
    `const before = process.listenerCount('exit');
    const cache = await open();
    await cache.deleteByTag('t');
    await cache.close();
    process.exit(process.listenerCount('exit') - before);`,
  );
});

test('reads finish if the mock timers of node:test were enabled before the import', async (t) => {
  const engine = await nodeEngine();
  t.onTestFinished(() => engine.stop());
  // The timer keeps the process alive, as a test runner would.
  const mocking = "setTimeout(() => {}, 30_000); (await import('node:test')).mock.timers.enable();";
  await runScript(engine, `${mocking} await (await open()).get('k'); process.exit(0);`);
});
