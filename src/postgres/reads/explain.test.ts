import assert from 'node:assert/strict';
import { test } from 'vitest';
import type { DependsOn } from '../catalog/dependencies.pure.js';
import { PostgresWorld } from '../postgres-world.testkit.js';

/** Loads a value in one process, and explains it in the same process and in another one. */
async function explained(dependsOn: DependsOn, world = new PostgresWorld()) {
  const apps = await world.start(2);
  await world.finish(
    apps[0].followed.part('part:').getOrLoad(7, () => 1, { dependsOn, tags: ['own'] }),
    10,
  );
  return world.finish(Promise.all(apps.map(({ followed }) => followed.part('part:').explain(7))), 10);
}

test('explain shows the rows that a stored value depends on, in every process', async () => {
  const world = new PostgresWorld();
  world.db.users.identity = ['id', 'team'];
  const given = { users: [{ id: [1, '002'] }, { team: 3 }], teams: [] };
  for (const { dependsOn, reasons, atNode, tags, ageMs } of await explained(given, world)) {
    assert.deepEqual(dependsOn, {
      'public.users': [{ id: ['1', '2'] }, { team: ['3'] }],
      'public.teams': [],
    });
    assert.deepEqual([reasons, (atNode as { value: unknown }).value], [[], 1]);
    assert.deepEqual([tags, typeof ageMs], [['own'], 'number']);
  }
});

test('explain does not mistake a tag of the application for a dependency', async () => {
  const world = new PostgresWorld();
  const [app] = await world.start(1);
  await world.finish(app.user(1, { tags: ['nuthatch:7'] }));
  const { dependsOn, tags } = await world.finish(app.followed.explain('user:1'));
  assert.deepEqual([dependsOn, tags], [{ 'public.users': [{ id: ['1'] }] }, ['nuthatch:7']]);
});

test('explain includes the dependencies that a value has inherited', async () => {
  const world = new PostgresWorld();
  const [app] = await world.start(1);
  await world.finish(app.user());
  await world.finish(app.followed.getOrLoad('page', () => app.user(), { dependsOn: { teams: { id: 1 } } }));
  assert.deepEqual((await world.finish(app.followed.explain('page'))).dependsOn, {
    'public.teams': [{ id: ['1'] }],
    'public.users': [{ id: ['1'] }],
  });
});

test('explain says that a value expires with a part that has maxAge', async () => {
  const world = new PostgresWorld();
  const [app] = await world.start(1);
  await world.finish(app.followed.getOrLoad('page', () => app.user(1, { maxAge: '5s' })));
  const { dependsOn, reasons, tags } = await world.finish(app.followed.explain('page'));
  assert.deepEqual([dependsOn, tags], [{}, []]);
  assert.match(reasons.join(), /built from one that was read with maxAge/);
});

test('explain says why a dependency was widened to its table', async () => {
  const [here, elsewhere] = await explained({ users: { team: 1 }, teams: { id: 1 } });
  assert.deepEqual(here.dependsOn, { 'public.users': true, 'public.teams': [{ id: ['1'] }] });
  assert.match(
    here.reasons.join(),
    /^Every change of .*users.* column team, because that column has no index/,
  );
  assert.match(
    elsewhere.reasons.join(),
    /whole table public\.users.*none of the columns whose old value is in the log \(id\)/,
  );

  const [many] = await explained({ users: { id: Array.from({ length: 500 }, (_, id) => id) } });
  assert.deepEqual(many.dependsOn, { 'public.users': true });
  assert.match(many.reasons.join(), /more rows than fit/);
});

test('explain says why a value is not followed', async () => {
  const [here, elsewhere] = await explained({ user: { id: 1 } });
  assert.deepEqual([here.dependsOn, elsewhere.dependsOn], ['unfollowed', 'unfollowed']);
  assert.match(here.reasons.join(), /the table 'user', which does not exist/);
  assert.match(elsewhere.reasons.join(), /a table that is not followed/);
});

test('explain resolves without a value, and while the process is behind', async () => {
  const world = new PostgresWorld();
  const [app] = await world.start(1);
  await world.finish(app.user());
  const missing = await world.finish(app.followed.explain('user:2'));
  assert.deepEqual([missing.dependsOn, missing.atNode], ['unknown', 'nothing']);
  world.db.shutDown();
  await world.pass(6_000);
  const { reasons } = await world.finish(app.followed.explain('user:1'));
  assert.match(reasons[0], /not following PostgreSQL/);
  await assert.rejects(app.followed.explain({} as never), { code: 'ARGUMENT' });
});
