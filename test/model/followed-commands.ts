/**
 * The commands of the model test for `nuthatch/postgres`: followed reads, deletes, writes to a real database, and `caughtUp`.
 * followed-model.ts lists the properties that they check. followed-queries.ts, followed-tenants.ts and followed-troubles.ts add cached queries.
 */

import assert from 'node:assert/strict';
import fc from 'fast-check';
import { eventually } from '../harness/eventually.js';
import type { TestPostgres } from '../harness/postgres.js';
import { assertExcused, type Command, command } from './command-base.js';
import { advanceClock, disturbances, fillServer } from './commands.js';
import { FollowedDatabase, IDS } from './followed-database.js';
import { maxAgeCommands } from './followed-max-age.js';
import { FollowedModel } from './followed-model.js';
import { assertHitsInMemory, assertQueriesHit, queryCommands } from './followed-queries.js';
import { FOLLOWED_KEYS, followedKey, readEverything, readFollowed, readingShape } from './followed-reads.js';
import { loginCommands, tenantCommands } from './followed-tenants.js';
import { troubleCommands } from './followed-troubles.js';
import { write, writeShape, writing } from './followed-writes.js';
import type { Sequences } from './model-test.js';
import { CACHES, TAGS } from './options.js';
import { handOver, resize } from './resize-command.js';
import { isDenial, type World } from './world.js';
import { invalidateTag } from './write-commands.js';

/** The caches take a while to elect a reader, so there are few sequences, and they are long. */
const LENGTH = 150;
/** Nobody serves from memory beside a cache without a channel, so only this many commands at the end have one. */
const WITHOUT_CHANNEL = 30;

const models = new WeakMap<World, FollowedModel>();
const modelOf = (world: World): FollowedModel => models.get(world) as FollowedModel;

/** @param postgres Returns the server, on which each sequence creates a database. */
export function followedSequences(
  postgres: () => TestPostgres,
  seedOffset: number,
  resizes = false,
): Required<Sequences> {
  const begin = always('follow a new database', async (world) => {
    const model = new FollowedModel(world, await FollowedDatabase.create(postgres()));
    models.set(world, model);
    await Promise.all(model.follow().map((followed, cache) => model.succeeds(cache, followed.ready())));
    await model.caughtUp(0);
    await assertQueriesHit(world, model);
    await assertHitsInMemory(world, model);
  });
  const mixes = [resizes ? anyCommandOrResize : anyCommand];
  return {
    mixes,
    seedOffset,
    length: LENGTH,
    hasOnlyTaggedValues: true,
    frame: (commands) => [begin, ...commands.toSpliced(-WITHOUT_CHANNEL, 0, leaveChannel), end],
  };
}

const leaveChannel = always('\nreopen a cache with channel: false', async (world) => {
  const model = modelOf(world);
  const cache = world.setup.caches.findIndex(({ near }) => near === 'default');
  await world.settle();
  await assertHitsInMemory(world, model);
  model.withoutChannel.add(cache);
  await world.reopen(cache);
  assert.equal(model.channelOf(cache), 'absent');
});

/** A configured near cache on Redis may lag, but not for ever. */
const end = always('read everything', async (world) => {
  const model = modelOf(world);
  await world.finishResize();
  await world.settle();
  for (const cache of new Set([...model.withoutChannel, 0])) await model.caughtUp(cache);
  const isFresh = async (cache: number): Promise<boolean> => {
    const reads = await readEverything(world, model, cache);
    return !reads.some((read) => read.outcome === 'near' && model.isStale(read));
  };
  for (const cache of CACHES)
    await eventually(() => isFresh(cache), 'the near cache is up to date', {
      timeoutMs: 10_000,
      intervalMs: 50,
    });
  // The values that were just loaded enter the working set with the next read, and the one after that is a confirmed hit.
  for (const cache of [...CACHES, ...CACHES]) await readEverything(world, model, cache);
  console.log(`${model.pools.hits()} hits of cached queries`);
  const hitsInMemory = (): number[] => CACHES.map((cache) => model.pools.hitsInMemory(cache));
  const before = hitsInMemory();
  await assertQueriesHit(world, model);
  assert.deepEqual(hitsInMemory(), before, 'A result came from memory beside a cache without a channel.');
  await world.settle();
  model.check();
  await Promise.all([model.database.close(), model.pools.close()]);
});

function always(name: string, run: (world: World) => Promise<void>): Command {
  return { check: () => true, run: (_model, world) => run(world), toString: () => name };
}

const read = command(
  'followed read',
  {
    ...readingShape,
    keys: fc.oneof(
      { arbitrary: followedKey, weight: 5 },
      { arbitrary: fc.array(followedKey, { minLength: 1, maxLength: 4 }), weight: 1 },
      { arbitrary: fc.constantFrom(FOLLOWED_KEYS, FOLLOWED_KEYS.slice(0, IDS.length)), weight: 1 },
    ),
  },
  async (world, drawn) => void (await readFollowed(world, modelOf(world), drawn.keys, drawn)),
);

