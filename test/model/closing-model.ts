/**
 * The model test of `close`. A cache invalidates a value in an outage, at home or in another region, and is closed some time
 * later. It checks these properties:
 *
 * 1. If the outage ends while `close` may wait, the value is gone when `close` resolves.
 * 2. Otherwise, the loss is reported.
 * 3. `close` takes at most twice `invalidationDeadline`.
 */
import assert from 'node:assert/strict';
import { type Cache, ClientError } from '#layers/client';
import { createCacheManager, createKeyvStore } from '#src/adapters/keyv/index.js';
import { CacheWorld, read, watch } from '#src/client/cache-world.testkit.js';

const DEADLINE_MS = 3_000;
const [KEY, TAG] = ['user:7', 'users'];

/** Each one removes the value that `storeValue` has stored. */
export const invalidations: Record<string, (cache: Cache) => Promise<unknown>> = {
  delete: (cache) => cache.delete(KEY),
  allowPending: (cache) => cache.delete(KEY, { allowPending: true }),
  expire: (cache) => cache.expire(KEY),
  deleteMany: (cache) => cache.deleteMany([KEY, 'other']),
  deleteByTag: (cache) => cache.deleteByTag(TAG),
  deleteByPrefix: (cache) => cache.deleteByPrefix('user:'),
  set: (cache) => cache.set(KEY, 'new'),
  transaction: (cache) => cache.transaction(() => cache.delete(KEY)),
};

const closers: Record<string, (cache: Cache) => Promise<unknown>> = {
  cache: (cache) => cache.close(),
  part: (cache) => cache.part('p:').close(),
  keyv: (cache) => createKeyvStore(cache).disconnect(),
  manager: (cache) => createCacheManager(cache).disconnect(),
};

export function storeValue(cache: Cache): Promise<void> {
  return cache.set(KEY, 'old', { tags: [TAG] });
}

export async function isValueGone(cache: Cache): Promise<boolean> {
  return (await cache.get(KEY)) !== 'old';
}

/** There are few enough combinations to run them all. */
export async function checkClosing(): Promise<void> {
  // By the later time, the call has given up.
  for (const how of Object.keys(invalidations))
    for (const closedAfterMs of [0, DEADLINE_MS + 500])
      for (const place of ['home', 'region'] as const) {
        await run({ how, place, closedAfterMs, closer: 'cache', recovers: false });
        for (const closer of Object.keys(closers))
          await run({ how, place, closedAfterMs, closer, recovers: true });
      }
  await checkOpenTransaction();
}

interface Scenario {
  readonly how: string;
  readonly place: 'home' | 'region';
  readonly closedAfterMs: number;
  readonly closer: string;
  readonly recovers: boolean;
}

async function run(scenario: Scenario): Promise<void> {
  const { how, place, closedAfterMs, closer, recovers } = scenario;
  const world = new CacheWorld();
  const options = { prefix: 'shop:', invalidationDeadline: `${DEADLINE_MS}ms` } as const;
  const reader = world.cache(options);
  const cache =
    place === 'home'
      ? world.cache(options)
      : new CacheWorld(world.time).cache(options, world.time, [world.asRegion()]);
  let losses = 0;
  cache.on('invalidationsLost', () => losses++);
  await storeValue(reader);
  world.failure = new ClientError('NOT_CONNECTED', 'no connection');
  watch(invalidations[how](cache));
  if (closedAfterMs > 0) await world.pass(closedAfterMs);
  const closed = watch(closers[closer](cache).then(() => (world.failure ? false : isValueGone(reader))));
  await world.pass(500);
  if (recovers) world.failure = undefined;
  await world.pass(2 * DEADLINE_MS - 500);
  assert.deepEqual([closed.value, losses], [recovers, recovers ? 0 : 1], JSON.stringify(scenario));
}

/** The delete comes only after `close` has been called. */
async function checkOpenTransaction(): Promise<void> {
  const world = new CacheWorld();
  const [cache, reader] = [world.cache(), world.cache()];
  const work = () => world.after(100, () => {}).then(() => cache.delete(KEY));
  const ended = watch(cache.transaction(work));
  await storeValue(reader);
  await read(world, cache.close());
  assert.deepEqual([ended.error, await isValueGone(reader)], [undefined, true]);
}
