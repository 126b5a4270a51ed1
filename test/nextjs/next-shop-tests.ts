/**
 * Two `next start` instances share a cache: a node that is up, hangs, stops and restarts, and then a cluster. One test
 * uses a real browser. NEXT_DEADLINE overrides the deadline of the cache, which is long so that a busy machine meets it.
 */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, test } from 'vitest';
import { createCache } from '#layers/client';
import { startTestCluster, type TestCluster } from '#layers/testing';
import { eventually } from '../harness/eventually.js';
import { missing, startNuthatch, type TestServer } from '../harness/servers.js';
import { skipFor } from '../harness/skip.js';
import { TcpProxy } from '../harness/tcp-proxy.js';
import { ShopDatabase } from './next-database.js';
import { NextSite, nextPackages } from './next-site.js';

const DEADLINE = process.env['NEXT_DEADLINE'] ?? '2s';
const POLL = { intervalMs: 20 };

let database: ShopDatabase;
let shop: NextSite;
let node: TestServer;
let a: TestServer;
let b: TestServer;

const urlOf = ({ port }: TestServer, path: string): string => `http://127.0.0.1:${port}${path}`;

async function price(instance: TestServer, path: string): Promise<string | undefined> {
  const response = await fetch(urlOf(instance, path));
  const html = await response.text();
  assert.equal(response.status, 200, instance.output);
  return /<h1>(.*?)<\/h1>/.exec(html)?.[1];
}

/** A crawler gets no fallback page, and waits for the render. */
async function crawl(path: string): Promise<void> {
  await (await fetch(urlOf(a, path), { headers: { 'user-agent': 'Googlebot' } })).text();
}

const prices = async (path: string) => [await price(b, path), await price(a, path)];

/** Next.js sends the response of a route handler before it has finished the invalidation. */
async function revalidate(what: { tag?: string; path?: string; profile?: string }): Promise<void> {
  const response = await fetch(urlOf(a, '/api/revalidate'), { method: 'POST', body: JSON.stringify(what) });
  assert.equal(response.status, 204, a.output);
}

/** Waits until both instances serve a path without querying the database. */
function isCached(path: string, row: string, expected: string): Promise<void> {
  const isServed = async (): Promise<boolean> => {
    const queries = database.queriesOf(row);
    return (await prices(path)).every((text) => text === expected) && database.queriesOf(row) === queries;
  };
  return eventually(isServed, `${path} is cached with ${expected}`, POLL);
}

async function startInstances(cacheUrl: string): Promise<void> {
  [a, b] = await Promise.all([shop.start(cacheUrl, DEADLINE), shop.start(cacheUrl, DEADLINE)]);
}

const stopInstances = () => Promise.all([a?.stop(), b?.stop()]);

function testInvalidation(suffix: string): void {
  const [product, live] = [`product-${suffix}`, `live-${suffix}`];
  const pages = {
    'a page': [`/product/${product}`, product],
    'a page from the build': ['/product/built', 'built'],
    'a cached function with 128 tags': ['/live/1?row=tagged', 'tagged'],
    'a cached fetch': ['/fetched', 'fetched'],
    'a route handler': ['/api/price', 'route'],
  };
  for (const [name, [path, row]] of Object.entries(pages)) {
    test(`${name} is shared, and revalidateTag and revalidatePath reach both instances`, async () => {
      let shown = database.raise(row);
      await isCached(path, row, shown);
      for (const what of [{ tag: row === 'tagged' ? 'tag:126' : row }, { path: path.split('?')[0] }]) {
        const raised = database.raise(row);
        assert.deepEqual(await prices(path), [shown, shown]);
        await revalidate(what);
        await isCached(path, row, (shown = raised));
      }
    });
  }

  test('revalidatePath reaches a function that another page has cached, and spares other paths', async () => {
    const on = (page: number): string => `/live/${page}?row=${live}`;
    for (const page of [1, 2, 3]) await isCached(on(page), live, 'price 1');
    const raised = database.raise(live);
    await revalidate({ path: '/live/4' });
    assert.deepEqual(await prices(on(3)), ['price 1', 'price 1']);
    await revalidate({ path: '/live/2' });
    await isCached(on(2), live, raised);
  });

  test("revalidateTag with 'max' serves the stale page while the new one is rendered", async () => {
    const [row, path] = [`stale-${suffix}`, `/product/stale-${suffix}`];
    await isCached(path, row, 'price 1');
    const [raised, held] = [database.raise(row), database.holdNextQuery(row)];
    let answer: (() => void) | undefined;
    void held.then((found) => (answer = found));
    await revalidate({ tag: row, profile: 'max' });
    const isRendering = async (): Promise<boolean> => {
      assert.equal(await price(b, path), 'price 1');
      return answer !== undefined;
    };
    await eventually(isRendering, 'the page is rendered again', POLL);
    answer?.();
    await isCached(path, row, raised);
  });

  test('a render that began before an invalidation is not stored, nor is a page that joined it', async () => {
    const [row, witness] = [`slow-${suffix}`, `witness-${suffix}`];
    await isCached(`/product/${witness}`, witness, 'price 1');
    const held = database.holdNextQuery(row);
    const slow = price(b, `/live/1?row=${row}`);
    const answer = await held;
    const raised = database.raise(row);
    await revalidate({ tag: row });
    // Requests for another page show that the invalidation has arrived, and give the joining page time to start.
    const witnessed = database.raise(witness);
    await revalidate({ tag: witness });
    await isCached(`/product/${witness}`, witness, witnessed);
    const page = price(b, `/product/${row}`);
    for (let i = 0; i < 5; i++) await price(b, `/product/${witness}`);
    answer();
    assert.equal(await slow, 'price 1');
    await page;
    await isCached(`/product/${row}`, row, raised);
    assert.deepEqual(await prices(`/live/1?row=${row}`), [raised, raised]);
  });
}

