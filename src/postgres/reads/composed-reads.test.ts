/** Followed values that are built from each other, where that meets the limit of tags, a lagging reader, and denied barriers. */
import assert from 'node:assert/strict';
import { test, vi } from 'vitest';
import { engineOf } from '../../client/internals.testkit.js';
import { pause } from '../../engines/index.js';
import { PostgresWorld } from '../postgres-world.testkit.js';
import { Trust } from '../trust/trust.pure.js';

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

for (const method of ['getOrLoad', 'getOrLoadMany'] as const) {
  test(`a loader may prefetch with ${method}, and only an awaited read can be part of a cycle`, async () => {
    const world = new PostgresWorld();
    const [{ followed, time }] = await world.start(1);
    const read = (key: string, load: () => unknown): Promise<unknown> =>
      method === 'getOrLoad'
        ? followed.getOrLoad(key, load)
        : followed.getOrLoadMany([key], async () => ({ [key]: await load() }));
    const page = (): Promise<unknown> =>
      followed.getOrLoad('page', async () => {
        // An unhandled rejection would fail the run.
        void read('broken', () => Promise.reject(new Error('The query has failed.')));
        prefetch ??= read('next', page);
        await pause(time, 3_000);
        return 1;
      });
    let prefetch: Promise<unknown> | undefined;
    assert.equal(await world.finish(page(), 3_100), 1);
    assert.deepEqual([await world.finish(prefetch as Promise<unknown>, 3_100)].flat(), [1]);

    const awaitsLate = async () => {
      const inner = read('self', () => 1);
      await pause(time, 20);
      return inner.catch((error) => (error.cause ?? error).code);
    };
    assert.equal(await world.finish(followed.getOrLoad('self', awaitsLate)), 'LOAD_CYCLE');
  });
}

test('a signal ends the wait of a followed read for a barrier', async () => {
  const world = new PostgresWorld();
  const [app] = await world.start(1);
  await world.finish(app.user());
  world.caches.memory.leases.barriers.set(0, '', 'slow', 1_000, world.caches.time.now());
  const controller = new AbortController();
  const page = app.followed.getOrLoad('page', () =>
    app.user(1, { signal: controller.signal }).catch((error) => error.name),
  );
  await world.pass(50);
  controller.abort();
  assert.equal(await world.finish(page), 'AbortError');
});

test('a delete reaches the values that were built from its key, whether they are followed or plain', async () => {
  for (const outer of ['followed', 'cache'] as const) {
    const world = new PostgresWorld();
    const [app, other] = await world.start(2);
    let rate = 1;
    const price = () => app.followed.getOrLoad('price', () => rate, { dependsOn: { teams: true } });
    const page = () => world.finish((app[outer] as typeof app.cache).getOrLoad('page', price));
    await page();
    rate = 2;
    assert.equal(await page(), 1, outer);
    await world.finish(other.followed.delete('price'));
    assert.equal(await page(), 2, outer);
  }
});

test('a delete that nobody awaits causes no unhandled rejection during an outage', async () => {
  const world = new PostgresWorld();
  const [app] = await world.start(1);
  world.failTagDeletes(true);
  const deleted = app.followed.delete('user:1');
  await world.pass(6_000);
  await new Promise(setImmediate);
  await assert.rejects(deleted, { code: 'INVALIDATION_PENDING' });
});
