import assert from 'node:assert/strict';
import pg from 'pg';
import { type TestContext, test, vi } from 'vitest';
import { CacheWorld, watch } from '../../client/cache-world.testkit.js';
import { ClientError, ReplyFailure } from '../../client/index.js';
import { SharedKeys } from '../coordination/shared-keys.js';
import { CatalogKeeper } from '../log/catalog-keeper.js';
import { MAX_TAGS } from '../log/changes.pure.js';
import { MAX_LAG_MS, PostgresWorld, SimulatedProcess } from '../postgres-world.testkit.js';
import { setupError, TooManyConnections } from '../problems/failures.js';

/** Starts processes, and caches user 1. `assertWarm` checks that a process follows the database and still has that value. */
async function warm(count: number) {
  const world = new PostgresWorld().withChannel();
  const apps = await world.start(count);
  await world.finish(apps[0].user());
  const assertWarm = async (app: SimulatedProcess): Promise<void> => {
    await world.finish(app.followed.caughtUp(), 300);
    await world.finish(app.user());
    assert.equal(world.queries, 1);
  };
  return { world, apps, assertWarm };
}

test('processes that start together elect one reader and one spare, and reset the cache once', async () => {
  const world = new PostgresWorld();
  const apps = [1, 2, 3, 4].map(() => new SimulatedProcess(world));
  await world.finish(Promise.all(apps.map(({ followed }) => followed.ready())), 1_000);
  assert.deepEqual(apps.map(({ role }) => role).sort(), ['reader', 'spare', 'waiting', 'waiting']);
  assert.deepEqual(apps.map(({ followed }) => followed.stats().resets).sort(), [0, 0, 0, 1]);
  assert.deepEqual(
    apps.flatMap(({ followed }) => followed.stats().problems),
    [],
  );
});

test('the spare takes over from a killed reader, and another process becomes the spare', async () => {
  const { world, apps, assertWarm } = await warm(3);
  apps[0].kill();
  await assertWarm(apps[2]);
  await world.pass(600);
  assert.deepEqual([apps[1].role, apps[2].role], ['reader', 'spare']);
});

test('the cache stays warm after a reader whose clock is far ahead has been replaced', async () => {
  const world = new PostgresWorld();
  const [ahead] = await world.start(1, { skewMs: 3_600_000 });
  const apps = await world.start(2);
  await world.pass(1_000);
  ahead.kill();
  await world.pass(2_000);
  await world.finish(apps[1].user());
  await world.pass(80_000);
  await world.finish(apps[1].user());
  assert.equal(world.queries, 1);
});

test('processes recover completely after they have hardly run for minutes', async () => {
  for (const pauseMs of [1_500, 4_900, 7_000, 65_000]) {
    const { world, apps } = await warm(3);
    world.delayMs = () => 40;
    for (let turn = 0; turn * pauseMs < 140_000; turn++) {
      for (const app of apps) app.freeze();
      await world.pass(pauseMs);
      for (const app of apps) app.thaw();
      await world.pass((turn % 7) * 50);
    }
    world.delayMs = () => 1;
    await world.pass(10_000);
    assert.deepEqual(apps.map(({ role }) => role).sort(), ['reader', 'spare', 'waiting']);
    for (const { followed } of apps)
      assert.deepEqual([followed.stats().current, followed.stats().problems], [true, []]);
  }
});

test('a reader that is replaced during a check of the catalog leaves no problem behind', async () => {
  const { world, apps } = await warm(2);
  const [reader] = apps;
  const check = CatalogKeeper.prototype.check;
  // The check finds another catalog in the announcement, but its query is answered only after the slot has been given up.
  vi.spyOn(CatalogKeeper.prototype, 'check').mockImplementationOnce(async function (this: CatalogKeeper) {
    const announced = JSON.parse((await reader.cache.get('nuthatch:pg1-catalog')) as string);
    await reader.cache.set('nuthatch:pg1-catalog', JSON.stringify({ ...announced, fingerprint: 'other' }));
    world.delayMs = () => 300;
    const checking = check.call(this);
    world.delayMs = () => 1;
    world.db.sessions.values().next().value?.();
    return checking;
  });
  await world.pass(5_000);
  assert.deepEqual([reader.role, reader.followed.stats().problems], ['spare', []]);
});

