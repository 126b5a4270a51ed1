/**
 * The model test of a `deleteMany` that is retried as a whole. The value of each key in CHAIN is built from the next one, and the
 * last one from a row. One cache changes the row and deletes the chain, while the deletes of some keys fail. Other
 * caches keep rebuilding the chain, at home and in another region. It checks these properties:
 *
 * 1. The deleting cache never reads a row from before one of its calls that has resolved.
 * 2. While nothing is pending for a place, no cache there reads such a row.
 * 3. Everything is acknowledged after the outage, and no retry has undone a later `set` of the deleting cache.
 *
 * MODEL_RUNS sets the number of sequences, and MODEL_SEED the seed.
 */
import assert from 'node:assert/strict';
import fc from 'fast-check';
import { type Cache, ClientError } from '#layers/client';
import { CacheWorld, read } from '#src/client/cache-world.testkit.js';

const CHAIN = ['page', 'menu', 'settings'];
/** This key is part of each `deleteMany`, but its value comes from `set`. */
const OWN = 'own';
const RECOVERY_MS = 30_000;

const anyStep = fc.record({
  method: fc.constantFrom('deleteMany', 'deleteMany', 'set', 'nothing'),
  keys: fc.shuffledSubarray([...CHAIN, OWN], { minLength: CHAIN.length + 1 }),
  allowPending: fc.boolean(),
  /** The keys whose deletes fail from now on, at home and in the region. */
  down: fc.tuple(fc.subarray(CHAIN), fc.subarray(CHAIN)),
  pauseMs: fc.constantFrom(5, 150, 3_000),
});
type Step = typeof anyStep extends fc.Arbitrary<infer T> ? T : never;

/** @param shrinks Pass false if the failure is expected. */
export function checkPendingDeletes(runs: number, shrinks = true): Promise<void> {
  return fc.assert(fc.asyncProperty(fc.array(anyStep, { minLength: 2 }), runSteps), {
    numRuns: Number(process.env['MODEL_RUNS'] ?? runs),
    seed: Number(process.env['MODEL_SEED'] ?? 1),
    includeErrorInReport: true,
    endOnFailure: !shrinks,
  });
}

async function runSteps(steps: readonly Step[]): Promise<void> {
  const home = new CacheWorld();
  const far = new CacheWorld(home.time);
  const options = { ttl: '1h', invalidationDeadline: '1s', earlyRefresh: false } as const;
  const cache = home.cache(options, home.time, [far.asRegion()]);
  const readers = [home, far].map((world) => world.cache(options));
  for (const each of [cache, ...readers]) each.on('cacheError', () => {});
  let [row, resolved] = [0, 0];
  let own: number | undefined;

  const load = (reader: Cache, at: number): Promise<number> =>
    reader.getOrLoad(CHAIN[at], () => (at + 1 < CHAIN.length ? load(reader, at + 1) : row));
  const check = async (): Promise<void> => {
    // The deleting cache comes last, because it bypasses the stale values, and would store a fresh chain.
    for (const [at, reader] of [...readers, cache].entries()) {
      const { pendingInvalidations, regions } = cache.stats();
      const pending = [pendingInvalidations, regions['far'].pendingInvalidations][at];
      const oldest = reader === cache ? resolved : pending === 0 ? row : 0;
      const value = (await read(home, load(reader, 0), 2_000)) as number;
      assert.ok(value >= oldest, `cache ${at} read the row ${value} instead of ${oldest}`);
    }
  };

  await check();
  for (const [index, { method, keys, allowPending, down, pauseMs }] of steps.entries()) {
    for (const [at, world] of [home, far].entries()) {
      world.failure = new ClientError('NOT_CONNECTED', 'no connection');
      world.isDown = (key) => down[at].includes(key) && world.calls.at(-1) === 'remove';
    }
    if (method === 'set') void cache.set(OWN, (own = index));
    if (method === 'deleteMany') {
      const changed = ++row;
      own = undefined;
      const onResolved = (): void => void (resolved = Math.max(resolved, changed));
      cache.deleteMany(keys, { allowPending }).then(onResolved, () => {});
    }
    await home.pass(pauseMs);
    await check();
  }
  home.failure = far.failure = undefined;
  await home.pass(RECOVERY_MS);
  const { pendingInvalidations, regions } = cache.stats();
  assert.deepEqual([pendingInvalidations, regions['far'].pendingInvalidations], [0, 0]);
  await check();
  assert.equal(await read(home, readers[0].get(OWN)), own);
}
