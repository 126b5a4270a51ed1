/**
 * The commands of the model test for the option `maxAge` of followed reads. Each value is the tick at which its innermost
 * query began, and up to two plain or followed values are built on top of it. No read may return a value from before an
 * acknowledged delete, or from before a pause that was longer than its `maxAge`.
 */
import assert from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';
import fc from 'fast-check';
import type { Outcome, ReadOptions } from '#layers/client';
import { assertExcused, type Caller, type Command, command } from './command-base.js';
import type { FollowedModel } from './followed-model.js';
import { CACHES } from './options.js';
import { isDenial, type World } from './world.js';

const SHORT_AGE_MS = 200;
const LONG_AGE_MS = 3_600_000;
/** Servers round lifetimes up. */
const ROUNDING_MS = 10;
const WITH_GRACE: ReadOptions = { staleWhileRevalidate: '1h', staleIfError: '1h' };

/** No value from before these ticks may be returned. The first applies only to the short age. */
interface Cutoffs {
  paused: number;
  deleted: number;
}

const readingShape = {
  maxAge: fc.constantFrom(SHORT_AGE_MS, SHORT_AGE_MS, LONG_AGE_MS),
  /** The kinds of the outer values, from the outside in. */
  layers: fc.array(fc.constantFrom('plain', 'followed'), { maxLength: 2 }),
  isBatch: fc.boolean(),
  hasGrace: fc.boolean(),
};

interface Reading extends Pick<Caller, 'cache'> {
  readonly maxAge: number;
  readonly layers: readonly string[];
  readonly isBatch: boolean;
  readonly hasGrace: boolean;
}

const cutoffsByWorld = new WeakMap<World, Cutoffs>();

export function maxAgeCommands(modelOf: (world: World) => FollowedModel): fc.Arbitrary<Command> {
  const read = command('read with maxAge', readingShape, (world, drawn) =>
    readAged(world, modelOf(world), drawn),
  );
  /** The outer value is built from a hit shortly before that expires, and is read again shortly afterwards. */
  const readAroundDeadline = fc
    .record({ ...readingShape, maxAge: fc.constant(SHORT_AGE_MS), cache: fc.constantFrom(...CACHES) })
    .map(
      (drawn): Command => ({
        check: () => true,
        async run(_model, world) {
          await readAged(world, modelOf(world), { ...drawn, layers: [] });
          await world.settle();
          const start = world.tick();
          await sleep(SHORT_AGE_MS / 2);
          await readAged(world, modelOf(world), drawn);
          await world.settle();
          await sleep(SHORT_AGE_MS / 2 + ROUNDING_MS);
          cutoffsOf(world).paused = start;
          await readAged(world, modelOf(world), drawn);
        },
        toString: () => `\nread around the deadline ${JSON.stringify(drawn)}`,
      }),
    );
  const deleteKey = command('delete the key with maxAge', {}, async (world, { cache }) => {
    const { call, error } = await world.call(world.view(cache, 0), [], () =>
      modelOf(world).follow()[cache].delete('count'),
    );
    if (!(world.isDenied(cache, 'deleteByTag') && isDenial(error))) assertExcused(call, 'delete', error);
    modelOf(world).invalidations.push({ call, isDelete: false, covers: (load) => load.isNesting === true });
    const cutoffs = cutoffsOf(world);
    if (error === undefined && !call.isTroubled) cutoffs.deleted = Math.max(cutoffs.deleted, call.start);
  });
  return fc.oneof({ arbitrary: read, weight: 6 }, readAroundDeadline, deleteKey);
}

async function readAged(world: World, model: FollowedModel, drawn: Reading): Promise<void> {
  const { maxAge, isBatch } = drawn;
  const view = world.view(drawn.cache, 0);
  const followed = model.follow()[drawn.cache];
  const readLayers = async (layers: readonly string[], given: ReadOptions): Promise<unknown> => {
    const options = { ...given, ...(drawn.hasGrace && WITH_GRACE) };
    if (layers.length > 0) {
      const load = (): Promise<unknown> => readLayers(layers.slice(1), {});
      const key = `built:${layers}:${maxAge}`;
      return layers[0] === 'plain'
        ? view.cache.getOrLoad(key, load, options)
        : followed.getOrLoad(key, load, options);
    }
    const aged = { ...options, maxAge };
    if (!isBatch) return followed.getOrLoad('count', () => world.tick(), aged);
    return (await followed.getOrLoadMany(['count'], () => ({ count: world.tick() }), aged))[0];
  };

  const { paused, deleted } = cutoffsOf(world);
  let outcome: Outcome | undefined;
  const { call, result, error } = await world.call(view, [], () =>
    readLayers(drawn.layers, { onOutcome: (given) => (outcome = given) }),
  );
  assertExcused(call, 'a read with maxAge', error);
  if (error !== undefined) return;
  const mayLag = outcome === 'near' && world.mayLag(drawn.cache);
  const cutoff = Math.max(maxAge === SHORT_AGE_MS ? paused : 0, mayLag ? 0 : deleted);
  assert.ok(
    (result as number) > cutoff,
    `${JSON.stringify(drawn)} returned the value of tick ${result} (${outcome}), which was outdated at tick ${cutoff}.`,
  );
}

function cutoffsOf(world: World): Cutoffs {
  const cutoffs = cutoffsByWorld.get(world) ?? { paused: 0, deleted: 0 };
  cutoffsByWorld.set(world, cutoffs);
  return cutoffs;
}
