/** One scenario for each rule of docs/internals/following-postgres.md. Each must also fail without its rule. */

import assert from 'node:assert/strict';
import { deflateSync, inflateSync } from 'node:zlib';
import pg from 'pg';
import { test, vi } from 'vitest';
import { watch } from '../client/cache-world.testkit.js';
import { engineOf } from '../client/internals.testkit.js';
import { Catalog } from './catalog/catalog.pure.js';
import { SharedCatalog } from './coordination/shared-catalog.js';
import { type Announcement, RIVAL_MS, SharedKeys } from './coordination/shared-keys.js';
import type { LogMessage } from './database/log-messages.pure.js';
import { Changes, MAX_TAGS } from './log/changes.pure.js';
import { type MutantName, mutants } from './mutants.testkit.js';
import { MAX_LAG_MS, PostgresWorld, SimulatedProcess } from './postgres-world.testkit.js';
import { Reaches } from './queries/reaches.js';
import { SimulatedPostgres, SimulatedTable } from './simulated-postgres.testkit.js';
import { DOZE_MS } from './trust/marks.js';

const tested = new Set<string>();

function testRule(
  mutant: MutantName,
  what: string,
  check: (world: PostgresWorld, db: SimulatedPostgres) => Promise<void>,
): void {
  const run = () => {
    const world = new PostgresWorld();
    return check(world, world.db);
  };
  tested.add(mutant);
  test(what, async () => {
    await run();
    const undo = mutants[mutant]();
    await assert.rejects(run().finally(undo), { name: 'AssertionError' }, `the mutant ${mutant} is detected`);
  });
}

/** Asserts that a read of user 1 returns the row that the primary has now. */
async function assertFresh(world: PostgresWorld, process: SimulatedProcess): Promise<void> {
  const { primary } = world.addresses;
  assert.equal(await world.finish(process.user()), primary.rows(primary.users).get(1)?.version ?? 0);
}

/** Returns the number of queries that a read causes. */
async function queriesOf(world: PostgresWorld, read: () => Promise<unknown>): Promise<number> {
  const before = world.queries;
  await world.finish(read());
  return world.queries - before;
}

testRule(
  'invalidatesBeforeVisible',
  'a commit is invalidated only when queries see it',
  async (world, db) => {
    const [app] = await world.start(1);
    const transaction = db.begin().write(db.users, 1).logCommit();
    await world.pass(1_500);
    assert.match(app.followed.stats().problem ?? '', /queries cannot see it yet/);
    await world.finish(app.user());
    transaction.commit();
    await world.pass(100);
    await assertFresh(world, app);
  },
);

testRule(
  'ignoresReplicas',
  'a commit is invalidated only when the replica has replayed it',
  async (world, db) => {
    const [app] = await world.start(1, { usesReplica: true });
    db.replicaPausedAt = db.lsn;
    db.begin().write(db.users, 1).commit();
    await world.pass(100);
    await world.finish(app.user());
    db.replicaPausedAt = undefined;
    await world.pass(100);
    await assertFresh(world, app);
  },
);

testRule(
  'assumesSameReplicas',
  'values from a replica that the reader does not know are not kept',
  async (world, db) => {
    const [reader] = await world.start(1);
    const [app] = await world.start(1, { usesReplica: true });
    db.replicaPausedAt = db.lsn;
    db.begin().write(db.users, 1).commit();
    await world.pass(100);
    await world.finish(app.user());
    await world.finish(reader.followed.caughtUp());
    await assertFresh(world, reader);
    assert.match(app.followed.stats().problem ?? '', /does not wait for the replica standby:5432/);
  },
);

testRule(
  'usesAnyColumn',
  'a column without old values in the log stands for its whole table',
  async (world, db) => {
    const [app] = await world.start(1);
    await world.finish(Promise.all([app.members(1), app.members(2), app.user(2)]));
    db.begin().write(db.users, 1, 2).commit();
    await world.pass(100);
    assert.deepEqual(await world.finish(Promise.all([app.members(1), app.members(2)])), [[2], [1]]);
    assert.equal(await queriesOf(world, () => app.user(2)), 0);
  },
);

testRule(
  'ignoresMissingValues',
  'a table is reset if the log lacks an old value that it should have',
  async (world, db) => {
    db.users.identity = ['id', 'team'];
    const [app] = await world.start(1);
    await world.finish(app.members(1));
    db.users.identity = ['id'];
    db.begin().write(db.users, 1, 2).commit();
    db.users.identity = ['id', 'team'];
    await world.pass(100);
    assert.deepEqual(await world.finish(app.members(1)), [2]);
  },
);

testRule('omitsNewValues', 'a look-up column notices only the rows that get its value', async (world, db) => {
  db.users.indexed = ['id', 'team'];
  const [app] = await world.start(1);
  await world.finish(Promise.all([app.members(1), app.members(2)]));
  db.begin().write(db.users, 3, 2).commit();
  await world.pass(100);
  assert.equal(await queriesOf(world, () => app.members(1)), 0);
  assert.deepEqual(await world.finish(app.members(2)), [3]);
});

test('a row that is read from the log before its new index is known reaches the look-ups', () => {
  const db = new SimulatedPostgres();
  const changes = new Changes();
  const row = { relation: db.users.oid, isInsert: true, valuesOf: () => ['7'], newValuesOf: () => ['1'] };
  changes.addRow(row, new Catalog(db.catalog()));
  db.users.indexed = ['id', 'team'];
  assert.deepEqual(changes.toTags(new Catalog(db.catalog())), {
    tags: ['101', '101:id=7', '101:+'],
    resets: [],
  });
});

testRule('omitsDepartures', 'a look-up without its members notices every update', async (world, db) => {
  db.users.indexed = ['id', 'team'];
  const [app] = await world.start(1);
  await world.finish(app.members(1));
  db.begin().write(db.users, 1, 2).commit();
  await world.pass(100);
  assert.deepEqual(await world.finish(app.members(1)), [2]);
});

