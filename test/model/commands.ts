/** All commands of the model test: one for each public member of a cache, the clock, and the disturbances. */

import assert from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';
import fc from 'fast-check';
import { evictionPolicies } from '#layers/store';
import { nameOf } from '#src/client/key-names.js';
import { succeeds } from '../harness/eventually.js';
import { awaitedCommand, type Command, command } from './command-base.js';
import * as model from './key-model.js';
import { KEYS, SHORT_TTL_MS } from './options.js';
import { readCommands, readOften } from './read-commands.js';
import { resize } from './resize-command.js';
import { readWithSchema } from './schema-command.js';
import { getOrTicket } from './ticket-commands.js';
import type { World } from './world.js';
import { writeCommands } from './write-commands.js';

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
    const closed = world.caches[cache];
    await (cache === 0 ? closed.close() : closed[Symbol.asyncDispose]());
    assert.equal(closed.isClosed, true);
    await world.open(cache);
  }),
};

const advanceClock = awaitedCommand('advance the clock', async (world) => {
  const start = world.tick();
  await sleep(SHORT_TTL_MS + ROUNDING_MS);
  recordForAll(world, 'the clock advances', start, world.tick(), model.clockAdvances);
});

const flushScripts = awaitedCommand('SCRIPT FLUSH', (world) => world.engine.flushScripts());

const deleteByScript = fc.constantFrom(...KEYS).chain((key) =>
  awaitedCommand(`delete ${JSON.stringify(key)} by a script`, async (world) => {
    if (world.engine.deleteByScript === undefined) return;
    // During a move, both the source and the target could run the script.
    await world.finishResize();
    const start = world.tick();
    await world.engine.deleteByScript(nameOf(world.setup.prefix, key));
    const step = model.invalidates('delete');
    world.record(key, { cache: undefined, text: 'deleted by a script', start, end: world.tick(), step });
  }),
);

const dropConnections = awaitedCommand('drop the connections', (world) => {
  world.isDisturbed = true;
  return world.engine.dropConnections();
});

const fillServer = awaitedCommand('fill the server', async (world, number) => {
  // A copy that is evicted at the target of a move would go missing only later.
  await world.finishResize();
  const start = world.tick();
  if (world.engine.isRedis) world.isDisturbed = world.wasFull = true;
  await world.engine.fill(evictionPolicies[number]);
  if (world.engine.isRedis) return;
  // Evictions are reported to near caches without waiting. These answers come after the reports.
  await Promise.allSettled(world.caches.flatMap((cache) => KEYS.map((key) => cache.peek(key))));
  recordForAll(world, 'may be evicted', start, world.tick(), model.either(model.unchanged, model.evicts));
});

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
  has: 6,
};

export const anyCommand: fc.Arbitrary<Command> = fc.oneof(
  ...Object.entries(methodCommands).map(([name, arbitrary]) => ({ arbitrary, weight: weights[name] ?? 2 })),
  { arbitrary: advanceClock, weight: 6 },
  { arbitrary: readWithSchema, weight: 16 },
  { arbitrary: readOften, weight: 5 },
  { arbitrary: flushScripts, weight: 10 },
  { arbitrary: deleteByScript, weight: 4 },
  { arbitrary: dropConnections, weight: 1 },
  { arbitrary: fillServer, weight: 1 },
  { arbitrary: makeRoom, weight: 3 },
);

export const anyCommandOrResize: fc.Arbitrary<Command> = fc.oneof(
  { arbitrary: anyCommand, weight: 9 },
  { arbitrary: resize, weight: 1 },
);
