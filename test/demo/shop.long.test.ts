/** The demo in demo/shop, on PGlite and on a real PostgreSQL: its pages, its prices, its load, its end. */

import assert from 'node:assert/strict';
import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { existsSync } from 'node:fs';
import { type AddressInfo, createServer } from 'node:net';
import { join } from 'node:path';
import { setTimeout } from 'node:timers/promises';
import { fileURLToPath, pathToFileURL } from 'node:url';
import { afterAll, beforeAll, describe, it } from 'vitest';
import { type Cache, createCache } from '#layers/client';
import { type RunningNode, startNode } from '#layers/server';
import { RawConnection } from '../harness/connection.js';
import { NpmStart } from '../harness/npm-start.js';
import { startPostgres, type TestPostgres } from '../harness/postgres.js';
import { skipFor } from '../harness/skip.js';
import { isFullRun } from '../harness/test-size.js';

const checkout = fileURLToPath(new URL('../../../', import.meta.url));
const folder = join(checkout, 'demo', 'shop');
const isInstalled = existsSync(join(folder, 'node_modules', '@electric-sql', 'pglite'));
const skip = !isInstalled && 'demo/shop is not installed: npm run tool -- install';

/** Who looks all the time takes the processor from what is looked at. */
const LOOK_MS = 20;

interface Card {
  readonly id: number;
  readonly priceCents: number;
}

interface Figures {
  readonly failures: number;
  readonly reads: number;
  readonly hitRatio: number | null;
  readonly queries: { readonly run: number; readonly saved: number };
  readonly load: { readonly sent: number; readonly failed: number; readonly problem: string } | null;
  readonly prices: { readonly changed: number; readonly checked: number; readonly oldSeen: number };
  readonly cache: { readonly nearHits: number; readonly hits: number; readonly fills: number };
  readonly failover: { readonly failed: number; readonly oldSeen: number; readonly text: string } | null;
}

interface App {
  readonly url: string;
  readonly failovers: { begin(shard: number): void; end(shard: number): Promise<unknown> };
  stop(): Promise<void>;
}

/** Starts the shop as its main.mjs does, but with `cache` in place of the shop's own if that is set. */
async function startApp(
  node: RunningNode,
  databaseUrl: string | undefined,
  load: number,
  cache?: Cache,
): Promise<App> {
  const app = (await import(pathToFileURL(join(folder, 'app.mjs')).href)) as {
    startApp(settings: object, say: (text: string) => void, open?: () => Cache): Promise<App>;
  };
  const cacheUrls = [`redis://127.0.0.1:${node.port}`];
  return app.startApp({ cacheUrls, databaseUrl, port: 0, load }, () => {}, cache && (() => cache));
}

async function get<T>(app: App, path: string): Promise<T> {
  const response = await fetch(app.url + path);
  assert.equal(response.status, 200, path);
  return (await response.json()) as T;
}

async function setPrice(app: App, id: number, price: unknown, type = 'application/json'): Promise<Response> {
  const body = JSON.stringify({ price });
  return fetch(`${app.url}/products/${id}/price`, {
    method: 'POST',
    headers: { 'content-type': type },
    body,
  });
}

/** Asks for the figures until they are as wanted; the test's limit ends it. */
async function figuresWhen(app: App, isWanted: (figures: Figures) => boolean): Promise<Figures> {
  for (;;) {
    const figures = await get<Figures>(app, '/stats');
    if (isWanted(figures)) return figures;
    await setTimeout(LOOK_MS);
  }
}

describe('the demo shop', skipFor(skip), () => {
  it('passes the compiler', () => {
    const compiler = join(checkout, 'node_modules', 'typescript', 'bin', 'tsc');
    const done = spawnSync(process.execPath, [compiler, '-p', folder, '--pretty', 'false'], {
      encoding: 'utf8',
    });
    assert.equal(done.status, 0, done.stdout);
  });
});

const databases: Record<string, () => Promise<Pick<TestPostgres, 'url' | 'stop'> | undefined>> = {
  // In the usual run, the test of `npm start` covers PGlite.
  ...(isFullRun && { PGlite: async () => undefined }),
  PostgreSQL: async () => {
    const url = process.env['DATABASE_URL'];
    return url ? { url, stop: async () => {} } : startPostgres();
  },
};