testRule(
  'omitsArrivals',
  'too many new values invalidate the look-ups, but not the rows of a key',
  async (world, db) => {
    db.users.indexed = ['id', 'team'];
    const [app] = await world.start(1);
    await world.finish(Promise.all([app.members(3), app.user()]));
    const transaction = db.begin();
    for (let id = 3; id < 0.6 * MAX_TAGS; id++) transaction.write(db.users, id, id);
    transaction.commit();
    await world.finish(app.followed.caughtUp(), 1_000);
    assert.deepEqual(await world.finish(app.members(3)), [3]);
    assert.equal(await queriesOf(world, () => app.user()), 0);
  },
);

testRule(
  'ignoresOldProcesses',
  'tags are unkeyed while a process of 0.1.0 sends marks, also after a takeover',
  async (world, db) => {
    db.users.indexed = ['id', 'team'];
    const [reader, spare] = await world.start(2);
    const members: number[] = [];
    /** The tags of the value differ between the forms, so it must be loaded again after each change of the form. */
    const assertForm = async (form: RegExp) => {
      members.push(members.length + 3);
      db.begin()
        .write(db.users, members.length + 2, 2)
        .commit();
      await world.keepReading([spare], 1_100);
      assert.deepEqual(await world.finish(spare.members(2)), members);
      assert.equal(await queriesOf(world, () => spare.members(2)), 0);
      assert.match(String(spare.follower.catalog.latest?.fingerprint), form);
    };
    await assertForm(/_k[\w-]{16}$/);
    const mark = db.log.flatMap(({ messages }) => messages).findLast(({ kind }) => kind === 'message');
    const old = db.begin();
    old.messages.push({ ...mark, content: '2_3_5f0c 1' } as LogMessage);
    old.commit();
    await assertForm(/_h$/);
    reader.kill();
    await world.pass(DOZE_MS);
    await assertForm(/_h$/);
    await world.pass(2 * DOZE_MS);
    await assertForm(/_k[\w-]{16}$/);
  },
);

testRule('keepsOwnSecret', 'a process gets the secret although its first answer is lost', async (world) => {
  const [reader] = await world.start(1);
  await world.finish(reader.user());
  using lost = vi.spyOn(SharedKeys.prototype, 'storeRecord').mockResolvedValue();
  const [app] = await world.start(1);
  assert.equal(await world.finish(app.user(2), 1_000), world.db.rows(world.db.users).get(2)?.version);
  assert.equal(app.follower.catalog.latest, undefined);
  lost.mockRestore();
  await world.pass(12_000);
  await world.finish(app.user(2));
  await world.finish(app.followed.caughtUp());
  assert.equal(await queriesOf(world, () => reader.user(2)), 0);
});

testRule('spellsWithString', 'a value is spelled as PostgreSQL does', async (world, db) => {
  const [app] = await world.start(1);
  await world.finish(app.user(1, { dependsOn: { users: { id: '001' } } }));
  db.begin().write(db.users, 1).commit();
  await world.pass(100);
  await assertFresh(world, app);
});

testRule('followsAnyTable', 'a table whose changes may not be logged is not followed', async (world, db) => {
  db.users.isLogged = false;
  const [app] = await world.start(1);
  await world.finish(app.user());
  db.begin().write(db.users, 1).commit();
  await world.pass(1_100);
  await assertFresh(world, app);
});

testRule(
  'keepsUnfollowedValues',
  'caughtUp also covers a table that is not published, despite grace periods',
  async (world, db) => {
    db.users.membership = undefined;
    const [app, writer] = await world.start(2, { cache: { staleWhileRevalidate: '1h' } });
    await world.finish(app.user());
    db.begin().write(db.users, 1).commit();
    await world.finish(writer.followed.caughtUp());
    await assertFresh(world, app);
  },
);

testRule('ignoresSchemaChanges', 'a schema change resets its table, and no other', async (world, db) => {
  const [app] = await world.start(1);
  const team = () =>
    app.followed.getOrLoad('team', () => app.select(db.teams, (rows) => rows.size), {
      dependsOn: { teams: true },
    });
  await world.finish(Promise.all([app.user(), team()]));
  db.begin().rewrite(db.users).commit();
  await world.pass(2_500);
  await assertFresh(world, app);
  assert.equal(await queriesOf(world, team), 0);
});

for (const [what, change] of Object.entries<(db: SimulatedPostgres) => void>({
  'a schema change': (db) => db.begin().rewrite(db.users).commit(),
  'a commit to a table that has just left the publication': (db) => {
    db.users.membership = undefined;
    db.begin().write(db.users, 1).commit();
  },
}))
  testRule('confirmsWithoutCatalog', `caughtUp covers ${what}`, async (world, db) => {
    const [, app] = await world.start(2);
    await world.finish(app.user());
    change(db);
    await world.finish(app.followed.caughtUp(), 30);
    await assertFresh(world, app);
  });

testRule(
  'keepsFirstCatalog',
  'a process with an outdated catalog leaves no stale value behind when it dies',
  async (world, db) => {
    db.users.identity = ['id', 'team'];
    const [reader, app] = await world.start(2);
    await world.finish(app.user());
    app.freeze();
    db.users.identity = ['id'];
    await world.pass(2_500);
    app.thaw();
    await world.finish(app.members(1), 20);
    app.kill();
    db.begin().write(db.users, 1, 2).commit();
    await world.finish(reader.followed.caughtUp());
    assert.deepEqual(await world.finish(reader.members(1)), [2]);
  },
);

