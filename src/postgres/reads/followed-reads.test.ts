import assert from 'node:assert/strict';
import { channel } from 'node:diagnostics_channel';
import { test } from 'vitest';
import { z } from 'zod';
import { watch } from '../../client/cache-world.testkit.js';
import { KeysFailed, type Outcome, type TracedRead } from '../../client/index.js';
import {
  MAX_LAG_MS,
  PostgresWorld,
  type ProcessOptions,
  SimulatedProcess,
} from '../postgres-world.testkit.js';

async function started(options?: ProcessOptions) {
  const world = new PostgresWorld();
  const [app] = await world.start(1, options);
  const { db } = world;
  /** Changes a row, and waits until the cache has caught up. */
  const change = async (table = db.users, id = 1): Promise<void> => {
    db.begin().write(table, id).commit();
    await world.finish(app.followed.caughtUp());
  };
  return { world, db, app, followed: app.followed, change };
}

/** Like `started`, but user 1 is cached, and the database has then been down for longer than maxLag. */
async function inOutage(options?: ProcessOptions) {
  const all = await started(options);
  await all.world.finish(all.app.user());
  all.db.shutDown();
  await all.world.pass(MAX_LAG_MS);
  return all;
}

test('concurrent misses in all processes cause one query, and a change causes one more', async () => {
  const world = new PostgresWorld();
  const apps = await world.start(3);
  const readAll = () =>
    world.finish(Promise.all([...apps, ...apps].flatMap((app) => [app.user(1), app.user(2)])));
  await readAll();
  await world.pass(3_000);
  await readAll();
  assert.equal(world.queries, 2);
  world.db.begin().write(world.db.users, 1).commit();
  await world.pass(20);
  assert.deepEqual(new Set(await readAll()), new Set([world.db.lastVersion, 2]));
  assert.equal(world.queries, 3);
});

test('a near cache drops only the values of the changed row', async () => {
  const { world, app, change } = await started({ cache: { near: { maxBytes: '1mb' } } });
  const outcomes: Outcome[] = [];
  const readBoth = () =>
    world.finish(Promise.all([1, 2].map((id) => app.user(id, { onOutcome: (o) => outcomes.push(o) }))));
  await readBoth();
  await change();
  await readBoth();
  assert.deepEqual(outcomes, ['load', 'load', 'near', 'load']);
});

test('a change during a load keeps its value out of the cache, even if the dependency is added afterwards', async () => {
  const { world, db, app, followed } = await started();
  const read = () =>
    followed.getOrLoad('profile', async (ctx) => {
      const version = await app.select(db.teams, (rows) => rows.get(1)?.version);
      await world.caches.after(50, () => ctx.dependsOn({ teams: { id: 1 } }));
      return version;
    });
  const slow = read();
  await world.pass(10);
  db.begin().write(db.teams, 1).commit();
  assert.equal(await world.finish(slow), 3);
  assert.equal(await world.finish(read()), db.lastVersion);
});

test('a cached absence and a cached error end when the row appears', async () => {
  const { world, db, followed, change } = await started({ cache: { errorTtl: '1m' } });
  const options = { dependsOn: { users: { id: 9 } } };
  const version = () => db.rows(db.users).get(9)?.version;
  const orNothing = () => followed.getOrLoad('a', (ctx) => version() ?? ctx.notFound(), options);
  const orError = () =>
    followed.getOrLoad('b', () => version() ?? assert.fail('There is no such user.'), options);
  assert.equal(await world.finish(orNothing()), undefined);
  await assert.rejects(world.finish(orError()), /no such user/);
  await assert.rejects(world.finish(orError()), { code: 'LOAD_FAILED' });
  await change(db.users, 9);
  assert.deepEqual(await world.finish(Promise.all([orNothing(), orError()])), [4, 4]);
});

test('each key of a batch has its own dependencies, in addition to those of the whole call', async () => {
  const { world, db, followed, change } = await started();
  const read = async (): Promise<unknown> => {
    let loaded: readonly number[] = [];
    const reading = followed.part('user:').getOrLoadMany(
      [1, 2, 3],
      (ids, ctx) => {
        loaded = ids;
        ctx.dependsOn({ teams: { id: 7 } });
        if (ids.includes(2)) ctx.for(2).dependsOn({ teams: { id: 2 } });
        return new Map(ids.map((id) => [id, id]));
      },
      { dependsOn: (id) => ({ users: { id } }) },
    );
    assert.deepEqual(await world.finish(reading), [1, 2, 3]);
    return loaded;
  };
  await read();
  for (const [table, id, expected] of [
    [db.users, 3, [3]],
    [db.teams, 2, [2]],
    [db.teams, 1, []],
    [db.teams, 7, [1, 2, 3]],
  ] as const) {
    await change(table, id);
    assert.deepEqual(await read(), expected);
  }
});

