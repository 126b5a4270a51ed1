/** Tests keys that are invalidated more often than they can be loaded. */
import assert from 'node:assert/strict';
import { test } from 'vitest';
import { ClientError } from '../../engines/errors/errors.js';
import type { Cache } from '../cache.js';
import { CacheWorld, Database, read } from '../cache-world.testkit.js';
import { MANY_REFUSALS } from './contended-keys.pure.js';

const LOAD_MS = 300;
const OPTIONS = { tags: ['table'] };

/** Reads the key every 40 ms while its row changes every 120 ms, and returns how long each read took. */
async function readWhileChanging(
  world: CacheWorld,
  caches: readonly Cache[],
  database: Database,
  reads: number,
): Promise<number[]> {
  const durations: Promise<number>[] = [];
  for (let at = 0; at < reads; at++) {
    if (at % 3 === 0) {
      database.value++;
      await caches[0].deleteByTag('table');
    }
    const [startMs, current] = [world.time.now(), database.value];
    const reading = caches[at % caches.length].getOrLoad('count', database.load, OPTIONS);
    durations.push(reading.then((value) => (value >= current ? world.time.now() - startMs : Number.NaN)));
    await world.pass(40);
  }
  await world.pass(5_000);
  return Promise.all(durations);
}

test('a key that is never stored causes one warning, unless an outage is the reason', async (t) => {
  const warnings: string[] = [];
  const listener = ({ code, message }: Error & { code?: string }): void =>
    void (code === 'NUTHATCH_NEVER_STORED' && warnings.push(message));
  process.on('warning', listener);
  t.onTestFinished(() => {
    process.off('warning', listener);
  });
  const world = new CacheWorld();
  const [cache, database] = [world.cache(), new Database(world, LOAD_MS)];
  cache.on('cacheError', () => {});
  const loadDuringOutage = (): number => {
    world.failure = new ClientError('NODE_DOWN', 'The node accepts no writes.');
    return 1;
  };
  for (let loads = 0; loads < 2 * MANY_REFUSALS; loads++) {
    await read(world, cache.getOrLoad('other', loadDuringOutage));
    world.failure = undefined;
    await world.pass(10_000);
  }
  await readWhileChanging(world, [cache], database, 100);
  await new Promise(setImmediate);
  assert.deepEqual(warnings, [], 'four seconds of changes are no reason to warn');
  await readWhileChanging(world, [cache], database, 200);
  await new Promise(setImmediate);
  assert.equal(warnings.length, 1);
  assert.match(warnings[0], /^The value of 'count' is never stored/);
});

test('once a key is known to be contended, a read takes at most two loads, and is never stale', async () => {
  const world = new CacheWorld();
  const caches = [1, 2, 3, 4].map(() => world.cache());
  const database = new Database(world, LOAD_MS);
  const durations = await readWhileChanging(world, caches, database, 120);
  assert.ok(!durations.some(Number.isNaN), 'no read is stale');
  assert.ok(Math.max(...durations.slice(25)) <= 2 * LOAD_MS, `The reads took ${durations} ms.`);
  assert.ok(database.mostRunning <= caches.length);
});

test('after a value has been stored, the processes share one load again', async () => {
  const world = new CacheWorld();
  const caches = [1, 2, 3, 4].map(() => world.cache());
  const database = new Database(world, LOAD_MS);
  const readAll = () => Promise.all(caches.map((cache) => cache.getOrLoad('count', database.load, OPTIONS)));
  await readWhileChanging(world, caches, database, 100);
  await read(world, readAll());
  await caches[0].deleteByTag('table');
  const before = database.queries;
  const reading = readAll();
  for (let changes = 0; changes < 2; changes++) {
    await world.pass(LOAD_MS / 2);
    await caches[0].deleteByTag('table');
    await world.pass(LOAD_MS / 2);
  }
  await read(world, reading);
  assert.equal(database.queries - before, 3, 'two refused loads are not yet a contention');
});