testRule(
  'trustsNewTableAtOnce',
  'a newly published table is followed once older transactions have ended',
  async (world, db) => {
    db.users.membership = undefined;
    const [app] = await world.start(1);
    const older = db.begin().write(db.users, 1);
    db.users.membership = 'second';
    await world.pass(2_000);
    await world.finish(app.user());
    older.commit();
    await world.pass(2_000);
    await assertFresh(world, app);
    await world.pass(2_000);
    assert.equal(await queriesOf(world, () => app.user()), 0);
    assert.deepEqual(app.followed.stats().problems, []);
  },
);

testRule(
  'trustsNewSlotAtOnce',
  'a new slot is trusted once older transactions have ended',
  async (world, db) => {
    const older = db.begin().write(db.users, 1).logCommit();
    const [app] = await world.start(1);
    await world.pass(2_000);
    await world.finish(app.user());
    older.commit();
    await world.pass(2_000);
    await assertFresh(world, app);
    assert.equal(app.followed.stats().current, true);
  },
);

testRule(
  'confirmsOnReceipt',
  'the spare repeats what a killed reader had not invalidated',
  async (world, db) => {
    const [reader, spare] = await world.start(2);
    await world.finish(Promise.all([spare.user(1), spare.user(2)]));
    world.failTagDeletes(true);
    db.begin().write(db.users, 1).commit();
    await world.pass(2_500);
    reader.kill();
    world.failTagDeletes(false);
    await world.finish(spare.followed.caughtUp(), 500);
    await assertFresh(world, spare);
    assert.equal(await queriesOf(world, () => spare.user(2)), 0);
  },
);

testRule(
  'trustsForever',
  'without a reader, values are not used beyond maxLag, and there is no stampede',
  async (world, db) => {
    const [reader, spare, app] = await world.start(3);
    await world.finish(app.user());
    reader.freeze();
    spare.freeze();
    app.isCutOff = true;
    db.begin().write(db.users, 1).commit();
    await world.pass(MAX_LAG_MS - 100);
    // The application's own queries work again, but the frozen processes keep the slots.
    reader.freeze();
    spare.freeze();
    app.isCutOff = false;
    await world.pass(100);
    await assertFresh(world, app);
    const before = world.queries;
    for (let i = 0; i < 30; i++) await world.finish(Promise.all([app.user(), app.user(), app.user()]));
    assert.equal(world.queries - before, 3);
    db.begin().write(db.users, 1).commit();
    await world.pass(1_000);
    await assertFresh(world, app);
    assert.equal(app.followed.stats().current, false);
  },
);

for (const [mode, near] of [
  ['all keys', { maxBytes: '1mb' }],
  ['hot keys', 'hot'],
] as const)
  testRule(
    'trustsNearCacheForever',
    `a near cache for ${mode} is not used beyond maxLag either`,
    async (world, db) => {
      const [reader] = await world.start(1);
      const [app] = await world.start(1, { cache: { near }, maxLagMs: 1_000 });
      const readOften = async (): Promise<void> => {
        for (let i = 0; i < 500; i++) await world.finish(app.user(), 4);
      };
      await readOften();
      assert.ok(app.cache.stats().nearHits > 0);
      reader.freeze();
      db.begin().write(db.users, 1).commit();
      await readOften();
      await assertFresh(world, app);
    },
  );

testRule('skipsTheLog', 'caughtUp waits until the commits before it are invalidated', async (world, db) => {
  const [reader, app] = await world.start(2);
  await world.finish(app.user());
  reader.freeze();
  db.begin().write(db.users, 1).commit();
  const caughtUp = watch(app.followed.caughtUp());
  await world.pass(1_000);
  assert.equal(caughtUp.done, false);
  reader.thaw();
  await world.pass(100);
  assert.deepEqual(caughtUp, { done: true, value: undefined });
  await assertFresh(world, app);
});

testRule(
  'keepsSlotWhenStuck',
  'no slot holds back the log for much longer than a minute',
  async (world, db) => {
    const [app] = await world.start(3);
    await world.finish(app.user());
    world.failTagDeletes(true);
    db.begin().write(db.users, 1).commit();
    const stuckAt = db.lsn;
    await world.pass(63_000);
    assert.deepEqual(
      [...db.slots.values()].filter(({ confirmed }) => confirmed < stuckAt),
      [],
    );
    world.failTagDeletes(false);
    await world.finish(app.followed.ready(), 10_000);
    await assertFresh(world, app);
  },
);

testRule(
  'keepsValuesAfterGap',
  'a new slot invalidates all values, even those of tables that no longer exist',
  async (world, db) => {
    const [first] = await world.start(1);
    await world.finish(first.user());
    first.kill();
    db.begin().write(db.users, 1).commit();
    db.users.membership = undefined;
    const [second] = await world.start(1);
    await assertFresh(world, second);
  },
);

testRule(
  'ignoresKeepalives',
  'the slot also moves past transactions that are not published',
  async (world, db) => {
    await world.start(1);
    await world.finish(Promise.resolve(db.begin().commit()), 10);
    const { lsn } = db;
    await world.pass(500);
    assert.deepEqual(
      [...db.slots.values()].map(({ confirmed }) => confirmed),
      [lsn],
    );
  },
);

testRule(
  'actsAsStandby',
  'nobody reads the log while synchronous_standby_names has a *',
  async (world, db) => {
    const [app] = await world.start(2);
    db.settings = { synchronousStandbyNames: 'ANY 1 (*)' };
    await world.keepReading([app], 3_000);
    assert.equal(db.sessions.size, 0);
    db.settings = {};
    await world.pass(1_000);
    await world.finish(app.followed.caughtUp());
  },
);

testRule('ignoresTruncation', 'TRUNCATE resets its table', async (world, db) => {
  const [app] = await world.start(1);
  await world.finish(app.user());
  db.begin().truncate(db.users).commit();
  await world.pass(100);
  await assertFresh(world, app);
});

