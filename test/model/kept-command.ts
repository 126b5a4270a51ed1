/**
 * The commands of the model test for the working set of the default near cache. Random commands rarely read one value often
 * enough for that.
 */
import assert from 'node:assert/strict';
import fc from 'fast-check';
import { command, keyIn } from './command-base.js';
import { CACHES, key, keys, type Storing, storing } from './options.js';
import { get } from './read-commands.js';
import type { View, World } from './world.js';
import { invalidate, set, setMany } from './write-commands.js';

/** The probe of a connection takes up to two reads. The next one keeps the value, and the last one is a hit. */
const READS = 4;
const PLAIN: Storing = { tags: [], isShortLived: false, zeroTtl: undefined, kind: 'integer' };
/** A cache may be redirected for a while after slots have moved. */
const REDIRECTED_MS = 1_000;

export const keepValue = command('set and read repeatedly', { key, storing }, async (world, drawn) => {
  await set(world, drawn);
  const views = CACHES.map((cache) => world.view(cache, drawn.depth, [drawn.key]));
  const keeping = views.filter(({ setup }) => setup.near === 'default');
  await Promise.all(keeping.map((view) => readRepeatedly(world, view, drawn.key)));
});

/** A Nuthatch node pushes the new values to the caches that were reading the previous ones. Later commands then find those. */
export const replaceBusyValues = command('replace busy values', { keys, storing }, async (world, drawn) => {
  const readEverywhere = () =>
    Promise.all(
      CACHES.flatMap((cache) =>
        drawn.keys.map((key) => readRepeatedly(world, world.view(cache, drawn.depth, drawn.keys), key)),
      ),
    );
  await setMany(world, { ...drawn, storing: PLAIN });
  // The first round may end with a single hit, and a value is busy only after several.
  await readEverywhere();
  await readEverywhere();
  await setMany(world, drawn);
  await readEverywhere();
});

/** A hit that waits for its confirmation must not see a write that the same cache makes after it. */
export const writeDuringHit = fc
  .record({
    cache: fc.constantFrom(...CACHES),
    depth: fc.nat(2),
    key,
    write: fc.constantFrom('set', 'delete', 'expire'),
  })
  .map((drawn) => ({
    check: () => true,
    async run(_model: object, world: World): Promise<void> {
      const view = world.view(drawn.cache, drawn.depth, [drawn.key]);
      const caller = { ...drawn, isAwaited: true, storing: PLAIN };
      await world.settle();
      await set(world, caller);
      await readRepeatedly(world, view, drawn.key);
      const read = (): Promise<unknown> => view.cache.get(keyIn(view, drawn.key));
      const before = await read();
      const [result] = await Promise.all([
        read(),
        drawn.write === 'set' ? set(world, caller) : invalidate(world, caller, drawn.write),
      ]);
      // See "The order of calls" in docs/reference/guarantees.md.
      const mayBeRetried = world.isDisturbed || world.wasResizingWithin(REDIRECTED_MS);
      if (mayBeRetried || world.engine.usesExistingClient || (world.engine.isRedis && view.tags.length > 0))
        return;
      assert.equal(result, before, `get has seen a later ${drawn.write}`);
    },
    toString: () => `\nwrite during a hit ${JSON.stringify(drawn)}`,
  }));

async function readRepeatedly(world: World, view: View, key: string): Promise<void> {
  for (let i = 0; i < READS; i++) await get(world, view, key);
}
