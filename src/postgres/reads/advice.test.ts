/** Provokes the warnings about followed reads and about their cache, follows the advice, and checks the reads afterwards. */
import assert from 'node:assert/strict';
import { AsyncResource } from 'node:async_hooks';
import { test, vi } from 'vitest';
import { Cache, ReplyFailure } from '../../client/index.js';
import { engineOf } from '../../client/internals.testkit.js';
import { warningsOf } from '../../engines/errors/warnings.testkit.js';
import { PostgresWorld, SimulatedProcess } from '../postgres-world.testkit.js';
import type { FollowedReadOptions } from './followed-cache.js';

/** Asserts that `read` is served from the cache, and that it returns the new version of a user after a change. */
async function assertFollows(
  world: PostgresWorld,
  app: SimulatedProcess,
  id: number,
  read: () => Promise<unknown>,
) {
  await world.finish(read());
  await world.finish(app.followed.caughtUp());
  const { loads } = app.cache.stats();
  await world.finish(read());
  assert.equal(app.cache.stats().loads, loads);
  world.db.begin().write(world.db.users, id).commit();
  await world.finish(app.followed.caughtUp());
  assert.equal(await world.finish(read()), world.db.lastVersion);
}

test('POSTGRES_UNFOLLOWED_READ: query the database directly, or make the read through followPostgres', async () => {
  const world = new PostgresWorld();
  const [app] = await world.start(1);
  const query = () => app.select(world.db.users, (rows) => rows.get(1)?.version);
  const page = (key: string, load: () => Promise<unknown>) => () =>
    app.followed.getOrLoad(key, load, { dependsOn: { users: { id: 1 } } });
  // The warning is emitted once per process, so this must come first.
  const right = page('right', () => app.user());
  assert.deepEqual(await warningsOf('POSTGRES_UNFOLLOWED_READ', () => world.finish(right())), []);
  const wrong = page('wrong', () => app.cache.getOrLoad('row', query));
  const [warning] = await warningsOf('POSTGRES_UNFOLLOWED_READ', () => world.finish(wrong()));
  assert.match(warning, /Query the database directly, or make that read through followPostgres/);
  world.db.begin().write(world.db.users, 1).commit();
  await world.finish(app.followed.caughtUp());
  await world.finish(wrong());
  // The page was rebuilt from the old row, and must not outlast it by more than a second.
  await world.finish(app.cache.delete('row'));
  await world.pass(1_100);
  assert.equal(await world.finish(wrong()), world.db.lastVersion);
  await assertFollows(world, app, 1, page('direct', query));
  await assertFollows(
    world,
    app,
    1,
    page('followed', () => app.user()),
  );
});

test('POSTGRES_UNFOLLOWED_LOADER: without barriers, load the page through followPostgres', async () => {
  const world = new PostgresWorld();
  const [app] = await world.start(1);
  const warningsWith = (key: string) =>
    warningsOf('POSTGRES_UNFOLLOWED_LOADER', () => world.finish(app.cache.getOrLoad(key, () => app.user())));
  assert.deepEqual(await warningsWith('with barriers'), []);
  vi.spyOn(engineOf(app.cache), 'barrierAge').mockImplementation(async () => 'unsupported');
  assert.match((await warningsWith('without barriers')).join(), /through followPostgres too/);
  await assertFollows(world, app, 1, () => app.followed.getOrLoad('page', () => app.user()));
});

test('a followed read in a shared queue reaches its loader, whether or not its task is bound', async () => {
  const world = new PostgresWorld();
  const [app] = await world.start(1, { cache: { near: { maxBytes: '1mb' } } });
  // The read that loses its context is a hit, as it usually is in a running application.
  await world.finish(app.user(2));
  type Task = () => Promise<number>;
  // Like p-queue, this starts a task in the async context of the previous one.
  const waiting: (() => void)[] = [];
  const enqueue = (task: Task): Promise<number> =>
    new Promise((resolve) => {
      const next = (version: number): void => {
        resolve(version);
        waiting.shift();
        waiting[0]?.();
      };
      if (waiting.push(() => void task().then(next)) === 1) waiting[0]();
    });
  const secondPost = (name: string, bind: (task: Task) => Task) => async () => {
    const post = (id: number) =>
      app.followed.getOrLoad(
        `${name}:${id}`,
        () => enqueue(bind(() => world.caches.after(10, () => id).then((id) => app.user(id)))),
        {
          dependsOn: { teams: true },
        },
      );
    return (await Promise.all([post(1), post(2)]))[1];
  };
  const unbound = secondPost('unbound', (task) => task);
  const before = await world.finish(unbound());
  world.db.begin().write(world.db.users, 2).commit();
  await world.finish(app.followed.caughtUp());
  assert.notEqual(await world.finish(unbound()), before);
  await assertFollows(
    world,
    app,
    2,
    secondPost('bound', (task) => AsyncResource.bind(task)),
  );
});

