/** The command of the model test that reads through a part whose schema rejects the integers that other calls store. */
import fc from 'fast-check';
import { z } from 'zod';
import { command } from './command-base.js';
import { inPart, loading, rarely } from './options.js';
import { get, getOrLoad, has, peek } from './read-commands.js';
import { readWithTicket, ticketShape } from './ticket-commands.js';

const schema = z.object({ id: z.number() });
const method = fc.constantFrom('get', 'has', 'peek', 'getOrTicket', 'getOrLoad', 'getOrLoad');

export const readWithSchema = command(
  'read with a schema',
  { ...ticketShape, method, loading, forceFresh: rarely },
  (world, drawn) => {
    const parent = world.view(drawn.cache, 0);
    const { key, part } = inPart(drawn.key);
    const view = { ...parent, cache: parent.cache.part(part, { schema }), part, rejectsIntegers: true };
    const objects = { ...drawn, key, storing: { ...drawn.storing, kind: 'object' as const } };
    if (drawn.method === 'getOrLoad') return getOrLoad(world, view, objects);
    if (drawn.method === 'getOrTicket') return readWithTicket(world, view, objects);
    return { get, has, peek }[drawn.method](world, view, key);
  },
);
