/** All commands of the model test: one for each public member of a cache, the clock, and the disturbances. */

import assert from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';
import fc from 'fast-check';
import { type EvictionPolicy, evictionPolicies } from '#layers/store';
import { nameOf } from '#src/client/keys/key-names.js';
import { succeeds } from '../harness/eventually.js';
import { awaitedCommand, type Command, command } from './command-base.js';
import { useDefinition, whileSwitchedOff } from './definition-commands.js';
import { keepValue, replaceBusyValues, writeDuringHit } from './kept-command.js';
import * as model from './key-model.js';
import { KEYS, SHORT_TTL_MS, TAGS } from './options.js';
import { overtakeLoad } from './overtaken-command.js';
import { readCommands, readOften } from './read-commands.js';
import { handOver, resize } from './resize-command.js';
import { readWithSchema } from './schema-command.js';
import { getOrTicket, useKeptTicket } from './ticket-commands.js';
import type { World } from './world.js';
import { invalidateTag, writeCommands } from './write-commands.js';

/** Servers round times to whole milliseconds. */
const ROUNDING_MS = 5;

const listen = command('on and off', {}, async (world, { cache, depth }) => {
  const view = world.view(cache, depth);
  const listener = (): void => assert.fail('a listener was called after it was removed');
  view.cache.on('load', listener);
  view.cache.off('load', listener);
  view.cache.on('load', listener)();
});

const inspect = command('stats, prefix and isClosed', {}, async (world, { cache, depth }) => {
  const view = world.view(cache, depth);
  assert.equal(view.cache.prefix, world.setup.prefix + view.part);
  assert.equal(view.cache.isClosed, false);
  assert.deepEqual(view.cache.stats().cacheErrors, world.caches[cache].stats().cacheErrors);
});

/** By the name of the member of `Cache`. */
export const methodCommands: Readonly<Record<string, fc.Arbitrary<Command>>> = {
  ...readCommands,
  ...writeCommands,
  getOrTicket,
  define: useDefinition,
  enabled: whileSwitchedOff,
  on: listen,
  off: listen,
  stats: inspect,
  prefix: inspect,
  isClosed: inspect,
  ready: awaitedCommand('ready', async (world, cache) => {
    assert.ok((await succeeds(world.caches[cache].ready())) || world.isDisturbed, 'ready() rejected');
  }),
  settled: awaitedCommand('settled', (world) => world.settle()),
  close: awaitedCommand('close and reopen', async (world, cache) => {
    await world.settle();
    await world.reopen(cache);
  }),
};

export const advanceClock = awaitedCommand('advance the clock', async (world) => {
  const start = world.tick();
  await sleep(SHORT_TTL_MS + ROUNDING_MS);
  recordForAll(world, 'the clock advances', start, world.tick(), model.clockAdvances);
});

const flushScripts = awaitedCommand('SCRIPT FLUSH', (world) => world.engine.flushScripts());

const deleteByScript = fc
  .constantFrom(...KEYS)
  .chain((key) =>
    awaitedCommand(`delete ${JSON.stringify(key)} by a script`, (world) => deleteAndRun(world, key)),
  );

/** The model has no state for a collection, so no other command runs until it has been deleted again. */
const storeCollection = fc
  .tuple(fc.constantFrom(...KEYS), fc.constantFrom('HSET', 'SADD', 'ZADD'))
  .chain(([key, write]) =>
    awaitedCommand(`replace ${JSON.stringify(key)} by ${write}`, async (world) => {
      if (world.engine.runScript === undefined) return;
      await world.engine.makeRoom();
      await world.settle();
      await deleteAndRun(world, key, `redis.call('${write}', KEYS[1], 1, 2)`);
      for (const cache of world.caches) assert.equal(await cache.get(key), undefined);
      await deleteAndRun(world, key);
    }),
  );