testRule('collectsWithoutLimit', 'too many tags reset the table that has the most', async (_, db) => {
  const catalog = new Catalog(db.catalog());
  const changes = new Changes();
  const insert = (relation: number, id: number) =>
    changes.addRow({ relation, isInsert: true, valuesOf: () => [`${id}`], newValuesOf: () => [] }, catalog);
  for (let id = 0; id < MAX_TAGS; id++) insert(db.users.oid, id);
  assert.deepEqual(changes.toTags(catalog).resets, []);
  insert(db.teams.oid, 7);
  const { tags, resets } = changes.toTags(catalog);
  assert.deepEqual(resets, [{ scope: catalog.find('users'), cause: 'too many rows' }]);
  assert.deepEqual(tags, ['101', '102', '102:id=7']);
});

testRule(
  'nestsWithoutBarriers',
  'if the user of the cache may not use barriers, the reads in a loader load again, and pass on their dependencies',
  async (world, db) => {
    const [app] = await world.start(1);
    const page = () => app.followed.getOrLoad('page', () => app.user(), { dependsOn: { teams: true } });
    await world.finish(app.user(), 10);
    vi.spyOn(engineOf(app.cache), 'barrierAge').mockImplementation(async () => 'unsupported');
    assert.equal(await queriesOf(world, page), 1);
    db.begin().write(db.users, 2).commit();
    await world.pass(1_500);
    assert.equal(await queriesOf(world, page), 0);
    db.begin().write(db.users, 1).commit();
    await world.pass(100);
    assert.equal(await world.finish(page()), db.lastVersion);
  },
);

testRule(
  'keepsLogWithoutLimit',
  'no slot holds back more than twice max_wal_size, unless PostgreSQL has a limit',
  async (world, db) => {
    const [app] = await world.start(3);
    db.begin();
    db.heldBytes = 2 ** 31 + 1;
    db.settings = { limitsSlots: true };
    await world.pass(2_000);
    const pids = [...db.slots.values()].map(({ pid }) => pid);
    assert.equal(pids.length, 2);
    db.settings = {};
    // New slots wait for the open transaction, and are given up for the same reason.
    for (let round = 0; round < 3; round++) {
      const before = db.lastPid;
      await world.pass(6_500);
      assert.deepEqual(
        [...db.slots.values()].filter(({ pid }) => pid <= before),
        [],
      );
    }
    assert.match(app.followed.stats().problem ?? '', /transaction/);
  },
);

for (const { lostMs, isTakeover } of [
  { lostMs: 600, isTakeover: false },
  { lostMs: 3_000, isTakeover: false },
  { lostMs: 2 * DOZE_MS, isTakeover: true },
])
  testRule(
    'trustsRestoredCache',
    `a cache that goes back by ${lostMs} ms is reset${isTakeover ? ', even during a takeover' : ''}`,
    async (world, db) => {
      const [reader, app] = await world.start(2);
      const announcement = await app.cache.get('nuthatch:pg1-catalog');
      db.begin().write(db.users, 1).commit();
      await world.pass(lostMs);
      // This brings back the old row with the tags that it had.
      await world.finish(app.followed.getOrLoad('user:1', () => 1, { dependsOn: { users: { id: 1 } } }));
      await app.cache.set('nuthatch:pg1-catalog', announcement);
      if (isTakeover) reader.kill();
      await world.pass(isTakeover ? 1_000 : 700);
      await assertFresh(world, app);
    },
  );

for (const skewMs of [0, -800])
  testRule(
    'toleratesOtherCatalog',
    `an announcement of a previous reader leaves no stale value behind, with a clock skew of ${skewMs} ms`,
    async (world, db) => {
      db.users.identity = ['id', 'team'];
      const [reader, app] = await world.start(2);
      await world.finish(app.user());
      const outdated = JSON.parse((await app.cache.get('nuthatch:pg1-catalog')) as string);
      app.freeze();
      db.users.identity = ['id'];
      await world.pass(2_500);
      await app.cache.set(
        'nuthatch:pg1-catalog',
        JSON.stringify({ ...outdated, process: 'previous', atMs: app.time.now() + skewMs }),
      );
      app.thaw();
      await world.finish(app.members(1), 10);
      await world.pass(600);
      db.begin().write(db.users, 1, 2).commit();
      await world.finish(reader.followed.caughtUp());
      assert.deepEqual(await world.finish(reader.members(1)), [2]);
    },
  );

testRule(
  'leavesNearCacheBehind',
  'caughtUp waits for notifications that reach the near cache late, as on Redis',
  async (world, db) => {
    await world.start(1);
    const [app] = await world.start(1, { cache: { near: { maxBytes: '1mb' } } });
    await world.finish(app.user());
    const { hosts, options } = world.caches;
    const { onInvalidated } = hosts[1];
    hosts[1].onInvalidated = (...push) => void world.caches.after(50, () => onInvalidated(...push));
    options[1].pushWaits?.add(() => world.caches.after(50, () => {}));
    db.begin().write(db.users, 1).commit();
    assert.equal(await world.finish(app.followed.caughtUp().then(() => app.user())), db.lastVersion);
  },
);

/** Lets both addresses lead to another primary, and changes user 1 there. */
function switchTo(world: PostgresWorld, primary: SimulatedPostgres): SimulatedPostgres {
  Object.assign(world.addresses, { primary, replica: primary });
  primary.begin().write(primary.users, 1).commit();
  return primary;
}

/** Asserts that all processes follow the server to which `url` leads, and cache its values. */
async function assertFollowed(world: PostgresWorld, apps: readonly SimulatedProcess[]): Promise<void> {
  const { primary } = world.addresses;
  await assertFresh(world, apps[0]);
  primary.begin().write(primary.users, 1).commit();
  await world.pass(100);
  await assertFresh(world, apps[0]);
  await world.pass(1_500);
  for (const app of apps) {
    assert.equal(await queriesOf(world, () => app.user()), 0);
    assert.deepEqual(app.followed.stats().problems, []);
  }
}

