/**
 * The commands of the model test that add, remove or hand over a shard. They continue while later commands run, and may
 * void loads. A resize may also repeat the invalidation of a tag, or drop any value if it does not copy. Nothing else may
 * change, and no call may fail.
 */
import fc from 'fast-check';
import { eventually } from '../harness/eventually.js';
import { awaitedCommand, type Command } from './command-base.js';
import * as model from './key-model.js';
import { KEYS } from './options.js';
import type { Resize, Resizer } from './resizing-engine.js';
import type { World } from './world.js';

const resizes = fc.record({
  copy: fc.constantFrom(true, true, true, false),
  removes: fc.constantFrom('oldest' as const, 'newest' as const),
  /** The moment at which the next command runs. A sequence would otherwise be over before the first slot moves. */
  until: fc.constantFrom('paused' as const, 'paused' as const, 'resumed' as const, 'started' as const),
});

/** Starts a resize unless one is in progress, and then waits for a moment of its next step. */
export const resize: fc.Arbitrary<Command> = resizes.map((drawn) => ({
  check: () => true,
  async run(_model, world) {
    const resizer = world.engine.resizer as Resizer;
    // A target that is full of keys without a TTL would hold the move up.
    await world.engine.makeRoom();
    if (!world.isResizing) world.leaveResizing(resizeAndRecord(world, resizer, drawn));
    if (drawn.until !== 'started') await Promise.race([resizer.next(drawn.until), world.finishResize()]);
  },
  toString: () => `\nresize ${JSON.stringify(drawn)}`,
}));

export const handOver = awaitedCommand('hand a shard over', async (world) => {
  const resizer = world.engine.resizer as Resizer;
  await world.engine.makeRoom();
  if (!world.isResizing)
    world.leaveResizing(resizer.handOver().then((version) => untilKnown(world, version)));
  await Promise.race([resizer.next('paused'), world.finishResize()]);
});

function untilKnown({ caches }: World, version: number): Promise<void> {
  return eventually(
    () => caches.every((cache) => (cache.stats().cluster?.version ?? 0) >= version),
    'the caches know the new topology',
  );
}

async function resizeAndRecord(world: World, resizer: Resizer, how: Resize): Promise<void> {
  const start = world.tick();
  await untilKnown(world, await resizer.resize(how));
  const end = world.tick();
  const tags = new Set(world.tagInvalidations.filter(({ call }) => call.end > start).map(({ tag }) => tag));
  // One operation stands for all repeats, because the search for an order takes exponential time in their number.
  const repeats = [...tags].flatMap((tag) => [
    model.invalidatesTag('delete', tag),
    model.invalidatesTag('expire', tag),
  ]);
  const text = how.copy ? 'may move, and its tags may be invalidated again' : 'may move, without its value';
  const step = model.either(model.unchanged, ...(how.copy ? repeats : [model.evicts]));
  for (const key of KEYS) world.record(key, { cache: undefined, text, start, end, step });
}
