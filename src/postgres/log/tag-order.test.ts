import assert from 'node:assert/strict';
import { test, vi } from 'vitest';
import { watch } from '../../client/cache-world.testkit.js';
import { Cache } from '../../client/index.js';
import { PostgresWorld } from '../postgres-world.testkit.js';

const ROW = { users: { id: 1 } };
const TABLE = { users: true };
const NOT_FOLLOWED = { missing: true };

for (const [pageDependsOn, partDependsOn, tagOfPart] of [
  [TABLE, ROW, /:id=1$/],
  [NOT_FOLLOWED, ROW, /:id=1$/],
  [NOT_FOLLOWED, TABLE, /:\d+$/],
] as const)
  test(`a page with ${JSON.stringify(pageDependsOn)} is not rebuilt from an old part with ${JSON.stringify(partDependsOn)}`, async () => {
    const world = new PostgresWorld();
    const [, app] = await world.start(2);
    const part = () => app.user(1, { dependsOn: partDependsOn });
    const page = () => world.finish(app.followed.getOrLoad('page', part, { dependsOn: pageDependsOn }), 10);
    await page();

    // Each tag is deleted by a call of its own, so no barrier makes the page wait for the tag of the part.
    const { deleteByTag } = Cache.prototype;
    vi.spyOn(Cache.prototype, 'deleteByTag').mockImplementation(async function (this: Cache, tag: string) {
      const send = () => deleteByTag.call(this, tag);
      return tagOfPart.test(tag) ? world.caches.after(50, send) : send();
    });
    // The reader is still busy with a mark, so the change and the next mark end up in one batch.
    world.caches.answerMs = 20;
    void app.followed.caughtUp();
    await world.pass(10);
    world.caches.answerMs = 0;
    world.db.begin().write(world.db.users, 1).commit();
    const caughtUp = watch(app.followed.caughtUp());
    while (!caughtUp.done) await page();
    assert.equal(await page(), world.db.lastVersion);
  });