for (const kind of ['standby', 'logical copy'] as const)
  for (const [count, usesReplica] of [
    [1, false],
    [4, false],
    [3, true],
  ] as const)
    testRule(
      'keepsFirstServer',
      `${count} processes${usesReplica ? ' with a replica' : ''} follow their address to a ${kind}, and back`,
      async (world, db) => {
        const apps = await world.start(count, { usesReplica });
        await world.finish(apps[0].user());
        const next = db.fork(kind);
        for (const [from, to] of [
          [db, next],
          [next, db],
        ]) {
          for (const { lines } of apps) lines.length = 0;
          switchTo(world, to);
          await world.pass(MAX_LAG_MS - 500);
          for (const app of apps) await assertFresh(world, app);
          assert.equal(from.sessions.size, 0);
          for (const { lines } of apps)
            assert.match(lines.join(), /url now leads to another PostgreSQL server/);
          await world.pass(2_000);
          await assertFollowed(world, apps);
        }
      },
    );

testRule('keepsFirstServer', 'a process moves even if it cannot open a session', async (world, db) => {
  const apps = await world.start(3);
  switchTo(world, db.fork('standby')).sessionFailure = new Error('There is no room.');
  await world.pass(MAX_LAG_MS);
  for (const { lines } of apps) assert.match(lines.join(), /url now leads to another/);
});

testRule('keepsFirstServer', 'the reader follows the address of a replica too', async (world, db) => {
  const [app] = await world.start(1, { usesReplica: true });
  await world.finish(app.user());
  const lagging = db.fork('standby');
  lagging.replicaPausedAt = lagging.lsn;
  world.addresses.replica = lagging;
  await world.pass(2 * MAX_LAG_MS);
  assert.match(app.lines.join(), /replica standby:5432 now leads to another server/);
  assert.match(app.followed.stats().problem ?? '', /is lagging/);
});

testRule(
  'confirmsOnAnyServer',
  'values are not trusted while the address leads to a server that refuses the login',
  async (world, db) => {
    const [reader, app] = await world.start(2);
    await world.finish(app.user());
    const next = switchTo(world, db.fork('logical copy'));
    next.loginFailure = new Error('The role does not exist.');
    await world.pass(1.5 * MAX_LAG_MS);
    await assertFresh(world, app);
    assert.equal(reader.followed.stats().problem, 'The role does not exist.');
    next.loginFailure = undefined;
    await world.pass(MAX_LAG_MS);
    await assertFollowed(world, [reader, app]);
  },
);

testRule(
  'keepsTrustAfterSwitch',
  'the statistics show a switch until the new log is read',
  async (world, db) => {
    const [app] = await world.start(1, { maxLagMs: 60_000 });
    await world.pass(60_000);
    switchTo(world, db.fork('standby')).begin();
    await world.pass(6_000);
    assert.equal(app.followed.stats().current, false);
    assert.match(app.lines.join(), /url now leads to another.*cache is not following/);
  },
);

test('no value lasts while url leads to different servers in different processes', async () => {
  const world = new PostgresWorld();
  const { db } = world;
  const [late, early] = await world.start(2);
  late.addresses = { ...world.addresses };
  switchTo(world, db.fork('standby'));
  await world.pass(25_000);
  await world.finish(late.user());
  await world.pass(2_000);
  await assertFresh(world, early);
  assert.match([late, early].map(({ followed }) => followed.stats().problem).join(), /Another reader/);
  late.addresses = world.addresses;
  await world.pass(MAX_LAG_MS + RIVAL_MS);
  await assertFollowed(world, [late, early]);
});

for (const mutant of ['toleratesOtherReader', 'sharesWithRival'] as const)
  testRule(
    mutant,
    `two databases under one name are a lasting problem in all processes, and share no values (${mutant})`,
    async (world, db) => {
      const ours = await world.start(2);
      const other = db.fork('standby');
      other.begin().write(other.users, 1).commit();
      for (const app of ours) app.addresses = { ...world.addresses };
      Object.assign(world.addresses, { primary: other, replica: other });
      const theirs = await world.start(2);
      await world.pass(3_000);
      for (let round = 0; round < 100; round++)
        for (const app of [...ours, ...theirs]) {
          const { primary } = app.addresses;
          for (const options of [{}, { maxAge: '1h' } as const])
            assert.equal(
              await world.finish(app.user(1, options), 30),
              primary.rows(primary.users).get(1)?.version,
            );
          assert.match(app.followed.stats().problem ?? '', /Another reader.*its own name/);
        }
      for (const app of theirs) app.kill();
      Object.assign(world.addresses, ours[0].addresses);
      await world.pass(RIVAL_MS + 2_000);
      await assertFollowed(world, ours);
    },
  );

testRule(
  'startsBesideRival',
  'a process of another database shares no value while it starts',
  async (world, db) => {
    const [ours] = await world.start(1);
    const other = db.fork('standby');
    other.begin().write(other.users, 1).commit();
    ours.addresses = { ...world.addresses };
    Object.assign(world.addresses, { primary: other, replica: other });
    const theirs = new SimulatedProcess(world);
    const reads: Promise<unknown>[] = [];
    for (let round = 0; round < 100; round++, await world.pass(40))
      reads.push(Promise.all([ours.user(), theirs.user()]));
    const expected = [db, other].map((one) => one.rows(one.users).get(1)?.version);
    for (const versions of await world.finish(Promise.all(reads))) assert.deepEqual(versions, expected);
  },
);

testRule(
  'toleratesOtherCatalog',
  'a short run on a copy of the database leaves no value behind',
  async (world, db) => {
    const [app] = await world.start(1);
    const copy = db.fork('standby');
    copy.begin().write(copy.users, 1).commit();
    app.addresses = { ...world.addresses };
    Object.assign(world.addresses, { primary: copy, replica: copy });
    // Otherwise, the script would notice the reader before it stores anything.
    app.freeze();
    const script = new SimulatedProcess(world);
    await world.pass(1_000);
    await world.finish(script.user(), 30);
    script.kill();
    app.thaw();
    Object.assign(world.addresses, app.addresses);
    await world.pass(1_500);
    await assertFresh(world, app);
  },
);

