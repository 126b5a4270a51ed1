/** Tests the counters in `stats()`, and its list of unreachable servers. */
import assert from 'node:assert/strict';
import { test } from 'vitest';
import type { EngineListener } from '../../engines/drivers/engine.js';
import { MemoryDriver } from '../../engines/drivers/memory/memory-driver.js';
import { ClientError } from '../../engines/errors/errors.js';
import { fixedSource } from '../../engines/routing/engine-source.js';
import { Cache } from '../cache.js';
import { CacheCore } from '../cache-core.js';
import { CacheWorld, read } from '../cache-world.testkit.js';
import { resolveBehavior } from '../options/cache-options.js';

test('get counts hits, stale hits and misses', async () => {
  const world = new CacheWorld();
  const cache = world.cache({ jitter: 0, staleWhileRevalidate: 1_000 });
  const counts = (): number[] => {
    const { hits, staleHits, misses } = cache.stats();
    return [hits, staleHits, misses];
  };
  await read(world, cache.set('k', 1, { ttl: 2_000 }), 0);
  assert.equal(await read(world, cache.get('k'), 0), 1);
  assert.deepEqual(counts(), [1, 0, 0]);
  await world.pass(2_500);
  assert.equal(await read(world, cache.get('k'), 0), 1);
  assert.deepEqual(counts(), [1, 1, 0]);
  await world.pass(1_000);
  assert.equal(await read(world, cache.get('k'), 0), undefined);
  assert.deepEqual(counts(), [1, 1, 1]);
});

test('sharedErrors counts the reads that receive a loader error from another process', async () => {
  const world = new CacheWorld();
  const [one, other] = [world.cache({ errorTtl: '1s' }), world.cache({ errorTtl: '1s' })];
  const fails = (): never => {
    throw new Error('no database');
  };
  await assert.rejects(read(world, one.getOrLoad('k', fails), 0), { message: 'no database' });
  await assert.rejects(read(world, other.getOrLoad('k', fails), 0), { code: 'LOAD_FAILED' });
  const counts = [one, other].map((cache) => [cache.stats().loadErrors, cache.stats().sharedErrors]);
  assert.deepEqual(counts, [
    [1, 0],
    [0, 1],
  ]);
});

test('stats lists the servers that are unreachable', () => {
  const { memory, time } = new CacheWorld();
  const hosts: EngineListener[] = [];
  const core = new CacheCore(
    resolveBehavior({}, []),
    (host, options) => {
      hosts.push(host);
      return fixedSource(new MemoryDriver(memory, options, host));
    },
    time,
    1,
  );
  const cache = new Cache(core);
  cache.on('reachable', () => {});
  const problem = new ClientError('CONNECTION_LOST', 'gone');
  const reported = (error: ClientError | undefined, server?: string): readonly string[] => {
    hosts[0]?.onReachability(error, 0, server);
    return cache.stats().unreachable;
  };
  assert.deepEqual(cache.stats().unreachable, []);
  assert.deepEqual(reported(problem, 'a:1'), ['a:1']);
  assert.deepEqual(reported(problem, 'b:1'), ['a:1', 'b:1']);
  assert.deepEqual(reported(undefined, 'a:1'), ['b:1']);
  assert.deepEqual(reported(undefined, 'b:1'), []);
  assert.deepEqual(reported(problem), [core.source.engine.description]);
});