/** Deletes a key with a script, which then runs the Lua code in `rest`. */
async function deleteAndRun(world: World, key: string, rest = ''): Promise<void> {
  if (world.engine.runScript === undefined) return;
  // During a move, both the source and the target could run the script.
  await world.finishResize();
  const start = world.tick();
  await world.engine.runScript(
    `redis.call('DEL', KEYS[1]) ${rest} return 1`,
    nameOf(world.setup.prefix, key),
  );
  const step = model.invalidates('delete');
  world.record(key, { cache: undefined, text: 'deleted by a script', start, end: world.tick(), step });
}

const dropConnections = awaitedCommand('drop the connections', (world) => {
  world.isDisturbed = true;
  return world.engine.dropConnections();
});

export const fillServer = awaitedCommand('fill the server', (world, number) =>
  fill(world, evictionPolicies[number % evictionPolicies.length]),
);

/** Few random sequences fill a node under this policy. */
export const fillUnderVolatileLru: Command = {
  check: () => true,
  run: (_model, world) => fill(world, 'volatile-lru'),
  toString: () => '\nfill the server under volatile-lru',
};

async function fill(world: World, policy: EvictionPolicy): Promise<void> {
  // A copy that is evicted at the target of a move would go missing only later.
  await world.finishResize();
  const start = world.tick();
  if (world.engine.isRedis) world.wasFull = true;
  if (world.engine.isRedis || policy === 'volatile-lru') world.isDisturbed = true;
  await world.engine.fill(policy);
  if (world.engine.isRedis) return;
  // Evictions are reported to near caches without waiting. These answers come after the reports.
  await Promise.allSettled(world.caches.flatMap((cache) => KEYS.map((key) => cache.peek(key))));
  recordForAll(world, 'may be evicted', start, world.tick(), model.either(model.unchanged, model.evicts));
}

/** The load leases of the model's servers may use 512 KiB, which is enough for about 700. */
const abandonManyTickets = awaitedCommand('another application abandons many tickets', async (world) => {
  if (world.engine.isRedis) return;
  const other = await world.otherApplication();
  world.crowded.add('tickets');
  const start = world.tick();
  await Promise.all(Array.from({ length: 2_500 }, (_, i) => other.getOrTicket(`${i}`, { wait: 0 })));
  mayDropErrors(world, start);
});

/** The model's servers can remember about 8,000 changes of tags. Beyond that, they drop the shared errors that have tags. */
const deleteManyTags = awaitedCommand('another application deletes many tags', async (world) => {
  if (world.engine.isRedis) return;
  const other = await world.otherApplication();
  world.crowded.add('tag changes');
  const start = world.tick();
  await Promise.allSettled(Array.from({ length: 20_000 }, (_, i) => other.deleteByTag(`${i}`)));
  mayDropErrors(world, start);
});

function mayDropErrors(world: World, start: number): void {
  const step = model.either(model.unchanged, model.dropsErrors);
  recordForAll(world, 'a shared error may give way', start, world.tick(), step);
}

const invalidateTagsTogether = command(
  'invalidate tags in one tick',
  {
    calls: fc.array(fc.tuple(fc.constantFrom(...TAGS), fc.constantFrom('delete', 'expire')), {
      maxLength: 4,
    }),
  },
  async (world, { calls, ...caller }) => {
    await Promise.all(calls.map(([tag, kind]) => invalidateTag(world, { ...caller, tag }, kind)));
  },
);

const pause = awaitedCommand('pause', () => sleep(2));

const makeRoom = awaitedCommand('make room', (world) => world.engine.makeRoom());

function recordForAll(world: World, text: string, start: number, end: number, step: model.Step): void {
  for (const key of KEYS) world.record(key, { cache: undefined, text, start, end, step });
}