test('a part has its own defaults and schema, and shares its keys with its parent', async () => {
  const { world, app, followed } = await started();
  const names = followed.part('name:', { schema: z.string(), ttl: '10s', jitter: 0, name: 'names' });
  const options = { dependsOn: { users: true } };
  assert.equal(await world.finish(names.getOrLoad(7, (ctx) => `${ctx.key} ${ctx.ttl}`, options)), '7 10000');
  assert.equal(await world.finish(followed.getOrLoad('name:7', () => 'other', options)), '7 10000');
  await assert.rejects(world.finish(names.getOrLoad(8, () => 8 as never, options)), { code: 'VALUE' });
  assert.equal(app.cache.stats().parts['names'].load, 1);
  await names.close();
  assert.equal(followed.stats().current, true);
});

test('a value of the plain cache is never taken for a followed one', async () => {
  const { world, app } = await started();
  await app.cache.set('user:1', 99);
  assert.equal(await world.finish(app.user()), 1);
});

for (const state of ['trusted', 'untrusted'])
  test(`delete and deleteByTag work while the cache is ${state}`, async () => {
    const { world, app, followed } = await (state === 'trusted' ? started() : inOutage());
    let loads = 0;
    const read = () =>
      world.finish(
        followed.getOrLoad('k', () => ++loads, { tags: ['mine'], dependsOn: { users: true } }),
        10,
      );
    assert.deepEqual([await read(), await read()], [1, 1]);
    await followed.delete('k');
    assert.equal(await read(), 2);
    await app.cache.deleteByTag('mine');
    assert.equal(await read(), 3);
  });

test('a malformed dependsOn or another invalid option rejects before the loader runs', async () => {
  const { world, followed } = await started();
  const rejects = (options: unknown, message: RegExp) =>
    assert.rejects(world.finish(followed.getOrLoad('k', () => assert.fail(), options as never)), {
      code: 'OPTIONS',
      message,
    });
  await rejects({ dependsOn: ['users'] }, /dependsOn must be an object such as/);
  await rejects(
    { dependsOn: { users: 7 } },
    /dependsOn.users must be true or name a column, as in { id: 7 }, but is 7/,
  );
  await rejects({ dependsOn: { users: null } }, /but is null/);
  await rejects({ dependson: {} }, /dependson is not an option/);
  await rejects('1h', /must be an object/);
  assert.throws(
    () => followed.part('p:', { dependsOn: {} } as never),
    /Pass it to getOrLoad or getOrLoadMany/,
  );
});

test('mistakes in dependsOn are reported until the catalog changes', async () => {
  const { world, db, followed } = await started();
  const mistakes = [{ user: true }, { users: { idd: 1 } }, undefined];
  for (const [at, dependsOn] of mistakes.entries())
    await world.finish(followed.getOrLoad(at, () => 1, { dependsOn } as never));
  const { problems } = followed.stats();
  assert.equal(problems.length, 3);
  for (const [at, expected] of [/Did you mean 'users'/, /Did you mean 'id'/, /has no dependencies/].entries())
    assert.match(problems[at], expected);
  db.teams.revision++;
  await world.pass(3_000);
  assert.deepEqual(followed.stats().problems, []);
});

test('a loader that fails before it can name its dependencies is not reported as a mistake', async () => {
  const { world, followed, change } = await started({ cache: { errorTtl: '1m' } });
  const fails = () => followed.getOrLoad('inner', () => assert.fail('The query has failed.'));
  await assert.rejects(world.finish(fails()), /has failed/);
  await assert.rejects(world.finish(followed.getOrLoad('outer', fails)), /has failed/);
  assert.equal(await world.finish(followed.getOrLoad('caught', () => fails().catch(() => 0))), 0);
  assert.deepEqual(followed.stats().problems, []);
  await change();
  for (const key of ['inner', 'outer', 'caught'])
    assert.equal(await world.finish(followed.getOrLoad(key, () => 1, { dependsOn: { users: true } })), 1);
});

test('the first reads of a new process wait for its first confirmation, and use the warm cache', async () => {
  const { world, app } = await started();
  await world.finish(app.user());
  await world.finish(new SimulatedProcess(world).user());
  assert.equal(world.queries, 1);
});