test('NEVER_STORED: pass maxAge, to a part or to its page', async () => {
  const world = new PostgresWorld();
  const [app] = await world.start(1);
  const { time } = world.caches;
  let counts = 0;
  const count = (): Promise<number> => {
    counts++;
    const startMs = time.now();
    world.db.begin().write(world.db.users, 1).commit();
    return world.caches.after(50, () => startMs);
  };
  /** Reads a page for six seconds, and returns the number of queries. */
  const queriesWith = async (key: string, ofPart: FollowedReadOptions, ofPage?: FollowedReadOptions) => {
    const part = () => app.followed.getOrLoad(`${key}:count`, count, ofPart);
    counts = 0;
    for (let reads = 0; reads < 20; reads++) {
      const askedMs = time.now();
      const loadedMs = await world.finish(app.followed.getOrLoad(key, part, ofPage), 300);
      assert.ok(askedMs - loadedMs <= 5_000);
    }
    return counts;
  };
  const busy = { dependsOn: { users: true } };
  const [warning] = await warningsOf('NEVER_STORED', async () =>
    assert.equal(await queriesWith('a', busy), 20),
  );
  assert.match(warning, /a:count' is never stored.*maxAge for a followed read/);
  assert.equal(await queriesWith('b', { maxAge: '5s' }), 2);
  assert.equal(await queriesWith('c', busy, { maxAge: '5s' }), 2);
});

test('TOO_MANY_INHERITED_TAGS: load a page of followed parts through followPostgres', async () => {
  const world = new PostgresWorld();
  const [app] = await world.start(1);
  const render = async () => (await Promise.all(Array.from({ length: 500 }, (_, id) => app.user(id))))[1];
  const [warning] = await warningsOf('TOO_MANY_INHERITED_TAGS', () =>
    world.finish(app.cache.getOrLoad('page', render)),
  );
  assert.match(warning, /Load it through followPostgres too/);
  await assertFollows(world, app, 1, () => app.followed.getOrLoad('page', render));
});

test('a cache that denies commands: grant the permission, without a restart', async () => {
  const world = new PostgresWorld();
  world.caches.failure = new ReplyFailure('LEASE.DELTAG', 'NOPERM this user has no permissions', 'NOPERM');
  const app = new SimulatedProcess(world);
  await world.pass(6_000);
  assert.match(app.followed.stats().problem ?? '', /must be able to store strings and delete tags/);
  world.caches.failure = undefined;
  await world.pass(6_000);
  assert.deepEqual(app.followed.stats().problems, []);
  await assertFollows(world, app, 1, () => app.user());
});

test('a user who may only read is not told that the cache is full', async () => {
  const world = new PostgresWorld();
  vi.spyOn(Cache.prototype, 'getOrTicket').mockImplementation(async () => ({
    value: undefined,
    ticket: undefined,
  }));
  world.failTagDeletes(true);
  world.caches.failure = new ReplyFailure('LEASE.DELTAG', 'NOPERM this user has no permissions', 'NOPERM');
  await assert.rejects(world.finish(new SimulatedProcess(world).followed.ready()), {
    code: 'POSTGRES_SETUP',
    message: /delete tags in the cache.*NOPERM/,
  });
});

test('a cache that is full: make room, without a restart', async () => {
  const world = new PostgresWorld();
  const [app] = await world.start(1);
  await world.finish(app.user());
  const set = vi.spyOn(Cache.prototype, 'set').mockImplementation(async () => {});
  await app.cache.delete('nuthatch:pg1-catalog');
  world.db.begin().write(world.db.users, 1).commit();
  await world.pass(6_000);
  assert.match(app.followed.stats().problem ?? '', /Check whether it is full/);
  set.mockRestore();
  await world.pass(2_000);
  assert.deepEqual(app.followed.stats().problems, []);
  assert.equal(await world.finish(app.user()), world.db.lastVersion);
  await assertFollows(world, app, 1, () => app.user());
});
