/** Tests the pages that a build prerenders, with the standalone server of the application in test/nextjs/apps/blog. */
import assert from 'node:assert/strict';
import { afterAll, beforeAll, describe, type TestContext, test } from 'vitest';
import { type Cache, createCache } from '#layers/client';
import { eventually } from '../harness/eventually.js';
import { freePort } from '../harness/ports.js';
import { startNuthatch, type TestServer } from '../harness/servers.js';
import { ShopDatabase } from './next-database.js';
import { NextSite } from './next-site.js';

const PRERENDERED = { SERVE_PRERENDERED: '1' };
const NO_DATABASE = { DATABASE_URL: 'not a URL' };
const POLL = { intervalMs: 20 };

const urlOf = ({ port }: TestServer, path: string): string => `http://127.0.0.1:${port}/blog${path}`;

/** Returns the heading of a page, or its status if that is not 200. */
async function shown(instance: TestServer, path: string): Promise<string | undefined> {
  const response = await fetch(urlOf(instance, path));
  const html = await response.text();
  return response.status === 200 ? /<h1>(.*?)<\/h1>/.exec(html)?.[1] : String(response.status);
}

function shows(instance: TestServer, path: string, expected: string): Promise<void> {
  return eventually(
    async () => (await shown(instance, path)) === expected,
    `${path} shows ${expected}`,
    POLL,
  );
}