test('the spare takes over from a reader that can stream, but not query', async () => {
  const { world, apps, assertWarm } = await warm(2);
  await world.pass(600);
  apps[0].isCutOff = true;
  await world.keepReading([apps[1]], 1_500);
  await assertWarm(apps[1]);
});

test('a reader that wakes up after it was replaced steps down', async () => {
  const { world, apps, assertWarm } = await warm(2);
  apps[0].freeze();
  await world.pass(6_000);
  apps[0].thaw();
  await world.pass(2_000);
  assert.deepEqual([apps[0].role, apps[1].role], ['spare', 'reader']);
  await assertWarm(apps[0]);
  assert.deepEqual(apps[0].followed.stats().problems, []);
});

for (const [order, idleMs] of [[0], [0, 1], [1, 0]].flatMap((order) =>
  [0, 35_000].map((ms) => [order, ms] as const),
))
  test(`the cache stays warm when the processes ${order} of three close together, after ${idleMs} ms without a read`, async () => {
    const { world, apps, assertWarm } = await warm(3);
    await world.pass(idleMs);
    await world.finish(Promise.all(order.map((at) => apps[at].cache.close())), 1_000);
    await assertWarm(apps[2]);
  });

test('the cache stays warm when the only process is replaced as soon as its successor is ready', async () => {
  const { world, apps, assertWarm } = await warm(1);
  const next = new SimulatedProcess(world);
  await world.finish(
    next.followed.ready().then(() => apps[0].followed.close()),
    500,
  );
  await assertWarm(next);
});

test('an outage of the cache that is shorter than a minute leaves it warm', async () => {
  const { world, apps, assertWarm } = await warm(2);
  world.failTagDeletes(true);
  await world.pass(20_000);
  world.failTagDeletes(false);
  await world.pass(2_000);
  await assertWarm(apps[0]);
});

test('evicting the keys of the protocol leaves the cache warm', async () => {
  const { world, apps, assertWarm } = await warm(2);
  for (const key of ['id', 'catalog', 'mark']) await apps[0].cache.deleteByPrefix(`nuthatch:pg1-${key}`);
  await world.pass(1_000);
  await assertWarm(apps[1]);
  assert.equal(apps[0].role, 'reader');
});

test('each cache gets its own reader', async () => {
  const { world } = await warm(1);
  const [other] = await world.start(1, { cache: { prefix: 'other:' } });
  assert.deepEqual([other.role, other.followed.stats().current, world.db.slots.size], ['reader', true, 2]);
});

test('the parts of a cache can follow different databases without disturbing each other', async () => {
  const first = new PostgresWorld();
  const second = new PostgresWorld(first.caches);
  second.db.teams.membership = undefined;
  const [app] = await first.start(1, { part: 'first:' });
  await first.finish(app.user());
  const [other] = await second.start(1, { part: 'second:' });
  second.db.begin().write(second.db.users, 1).commit();
  for (let i = 0; i < 20; i++) await first.finish(Promise.all([app.user(), app.user(i + 2), other.user(2)]));
  await first.pass(2_000);
  for (let i = 0; i < 20; i++) await first.finish(app.user(i + 2), 5);
  assert.deepEqual([first.queries, second.queries], [21, 1]);
  assert.deepEqual(Object.keys(app.cache.stats().postgres ?? {}), ['first:nuthatch']);
  assert.ok(await first.finish(app.cache.has('first:nuthatch:pg1:user:1')));
  assert.equal(await first.finish(app.followed.delete('user:1')), true);
});

test('only the deletes of the application are forwarded to other regions, which have their own readers', async () => {
  const world = new PostgresWorld();
  const far = new CacheWorld();
  const [app] = await world.start(1, { regions: [far.asRegion()] });
  await world.finish(app.user());
  world.db.begin().write(world.db.users, 1).commit();
  await world.finish(app.followed.caughtUp());
  assert.equal(far.calls.join(), '');
  await world.finish(app.followed.delete('user:1'));
  assert.ok(far.calls.includes('remove'), far.calls.join());
});

test('a cache that was copied from another one gets its own reader in the end', async () => {
  const { world, apps, assertWarm } = await warm(1);
  const cache = { prefix: 'copy:' };
  await world.caches.cache(cache).set('nuthatch:pg1-id', await apps[0].cache.get('nuthatch:pg1-id'));
  const [copy] = await world.start(1, { cache });
  await world.pass(70_000);
  assert.equal(copy.followed.stats().current, false);
  await world.pass(10_000);
  assert.deepEqual([copy.role, copy.followed.stats().current], ['reader', true]);
  await assertWarm(apps[0]);
});