const writeAlone = command('write', writeShape, (world, drawn) => write(modelOf(world).database, drawn));

const caughtUp = command('caughtUp', {}, (world, { cache }) => modelOf(world).caughtUp(cache));

/** Between the two rounds of reads, there is often no other reason for a load than this write. */
const readAroundWrite = command(
  'read everything before and after a write',
  { ...writeShape, reader: fc.constantFrom(...CACHES) },
  async (world, drawn) => {
    const catchUpAndRead = async (): Promise<void> => {
      await modelOf(world).caughtUp(drawn.cache);
      await readEverything(world, modelOf(world), drawn.reader);
    };
    await catchUpAndRead();
    await write(modelOf(world).database, drawn);
    await catchUpAndRead();
  },
);

const deleteKey = command('followed delete', { key: followedKey }, async (world, { cache, depth, key }) => {
  const model = modelOf(world);
  const followed = model.follow()[cache];
  const [kind, name] = key.split(':');
  const { call, error } = await world.call(world.view(cache, 0), [], () =>
    depth === 0 ? followed.delete(key) : followed.part(`${kind}:`).delete(Number(name)),
  );
  // A followed delete also deletes a tag.
  if (!(world.isDenied(cache, 'deleteByTag') && isDenial(error))) assertExcused(call, 'delete', error);
  model.invalidations.push({ call, isDelete: error === undefined, covers: (load) => load.read.key === key });
  // It also reaches every value that is built from followed values, whichever keys those have.
  model.invalidations.push({ call, isDelete: false, covers: (load) => load.isNesting === true });
});

const invalidateByTag = command(
  'invalidate a tag',
  { tag: fc.constantFrom(...TAGS), kind: fc.constantFrom('delete', 'expire') },
  async (world, drawn) => {
    const view = world.view(drawn.cache, 0);
    const { call, error } = await world.call(view, [], () => invalidateTag(world, drawn, drawn.kind));
    assert.ifError(error);
    if (world.isDenied(drawn.cache, 'deleteByTag')) return;
    const isDelete = drawn.kind === 'delete';
    modelOf(world).invalidations.push({
      call,
      isDelete,
      covers: ({ tags, inheritedTags }) => [...tags, ...inheritedTags].includes(drawn.tag),
    });
  },
);

/** A full Redis cannot confirm marks, so it gets room again at once. */
const writeWhileFull = fc.tuple(fillServer, writing).map(([fill, drawn]) =>
  always(`${fill} and write ${JSON.stringify(drawn)}`, async (world) => {
    const { database } = modelOf(world);
    // The server is filled in this write's turn, because an earlier write may be waiting for a mark.
    await write(database, drawn, async (statement) => {
      modelOf(world).wasFilled = true;
      await losingValues(world, async () => fill.run({}, world));
      await database.poolFor(false).query(statement);
      await world.engine.makeRoom();
    });
  }),
);

const writeWithoutReader = writing.map((drawn) =>
  always(`\ndrop the connections to PostgreSQL and write ${JSON.stringify(drawn)}`, async (world) => {
    await losingValues(world, () => modelOf(world).database.dropFollowers());
    await write(modelOf(world).database, drawn);
  }),
);

async function losingValues(world: World, action: () => Promise<void>): Promise<void> {
  const { losses } = modelOf(world);
  losses.push(world.tick());
  await action();
  losses.push(world.tick());
}

const anyCommand: fc.Arbitrary<Command> = fc.oneof(
  { arbitrary: read, weight: 300 },
  { arbitrary: queryCommands(modelOf), weight: 150 },
  { arbitrary: troubleCommands(modelOf), weight: 20 },
  { arbitrary: tenantCommands(modelOf), weight: 8 },
  { arbitrary: loginCommands(modelOf), weight: 12 },
  { arbitrary: writeAlone, weight: 70 },
  { arbitrary: caughtUp, weight: 60 },
  { arbitrary: readAroundWrite, weight: 25 },
  { arbitrary: maxAgeCommands(modelOf), weight: 50 },
  { arbitrary: deleteKey, weight: 20 },
  { arbitrary: invalidateByTag, weight: 20 },
  { arbitrary: advanceClock, weight: 10 },
  { arbitrary: disturbances, weight: 30 },
  { arbitrary: writeWhileFull, weight: 1 },
  { arbitrary: writeWithoutReader, weight: 2 },
);

const anyCommandOrResize: fc.Arbitrary<Command> = fc.oneof(
  { arbitrary: anyCommand, weight: 100 },
  { arbitrary: resize, weight: 2 },
  { arbitrary: handOver, weight: 1 },
);