test('a malformed announcement or confirmation is replaced', async () => {
  const world = new PostgresWorld();
  const apps = await world.start(2);
  for (const text of ['{', 'null', '{"fingerprint":7}', '2 x']) {
    await apps[0].cache.set('nuthatch:pg1-catalog', text);
    await apps[0].cache.set(`nuthatch:pg1-mark:${apps[1].follower.around.process}`, text);
    await world.pass(1_500);
    await assertFollowed(world, apps);
  }
});

testRule('acceptsAnyStandby', 'a standby of the previous primary is not a replica', async (world, db) => {
  const [app] = await world.start(1, { usesReplica: true });
  const next = switchTo(world, db.fork('standby'));
  world.addresses.replica = db;
  for (let i = 0; i < 100; i++) db.begin().commit();
  await world.pass(2 * MAX_LAG_MS);
  assert.equal(app.followed.stats().current, false);
  assert.match(app.followed.stats().problem ?? '', /is not a standby of the primary/);
  assert.ok(next.lsn < db.lsn);
});

for (const end of ['its connections are closed', 'it stops'])
  testRule(
    'forgetsFormerServer',
    `the values that a pool loads from the previous primary are gone once ${end}`,
    async (world, db) => {
      const apps = await world.start(3);
      apps[2].poolServer = db;
      switchTo(world, db.fork('standby'));
      await world.pass(60_000);
      await world.finish(apps[2].user());
      await world.pass(3_000);
      await assertFresh(world, apps[0]);
      assert.match(apps.map(({ followed }) => followed.stats().problem).join(), /still being read/);
      await world.finish(apps[2].followed.delete('user:1'));
      await world.finish(apps[2].user());
      apps[2].poolServer = undefined;
      if (end === 'it stops') db.shutDown();
      await world.pass(3_000);
      await assertFresh(world, apps[2]);
      await world.pass(20_000);
      await assertFollowed(world, apps);
    },
  );

const FOR_ROWS = { isForRows: true };

testRule('checksForEveryMark', 'marks for rows cover the rows, and cause no checks', async (world, db) => {
  const apps = await world.start(2);
  apps[1].followed.track(new pg.Pool());
  await world.finish(apps[1].user());
  world.schemaQueries = 0;
  for (let i = 0; i < 20; i++) {
    db.begin().write(db.users, 1).commit();
    await world.finish(apps[i % 2].follower.caughtUp(FOR_ROWS), 20);
    assert.equal(await world.finish(apps[1].user(), 5), db.lastVersion);
  }
  assert.ok(world.schemaQueries <= 2, `${world.schemaQueries}`);
});

for (const [mutant, maxLagMs, checksPerSecond] of [
  ['checksForEveryMark', MAX_LAG_MS, 0.8],
  ['checksForEveryMark', 1_000, 4 + 2],
  ['checksForEveryMark', 200, 20 + 2],
  ['sharesAnyCheck', 200, 20 + 2],
] as const)
  testRule(
    mutant,
    `processes share their checks, and stay trusted with a maxLag of ${maxLagMs} ms (${mutant})`,
    async (world, db) => {
      const apps = await world.start(1);
      while (apps.length < 12) {
        apps.push(new SimulatedProcess(world, { maxLagMs }));
        await world.keepReading(apps, 29);
      }
      for (let turn = 0; turn < 60; turn++) await world.keepReading(apps, 10);
      world.schemaQueries = 0;
      for (let ms = 0; ms < 5_000; ms += 10) {
        db.begin().commit();
        await world.pass(10);
        assert.ok(apps.every(({ follower }) => follower.isTrusted()));
      }
      assert.ok(world.schemaQueries <= 5 * checksPerSecond, `${world.schemaQueries}`);
    },
  );

testRule('checksAfterMarks', 'there is no check while only marks commit', async (world, db) => {
  const apps = await world.start(3);
  db.begin().write(db.users, 1).commit();
  await world.keepReading(apps, 3_000);
  world.schemaQueries = 0;
  await world.keepReading(apps, 30_000);
  await world.finish(apps[2].followed.caughtUp());
  assert.deepEqual([world.schemaQueries, apps[2].follower.isTrusted()], [0, true]);
});

for (const isRunning of [false, true])
  testRule(
    'missesOtherCommits',
    `a schema change between two marks is noticed${isRunning ? ', although it began before the latest check' : ''}`,
    async (world, db) => {
      const [, app] = await world.start(2);
      const early = isRunning ? db.begin() : undefined;
      await world.keepReading([app], 3_000);
      await world.finish(app.user());
      db.withoutOwnTransaction(() => (early ?? db.begin()).rewrite(db.users).commit());
      await world.finish(app.followed.caughtUp());
      await assertFresh(world, app);
    },
  );

for (const mutant of ['staysAwake', 'pollsAlways'] as const)
  testRule(
    mutant,
    `idle processes leave the database alone, and keep their values (${mutant})`,
    async (world, db) => {
      const apps = await world.withChannel().start(3);
      await world.finish(apps[2].user());
      await world.pass(5_000);
      world.ownStatements = 0;
      await world.pass(100_000);
      assert.ok(world.ownStatements < 100, `${world.ownStatements}`);
      for (const { followed, lines } of apps) {
        const { current, problems, lagMs } = followed.stats();
        assert.deepEqual(
          [current, problems, lagMs, lines.filter((line) => line.startsWith('warn'))],
          [true, [], 0, []],
        );
      }
      assert.equal(await queriesOf(world, () => apps[2].user()), 0);
      await world.pass(9_000);
      db.begin().rewrite(db.users).commit();
      await world.pass(MAX_LAG_MS);
      await assertFresh(world, apps[2]);
    },
  );