test('a cache that stores nothing is named as the cause', async () => {
  const { world, apps } = await warm(1);
  vi.spyOn(SharedKeys.prototype, 'announce').mockImplementation(async () => {});
  await apps[0].cache.delete('nuthatch:pg1-catalog');
  await world.pass(1_500);
  assert.match(apps[0].followed.stats().problem ?? '', /Check whether it is full/);
});

test('a cache that denies the deletion of tags is a mistake in the set-up', async () => {
  const world = new PostgresWorld();
  world.failTagDeletes(true);
  world.caches.failure = new ReplyFailure('LEASE.DELTAG', 'NOPERM this user has no permissions', 'NOPERM');
  const ready = new SimulatedProcess(world).followed.ready();
  await assert.rejects(world.finish(ready), {
    code: 'POSTGRES_SETUP',
    message: /delete tags in the cache.*NOPERM/,
  });
  assert.equal(world.db.lastPid, 0, 'it has not tried to take a slot');
});

test('too few free slots are reported before anything is reset', async () => {
  const world = new PostgresWorld();
  world.db.settings = { maxSlots: 1 };
  const { followed } = new SimulatedProcess(world);
  await assert.rejects(world.finish(followed.ready()), /SET max_replication_slots = 11;/);
  assert.equal(followed.stats().resets, 0);
});

test('a server whose streams can miss an added table gets a new slot', async () => {
  const { world, apps } = await warm(2);
  const before = [...world.db.slots.keys()];
  world.db.settings = { slotGeneration: '16390' };
  await world.keepReading(apps, MAX_LAG_MS - 1_000);
  await world.finish(apps[1].followed.caughtUp());
  assert.deepEqual(
    before.filter((name) => world.db.slots.has(name)),
    [],
  );
});

test('a serializer that returns bytes works', async () => {
  const world = new PostgresWorld();
  const serializer = {
    name: 'bytes',
    reads: 'bytes',
    encode: (value: unknown) => Buffer.from(value as string),
    decode: (data: Uint8Array | string) => Buffer.from(data),
  };
  await world.finish(
    new SimulatedProcess(world, { cache: { serializer: serializer as never } }).followed.ready(),
    300,
  );
});

test('a process that cannot become the spare still follows the database', async () => {
  const { world, assertWarm } = await warm(1);
  world.db.sessionFailure = setupError('All replication slots are in use.');
  const [app] = await world.start(1);
  for (let i = 0; i < 200; i++) await world.finish(app.followed.caughtUp(), 15);
  await assertWarm(app);
  assert.deepEqual(
    [app.role, app.followed.stats().problem],
    ['waiting', 'All replication slots are in use.'],
  );
});

test('only the reader opens connections often, and a server that has no room for them stays trusted', async () => {
  const { world, apps, assertWarm } = await warm(10);
  world.db.loginFailure = new TooManyConnections('There are too many clients.');
  world.db.checks = 0;
  await world.pass(20_000);
  assert.ok(world.db.checks <= 10 + 9, `${world.db.checks}`);
  await assertWarm(apps[9]);
});

test('a reader keeps using its own connection while nothing but marks commits', async () => {
  const { world, apps } = await warm(1);
  await world.keepReading(apps, 5_000);
  const snapshot = vi.spyOn(world.db, 'snapshot');
  await world.keepReading(apps, 60_000);
  assert.equal(snapshot.mock.calls.length, 3);
});

test('a load that begins after the mark of its read is followed by another one', async () => {
  const { world, apps } = await warm(1);
  await world.pass(3_000);
  const before = world.db.lsn;
  world.caches.answerMs = 50;
  await world.finish(apps[0].user(2), 3_000);
  assert.equal(world.db.lsn - before, 2n);
});

test('changes wait for the next renewal only while nobody could read them', async () => {
  for (const [hasLoaders, idleMs, isPrompt] of [
    [false, 2_000, true],
    [false, 10_000, false],
    [true, 10_000, true],
  ] as const) {
    const world = new PostgresWorld().withChannel();
    const [app] = await world.start(1);
    if (hasLoaders) await world.finish(app.user());
    await world.pass(idleMs);
    const snapshot = vi.spyOn(world.db, 'snapshot');
    for (let count = 0; count < 20; count++) {
      world.db.begin().write(world.db.users, 1).commit();
      await world.pass(20);
    }
    assert.equal(snapshot.mock.calls.length >= 20, isPrompt);
    assert.ok(isPrompt || snapshot.mock.calls.length <= 1);
  }
});

