import assert from 'node:assert/strict';
import { test } from 'vitest';
import type { ReadOptions } from '../../client/index.js';
import { PostgresWorld, type ProcessOptions } from '../postgres-world.testkit.js';

const MAX_AGE_MS = 4_000;
const aged = (maxAge: unknown = MAX_AGE_MS, more: ReadOptions = {}): ReadOptions =>
  ({ maxAge, ...more }) as ReadOptions;
const WITH_GRACE: ReadOptions = { ttl: '1h', staleWhileRevalidate: '1h', staleIfError: '1h' };

async function started(options?: ProcessOptions) {
  const world = new PostgresWorld();
  const [app, other] = await world.start(2, options);
  const write = (): void => void world.db.begin().write(world.db.users, 1).commit();
  return { world, app, other, write };
}

for (const cache of [{}, { near: { maxBytes: '1mb' } }] as const)
  test(`a value over a busy table is cached, and is never older than maxAge, with ${JSON.stringify(cache)}`, async () => {
    const { world, app, other, write } = await started({ cache });
    const { time } = world.caches;
    let queries = 0;
    const load = (): Promise<number> => {
      queries++;
      const startMs = time.now();
      return world.caches.after(300, () => startMs);
    };
    const options = { ...aged(MAX_AGE_MS, WITH_GRACE), dependsOn: { users: true } } as const;
    const ages: Promise<number>[] = [];
    for (let at = 0; at < 200; at++) {
      write();
      const askedMs = time.now();
      const { followed } = at % 2 === 0 ? app : other;
      ages.push(followed.getOrLoad('count', load, options).then((loadedMs) => askedMs - loadedMs));
      await world.pass(100);
    }
    const oldestMs = Math.max(...(await world.finish(Promise.all(ages))));
    assert.ok(oldestMs > MAX_AGE_MS / 2 && oldestMs <= MAX_AGE_MS, `A value was ${oldestMs} ms old.`);
    assert.ok(queries <= 10, `There were ${queries} queries.`);
  });

test('reads without maxAge, or with a lower one, do not get the older value', async () => {
  const { world, app, write } = await started();
  const old = await world.finish(app.user(1, aged()));
  write();
  await world.finish(app.followed.caughtUp());
  await world.pass(1_000);
  const reads = [aged(), aged('1s'), {}].map((options) => app.user(1, options));
  const { lastVersion } = world.db;
  assert.deepEqual(await world.finish(Promise.all(reads)), [old, lastVersion, lastVersion]);
});

test('a delete of the key or of a tag reaches the value', async () => {
  const { world, app, other, write } = await started();
  for (const invalidate of [() => other.followed.delete('user:1'), () => other.cache.deleteByTag('t')]) {
    await world.finish(app.user(1, aged(MAX_AGE_MS, { tags: ['t'] })));
    write();
    await world.finish<unknown>(invalidate());
    assert.equal(await world.finish(app.user(1, aged(MAX_AGE_MS, { tags: ['t'] }))), world.db.lastVersion);
  }
});

for (const kind of ['followed', 'cache'] as const)
  test(`values that ${kind}.getOrLoad builds from hits expire with the innermost value`, async () => {
    const { world, app, write } = await started();
    let pages = 0;
    const build = (key: string, load: () => Promise<number>): Promise<number> =>
      kind === 'cache'
        ? app.cache.getOrLoad(key, load, WITH_GRACE)
        : app.followed.getOrLoad(key, load, WITH_GRACE);
    const section = () => build('section', () => app.user(1, aged()));
    const loadPage = () => {
      pages++;
      return section();
    };
    const page = () => build('page', loadPage);
    const old = await world.finish(app.user(1, aged()));
    write();
    for (const read of [section, page, page]) {
      await world.pass(900);
      await world.finish(app.followed.caughtUp());
      assert.equal(await world.finish(read()), old);
    }
    assert.equal(pages, 1);
    await world.pass(MAX_AGE_MS - 2_700);
    assert.equal(await world.finish(page()), world.db.lastVersion);
  });

test('a value whose deadline passes during its load is not given to later callers', async () => {
  const { world, app, write } = await started();
  const slowly = async (): Promise<number> => {
    const version = await app.user(1, aged());
    return world.caches.after(2 * MAX_AGE_MS, () => version);
  };
  const first = app.cache.getOrLoad('page', slowly);
  await world.pass(100);
  write();
  await world.pass(MAX_AGE_MS + 100);
  const later = app.cache.getOrLoad('page', () => app.user(1, aged()));
  await world.pass(MAX_AGE_MS);
  assert.notEqual(await first, world.db.lastVersion);
  assert.equal(await world.finish(later), world.db.lastVersion);
});

test('a value with maxAge is kept although the followed values that it is built from change', async () => {
  const { world, app, write } = await started();
  const page = () => app.followed.getOrLoad('page', () => app.user(1), aged());
  const old = await world.finish(page());
  write();
  await world.finish(app.followed.caughtUp());
  assert.equal(await world.finish(page()), old);
});

test('an error is not cached for longer than maxAge, and neither is a value that is built from it', async () => {
  const { world, app } = await started();
  let result: () => Promise<string> = () => Promise.reject(new Error('The query has failed.'));
  const inner = () => app.followed.getOrLoad('inner', () => result(), aged(MAX_AGE_MS, { errorTtl: '1m' }));
  const outer = (key: string) => app.cache.getOrLoad(key, () => inner().catch(() => 'fallback'));
  for (const key of ['first', 'second']) assert.equal(await world.finish(outer(key)), 'fallback');
  result = async () => 'value';
  await world.pass(MAX_AGE_MS);
  for (const key of ['first', 'second']) assert.equal(await world.finish(outer(key)), 'value');
});

test('getOrLoadMany accepts maxAge', async () => {
  const { world, app } = await started();
  let calls = 0;
  const load = (keys: readonly string[]) => new Map(keys.map((key) => [key, ++calls]));
  const read = () => world.finish(app.followed.getOrLoadMany(['a', 'b'], load, aged()));
  assert.deepEqual([...(await read()), ...(await read())], [1, 2, 1, 2]);
  await world.pass(MAX_AGE_MS);
  assert.deepEqual(await read(), [3, 4]);
});

test('an invalid maxAge is rejected', async () => {
  const { app } = await started();
  for (const maxAge of [5, -1, 'soon', null, Number.POSITIVE_INFINITY])
    await assert.rejects(app.user(1, aged(maxAge)), /maxAge must be a duration from 100 to /);
});