testRule(
  'ignoresSignsOfLife',
  'an idle spare takes over within a second, and another process replaces it',
  async (world) => {
    const apps = await world.withChannel().start(3);
    await world.finish(apps[2].user());
    await world.pass(25_000);
    apps[0].kill();
    await world.pass(1_000);
    assert.equal(apps[1].role, 'reader');
    await world.pass(1_000);
    assert.deepEqual([apps[2].role, await queriesOf(world, () => apps[2].user())], ['spare', 0]);
  },
);

for (const [what, change] of Object.entries<(db: SimulatedPostgres) => unknown>({
  'a schema change': (db) => db.users.revision++,
  'a replaced view': (db) => (db.definitions = `replaced ${db.definitions}`),
}))
  testRule('hidesAgeOfCheck', `marks for rows do not extend the trust past ${what}`, async (world, db) => {
    const [reader, app] = await world.start(2, { maxLagMs: 400 });
    app.followed.track(new pg.Pool());
    await world.pass(100);
    for (let round = 0; round < 5; round++) {
      const changedMs = app.time.now();
      reader.lines.length = 0;
      change(db);
      while (!reader.lines.join().includes('were invalidated')) {
        assert.ok(app.follower.nearUntilMs <= changedMs + 400);
        assert.ok(app.follower.lastConfirmed.coveredMs <= changedMs);
        await world.finish(app.follower.caughtUp(FOR_ROWS), 20);
        assert.ok(app.follower.isTrusted());
      }
    }
  });

testRule(
  'asksForCheckOnce',
  'a mark for rows does not release caughtUp if its own mark was lost',
  async (world, db) => {
    const [, app] = await world.start(2);
    await world.finish(app.user());
    db.begin().rewrite(db.users).commit();
    app.isCutOff = true;
    const version = app.followed.caughtUp().then(() => app.user());
    await world.pass(5);
    app.isCutOff = false;
    await world.finish(app.follower.caughtUp(FOR_ROWS), 150);
    assert.equal(await world.finish(version), db.lastVersion);
  },
);

testRule(
  'obeysLastMark',
  'caughtUp covers a schema change in a batch with marks for rows',
  async (world, db) => {
    const [reader, app, writer] = await world.start(3);
    await world.finish(app.user());
    reader.freeze();
    db.begin().rewrite(db.users).commit();
    const version = app.followed.caughtUp().then(() => app.user());
    await world.pass(5);
    void writer.follower.caughtUp(FOR_ROWS);
    await world.pass(5);
    reader.thaw();
    assert.equal(await world.finish(version), db.lastVersion);
  },
);

for (const isTakeover of [false, true])
  testRule(
    'forgetsEarlierParts',
    `a transaction that arrives in parts is invalidated at its commit${isTakeover ? ', even after a takeover' : ''}`,
    async (world, db) => {
      const [reader, app] = await world.start(2);
      const large = db.begin().write(db.users, 1).overflow();
      await world.pass(2_000);
      if (isTakeover) reader.kill();
      db.begin().write(db.teams, 1).commit();
      await world.finish(app.followed.caughtUp(), 500);
      await world.finish(app.user());
      large.write(db.users, 2).commit();
      await world.finish(app.followed.caughtUp());
      await assertFresh(world, app);
    },
  );

for (const isWaking of [false, true])
  testRule(
    'forgetsUnmarkedWrites',
    `the first followed read does not miss a write whose process still had a grant${isWaking ? ', even while waking' : ''}`,
    async (world, db) => {
      const [, writer, app] = await world.withChannel().start(3);
      await world.pass(isWaking ? 10_000 : 4_000);
      writer.follower.around.channel.protocol.use(writer.time.now());
      await world.pass(10);
      writer.freeze();
      app.follower.keepAwake();
      await world.pass(1);
      const read = watch(app.user());
      await world.pass(50);
      const transaction = db.begin().write(db.users, 1).logCommit();
      await world.pass(400);
      assert.equal(read.done, false);
      transaction.commit();
      await world.pass(100);
      assert.equal(read.done, true);
    },
  );

const DESCRIPTIONS = 'nuthatch:pg1-descriptions';

/** Starts processes at the same moment, and asserts that all of them get the catalog within `ms`. */
async function startTogether(world: PostgresWorld, count: number, ms = 2_000): Promise<SimulatedProcess[]> {
  const processes = Array.from({ length: count }, () => new SimulatedProcess(world));
  await world.pass(ms);
  assertHaveCatalog(world, processes);
  return processes;
}

function assertHaveCatalog({ db }: PostgresWorld, processes: readonly SimulatedProcess[]): void {
  const facts = db.catalog();
  for (const { follower } of processes) assert.deepEqual(follower.catalog.latest?.facts, facts);
}

function addTables(db: SimulatedPostgres, count: number): void {
  for (let at = 0; at < count; at++) db.others.push(new SimulatedTable(`other${at}`, 1_000 + 7 * at));
}

testRule(
  'sharesNoCatalog',
  'each table is described once, and again only after it has changed',
  async (world, db) => {
    addTables(db, 118);
    const [reader, ...others] = await world.start(4);
    await world.pass(500);
    assert.deepEqual([world.work.listings, world.work.descriptions], [1, 120]);
    using reads = vi.spyOn(SharedKeys.prototype, 'record');
    using writes = vi.spyOn(SharedKeys.prototype, 'storeRecord');
    db.begin().rewrite(db.users).commit();
    await world.finish(reader.followed.caughtUp());
    await world.pass(600);
    assertHaveCatalog(world, others);
    const parts = [reads, writes].map(({ mock }) => mock.calls.filter(([key]) => key.includes(':')).length);
    assert.deepEqual(parts, [4, 1]);
    reader.kill();
    await world.finish(others[0].followed.caughtUp(), 1_000);
    assert.deepEqual([world.work.listings, world.work.descriptions], [2, 121]);
  },
);