test('concurrent callers of caughtUp share a mark', async () => {
  const { world, apps } = await warm(1);
  const before = world.db.lsn;
  await world.finish(Promise.all(Array.from({ length: 100 }, () => apps[0].followed.caughtUp())), 20);
  assert.equal(world.db.lsn - before, 1n);
});

test('caughtUp does not read the whole catalog while no table is altered', async () => {
  const { world, apps } = await warm(1);
  const check = vi.spyOn(CatalogKeeper.prototype, 'check');
  for (let i = 0; i < 20; i++) await world.finish(apps[0].followed.caughtUp(), 20);
  assert.ok(check.mock.calls.length <= 1);
});

test('a table that the log describes anew costs a check of the definitions only if it has changed', async () => {
  const { world, apps } = await warm(1);
  const { db } = world;
  apps[0].followed.track(new pg.Pool());
  await world.finish(apps[0].followed.caughtUp());
  const checks = vi.spyOn(CatalogKeeper.prototype, 'checkDefinitions');
  for (const revision of [0, 1]) {
    db.users.revision = revision;
    const transaction = db.begin();
    transaction.messages.push({ kind: 'relation' });
    transaction.write(db.users, 1).commit();
    await world.pass(50);
    assert.equal(checks.mock.calls.length, revision);
  }
});

/** Commits a row, and returns how long its mark takes. */
async function timeOfWrite(world: PostgresWorld, { follower, time }: SimulatedProcess): Promise<number> {
  const startMs = time.now();
  world.db.begin().write(world.db.users, 1).commit();
  return world.finish(
    follower.caughtUp({ isForRows: true }).then(() => time.now() - startMs),
    20,
  );
}

test('a mark for rows waits neither for the periodic check nor for the pause between batches', async () => {
  const { world, apps } = await warm(2);
  world.schemaQueryMs = 200;
  world.schemaQueries = 0;
  // The change takes 1 ms to reach the reader, and the snapshot takes 2 ms.
  for (let i = 0; i < 1_200; i++) assert.equal(await timeOfWrite(world, apps[0]), 3);
  assert.ok(world.schemaQueries >= 2, 'checks have run in the meantime');
});

test('caughtUp does not count a check that began before it was called', async () => {
  const { world, apps } = await warm(2);
  world.schemaQueryMs = 100;
  world.schemaQueries = 0;
  world.db.begin().write(world.db.teams, 1).commit();
  void apps[0].followed.caughtUp();
  await world.pass(20);
  assert.equal(world.schemaQueries, 1, 'a check is in progress');
  world.db.begin().rewrite(world.db.users).commit();
  const version = apps[1].followed.caughtUp().then(() => apps[1].user());
  assert.equal(await world.finish(version, 1_000), world.db.lastVersion);
});

test('caughtUp rejects with BEHIND after maxLag, and says why', async () => {
  const { world, apps } = await warm(1);
  world.db.shutDown();
  const call = watch(apps[0].followed.caughtUp());
  await world.pass(MAX_LAG_MS - 1);
  assert.equal(call.done, false);
  await world.pass(1);
  assert.ok(call.error instanceof ClientError);
  assert.deepEqual([call.error.code, call.error.retryable], ['BEHIND', true]);
  assert.match(call.error.message, /within 5000 ms. The database is unreachable/);
});

test('a wrong set-up is reported at once and all together, and a fix needs no restart', async () => {
  const world = new PostgresWorld();
  world.db.settings = { walLevel: 'replica', publication: 'missing', mayReplicate: false };
  const { followed } = new SimulatedProcess(world);
  const message = /wal_level = logical.*CREATE PUBLICATION nuthatch.*ALTER ROLE app REPLICATION/;
  await assert.rejects(world.finish(followed.ready()), { code: 'POSTGRES_SETUP', message });
  await assert.rejects(world.finish(followed.caughtUp(), 600), { code: 'BEHIND', message });
  assert.match(followed.stats().problem ?? '', message);
  world.db.settings = {};
  await world.finish(followed.ready(), 1_000);
  assert.equal(followed.stats().problem, undefined);
});