/** Declares the tests. Call it inside a suite of its own. `packages` is the directory in which Next.js is installed. */
export function testBlog(packages: string): void {
  const database = new ShopDatabase();
  let site: NextSite;
  let node: TestServer;
  let cache: Cache;

  const cacheUrl = (): string => `redis://127.0.0.1:${node.port}`;

  async function instance(t: TestContext, env: Record<string, string> = {}): Promise<TestServer> {
    const server = await site.start(cacheUrl(), '5s', env);
    t.onTestFinished(() => server.stop());
    return server;
  }

  /** Next.js sends the response of a route handler before it has finished the invalidation. */
  async function revalidate(server: TestServer, tag: string, profile?: string): Promise<void> {
    const body = JSON.stringify({ tag, profile });
    assert.equal((await fetch(urlOf(server, '/api/revalidate'), { method: 'POST', body })).status, 204);
    const isRecorded = async (): Promise<boolean> =>
      (await cache.explain(`invalidated:${tag}`)).atNode !== 'nothing';
    await eventually(isRecorded, 'the invalidation is recorded', POLL);
  }

  /** Changes a row, and waits until its page shows that. The page must show nothing but the old text on the way. */
  async function change(
    from: TestServer,
    to: TestServer,
    path: string,
    row: string,
    profile?: string,
  ): Promise<void> {
    const [old, raised] = [await shown(to, path), database.raise(row)];
    await revalidate(from, row, profile);
    const isChanged = async (): Promise<boolean> => {
      const text = await shown(to, path);
      assert.ok(text === old || text === raised, `${path} shows ${text}`);
      return text === raised;
    };
    await eventually(isChanged, `${path} shows ${raised}`, POLL);
  }

  beforeAll(async () => {
    [node] = await Promise.all([startNuthatch(), database.start()]);
    cache = createCache({ url: cacheUrl(), prefix: 'blog:next1:', deadline: '10s' });
    site = new NextSite('blog', packages, { DATABASE_URL: database.url });
    await site.build('');
  });
  afterAll(async () => {
    await cache.close();
    await node.stop();
    database.stop();
    site.remove();
  });

  describe('with servePrerendered', () => {
    test('pages are served although their content was only available to the build', async (t) => {
      await cache.clear();
      const a = await instance(t, { ...PRERENDERED, ...NO_DATABASE });
      for (let round = 0; round < 3; round++)
        for (const path of ['', '/fixed/about', '/article/built', '/post/built', '/api/feed'])
          assert.equal(await shown(a, path), 'price 1', path);
      assert.equal(await shown(a, '/nowhere'), '404');
    });

    test('a page is served from the build while it is rendered again', async (t) => {
      await cache.clear();
      const a = await instance(t, PRERENDERED);
      for (const [path, row] of [
        ['/article/built', 'article-built'],
        ['/post/built', 'post-built'],
      ]) {
        const raised = database.raise(row);
        assert.equal(await shown(a, path), 'price 1');
        await shows(a, path, raised);
      }
    });

    test('a page does not stay at the version of the build while the cache is down', async (t) => {
      const unused = `redis://127.0.0.1:${await freePort()}`;
      const a = await instance(t, { ...PRERENDERED, CACHE_URL: unused, CACHE_DEADLINE: '200ms' });
      for (const [path, row] of [
        ['/article/built', 'article-built'],
        ['/post/built', 'post-built'],
      ]) {
        assert.equal(await shown(a, path), 'price 1');
        await shows(a, path, database.raise(row));
        const raised = database.raise(row);
        assert.equal(await shown(a, path), raised);
      }
    });

    test('a page that was invalidated before its first request is not served from the build', async (t) => {
      await cache.clear();
      const [a, b] = await Promise.all([instance(t), instance(t, PRERENDERED)]);
      for (const [path, row, profile] of [
        ['', 'home', 'max'],
        ['/fixed/about', 'about'],
      ]) {
        const raised = database.raise(row);
        await revalidate(a, row, profile);
        assert.equal(await shown(b, path), raised);
      }
      database.raise('news');
      assert.equal(await shown(b, '/fixed/news'), 'price 1');
    });
  });

  test("revalidateTag with 'max' leads to a new page", async (t) => {
    const [a, b] = await Promise.all([instance(t), instance(t)]);
    await change(a, b, '', 'home', 'max');
    await change(a, b, '/fixed/about', 'about', 'max');
  });

  test('pages with dynamicParams = false are rendered, shared and invalidated', async (t) => {
    await cache.clear();
    const [a, b] = await Promise.all([instance(t), instance(t)]);
    const [raised, queries] = [database.raise('news'), database.queriesOf('news')];
    const texts = await Promise.all([1, 2, 3].map(() => shown(a, '/fixed/news')));
    assert.deepEqual([...texts, await shown(b, '/fixed/news')], Array(4).fill(raised));
    assert.equal(database.queriesOf('news'), queries + 1);
    await change(a, b, '/fixed/news', 'news');
    assert.deepEqual(
      [await shown(a, '/fixed/caf%C3%A9%3F'), await shown(a, '/fixed/other')],
      ['price 1', '404'],
    );
  });

  test('a page whose render fails is an error, and is not stored', async (t) => {
    await cache.clear();
    const [a, b] = await Promise.all([instance(t, NO_DATABASE), instance(t)]);
    assert.deepEqual([await shown(a, '/fixed/news'), await shown(a, '/post/draft')], ['500', '500']);
    assert.match(`${await shown(b, '/fixed/news')} ${await shown(b, '/post/draft')}`, /^price \d+ 404$/);
  });

  test('a page has the same lifetime on an instance that did not render it', async (t) => {
    const [a, b] = await Promise.all([instance(t), instance(t)]);
    for (const server of [a, b]) {
      const response = await fetch(urlOf(server, '/article/new'));
      await response.text();
      assert.match(response.headers.get('cache-control') ?? '', /s-maxage=3600\b/);
    }
  });

  test('a page that was published after the build does not turn back into a 404', async (t) => {
    const [a, b] = await Promise.all([instance(t), instance(t, PRERENDERED)]);
    for (const kind of ['post', 'article']) {
      const path = `/${kind}/draft`;
      assert.equal(await shown(a, path), '404');
      const published = database.raise(`${kind}-draft`);
      for (const server of [a, b]) {
        await cache.clear();
        assert.equal(await shown(server, path), published);
      }
    }
  });

  test('a new build with the same ID does not get the pages of the old one', async (t) => {
    const old = await instance(t);
    assert.equal(await shown(old, '/article/rebuilt'), 'price 1');
    await old.stop();
    const raised = database.raise('article-rebuilt');
    await site.build('');
    assert.equal(await shown(await instance(t), '/article/rebuilt'), raised);
  });
}