for (const [name, startDatabase] of Object.entries(databases)) {
  describe(`the demo shop on ${name}`, skipFor(skip), () => {
    let database: Pick<TestPostgres, 'url' | 'stop'> | undefined;
    let node: RunningNode;
    let app: App;
    let isMissing = false;

    beforeAll(async () => {
      database = await startDatabase();
      isMissing = name !== 'PGlite' && database === undefined;
      if (isMissing) return;
      node = await startNode({ port: 0, maxMemoryBytes: 64 * 1024 * 1024 });
      app = await startApp(node, database?.url, 0);
      // Reads load for themselves until the cache is connected.
      for (let id = 1; (await get<Figures>(app, '/stats')).cache.fills === 0; id++)
        await get(app, `/products/${id}`);
    });
    afterAll(async () => {
      await app?.stop();
      await node?.stop();
      await database?.stop();
    });

    const test = (title: string, body: () => Promise<void>) =>
      it(title, async (t) => {
        if (isMissing) t.skip('no PostgreSQL is installed: apt-get install postgresql, or set DATABASE_URL');
        else await body();
      });

    test('programs get JSON, and browsers get pages', async () => {
      const { categories } = await get<{ categories: { slug: string; products: number }[] }>(app, '/');
      assert.equal(categories.length, 12);
      const blues = await get<{ pages: number; products: Card[] }>(app, '/categories/blues?page=2');
      assert.equal(blues.products.length, 24);
      const found = await get<{ products: { name: string }[] }>(app, '/search?q=%20SUN%20');
      assert.ok(found.products.length > 0);
      assert.ok(found.products.every((product) => product.name.startsWith('Sun')));
      const product = await get<Card & { name: string; category: { slug: string } }>(app, '/products/12');
      assert.equal(product.id, 12);
      for (const path of ['/', '/categories/blues', '/search?q=%3Cb', '/products/12', '/products/0']) {
        const page = await fetch(app.url + path, { headers: { accept: 'text/html' } });
        const text = await page.text();
        assert.match(page.headers.get('content-type') ?? '', /^text\/html/);
        assert.match(text, /^<!doctype html>[\s\S]*<\/html>\n$/);
        assert.ok(!text.includes('<b”'), 'what was searched for is text, not HTML');
      }
    });

    test('a repeated request does not query the database again', async () => {
      for (const path of ['/', '/products/200', '/categories/greens', '/search?q=gre']) {
        const first = await get(app, path);
        const before = await get<Figures>(app, '/stats');
        assert.deepEqual(await get(app, path), first);
        const { queries, reads } = await get<Figures>(app, '/stats');
        assert.equal(queries.run, before.queries.run, path);
        assert.equal(reads, before.reads + 1);
        assert.equal(queries.saved, before.queries.saved + 1);
      }
    });

    test('a new price is shown at once, for the product, its category and a search', async () => {
      const { products } = await get<{ products: (Card & { name: string })[] }>(app, '/categories/reds');
      const { id, name, priceCents } = products[3];
      const prices = () =>
        Promise.all(
          [`/products/${id}`, '/categories/reds', `/search?q=${encodeURIComponent(name)}`].map(
            async (path) => {
              const page = await get<Card & { products?: Card[] }>(app, path);
              return (page.products ?? [page]).find((product) => product.id === id)?.priceCents;
            },
          ),
        );
      assert.deepEqual(await prices(), Array(3).fill(priceCents));
      assert.equal((await setPrice(app, id, (priceCents + 1) / 100)).status, 200);
      assert.deepEqual(await prices(), Array(3).fill(priceCents + 1));
    });

    test('the error for a wrong request says what is wrong', async () => {
      const wrong: [path: string, status: number, says: RegExp][] = [
        ['/products/999999', 404, /no product 999999/],
        ['/products/x', 400, /product id must be a positive integer, but is "x"/],
        ['/categories/none', 404, /no page 1 of a category "none"/],
        ['/categories/blues?page=0', 400, /from 1 to 1000/],
        ['/categories/%ff', 400, /not well-formed/],
        [`/search?q=${'x'.repeat(41)}`, 400, /at most 40 characters/],
        ['/nothing/here', 404, /Try \//],
        ['/products/1/price', 405, /POST/],
      ];
      for (const [path, status, says] of wrong) {
        const response = await fetch(app.url + path);
        assert.equal(response.status, status, path);
        assert.match(((await response.json()) as { message: string }).message, says);
      }
      for (const price of ['1', -1, null, 10_001]) assert.equal((await setPrice(app, 1, price)).status, 400);
      assert.equal((await setPrice(app, 1, 1, 'text/plain')).status, 415);
      assert.equal((await setPrice(app, 1, 'x'.repeat(2_000))).status, 413);
      assert.equal((await setPrice(app, 999_999, 1)).status, 404);
      for (const path of ['/', '/products/1', '/stats']) {
        const response = await fetch(app.url + path, { method: 'DELETE' });
        assert.equal(response.status, 405, path);
      }
    });

    test('an entry of another program that is not a product is an error', async () => {
      const client = await RawConnection.open(node.port);
      const [key] = (await client.call('KEYS', 'paint-shop*:product:12')) as string[];
      assert.equal(await client.call('SET', key ?? '', 'not a product'), 'OK');
      client.close();
      const readPage = () => fetch(`${app.url}/products/12`, { headers: { accept: 'text/html' } });
      let page = await readPage();
      // Until the near copy is gone.
      for (; page.status === 200; page = await readPage()) await setTimeout(LOOK_MS);
      assert.equal(page.status, 500);
      assert.match(await page.text(), /could not answer/);
      assert.equal((await get<Card>(app, '/products/13')).id, 13);
    });

    test('the load generator never sees an old price', async () => {
      const busy = await startApp(node, database?.url, 400);
      try {
        const { load, prices, failures, hitRatio } = await figuresWhen(
          busy,
          ({ prices }) => prices.checked >= 2,
        );
        assert.equal(prices.oldSeen, 0);
        assert.deepEqual([failures, load?.failed, load?.problem], [0, 0, '']);
        assert.ok((hitRatio ?? 0) > 0);
      } finally {
        await busy.stop();
      }
      await assert.rejects(fetch(busy.url));
    });

    if (name === 'PostgreSQL')
      test('a failover is reported with failed requests and stale prices if the cache causes them', async () => {
        const broken = Object.assign(createCache({ memory: { maxBytes: '16mb' } }), {
          deleteByTag: async () => {},
        });
        const busy = await startApp(node, database?.url, 200, broken);
        try {
          busy.failovers.begin(2);
          await figuresWhen(busy, ({ failover }) => (failover?.oldSeen ?? 0) > 0);
          broken.deleteByTag = () => Promise.reject(new Error('The cache is broken.'));
          await figuresWhen(busy, ({ failover }) => (failover?.failed ?? 0) > 0);
          await busy.failovers.end(2);
          assert.match(
            (await get<Figures>(busy, '/stats')).failover?.text ?? '',
            /^During shard 2's failover, [1-9]\S* of \S+ requests failed, and [1-9]\S* stale price/,
          );
        } finally {
          await busy.stop();
        }
      });

    test('the shop works without the cache', async () => {
      await node.stop();
      assert.equal((await get<Card>(app, '/products/77')).id, 77);
      assert.equal((await get<Card>(app, '/products/78')).id, 78);
    });
  });
}

describe('a change of a price that the cache cannot be told of', () => {
  it('is repeated for the product and for the lists that it is on', async () => {
    const { createCatalog } = await import(pathToFileURL(join(folder, 'catalog.mjs')).href);
    // Port 1 is nobody's.
    const cache = createCache({ url: 'redis://127.0.0.1:1', invalidationDeadline: 20 });
    const queries = { changePrice: async (id: number) => ({ id }) };
    try {
      await assert.rejects(createCatalog(cache, queries).changePrice(7, 1_234), {
        code: 'INVALIDATION_PENDING',
      });
      assert.equal(cache.stats().pendingInvalidations, 2);
    } finally {
      cache.close();
    }
  });
});

describe('main.mjs', skipFor(skip), () => {
  async function run(variables: Record<string, string>): Promise<{ code: unknown; stderr: string }> {
    const child = spawn(process.execPath, [join(folder, 'main.mjs')], {
      env: { PATH: process.env['PATH'], LOAD: '0', ...variables },
      stdio: ['ignore', 'ignore', 'pipe'],
    });
    let stderr = '';
    child.stderr.setEncoding('utf8').on('data', (text: string) => (stderr += text));
    const [code] = await once(child, 'close');
    return { code, stderr };
  }

  it('says what to do about each mistake', async () => {
    const settings = await run({ PORT: 'x', CACHE_URL: 'localhost' });
    assert.equal(settings.code, 1);
    assert.match(
      settings.stderr,
      /^CACHE_URL must be a URL .*\nPORT must be an integer from 0 to 65535, but is "x".*\n$/,
    );
    // Port 1 is nobody's.
    const database = await run({ DATABASE_URL: 'postgres://shop@127.0.0.1:1/shop' });
    assert.equal(database.code, 1);
    assert.match(database.stderr, /^PostgreSQL cannot be reached .*\. Check DATABASE_URL, or unset it.*\n$/);
    // A server, but none of PostgreSQL.
    const server = createServer((socket) => socket.resume().end('HTTP/1.1 400 Bad Request\r\n\r\n')).listen(
      0,
      '127.0.0.1',
    );
    await once(server, 'listening');
    const { port } = server.address() as AddressInfo;
    const stranger = await run({ DATABASE_URL: `postgres://shop@127.0.0.1:${port}/shop` });
    server.close();
    assert.match(stranger.stderr, /^PostgreSQL cannot be reached .*\n$/);
    const cache = await run({ CACHE_URL: 'redis://' });
    assert.match(cache.stderr, /^CACHE_URL: The URL has no host\. .*\n$/);
  });
});

describe('npm start', skipFor(skip), () => {
  it('serves the dashboard of a standalone node, and prints its address first', async () => {
    const npm = new NpmStart([
      ...['--lone', '--dashboard-port', '0', '--no-shop'],
      ...['--port', '0', '--max-memory', '16mb', '--log-format', 'human'],
    ]);
    try {
      await npm.printed('Ctrl-C, or kill');
      const [, url] = /Open the dashboard at (\S+)\n\nNuthatch \S+ is ready/.exec(npm.output) ?? [];
      assert.match(await (await fetch(url)).text(), /<title>.*Nuthatch/);
    } finally {
      await npm.end();
    }
    assert.match(npm.output, /\nNuthatch has stopped\.\n$/);
  });
});