test('the first reads wait for a second at most, and not at all if the set-up is wrong', async () => {
  const { world, db, app } = await started();
  app.freeze();
  const slow = watch(new SimulatedProcess(world).user());
  await assert.rejects(
    world.finish(new SimulatedProcess(world).user(1, { signal: AbortSignal.abort() }), 1),
    { name: 'AbortError' },
  );
  await world.pass(1_100);
  assert.equal(slow.value, 1);
  db.settings = { walLevel: 'replica' };
  assert.equal(await world.finish(new SimulatedProcess(world).user(), 20), 1);
});

test('while the cache is not trusted, no value outlives its second', async () => {
  const { world, followed } = await inOutage({ cache: { staleWhileRevalidate: '1h' } });
  let loads = 0;
  const options = { dependsOn: { users: true } };
  const slow = () =>
    followed.getOrLoad(
      'slow',
      (
        (n) => () =>
          world.caches.after(3_000, () => n)
      )(++loads),
      options,
    );
  const first = slow();
  await world.pass(1_500);
  assert.deepEqual(await world.finish(Promise.all([first, slow()]), 3_100), [1, 2]);
  await world.finish(followed.getOrLoad('absent', (ctx) => ctx.notFound({ ttl: '1h' }), options));
  await world.pass(1_000);
  assert.equal(await world.caches.cache().deleteByPrefix('nuthatch:pg1-brief:'), 0);
});

test('staleIfError serves the cached value during an outage of the database, until its period ends', async () => {
  const { world, app } = await inOutage();
  const outcomes: Outcome[] = [];
  const options = { staleIfError: '10s', onOutcome: (outcome: Outcome) => outcomes.push(outcome) } as const;
  assert.equal(await world.finish(app.user(1, options)), 1);
  await assert.rejects(world.finish(app.user(1)), /unreachable/);
  await assert.rejects(world.finish(app.user(2, options)), /unreachable/);
  await assert.rejects(world.finish(app.user(1, { ...options, forceFresh: true })), /unreachable/);
  await world.pass(10_000);
  await assert.rejects(world.finish(app.user(1, options)), /unreachable/);
  assert.deepEqual(outcomes, ['stale', 'error', 'error', 'error']);
  assert.equal(app.cache.stats().staleHits, 1);
});

test('while the cache is not trusted, an answer reaches its caller, and ends the fallback', async () => {
  const { world, app, followed } = await inOutage({ cache: { staleIfError: '1h' } });
  const denial = Object.assign(new Error('Forbidden'), { status: 403 });
  await assert.rejects(world.finish(followed.getOrLoad('user:1', () => Promise.reject(denial))), denial);
  await assert.rejects(world.finish(app.user(1)), /unreachable/);
});

test('while the cache is not trusted, parts and traces get the same outcomes as onOutcome', async (t) => {
  const { world, app, followed } = await inOutage({ cache: { staleIfError: '1h' } });
  const traces: unknown[] = [];
  const onEnd = (message: unknown): void => {
    const { operation, prefix, keys, outcome, result } = message as TracedRead;
    traces.push([operation, prefix, keys, outcome, result]);
  };
  const ends = channel('tracing:nuthatch:read:asyncEnd');
  ends.subscribe(onEnd);
  t.onTestFinished(() => ends.unsubscribe(onEnd));
  const users = followed.part('user:', { name: 'users' });
  await world.finish(users.getOrLoad(1, () => assert.fail()));
  await assert.rejects(world.finish(users.getOrLoad(2, () => assert.fail(), { staleIfError: 0 })));
  await world.finish(users.getOrLoadMany([3], () => ({ 3: 33 })));
  const { stale, error, load } = app.cache.stats().parts['users'];
  assert.deepEqual([stale, error, load], [1, 1, 1]);
  assert.deepEqual(traces, [
    ['getOrLoad', 'nuthatch:pg1:user:', [1], 'stale', 1],
    ['getOrLoad', 'nuthatch:pg1:user:', [2], 'error', undefined],
    ['getOrLoadMany', 'nuthatch:pg1:user:', [3], 'load', [33]],
  ]);
});

test('staleIfError also covers a slow load, and the keys of a batch', async () => {
  const { world, followed } = await inOutage({ cache: { staleIfError: '1h' } });
  const hangs = () => new Promise<number>(() => {});
  assert.equal(await world.finish(followed.getOrLoad('user:1', hangs, { softTimeout: 50 })), 1);
  await world.pass(1_000);
  const fails = () => ({ 1: new Error('first'), 2: new Error('second'), 3: 33 });
  const error = await world.finish(
    followed
      .part('user:')
      .getOrLoadMany([1, 2, 3], fails)
      .catch((thrown) => thrown),
  );
  assert.ok(error instanceof KeysFailed);
  assert.deepEqual([[...error.errors.keys()], error.values], [['2'], [1, undefined, 33]]);
});

