/**
 * The command of the model test in which something happens during a load, before a second caller reads the key. Random
 * commands rarely meet on one key in this order.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import fc from 'fast-check';
import { command } from './command-base.js';
import { CACHES, key, loading, storing, TAGS } from './options.js';
import { getOrLoad } from './read-commands.js';
import { readWithTicket } from './ticket-commands.js';
import { invalidate, invalidateTag } from './write-commands.js';

const shape = {
  key,
  storing,
  loading,
  between: fc.constantFrom('delete', 'deleteByTag', 'release a ticket'),
  other: fc.constantFrom(...CACHES),
  isSameReader: fc.boolean(),
};

export const overtakeLoad = command('overtake a load', shape, async (world, drawn) => {
  const { cache, depth, key, storing, between, other, isSameReader } = drawn;
  const [view, otherView] = [cache, other].map((index) => world.view(index, depth, [key]));
  const kept = world.keptTickets.length;
  if (between === 'release a ticket')
    await readWithTicket(world, otherView, { key, storing, waitMs: 0, delayMs: 0, use: 'keep' });
  const [useTicket] = world.keptTickets.splice(kept, 1);
  const [tag] = TAGS;
  const loading = { ...drawn.loading, delayMs: 12 as const, tags: [tag] };
  const overtake = async (): Promise<void> => {
    await sleep(2);
    const caller = { cache: other, depth, isAwaited: true };
    if (between === 'delete') await invalidate(world, { ...caller, key }, 'delete');
    if (between === 'deleteByTag') await invalidateTag(world, { ...caller, tag }, 'delete');
    await useTicket?.('release');
    await getOrLoad(world, isSameReader ? view : otherView, { key, storing, loading });
  };
  await Promise.all([getOrLoad(world, view, { key, storing, loading }), overtake()]);
});
