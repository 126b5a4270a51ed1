/** The parts of `followed.track` that need no real database. The others are in test/postgres. */
import assert from 'node:assert/strict';
import pg from 'pg';
import { test, vi } from 'vitest';
import { SharedKeys } from '../coordination/shared-keys.js';
import { PostgresWorld, type SimulatedProcess } from '../postgres-world.testkit.js';
import { trackingMutants } from './mutants.testkit.js';
import { Tracker } from './tracker.js';

const connectionString = 'postgres://app:secret@127.0.0.1:1/shop';

test('anything but a pool or a client is rejected without showing its password', async () => {
  const [{ followed }] = await new PostgresWorld().start(1);
  const config = { connectionString };
  for (const given of [
    undefined,
    null,
    connectionString,
    new URL(connectionString),
    config,
    pg.Pool,
    pg.Client,
    { $client: new pg.Pool(config) },
  ])
    assert.throws(() => followed.track(given as never), {
      code: 'ARGUMENT',
      message: /^track expects a pool(?!.*secret)/s,
    });
});

test('invalid options leave the pool unchanged, and a pool is only changed once', async () => {
  const [{ followed }] = await new PostgresWorld().start(1);
  const pool = new pg.Pool({ connectionString });
  for (const [options, message] of [
    [null, /track/],
    [{ function: {} }, /Did you mean functions/],
    [{ settingsInKeys: 'app.tenant' }, /settingsInKeys must be a list/],
    [{ cache: 'yes' }, /cache must be a boolean/],
    [{ functions: ['total'] }, /functions must be an object/],
    [{ functions: { total: true } }, /functions.total must be/],
    [
      { functions: { total: { items: 7 }, slug: null } },
      /functions.total.items must be.*functions.slug must be/s,
    ],
  ] as const)
    assert.throws(() => followed.track(pool, options as never), { code: 'OPTIONS', message });
  assert.equal(pool.connect, pg.Pool.prototype.connect);
  const { connect } = followed.track(pool);
  assert.equal(followed.part('user:').track(pool), pool);
  assert.equal(pool.connect, connect);
});

test('the reader watches definitions only once a process tracks, and keeps its announcement meanwhile', async () => {
  const world = new PostgresWorld();
  const [, other] = await world.start(2);
  using announce = vi.spyOn(SharedKeys.prototype, 'announce');
  using withdraw = vi.spyOn(SharedKeys.prototype, 'withdrawAnnouncement');
  await world.pass(2_000);
  other.followed.track(new pg.Pool({ connectionString }));
  await world.finish(other.followed.caughtUp());
  const announced = new Set(announce.mock.calls.map(([{ definitions }]) => definitions));
  assert.deepEqual([[...announced], withdraw.mock.calls], [[undefined, world.db.definitions], []]);
});

/** Returns the keys that are loaded again after a takeover. The simulation has no query trees, so their analysis is imitated. */
async function reloadedAfterTakeover(replacedAfterMs: number | undefined): Promise<string[]> {
  const world = new PostgresWorld();
  const [reader, spare] = await world.start(2);
  spare.followed.track(new pg.Pool({ connectionString }));
  await readBoth(world, spare);
  reader.kill();
  if (replacedAfterMs !== undefined) {
    await world.pass(replacedAfterMs);
    world.db.definitions = 'second/none/none';
  }
  await world.finish(spare.followed.caughtUp(), 2_000);
  assert.equal(spare.role, 'reader');
  return readBoth(world, spare);
}

async function readBoth(world: PostgresWorld, { followed }: SimulatedProcess): Promise<string[]> {
  const loaded: string[] = [];
  for (const key of ['table', 'view']) {
    using reveal = vi.spyOn(Tracker.prototype, 'reveal');
    reveal.mockResolvedValue({ dependencies: [], losses: [], usesDefinitions: key === 'view' });
    await world.finish(followed.getOrLoad(key, () => loaded.push(key), { dependsOn: { users: { id: 1 } } }));
  }
  return loaded;
}

test('a takeover drops the values of views only if a view is replaced meanwhile', async (t) => {
  assert.deepEqual(await reloadedAfterTakeover(undefined), []);
  for (let ms = 0; ms <= 500; ms += 100)
    assert.deepEqual(await reloadedAfterTakeover(ms), ['view'], `after ${ms} ms`);
  t.onTestFinished(trackingMutants.ignoresDefinitions());
  assert.deepEqual(await reloadedAfterTakeover(0), []);
});