test('the log and the statistics show an outage and the recovery', async () => {
  const { world, apps } = await warm(1);
  const [app] = apps;
  app.lines.length = 0;
  world.db.shutDown();
  await world.pass(6_000);
  await assert.rejects(world.finish(app.user()), /unreachable/);
  const stats = app.cache.stats().postgres?.['nuthatch'];
  assert.deepEqual([stats?.role, stats?.current, stats?.untrustedReads], ['waiting', false, 1]);
  assert.ok((stats?.lagMs ?? 0) > 6_000);
  world.db.isDown = false;
  await world.pass(2_000);
  assert.deepEqual(app.lines, [
    "info: This process no longer reads PostgreSQL's log.",
    'warn: The cache is not following PostgreSQL, so values are cached for a second at most. The database is unreachable.',
    'info: All values that depend on PostgreSQL were invalidated, because changes may have been missed.',
    "info: This process now reads PostgreSQL's log.",
    'info: The cache is following PostgreSQL again.',
  ]);
});

test('a process that is blocked while it starts does not report that the cache is behind', async () => {
  const world = new PostgresWorld();
  const app = new SimulatedProcess(world);
  app.freeze();
  await world.pass(7_000);
  app.thaw();
  await world.pass(6_000);
  assert.equal(app.followed.stats().current, true);
  assert.deepEqual(
    app.lines.filter((line) => line.startsWith('warn')),
    [],
  );
});

type Disturbance = (world: PostgresWorld, reader: SimulatedProcess) => unknown;

/** Replaces some fields of the announcement. */
const announce =
  (fields: object): Disturbance =>
  async (_, { cache }) => {
    const announced = JSON.parse((await cache.get('nuthatch:pg1-catalog')) as string);
    await cache.set('nuthatch:pg1-catalog', JSON.stringify({ ...announced, ...fields }));
  };

for (const [what, [disturb, line]] of Object.entries<[Disturbance, RegExp]>({
  'a GRANT': [({ db }) => db.users.revision++, /the table public.users .* GRANT/],
  'a migration': [
    ({ db }) => db.begin().rewrite(db.users).rewrite(db.teams).commit(),
    /the tables public.users, public.teams .* ALTER TABLE/,
  ],
  'a TRUNCATE': [({ db }) => db.begin().truncate(db.users).commit(), /public.users .* of a TRUNCATE/],
  'a large transaction': [
    ({ db }) => {
      const transaction = db.begin();
      for (let id = 0; id <= MAX_TAGS; id++) transaction.write(db.users, id);
      transaction.commit();
    },
    /public.users .* too many rows/,
  ],
  'a missing old value': [
    ({ db }) => {
      db.users.identity = [];
      db.begin().write(db.users, 1).commit();
      db.users.identity = ['id'];
    },
    /public.users .* lacks the old value/,
  ],
  'an unpublished table': [({ db }) => (db.users.membership = undefined), /public.users .* is published/],
  'a replaced view': [({ db }) => (db.definitions = 'second/none/none'), /a view, .* has changed/],
  'a new operator': [({ db }) => (db.definitions = 'first/some/some'), /PostgreSQL .* CREATE EXTENSION/],
  'a new membership': [({ db }) => (db.definitions = 'first/some/none'), /PostgreSQL .* a membership/],
  'a restored cache': [announce({ atMs: -1 }), /PostgreSQL .* earlier state/],
  'another reader': [announce({ fingerprint: 'other' }), /PostgreSQL .* another reader/],
  'a takeover during a migration': [
    ({ db }, reader) => {
      reader.kill();
      db.users.revision++;
    },
    /PostgreSQL .* took over/,
  ],
}))
  test(`one line of the log explains the values that are lost through ${what}`, async () => {
    const world = new PostgresWorld();
    const apps = await world.start(2);
    apps[1].followed.track(new pg.Pool());
    await world.pass(1_000);
    for (const { lines } of apps) lines.length = 0;
    await disturb(world, apps[0]);
    await world.pass(1_500);
    const logged = apps.flatMap(({ lines }) => lines).filter((text) => text.includes('were invalidated'));
    assert.equal(logged.length, 1, logged.join());
    assert.match(logged[0], line);
  });