for (const [what, key] of [
  ['index', DESCRIPTIONS],
  ['part', `${DESCRIPTIONS}:0`],
])
  for (const damage of [undefined, 'a b'])
    testRule(
      'asksOutOfTurn',
      `one process repairs a catalog whose ${what} is ${damage ? 'damaged' : 'missing'}`,
      async (world) => {
        const [{ cache }] = await startTogether(world, 1);
        await (damage === undefined ? cache.delete(key) : cache.set(key, damage));
        await startTogether(world, 5);
        assert.equal(world.work.listings, 2);
      },
    );

testRule(
  'asksOutOfTurn',
  'beside a reader that shares nothing, one process asks for each change',
  async (world, db) => {
    using _ = vi.spyOn(SharedCatalog.prototype, 'share').mockResolvedValue();
    const [reader] = await startTogether(world, 1);
    await reader.cache.delete(DESCRIPTIONS);
    const others = await startTogether(world, 5);
    db.begin().rewrite(db.users).commit();
    await world.finish(reader.followed.caughtUp());
    await world.pass(2_000);
    assertHaveCatalog(world, others);
    assert.deepEqual([world.work.listings, world.work.descriptions], [5, 8]);
  },
);

testRule('losesTurn', 'a slow process keeps its turn, and one that has died loses it', async (world) => {
  const [reader] = await startTogether(world, 1);
  await reader.cache.delete(DESCRIPTIONS);
  world.schemaQueryMs = 10_000;
  const [slow, next] = await world.start(2);
  await world.pass(8_000);
  assert.equal(world.work.listings, 2);
  slow.kill();
  world.schemaQueryMs = 0;
  await world.pass(5_000);
  assertHaveCatalog(world, [next]);
});

for (const refused of ['storeRecord', 'takeTurn'] as const)
  test(`every process gets the catalog although the cache refuses ${refused} for it`, async () => {
    const world = new PostgresWorld();
    const [reader] = await startTogether(world, 1);
    await reader.cache.delete(DESCRIPTIONS);
    const original = SharedKeys.prototype[refused];
    using _ = vi.spyOn(SharedKeys.prototype, refused).mockImplementation(function (
      this: SharedKeys,
      ...given: unknown[]
    ) {
      const isRefused = String(given[0]).startsWith('descriptions');
      return isRefused
        ? Promise.reject(new Error('The cache is full.'))
        : Reflect.apply(original, this, given);
    });
    await startTogether(world, 5);
  });

test('ready waits for a catalog that takes longer than a load would wait', async () => {
  const world = new PostgresWorld();
  const [reader] = await startTogether(world, 1);
  await reader.cache.delete(DESCRIPTIONS);
  await reader.cache.set('nuthatch:pg1-turn:descriptions', 'dead', { ttl: '3s', jitter: 0 });
  const app = new SimulatedProcess(world);
  await world.finish(
    app.followed.ready().then(() => assertHaveCatalog(world, [app])),
    5_000,
  );
});

test('a process that cannot get the catalog asks less and less often', async () => {
  const world = new PostgresWorld();
  const [reader] = await startTogether(world, 1);
  await reader.cache.delete(DESCRIPTIONS);
  const app = new SimulatedProcess(world);
  while (app.follower.around.secret.id !== reader.follower.around.secret.id) await world.pass(1);
  app.isCutOff = true;
  await world.pass(60_000);
  assert.ok(world.work.listings > 5 && world.work.listings < 20, `${world.work.listings} attempts`);
  app.isCutOff = false;
  await world.pass(11_000);
  assertHaveCatalog(world, [app]);
});

testRule(
  'trustsAnyDescriptions',
  'a new reader ignores descriptions that do not add up to their fingerprint',
  async (world, db) => {
    const [reader, spare] = await world.start(2);
    const [id, content] = String(await reader.cache.get(`${DESCRIPTIONS}:0`)).split(' ');
    const altered = String(inflateSync(Buffer.from(content, 'base64'))).replace('"oid":101', '"oid":999');
    await reader.cache.set(`${DESCRIPTIONS}:0`, `${id} ${deflateSync(altered).toString('base64')}`);
    reader.kill();
    await world.pass(2_000);
    await world.finish(spare.user());
    db.begin().write(db.users, 1).commit();
    await world.pass(100);
    await assertFresh(world, spare);
  },
);

/** Lets the processes get the map of names for the version that their database has, and asserts that it is the right one. */
async function assertGetNames(world: PostgresWorld, processes: readonly SimulatedProcess[]): Promise<void> {
  const db = processes[0].addresses.primary;
  const all = processes.map(({ follower }) => new Reaches(follower));
  for (const reaches of all)
    reaches.onAnnounced({ definitions: db.definitions, reach: db.reach } as Announcement);
  await world.pass(500);
  for (const { map } of all) assert.deepEqual(map?.published, new Set([db.id, db.reach]));
}

for (const mutant of ['asksOutOfTurn', 'keepsFirstNames'] as const)
  testRule(mutant, `each version of the map of names is read once (${mutant})`, async (world, db) => {
    const processes = await world.start(4);
    await assertGetNames(world, processes);
    // This map needs several parts, and one of them ends within a character.
    db.reach = '€'.repeat(400_000);
    await assertGetNames(world, processes);
    assert.equal(world.work.maps, 2);
  });

testRule('takesNamesOfAnyDatabase', 'a copy of the database has its own map of names', async (world, db) => {
  const [first] = await world.start(1);
  await assertGetNames(world, [first]);
  world.addresses.primary = db.fork('standby');
  const [second] = await world.start(1);
  // A process keeps its secret when it moves to another server.
  second.follower.around.secret = first.follower.around.secret;
  await assertGetNames(world, [second]);
});

test('every mutant has a scenario', () => {
  assert.deepEqual([...tested].sort(), Object.keys(mutants).sort());
});
