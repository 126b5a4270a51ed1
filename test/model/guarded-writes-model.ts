/**
 * The model test of `get` and `set` on a default Keyv store and on a cache manager, as `CacheInterceptor` calls them. Two processes
 * begin and finish loads of one key, write it, and delete it, in a random order. It checks these properties:
 *
 * 1. A load that a delete has overtaken stores nothing.
 * 2. Every `set` is stored, unless its process has an open miss from before a delete.
 *
 * A tag is deleted only as the last step before a `set`, because it leaves no mark that would outlast the next value.
 */
import assert from 'node:assert/strict';
import fc from 'fast-check';
import type { Cache } from '#layers/client';
import { createCacheManager, createKeyvStore } from '#src/adapters/keyv/index.js';

const KEY = 'row';
const deletes = ['delete', 'deleteMany', 'clear'] as const;

const anySequence = fc.record({
  adapter: fc.constantFrom('keyv', 'manager'),
  steps: fc.array(
    fc.record({
      process: fc.nat(1),
      action: fc.oneof(
        { arbitrary: fc.constantFrom('read', 'read', 'finish', 'finish', 'write'), weight: 4 },
        fc.constantFrom(...deletes),
      ),
      isBatch: fc.boolean(),
    }),
    { minLength: 12, maxLength: 12 },
  ),
});
type Sequence = typeof anySequence extends fc.Arbitrary<infer T> ? T : never;

interface Adapter extends Record<(typeof deletes)[number], () => Promise<unknown>> {
  get(isBatch: boolean): Promise<unknown>;
  set(value: number, isBatch: boolean): Promise<unknown>;
}

let sequences = 0;

/** @param caches Two caches on the same servers. */
export async function checkGuardedWrites(caches: readonly Cache[], runs: number): Promise<void> {
  const seed = Number(process.env['MODEL_SEED'] ?? 1);
  for (const sequence of fc.sample(anySequence, { numRuns: runs, seed })) {
    const name = `guarded${++sequences}`;
    const parts = caches.map((cache) => cache.part(`${name}:`, { tags: [name] }) as Cache);
    await runSequence(parts, sequence);
    const adapter = adapterOf(parts[0], sequence);
    await adapter.delete();
    await adapter.get(false);
    await parts[1].deleteByTag(name);
    await adapter.set(1, false);
    assert.equal(await adapter.get(false), undefined, 'a load has outlasted the delete of its tag');
  }
}

async function runSequence(parts: readonly Cache[], sequence: Sequence): Promise<void> {
  const observer = adapterOf(parts[0], sequence);
  // For each load, `loads` has the number of deletes before its miss. A process cannot tell which of them a `set` belongs to.
  const processes = parts.map((part) => ({
    adapter: adapterOf(part, sequence),
    loads: [] as number[],
    open: 0,
    since: 0,
  }));
  let deleted = 0;
  for (const [value, { process, action, isBatch }] of sequence.steps.entries()) {
    const own = processes[process];
    const where = `at step ${value} of ${JSON.stringify(sequence)}`;
    if (action === 'read') {
      if ((await own.adapter.get(isBatch)) !== undefined) continue;
      own.loads.push(deleted);
      if (own.open++ === 0) own.since = deleted;
    } else if (action === 'finish' || action === 'write') {
      // A plain write answers a miss too, so the load of that miss is taken to have failed.
      const began = action === 'finish' ? own.loads.shift() : void own.loads.pop();
      const mayBeRefused = own.open > 0 && own.since < deleted;
      own.open = Math.max(0, own.open - 1);
      await own.adapter.set(value, isBatch);
      const isStored = (await observer.get(false)) === value;
      if (began !== undefined && began < deleted) assert.ok(!isStored, `a stale value was stored ${where}`);
      else assert.ok(isStored || mayBeRefused, `a value was lost ${where}`);
    } else {
      await own.adapter[action]();
      deleted++;
    }
  }
}

function adapterOf(cache: Cache, { adapter }: Sequence): Adapter {
  if (adapter === 'keyv') {
    const store = createKeyvStore(cache);
    return {
      get: async (isBatch) => (isBatch ? (await store.getMany([KEY]))[0] : store.get(KEY)),
      set: (value, isBatch) => (isBatch ? store.setMany([{ key: KEY, value }]) : store.set(KEY, value)),
      delete: () => store.delete(KEY),
      deleteMany: () => store.deleteMany([KEY, 'other']),
      clear: () => store.clear(),
    };
  }
  const manager = createCacheManager(cache);
  return {
    get: async (isBatch) => (isBatch ? (await manager.mget([KEY]))[0] : manager.get(KEY)),
    set: (value, isBatch) => (isBatch ? manager.mset([{ key: KEY, value }]) : manager.set(KEY, value)),
    delete: () => manager.del(KEY),
    deleteMany: () => manager.mdel([KEY, 'other']),
    clear: () => manager.clear(),
  };
}