test('after close, nothing runs any more, and reads are not stale', async () => {
  const caches = new CacheWorld();
  const world = new PostgresWorld(caches);
  const [app] = await world.start(1);
  await world.finish(app.user());
  await world.finish(app.followed.close());
  await assert.rejects(app.followed.caughtUp(), { code: 'CLOSED' });
  await world.pass(1_000);
  caches.calls.length = 0;
  await world.pass(5_000);
  assert.deepEqual([caches.calls, world.db.sessions.size, app.cache.stats().postgres], [[], 0, undefined]);
  assert.equal(await world.finish(app.followed.getOrLoad('user:1', () => 7)), 7);
});

test('ready resolves with a warning while a long transaction holds up the start, and reads are not stale', async () => {
  for (const [maxLagMs, heldBytes] of [
    [MAX_LAG_MS, 0],
    [60_000, 0],
    [MAX_LAG_MS, 2 ** 32],
  ]) {
    const world = new PostgresWorld();
    const { db } = world;
    const migration = db.begin().write(db.users, 1);
    db.heldBytes = heldBytes;
    const apps = await world.start(2, { maxLagMs });
    await world.finish(Promise.all(apps.map(({ followed }) => followed.ready())), 11_000);
    for (const { lines } of apps) assert.match(lines.join('\n'), /^warn: [^\n]*transaction[^\n]*$/);
    await world.finish(apps[1].user());
    migration.commit();
    db.heldBytes = 0;
    await world.finish(apps[1].followed.ready(), 7_000);
    assert.equal(await world.finish(apps[1].user()), db.lastVersion);
    assert.equal(apps[1].followed.stats().current, true);
  }
});

test('ready rejects if the database fails, hangs, or refuses to stream', async () => {
  for (const breakIt of [
    (world: PostgresWorld) => world.db.shutDown(),
    (world: PostgresWorld) => (world.delayMs = () => 60_000),
    (world: PostgresWorld) => (world.db.sessionFailure = new Error('The connection was reset.')),
  ]) {
    const world = new PostgresWorld();
    breakIt(world);
    await assert.rejects(world.finish(new SimulatedProcess(world).followed.ready(), 10_000), {
      code: 'BEHIND',
    });
  }
});

/** Starts six followers in one process, as hot reloads do, and caches user 1. */
async function reload(t: TestContext) {
  const world = new PostgresWorld();
  const twins = await world.start(6, { id: t.task.name });
  t.onTestFinished(async () => {
    await world.finish(Promise.all(twins.map(({ cache }) => cache.close())), 2_000);
  });
  await world.finish(twins[5].user());
  return { world, twins, connections: () => twins.map(({ connections }) => connections) };
}

test('the followers that hot reloads leave behind close their connections, and the cache stays warm', async (t) => {
  const { world, twins, connections } = await reload(t);
  await world.pass(3_000);
  assert.deepEqual(connections(), [0, 0, 0, 1, 1, 1]);
  assert.equal(twins[0].cache.stats().postgres, undefined);
  await world.finish(twins[5].followed.caughtUp());
  await world.finish(twins[5].user());
  assert.equal(world.queries, 1);
});

test('a follower that has been left behind starts again when it is used, unless it has been closed', async (t) => {
  const { world, twins, connections } = await reload(t);
  await world.pass(3_000);
  await world.finish(twins[0].user());
  assert.equal(world.queries, 1);
  world.db.begin().write(world.db.users, 1).commit();
  await world.finish(twins[1].followed.caughtUp());
  assert.equal(await world.finish(twins[0].user()), world.db.lastVersion);
  await world.finish(twins[2].cache.close());
  await assert.rejects(twins[2].followed.caughtUp(), { code: 'CLOSED' });
  await world.pass(3_000);
  assert.deepEqual(connections(), [1, 1, 0, 0, 0, 1]);
});

test('a follower keeps running while it is used, even if only for near-cache hits', async (t) => {
  const world = new PostgresWorld();
  const [oldest] = await world.start(1, { id: t.task.name, cache: { near: { maxBytes: '1mb' } } });
  await world.finish(oldest.user());
  const newer = [1, 2, 3].map(() => new SimulatedProcess(world, { id: t.task.name }));
  for (let i = 0; i < 30; i++) {
    await world.pass(200);
    assert.equal(oldest.connections, 1);
    await oldest.user();
  }
  await world.finish(Promise.all([oldest, ...newer].map(({ cache }) => cache.close())), 2_000);
});
