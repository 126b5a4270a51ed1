/** Followed values that are built from each other, where that meets the limit of tags, a lagging reader, and earlier nodes. */
import assert from 'node:assert/strict';
import { test, vi } from 'vitest';
import { watch } from '../../client/cache-world.testkit.js';
import { engineOf } from '../../client/internals.testkit.js';
import { PostgresWorld } from './postgres-world.testkit.js';
import { Trust } from './trust.pure.js';

test('a page is cached and followed however many tags of the application its parts have', async () => {
  for (let count = 27; count <= 33; count++) {
    const world = new PostgresWorld();
    const [app] = await world.start(1);
    let renders = 0;
    const render = () => {
      renders++;
      return Promise.all(Array.from({ length: count }, (_, id) => app.user(id, { tags: [`user:${id}`] })));
    };
    const page = () => world.finish(app.followed.getOrLoad('page', render, { dependsOn: { teams: true } }));
    await page();
    await world.finish(app.followed.caughtUp());
    await page();
    assert.deepEqual({ count, renders }, { count, renders: 1 });
    world.db.begin().write(world.db.users, 1).commit();
    await world.finish(app.followed.caughtUp());
    assert.equal((await page())[1], world.db.lastVersion);
  }
});

test('a page that is loaded while its process is behind uses no part that is about to exceed maxLag', async () => {
  const world = new PostgresWorld();
  const [reader, app] = await world.start(2);
  await world.finish(app.user());
  reader.freeze();
  world.db.begin().write(world.db.users, 1).commit();
  const isTrusted = vi.spyOn(Trust.prototype, 'isTrusted').mockImplementation(() => false);
  const render = () => {
    // A late confirmation restores the trust for a moment, but the page is served for up to a second.
    isTrusted.mockRestore();
    return app.user();
  };
  assert.equal(await world.finish(app.followed.getOrLoad('page', render)), world.db.lastVersion);
});

test('if the node of a page has no barriers, the parts of its parts are no hits either', async () => {
  const world = new PostgresWorld();
  const [app] = await world.start(1);
  await world.finish(app.user());
  vi.spyOn(engineOf(app.cache), 'barrierAge').mockImplementation(async (key: string) =>
    key.endsWith(':page') ? 'unsupported' : 'none',
  );
  await world.finish(
    app.followed.getOrLoad('page', () => app.followed.getOrLoad('section', () => app.user())),
  );
  assert.equal(world.queries, 2);
});

test('a loader that waits for an invalidation does not keep other loaders from running', async () => {
  const world = new PostgresWorld();
  const [app] = await world.start(1, { cache: { groups: { default: { cap: 1 } } } });
  world.caches.memory.leases.barriers.set(0, '', 'slow', 1_000, world.caches.time.now());
  const page = watch(app.followed.getOrLoad('page', () => app.user(1)));
  await world.pass(50);
  assert.equal(await world.finish(app.user(2)), world.db.rows(world.db.users).get(2)?.version);
  assert.equal(page.done, false);
  await world.pass(1_000);
  assert.equal(page.value, world.db.rows(world.db.users).get(1)?.version);
});
