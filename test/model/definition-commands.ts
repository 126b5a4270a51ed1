/** The commands of the model test that use a definition, and that switch a cache or a part off. */
import assert from 'node:assert/strict';
import fc from 'fast-check';
import type { Cache, LoadContext, LoadOptions, ReadOptions } from '#layers/client';
import { command } from './command-base.js';
import { inPart, key, loading, rarely, storing } from './options.js';
import { getOrLoad } from './read-commands.js';
import type { View } from './world.js';
import { invalidate, set } from './write-commands.js';

const loader = fc.constantFrom('load', 'loadMany');
const method = fc.constantFrom('get', 'get', 'getMany', 'delete', 'expire');

/** The ordinary commands run on a view whose methods go through a definition, so the same model judges them. */
export const useDefinition = command(
  'define',
  { key, storing, loading, forceFresh: rarely, loader, method },
  (world, drawn) => {
    const parent = world.view(drawn.cache, 0);
    const { key, part: outerPart } = inPart(drawn.key);
    // An ID with the separator would be quoted, and so have another key than the ordinary commands use.
    const part = key.slice(0, key.lastIndexOf(':') + 1) || outerPart;
    const define = (load: (context: LoadContext) => unknown) =>
      drawn.loader === 'load'
        ? parent.cache.define(part, { load: (_id: string | number, context) => load(context) })
        : parent.cache.define(part, {
            loadMany: async ([id]: (string | number)[], context) =>
              new Map([[id, await load(context.for(id))]]),
          });
    const methods = {
      async getOrLoad(id: string, load: (context: LoadContext) => unknown, options: ReadOptions) {
        if (drawn.method === 'get' || drawn.loader === 'loadMany') return define(load).get(id, options);
        const values = define(load).getMany([id], options);
        return (await values.catch((error) => Promise.reject(error.cause)))[0];
      },
      delete: (id: string, options: LoadOptions) =>
        define(() => assert.fail('it has loaded')).delete(id, options),
      expire: (id: string, options: LoadOptions) =>
        define(() => assert.fail('it has loaded')).expire(id, options),
      stats: () => parent.cache.stats(),
    };
    const view: View = { ...parent, cache: methods as unknown as Cache<unknown, number>, part };
    if (drawn.method === 'delete' || drawn.method === 'expire')
      return invalidate(world, { ...drawn, key }, drawn.method, view);
    return getOrLoad(world, view, { ...drawn, key });
  },
);

/** Nothing else runs meanwhile, because the other commands would need an excuse for bypassing the cache. */
export const whileSwitchedOff = fc
  .record({
    cache: fc.nat(2),
    depth: fc.nat(2),
    key,
    storing,
    write: fc.constantFrom('set', 'delete', 'none'),
  })
  .map((drawn) => ({
    check: () => true,
    toString: () => `\nwhile switched off ${JSON.stringify(drawn)}`,
    async run(_model: object, world: Parameters<typeof set>[0]) {
      await world.settle();
      const { cache: part } = world.view(drawn.cache, drawn.depth, [drawn.key]);
      const cache = world.caches[drawn.cache];
      const own = { id: -1 };
      part.enabled = false;
      assert.deepEqual(await cache.getOrLoad(drawn.key, () => own), own);
      if (drawn.write === 'set') await set(world, { ...drawn, isAwaited: true });
      if (drawn.write === 'delete') await invalidate(world, { ...drawn, isAwaited: true }, 'delete');
      assert.equal(await cache.get(drawn.key), undefined);
      part.enabled = true;
    },
  }));