/** Declares the tests. Call it inside a suite of its own. `packages` is the directory in which Next.js is installed. */
export function testShop(packages: string, { sharesImages = true, partialPrefetching = false } = {}): void {
  beforeAll(async () => {
    database = new ShopDatabase();
    [node] = await Promise.all([startNuthatch(), database.start()]);
    shop = new NextSite('shop', packages, {
      DATABASE_URL: database.url,
      WITHOUT_IMAGES: sharesImages ? '' : '1',
      PARTIAL_PREFETCHING: partialPrefetching ? '1' : '',
    });
  });
  afterAll(async () => {
    await Promise.all([stopInstances(), node.stop()]);
    database.stop();
    shop.remove();
  });

  test('next build does not connect to the cache', async (t) => {
    const proxy = await TcpProxy.start(node.port);
    t.onTestFinished(() => proxy.stop());
    assert.doesNotMatch(await shop.build(`redis://127.0.0.1:${proxy.port}`), /warn|nuthatch/i);
    assert.equal(proxy.connections, 0);
  });

  test('with servePrerendered, invalidated data does not come back through a fallback shell', async (t) => {
    const cacheUrl = `redis://127.0.0.1:${node.port}`;
    const cache = createCache({ url: cacheUrl, prefix: 'shop:next1:', deadline: '10s' });
    a = await shop.start(cacheUrl, DEADLINE, { SERVE_PRERENDERED: '1' });
    t.onTestFinished(async () => {
      await Promise.all([a.stop(), cache.close()]);
    });
    const raised = database.raise('shelf-top');
    await revalidate({ tag: 'shelf-top' });
    const isRecorded = async (): Promise<boolean> =>
      (await cache.explain('invalidated:shelf-top')).atNode !== 'nothing';
    await eventually(isRecorded, 'the invalidation is recorded', POLL);
    assert.equal(await price(a, '/shelf/top'), raised);
  });

  describe('on a node', () => {
    beforeAll(() => startInstances(`redis://127.0.0.1:${node.port}`));
    afterAll(stopInstances);

    testInvalidation('node');

    test('a cached function that has read a stale fetch does not keep the old result', async () => {
      await isCached('/wrapped', 'wrapped', 'price 1');
      const raised = database.raise('wrapped');
      await revalidate({ tag: 'wrapped', profile: 'max' });
      await isCached('/wrapped', 'wrapped', raised);
    });

    test('a hot key that is read after connection() stays out of the prerendered page', async (t) => {
      const cache = createCache({
        url: `redis://127.0.0.1:${node.port}`,
        prefix: 'shop:data:',
        deadline: '10s',
      });
      t.onTestFinished(() => cache.close());
      await isCached('/direct', 'direct', 'price 1');
      const isHot = async (): Promise<boolean> =>
        (await (await fetch(urlOf(a, '/api/direct'), { method: 'POST' })).json()) === true;
      await eventually(isHot, 'the key is hot', POLL);

      const shellQueries = database.queriesOf('shell');
      await revalidate({ tag: 'shell' });
      const isPrerendered = async (): Promise<boolean> => {
        if (!(await isHot())) return false;
        assert.equal(await price(a, '/direct'), 'price 1');
        return database.queriesOf('shell') > shellQueries;
      };
      await eventually(isPrerendered, 'the page is prerendered again', POLL);

      const raised = database.raise('direct');
      await cache.delete('direct');
      assert.deepEqual([...(await prices('/direct')), database.queriesOf('direct')], [raised, raised, 2]);
    });

    test('the Pages Router shares its entries', async () => {
      assert.equal(await price(a, '/legacy/old'), 'loading');
      await crawl('/legacy/old');
      assert.deepEqual([await price(b, '/legacy/old'), database.queriesOf('old')], ['price 1', 1]);
    });

    if (sharesImages)
      test('the image optimizer shares its entries', async () => {
        const image = async (instance: TestServer) => {
          const response = await fetch(urlOf(instance, '/_next/image?url=/pixel.png&w=64&q=75'));
          return { status: response.headers.get('x-nextjs-cache'), bytes: await response.arrayBuffer() };
        };
        const first = await image(a);
        assert.deepEqual([first.status, await image(b)], ['MISS', { ...first, status: 'HIT' }]);
      });

    test(
      'in a browser, updateTag on one instance shows on the other',
      skipFor(missing('chromium')),
      async (t) => {
        const { chromium } = createRequire(join(nextPackages, 'package.json'))('playwright-core');
        const executablePath = execFileSync('which', ['chromium'], { encoding: 'utf8' }).trim();
        const browser = await chromium.launch({ executablePath });
        t.onTestFinished(() => browser.close());
        const [first, second] = [await browser.newPage(), await browser.newPage()];
        await isCached('/product/browser', 'browser', 'price 1');
        await Promise.all([
          first.goto(urlOf(a, '/product/browser')),
          second.goto(urlOf(b, '/product/browser')),
        ]);
        assert.equal(await second.textContent('h1'), 'price 1');
        await first.click('button');
        await first.getByRole('heading', { name: 'price 2' }).waitFor();
        await second.reload();
        assert.equal(await second.textContent('h1'), 'price 2');
      },
    );

    test('res.revalidate() replaces a page, and an older render cannot overwrite it', async () => {
      const [row, path] = ['regenerated', '/legacy/regenerated'];
      const regenerate = async (instance: TestServer) =>
        assert.equal((await fetch(urlOf(instance, `/api/regenerate?path=${path}`))).status, 200);
      await crawl(path);
      const held = database.holdNextQuery(row);
      const slow = regenerate(a);
      const answer = await held;
      const raised = database.raise(row);
      await regenerate(b);
      answer();
      await slow;
      await fetch(urlOf(a, path), { headers: { 'x-prerender-revalidate': 'a guess' } });
      assert.deepEqual([...(await prices(path)), database.queriesOf(row)], [raised, raised, 3]);
    });

    test('res.revalidate() of another page does not make a render stale', async () => {
      const [row, path] = ['bystander', '/legacy/bystander'];
      const regenerate = async (page: string) =>
        assert.equal((await fetch(urlOf(a, `/api/regenerate?path=${page}`))).status, 200);
      await crawl(path);
      await crawl('/legacy/neighbor');
      const held = database.holdNextQuery(row);
      const slow = regenerate(path);
      const answer = await held;
      await regenerate('/legacy/neighbor');
      answer();
      await slow;
      assert.equal((await fetch(urlOf(b, path))).headers.get('x-nextjs-cache'), 'HIT');
    });

    test('pages are served while the node hangs, and an invalidation arrives afterwards', async (t) => {
      const [row, path] = ['hanging', '/product/hanging'];
      await isCached(path, row, 'price 1');
      node.signal('SIGSTOP');
      t.onTestFinished(() => node.signal('SIGCONT'));
      const raised = database.raise(row);
      for (const request of ['first', 'second']) {
        const startMs = performance.now();
        assert.equal(await price(b, path), raised);
        console.log(`The ${request} request took ${Math.round(performance.now() - startMs)} ms.`);
      }
      await revalidate({ tag: row });
      node.signal('SIGCONT');
      await isCached(path, row, raised);
    });

    test('pages are served while the node is stopped, and cached again after its restart', async () => {
      const [row, path] = ['stopped', '/product/stopped'];
      await isCached(path, row, 'price 1');
      await node.stop();
      const raised = database.raise(row);
      await revalidate({ tag: row });
      assert.deepEqual(await prices(path), [raised, raised]);
      node = await startNuthatch([], [], node.port);
      await isCached(path, row, raised);
      const again = database.raise(row);
      await revalidate({ tag: row });
      await isCached(path, row, again);
    });
  });

  describe('on a cluster', () => {
    let cluster: TestCluster;
    beforeAll(async () => {
      cluster = await startTestCluster({ shards: 3, replicas: 1 });
      await startInstances(cluster.urls[0]);
    });
    afterAll(() => Promise.all([stopInstances(), cluster.stop()]));

    testInvalidation('cluster');

    test('an invalidation survives the failure of the primary that holds the clock', async () => {
      const [row, path] = ['failover', '/product/failover'];
      await isCached(path, row, 'price 1');
      await cluster.primaryOf('shop:next1:clock').kill();
      const raised = database.raise(row);
      await revalidate({ tag: row });
      await isCached(path, row, raised);
    });
  });
}