/** How often a method is drawn, relative to the others. Default: 2. */
const weights: Readonly<Record<string, number>> = {
  get: 40,
  getOrLoad: 40,
  set: 40,
  getOrTicket: 24,
  delete: 24,
  increment: 24,
  expire: 12,
  peek: 12,
  writeThrough: 12,
  getMany: 10,
  getOrLoadMany: 10,
  setMany: 10,
  deleteByTag: 10,
  expireByTag: 8,
  deleteMany: 6,
  settled: 6,
  clear: 4,
  deleteByPrefix: 4,
  wrap: 4,
  define: 20,
  enabled: 6,
  has: 6,
};

const anyCommand: fc.Arbitrary<Command> = fc.oneof(
  ...Object.entries(methodCommands).map(([name, arbitrary]) => ({ arbitrary, weight: weights[name] ?? 2 })),
  { arbitrary: advanceClock, weight: 6 },
  { arbitrary: readWithSchema, weight: 16 },
  { arbitrary: readOften, weight: 5 },
  { arbitrary: keepValue, weight: 10 },
  { arbitrary: replaceBusyValues, weight: 12 },
  { arbitrary: flushScripts, weight: 10 },
  { arbitrary: deleteByScript, weight: 4 },
  { arbitrary: storeCollection, weight: 3 },
  { arbitrary: invalidateTagsTogether, weight: 6 },
  { arbitrary: dropConnections, weight: 1 },
  { arbitrary: fillServer, weight: 1 },
  { arbitrary: makeRoom, weight: 3 },
  { arbitrary: useKeptTicket, weight: 6 },
  { arbitrary: abandonManyTickets, weight: 1 },
);

/** With few writes, keys stay missing for long enough that loads and tickets meet. */
const commandOfMisses: fc.Arbitrary<Command> = fc.oneof(
  { arbitrary: readCommands.getOrLoad, weight: 90 },
  { arbitrary: readCommands.getOrLoadMany, weight: 10 },
  { arbitrary: getOrTicket, weight: 70 },
  { arbitrary: useKeptTicket, weight: 40 },
  { arbitrary: overtakeLoad, weight: 40 },
  { arbitrary: pause, weight: 40 },
  { arbitrary: writeCommands.delete, weight: 30 },
  { arbitrary: writeCommands.deleteByTag, weight: 30 },
  { arbitrary: writeCommands.clear, weight: 10 },
  { arbitrary: methodCommands.close, weight: 6 },
  { arbitrary: methodCommands.settled, weight: 6 },
  { arbitrary: abandonManyTickets, weight: 2 },
  { arbitrary: deleteManyTags, weight: 1 },
);

/** With few writes, values stay in the near caches for long enough that all kinds of reads find them there. */
const commandOfHits: fc.Arbitrary<Command> = fc.oneof(
  { arbitrary: anyCommand, weight: 8 },
  { arbitrary: keepValue, weight: 3 },
  { arbitrary: replaceBusyValues, weight: 3 },
  { arbitrary: writeDuringHit, weight: 1 },
  { arbitrary: fc.oneof(readCommands.get, readCommands.getMany, readCommands.has, getOrTicket), weight: 5 },
  { arbitrary: fc.oneof(readCommands.getOrLoad, readCommands.getOrLoadMany), weight: 4 },
);

/** These commands change no value, so other sets of commands can include them. */
export const disturbances: fc.Arbitrary<Command> = fc.oneof(
  { arbitrary: pause, weight: 40 },
  { arbitrary: methodCommands.close, weight: 8 },
  { arbitrary: flushScripts, weight: 4 },
  { arbitrary: abandonManyTickets, weight: 1 },
  { arbitrary: dropConnections, weight: 1 },
);

export const mixes = [anyCommand, commandOfMisses, commandOfHits];

export const anyCommandOrResize: fc.Arbitrary<Command> = fc.oneof(
  { arbitrary: anyCommand, weight: 14 },
  { arbitrary: commandOfHits, weight: 13 },
  { arbitrary: resize, weight: 2 },
  { arbitrary: handOver, weight: 1 },
);
