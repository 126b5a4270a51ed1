/**
 * The command of the model test in which something happens during a load, before other callers read the key. Random
 * commands rarely meet on one key in this order.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import fc from 'fast-check';
import { command, duringLoad } from './command-base.js';
import { CACHES, key, loading, rarely, storing, TAGS } from './options.js';
import { getOrLoad } from './read-commands.js';
import { readWithTicket } from './ticket-commands.js';
import { invalidate, invalidateTag } from './write-commands.js';

/** The first loader continues for this long after the later reads have begun, so that they can reach the server. */
const OVERLAP_MS = 5;

const shape = {
  key,
  storing,
  loading,
  /** Few random loads have a result that is not stored, so half of these get one. */
  unstored: fc.option(fc.constantFrom('undefined', 'ttl 0', 'too many tags', '404'), { freq: 2 }),
  /** Usually the key is deleted first, because the first read would otherwise often be a hit. */
  keepsValue: rarely,
  between: fc.constantFrom('delete', 'deleteByTag', 'release a ticket'),
  /** How many caches further on the other caller is. A cache knows its own invalidations, so 0 is rare. */
  distance: fc.constantFrom(1, 1, 2, 2, 0),
  laterReaders: fc.constantFrom('both', 'both', 'same', 'other'),
};

export const overtakeLoad = command('overtake a load', shape, async (world, drawn) => {
  const { cache, depth, key, storing, between, distance, laterReaders } = drawn;
  const other = (cache + distance) % CACHES.length;
  const [view, otherView] = [cache, other].map((index) => world.view(index, depth, [key]));
  const caller = { cache: other, depth, isAwaited: true };
  if (!drawn.keepsValue) await invalidate(world, { ...caller, key }, 'delete');
  const kept = world.keptTickets.length;
  if (between === 'release a ticket')
    await readWithTicket(world, otherView, { key, storing, waitMs: 0, delayMs: 0, use: 'keep' });
  const [useTicket] = world.keptTickets.splice(kept, 1);
  const [tag] = TAGS;
  const loading = { ...drawn.loading, outcome: drawn.unstored ?? drawn.loading.outcome, tags: [tag] };
  const readers = { both: [view, otherView], same: [view], other: [otherView] }[laterReaders];
  let laterReads: Promise<unknown> | undefined;
  await duringLoad(
    (hold) => getOrLoad(world, view, { key, storing, loading, hold }),
    async () => {
      if (between === 'delete') await invalidate(world, { ...caller, key }, 'delete');
      if (between === 'deleteByTag') await invalidateTag(world, { ...caller, tag }, 'delete');
      await useTicket?.('release');
      laterReads = Promise.all(readers.map((reader) => getOrLoad(world, reader, { key, storing, loading })));
      await Promise.race([laterReads, sleep(OVERLAP_MS)]);
    },
  );
  await laterReads;
});
