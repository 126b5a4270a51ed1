/**
 * A model of a cache on servers that lose writes. Each round fills the cache, begins to lose writes, changes rows and invalidates
 * them in ways that are drawn at random, and then restarts or fails over. After that, every cache must read the present rows, with
 * one query for each, and still have what `set` has stored.
 */
import assert from 'node:assert/strict';
import type { TestContext } from 'vitest';
import { Random } from '#layers/base';
import { type Cache, type CacheOptions, createCache } from '#layers/client';
import { historyMutants } from '#src/engines/drivers/redis/history-mutants.testkit.js';
import { ioredisLibrary, nodeRedisLibrary } from '../conformance/existing-clients.js';
import { eventually, succeeds } from '../harness/eventually.js';

const ROWS = 40;
/** With this many keys, each shard has one. */
const PROBES = Array.from({ length: 12 }, (_, i) => `probe:${i}`);
export const PATIENT = { deadline: '10s', invalidationDeadline: '1m', lease: '1m', ttl: '1h' } as const;

export interface LosingServers {
  /** The writes from now on will be lost. */
  beginLoss(): Promise<unknown>;
  /** Restarts a server or fails over. */
  changeHistory(): Promise<unknown>;
}

export type Open = (prefix: string) => Promise<Cache>;

/** Returns a function that opens caches, which are closed after the test. */
export function opener(t: TestContext, options: CacheOptions, create = createCache): Open {
  return async (prefix) => {
    const cache = create({ ...PATIENT, prefix, ...options });
    t.onTestFinished(() => cache.close());
    await connected(cache);
    return cache;
  };
}

/** Returns one way to open a cache for each of the application's clients. */
export async function clientOpeners(t: TestContext, kind: 'one' | 'cluster', port: number): Promise<Open[]> {
  const clients = await Promise.all(
    [ioredisLibrary(), nodeRedisLibrary()].map((library) => library[kind](port)),
  );
  t.onTestFinished(() => {
    for (const { end } of clients) end();
  });
  return clients.map(({ client }) => opener(t, { redis: client }));
}

/** Resolves once the cache can write to all of its servers. */
export async function connected(cache: Cache): Promise<void> {
  const write = () => succeeds(Promise.all(PROBES.map((key) => cache.increment(key))));
  await eventually(write, 'the cache is connected', { intervalMs: 20 });
}

function isViolation(error: unknown): boolean {
  return error instanceof assert.AssertionError && !error.message.startsWith('Timed out');
}

/** Asserts that a check passes, and that it fails with each of the mutants. */
export async function killsMutants(
  names: readonly (keyof typeof historyMutants)[],
  check: (prefix: string) => Promise<void>,
): Promise<void> {
  await check('right:');
  for (const name of names) {
    const mutant = historyMutants[name]();
    try {
      await assert.rejects(check(`${name}:`), isViolation, `The mutant ${name} has survived.`);
    } finally {
      mutant.mockRestore();
    }
  }
}

export async function runHistoryModel(
  servers: LosingServers,
  opens: readonly Open[],
  prefix: string,
  rounds: number,
): Promise<void> {
  const seed = Number(process.env['MODEL_SEED'] ?? 1);
  const random = new Random(seed);
  const pick = <T>(items: readonly T[]): T => items[random.uint32() % items.length];
  const caches = await Promise.all(opens.map((open) => open(prefix)));
  const rows = new Array<number>(ROWS).fill(0);
  let queries = 0;
  const read = (cache: Cache, id: number): Promise<number> => {
    const query = (): number => {
      queries++;
      return rows[id];
    };
    return cache.getOrLoad(`row:${id}`, query, { tags: id % 2 === 0 ? [`row:${id}`] : [] });
  };
  const invalidations = (cache: Cache, id: number): (() => Promise<unknown>)[] =>
    id % 2 === 0
      ? [() => cache.deleteByTag(`row:${id}`), () => cache.expireByTag(`row:${id}`)]
      : [
          () => cache.delete(`row:${id}`),
          () => cache.expire(`row:${id}`),
          () => cache.writeThrough(`row:${id}`, () => rows[id]),
        ];
  const settle = () => Promise.all(caches.map((cache) => cache.settled()));

  for (let round = 0; round < rounds; round++) {
    const where = `in round ${round} with the seed ${seed}`;
    for (const id of rows.keys()) {
      await read(pick(caches), id);
      await pick(caches).set(`session:${round}:${id}`, id, { tags: [`session:${id}`] });
    }
    await pick(caches).increment(`count:${round}`);
    await settle();
    await servers.beginLoss();
    for (const id of rows.keys()) {
      rows[id]++;
      await pick(invalidations(pick(caches), id))();
    }
    await settle();
    await servers.changeHistory();
    caches.push(await pick(opens)(prefix));
    await Promise.all(caches.map(connected));

    for (const id of rows.keys()) {
      const [value, cache] = [await pick(caches).get(`row:${id}`), pick(caches)];
      assert.ok(value === undefined || value === rows[id], `get has brought back row ${id} ${where}.`);
      assert.equal(await read(cache, id), rows[id], `Row ${id} is back ${where}.`);
      const session = `session:${round}:${id}`;
      const seen: unknown[] = [];
      const stop = cache.on('cacheError', ({ error }) => seen.push(error));
      const found = await cache.getOrLoad(session, () => 'lost', {
        onOutcome: (outcome) => seen.push(outcome),
      });
      stop();
      assert.equal(found, id, `Session ${id} is lost in cache ${caches.indexOf(cache)} ${where}: ${seen}`);
    }
    assert.equal(await pick(caches).increment(`count:${round}`), 2);
    await settle();
    // A load that has met the change of history may not have been stored.
    for (const id of rows.keys()) await read(caches[0], id);
    await settle();
    queries = 0;
    for (const cache of caches)
      assert.deepEqual(await Promise.all(rows.map((_, id) => read(cache, id))), rows);
    assert.equal(queries, 0, `The cache does not refill ${where}.`);
  }
}
