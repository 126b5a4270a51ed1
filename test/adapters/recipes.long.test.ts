/** Runs the recipes in examples/recipes with their real libraries and a real PostgreSQL server. */

import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { existsSync, readFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { Readable } from 'node:stream';
import { pathToFileURL } from 'node:url';
import { promisify } from 'node:util';
import { afterAll, beforeAll, describe, type TestContext, test, vi } from 'vitest';
import { type Cache, CacheMemory, type CacheOptions, createCache } from '#layers/client';
import { followPostgres } from '#src/postgres/index.js';
import { setTrackerWait } from '#src/postgres/pools/mutants.testkit.js';
import { blocksOf } from '../docs/blocks.js';
import { checkout } from '../docs/page.js';
import { eventually } from '../harness/eventually.js';
import { PATIENT } from '../harness/patient-connection.js';
import { freePort } from '../harness/ports.js';
import { startPostgres } from '../harness/postgres.js';
import { missingRedis, startNuthatch, startRedis, type TestServer } from '../harness/servers.js';
import { skipFor } from '../harness/skip.js';

const directory = join(checkout, 'examples', 'recipes');
const library = createRequire(join(directory, 'package.json'));
const recipe = (name: string) => import(pathToFileURL(join(directory, `${name}.mjs`)).href);
const notInstalled =
  !existsSync(join(directory, 'node_modules')) && 'the recipes are not installed: npm run tool -- install';
const postgres = notInstalled ? undefined : await startPostgres({ wal_level: 'logical' });
const noDatabase = postgres === undefined && 'PostgreSQL is missing: apt-get install postgresql';
afterAll(() => postgres?.stop());

/** Opens a cache. The caches of one test share their keys, like the processes of an application. */
type OpenCache = () => Promise<Cache>;

/** A promise that the test resolves by hand. */
function gate(): { opened: Promise<void>; open: () => void } {
  let open = (): void => {};
  const opened = new Promise<void>((resolve) => (open = resolve));
  return { opened, open };
}

/** Runs one of the steps of a test that build on each other, and names it if it fails. */
async function step(name: string, body: () => Promise<void>): Promise<void> {
  await body().catch((cause) => Promise.reject(new Error(`This step failed: ${name}`, { cause })));
}

const twenty = <T>(call: (i: number) => Promise<T>): Promise<T[]> =>
  Promise.all(Array.from({ length: 20 }, (_, i) => call(i)));

/** Creates the table `users`, and returns a pool whose SELECT statements are recorded. */
async function openDatabase(t: TestContext) {
  const pool = new (library('pg').Pool)({ connectionString: postgres?.url });
  t.onTestFinished(() => pool.end());
  await pool.query(`DROP TABLE IF EXISTS users; CREATE TABLE users (id int PRIMARY KEY, name text);
    INSERT INTO users VALUES (1, 'Ada'), (2, 'Grace'), (3, 'Hedy')`);
  const query = vi.spyOn(pool, 'query');
  const parameters = (): unknown[] => query.mock.calls.map((call) => call[1]);
  return { pool, parameters };
}

async function testDataLoader(t: TestContext, openCache: OpenCache): Promise<void> {
  const { createUserLoader } = await recipe('dataloader');
  const { pool, parameters } = await openDatabase(t);
  const cache = await openCache();
  const namesOf = async (ids: unknown[]): Promise<unknown[]> => {
    const users: ({ name: string } | undefined)[] = await createUserLoader(cache, pool).loadMany(ids);
    return users.map((user) => (user instanceof Error ? 'failed' : user?.name));
  };
  assert.deepEqual(await namesOf([2, 1, 9]), ['Grace', 'Ada', undefined]);
  assert.deepEqual(await namesOf([1, 3, 2]), ['Ada', 'Hedy', 'Grace']);
  assert.deepEqual(
    parameters(),
    [[['2', '1', '9']], [['3']]],
    'each request queries only its misses, together',
  );
  assert.deepEqual(await namesOf([1, 'not a number']), ['Ada', 'failed']);

  const tagged = cache.part('tagged:', { tags: ['users'] });
  const card = (id: number) =>
    cache.getOrLoad(`card:${id}`, async () => (await createUserLoader(tagged, pool).load(id)).name);
  assert.deepEqual(await Promise.all([1, 2].map(card)), ['Ada', 'Grace']);
  await pool.query('UPDATE users SET name = upper(name)');
  await cache.deleteByTag('users');
  assert.deepEqual(await Promise.all([1, 2].map(card)), ['ADA', 'GRACE'], 'each card inherits the tag');
}

async function testFollowedDrizzle(t: TestContext, openCache: OpenCache): Promise<void> {
  t.onTestFinished(setTrackerWait());
  const { eq } = library('drizzle-orm');
  const { integer, pgSchema, pgTable, text } = library('drizzle-orm/pg-core');
  const { pool } = await openDatabase(t);
  await pool.query(`DROP SCHEMA IF EXISTS admin CASCADE; DROP PUBLICATION IF EXISTS nuthatch; CREATE SCHEMA admin;
    CREATE TABLE admin.settings (name text PRIMARY KEY); CREATE PUBLICATION nuthatch FOR TABLE users, admin.settings`);
  const users = pgTable('users', { userId: integer('id').primaryKey(), name: text() });
  const settings = pgSchema('admin').table('settings', { name: text().primaryKey() });
  const followed = followPostgres(await openCache(), { url: postgres?.url, maxLag: '1m' });
  const db = library('drizzle-orm/node-postgres').drizzle(followed.track(pool));
  await followed.ready();
  const readAfter = async (write: Promise<unknown>): Promise<string> => {
    await write;
    await followed.caughtUp();
    let outcome = '';
    const [{ name }] = await followed.getOrLoad<{ name: string }[]>(
      'user:1',
      () =>
        db
          .select({ name: users.name })
          .from(users)
          .leftJoin(settings, eq(settings.name, users.name))
          .where(eq(users.userId, 1)),
      { onOutcome: (given) => (outcome = given) },
    );
    return `${outcome} ${name}`;
  };
  const rename = (id: number, name: string) => db.update(users).set({ name }).where(eq(users.userId, id));
  assert.equal(await readAfter(rename(1, 'Radia')), 'load Radia');
  assert.equal(await readAfter(rename(2, 'Joan')), 'hit Radia');
  assert.equal(await readAfter(rename(1, 'Karen')), 'load Karen');
  assert.equal(await readAfter(db.insert(settings).values({ name: 'Joan' })), 'hit Karen');
  assert.equal(await readAfter(db.insert(settings).values({ name: 'Karen' })), 'load Karen');
  assert.deepEqual(followed.stats().problems, []);
}

async function testDrizzle(t: TestContext, openCache: OpenCache): Promise<void> {
  const { withCache } = await recipe('drizzle');
  const { eq, sql } = library('drizzle-orm');
  const { integer, pgTable, text } = library('drizzle-orm/pg-core');
  const { pool, parameters } = await openDatabase(t);
  const db = library('drizzle-orm/node-postgres').drizzle(pool);
  const users = pgTable('users', { id: integer().primaryKey(), name: text() });
  const [here, there] = [withCache(db, await openCache()), withCache(db, await openCache())];
  type Database = typeof db;
  const select = (from: Database, id: number) => from.select().from(users).where(eq(users.id, id));
  const nameOf = async (process: typeof here, id = 1): Promise<string> =>
    (await process.read(`user:${id}`, [users], (from: Database) => select(from, id)))[0].name;
  const rename =
    (name: string, id = 1) =>
    (tx: Database) =>
      tx.update(users).set({ name }).where(eq(users.id, id));

  await step('20 callers in two processes cause one query', async () => {
    assert.deepEqual(new Set(await twenty((i) => nameOf(i % 2 ? here : there))), new Set(['Ada']));
    assert.equal(parameters().length, 1);
  });

  await step('a read that overlaps an update is not stored', async () => {
    const [selected, updated] = [gate(), gate()];
    const slow = here.read('user:2', [users], async (from: Database) => {
      const rows = await select(from, 2);
      selected.open();
      return updated.opened.then(() => rows);
    });
    await selected.opened;
    await there.transaction([users], rename('Radia', 2));
    updated.open();
    assert.equal((await slow)[0].name, 'Grace');
    assert.deepEqual([await nameOf(here, 2), await nameOf(there, 2)], ['Radia', 'Radia']);
  });

  await step('a read before the outermost COMMIT is invalidated by it', async () => {
    await here.transaction([], async () => {
      await here.transaction([users], rename('Joan'));
      assert.deepEqual([await nameOf(here), await nameOf(there)], ['Joan', 'Ada']);
    });
    assert.deepEqual([await nameOf(here), await nameOf(there)], ['Joan', 'Joan']);
  });

  await step('a rollback caches nothing and invalidates nothing', async () => {
    const ended = gate();
    let later: Promise<string> | undefined;
    const rolledBack = here.transaction([users], async (tx: Database) => {
      await rename('Nobody', 3)(tx);
      assert.equal(await nameOf(here, 3), 'Nobody');
      later = ended.opened.then(() => nameOf(here, 3));
      tx.rollback();
    });
    await assert.rejects(rolledBack, /Rollback/);
    const before = parameters().length;
    ended.open();
    assert.deepEqual([await later, await nameOf(there, 3), await nameOf(there)], ['Hedy', 'Hedy', 'Joan']);
    assert.equal(parameters().length, before + 1, 'only the user that was never cached is queried');
  });

  await step('a COMMIT that fails invalidates, because it may have taken effect', async () => {
    const transaction = (work: unknown) =>
      db.transaction(work).then(() => assert.fail('The reply was lost.'));
    await assert.rejects(
      withCache({ transaction }, await openCache()).transaction([users], rename('Mary')),
      /lost/,
    );
    assert.equal(await nameOf(there), 'Mary');
  });

  await step('a failed query rejects all its callers, and does not block the key', async () => {
    const read = (divisor: number) =>
      here.read(
        'ratio',
        [users],
        (from: Database) =>
          from
            .select({ n: sql`6 / ${divisor}` })
            .from(users)
            .limit(1),
        { errorTtl: 0 },
      );
    const before = parameters().length;
    await twenty(() => assert.rejects(read(0), /Failed query/));
    assert.equal(parameters().length, before + 1);
    assert.deepEqual(await read(2), [{ n: 3 }]);
  });
}

interface Page {
  readonly status?: number;
  readonly headers?: Record<string, string>;
  readonly body?: string | Buffer;
}
type Render = (request: { url: string; language: string | undefined }) => Promise<Page>;
type Fetch = (path: string, init?: RequestInit) => Promise<Response>;
const ROUTE_OPTIONS = { ttl: '1h', tags: ['pages'], vary: ['Accept-Language'], wait: '30s' };

async function serveWithFastify(t: TestContext, cache: Cache, render: Render): Promise<Fetch> {
  const app = library('fastify')({ forceCloseConnections: true });
  t.onTestFinished(() => app.close());
  app.route({
    method: ['GET', 'POST'],
    url: '/*',
    ...(await recipe('fastify')).cached(cache, ROUTE_OPTIONS),
    async handler({ url, headers }: { url: string; headers: Record<string, string> }, reply: typeof app) {
      const page = await render({ url, language: headers['accept-language'] });
      reply.code(page.status ?? 200).headers(page.headers ?? {});
      return url === '/stream' ? Readable.from([page.body]) : page.body;
    },
  });
  const origin = await app.listen({ host: '127.0.0.1', port: await freePort() });
  // Both processes serve the same site, although they have different ports.
  app.server.prependListener('request', ({ headers }: { headers: Record<string, string> }) => {
    headers.host = headers['x-site'] ?? 'shop.test';
  });
  return (path, init) => fetch(origin + path, init);
}

async function serveWithHono(_: TestContext, cache: Cache, render: Render): Promise<Fetch> {
  const app = new (library('hono').Hono)();
  app.onError(() => new Response('It failed.', { status: 500 }));
  app.all('*', (await recipe('hono')).cached(cache, ROUTE_OPTIONS), async ({ req }: typeof app) => {
    const { body, ...init } = await render({ url: req.path, language: req.header('accept-language') });
    return new Response(body, init);
  });
  return async (path, init) =>
    app.request(`http://${new Headers(init?.headers).get('x-site') ?? 'shop.test'}${path}`, init);
}

async function testResponses(
  t: TestContext,
  openCache: OpenCache,
  serve: typeof serveWithHono,
): Promise<void> {
  let renders = 0;
  let page: Render = async () => ({});
  const render: Render = async (request) => {
    const body = `render ${++renders}`;
    return { body, ...(await page(request)) };
  };
  const caches = [await openCache(), await openCache()];
  const [here, there] = await Promise.all(caches.map((cache) => serve(t, cache, render)));
  const show = async (sent: Promise<Response>): Promise<string> =>
    `${(await sent).headers.get('x-cache')} ${await (await sent).text()}`;
  const scenario = (name: string, pageOfTest: Render, body: () => Promise<void>) =>
    step(name, async () => {
      [renders, page] = [0, pageOfTest];
      await body();
    });
  const plain: Render = async () => ({});
  const waits = (): number => caches[0].stats().waits + caches[1].stats().waits;
  /** Keeps the first render running until all other requests are waiting for it. */
  const crowded = (answer: Page): Render => {
    const before = waits();
    return () => eventually(() => waits() >= before + 19).then(() => answer);
  };

  await scenario('20 requests to two processes cause one render', crowded({}), async () => {
    const answers = await twenty((i) => show((i % 2 ? here : there)('/a')));
    assert.deepEqual(answers.sort(), [...Array(19).fill('HIT render 1'), 'MISS render 1']);
  });

  await scenario(
    'requests that wait for a personal response get their own',
    crowded({ headers: { 'set-cookie': 'id=1' } }),
    async () => {
      assert.equal(new Set(await twenty(async () => (await here('/login')).text())).size, 20);
    },
  );

  await scenario('personal requests and POST neither read nor fill the cache', plain, async () => {
    const requests = [
      { headers: { cookie: 'id=1' } },
      { headers: { authorization: 'Bearer 1' } },
      { method: 'POST' },
    ];
    for (const init of requests as RequestInit[])
      for (const path of ['/a', '/b']) assert.match(await show(here(path, init)), /^BYPASS/);
    assert.equal(await show(here('/b')), 'MISS render 7');
  });

  const unstored: Record<string, () => Page> = {
    '/missing': () => ({ status: 404 }),
    '/thrown': () => assert.fail('It failed.'),
    '/private': () => ({ headers: { 'cache-control': 'max-age=60, Private' } }),
    '/vary': () => ({ headers: { vary: 'Accept-Language, User-Agent' } }),
    '/vary-all': () => ({ headers: { vary: '*' } }),
    '/events': () => ({ headers: { 'content-type': 'text/event-stream' } }),
    ...(serve === serveWithFastify && { '/stream': () => ({}) }),
  };
  await scenario(
    'errors, private responses, unknown variants and streams are not stored',
    async ({ url }) => unstored[url](),
    async () => {
      for (const path of Object.keys(unstored)) for (const get of [here, there]) await show(get(path));
      assert.equal(renders, 2 * Object.keys(unstored).length);
    },
  );

  await scenario(
    'each host, query and listed variant has its own entry',
    async () => ({ headers: { vary: 'accept-language' } }),
    async () => {
      const requests = [
        ['/c', {}],
        ['/c?page=2', {}],
        ['/c', { 'accept-language': 'de' }],
        ['/c', { 'x-site': 'other.test' }],
      ] as const;
      for (const outcome of ['MISS', 'HIT'])
        for (const [i, [path, headers]] of requests.entries())
          assert.equal(await show(here(path, { headers })), `${outcome} render ${i + 1}`);
    },
  );

  const bytes = Buffer.from(Array.from({ length: 256 }, (_, i) => i));
  const headers = { 'content-type': 'image/png', etag: '"1"', 'x-request-id': 'first' };
  await scenario(
    'bytes and headers are preserved, and HEAD reads but does not fill',
    async () => ({ body: bytes, headers }),
    async () => {
      assert.equal(await show(here('/image', { method: 'HEAD' })), 'BYPASS ');
      for (const [get, outcome, id] of [
        [here, 'MISS', 'first'],
        [there, 'HIT', null],
      ] as const) {
        const response = await get('/image');
        const received = ['x-cache', ...Object.keys(headers)].map((name) => response.headers.get(name));
        assert.deepEqual(received, [outcome, 'image/png', '"1"', id]);
        assert.deepEqual(Buffer.from(await response.arrayBuffer()), bytes);
      }
      assert.equal(await show(there('/image', { method: 'HEAD' })), 'HIT ');
    },
  );

  await scenario(
    'a render that overlaps an invalidation is not stored',
    async () => {
      if (renders === 1) await caches[1].deleteByTag('pages');
      return {};
    },
    async () => {
      for (const expected of ['MISS render 1', 'MISS render 2', 'HIT render 2'])
        assert.equal(await show(here('/d')), expected);
    },
  );
}

describe('npm run example:postgres', () => {
  const run = (env = process.env) =>
    promisify(execFile)(process.execPath, [join(checkout, 'scripts/example-postgres.mjs')], {
      env,
      timeout: 120_000,
    });

  test('prints the output that examples/README.md shows', skipFor(noDatabase), async () => {
    const blocks = blocksOf('examples/README.md', readFileSync(join(checkout, 'examples/README.md'), 'utf8'));
    const expected = blocks.find(({ text }) => text.includes('With a plain pool'));
    const masked = (text = ''): string =>
      text.replace(/\d+ ms/g, 'N ms').replace(/(cache: true.*\n.*: +)\d+/, '$1N');
    const { stdout, stderr } = await run();
    assert.deepEqual({ stdout: masked(stdout), stderr }, { stdout: masked(expected?.text), stderr: '' });
  });

  test('says how to install PostgreSQL if it is missing', async () => {
    const failure = { code: 1, stderr: /apt-get install postgresql/ };
    await assert.rejects(run({ ...process.env, POSTGRES_PROGRAMS: directory }), failure);
  });
});

for (const engine of ['memory', 'Nuthatch', 'Redis'] as const) {
  describe(
    `the recipes on ${engine}`,
    skipFor(notInstalled || (engine === 'Redis' && missingRedis())),
    () => {
      let server: TestServer | undefined;
      let tests = 0;
      beforeAll(async () => {
        if (engine !== 'memory') server = await (engine === 'Redis' ? startRedis() : startNuthatch());
      });
      afterAll(() => server?.stop());

      function cachesOf(t: TestContext): OpenCache {
        const where: CacheOptions = server
          ? { url: `127.0.0.1:${server.port}`, connection: PATIENT }
          : { memory: new CacheMemory({ maxBytes: '8mb' }) };
        const prefix = `${tests++}:`;
        return async () => {
          const cache = createCache({ ...where, prefix, deadline: '10s' });
          t.onTestFinished(() => cache.close());
          await cache.ready();
          return cache;
        };
      }

      test('DataLoader', skipFor(noDatabase), (t) => testDataLoader(t, cachesOf(t)));
      test('Drizzle', skipFor(noDatabase), (t) => testDrizzle(t, cachesOf(t)));
      test('Drizzle with nuthatch/postgres', skipFor(noDatabase), (t) => testFollowedDrizzle(t, cachesOf(t)));
      test('Fastify', (t) => testResponses(t, cachesOf(t), serveWithFastify));
      test('Hono', (t) => testResponses(t, cachesOf(t), serveWithHono));
    },
  );
}