test('staleIfError never serves a value whose row has changed', async () => {
  const { world, db, app, change } = await started({ cache: { staleIfError: '1h' } });
  await world.finish(app.user());
  await change();
  db.shutDown();
  await assert.rejects(world.finish(app.user()), /unreachable/);
  await world.pass(MAX_LAG_MS);
  await assert.rejects(world.finish(app.user()), /unreachable/);
});

test('a value whose nested read has no dependencies is not kept', async () => {
  const { world, db, app, followed, change } = await started();
  const inner = () => followed.getOrLoad('inner', () => app.select(db.users, (rows) => rows.get(1)?.version));
  const outer = () => world.finish(followed.getOrLoad('outer', inner, { dependsOn: { teams: true } }));
  await outer();
  await change();
  assert.equal(await outer(), db.lastVersion);
  assert.match(followed.stats().problem ?? '', /has no dependencies/);
});

test('a value that is read through another follower is not kept', async () => {
  const { world, followed } = await started();
  const billing = new PostgresWorld(world.caches);
  const [other] = await billing.start(1, { name: 'billing' });
  const outer = () =>
    world.finish(
      followed.getOrLoad('outer', () => other.user(), { dependsOn: { teams: true } }),
      10,
    );
  await outer();
  billing.db.begin().write(billing.db.users, 1).commit();
  await world.finish(other.followed.caughtUp(), 20);
  assert.equal(await outer(), billing.db.lastVersion);
  assert.match(followed.stats().problem ?? '', /another followPostgres call/);
});

test('a plain value inherits the dependencies of a followed read in its loader', async () => {
  const { world, db, app, change } = await started();
  const page = () => world.finish(app.cache.getOrLoad('page', () => app.user()));
  await world.finish(app.user());
  await page();
  await change();
  assert.equal(await page(), db.lastVersion);
});

test('a changed row reruns only its own query, and a value with too many rows depends on their table', async () => {
  for (const count of [300, 500]) {
    const { world, app, followed, change } = await started();
    const ids = Array.from({ length: count }, (_, at) => at + 1);
    let renders = 0;
    const page = () =>
      followed.getOrLoad('page', () => {
        renders++;
        return Promise.all(ids.map((id) => app.user(id)));
      });
    const costOf = async (id: number) => {
      const before = [world.queries, renders];
      await change(world.db.users, id);
      await world.finish(page());
      return [world.queries - before[0], renders - before[1]];
    };
    await world.finish(page());
    assert.deepEqual(await costOf(2), [1, 1]);
    assert.deepEqual(await costOf(count), [1, 1]);
    assert.deepEqual(await costOf(999), [0, count === 300 ? 0 : 1]);
    const reasons = followed.stats().impreciseQueries.map(({ table, reason }) => `${table}: ${reason}`);
    assert.match(
      String(reasons),
      count === 300 ? /^$/ : /^public.users: The value of '.*page' depends on more rows than fit/,
    );
  }
});

test('a followed value inherits the tags of the application beside its dependencies', async () => {
  const { world, app, followed } = await started();
  let rate = 1;
  const price = () =>
    followed.getOrLoad('price', () => rate, { dependsOn: { users: { id: 1 } }, tags: ['rates'] });
  const page = () => world.finish(followed.getOrLoad('page', price));
  await world.finish(price());
  await page();
  rate = 2;
  await world.finish(app.cache.deleteByTag('rates'));
  assert.equal(await page(), 2);
});

test('nested reads work in batches, and a cycle is detected', async () => {
  const { world, db, app, followed, change } = await started();
  const sum = () =>
    followed.getOrLoad('sum', async () => {
      const load = async (ids: readonly number[]) =>
        new Map(await Promise.all(ids.map(async (id) => [id, await app.user(id)] as const)));
      return (await followed.part('n:').getOrLoadMany([1, 2], load)).join();
    });
  assert.equal(await world.finish(sum()), '1,2');
  await change(db.users, 2);
  assert.equal(await world.finish(sum()), '1,4');
  const cycle = (): Promise<unknown> => followed.getOrLoad('cycle', cycle, { dependsOn: { users: true } });
  await assert.rejects(world.finish(cycle()), { code: 'LOAD_CYCLE' });
});
