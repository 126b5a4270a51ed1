/** The two buttons of the demo shop. npm-start.full.test.ts presses them during a failover. */

import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { afterAll, beforeAll, describe, it } from 'vitest';
import { type RunningNode, startNode } from '#layers/server';
import { launchBrowser, looks, missingBrowser, setLook, violationsOf } from '../browser/chromium.js';
import { RawConnection } from '../harness/connection.js';
import { eventually } from '../harness/eventually.js';
import { freeClusterPorts } from '../harness/ports.js';
import { missing } from '../harness/servers.js';
import { skipFor } from '../harness/skip.js';

const checkout = new URL('../../../', import.meta.url);
const shopFile = (name: string): URL => new URL(`demo/shop/${name}`, checkout);
const skip =
  !existsSync(shopFile('node_modules/ioredis')) && 'demo/shop is not installed: npm run tool -- install';
const PASSWORD = 'p@ss word';

interface Counts {
  readonly requests: number;
  readonly queries: number;
  readonly stale: number;
  readonly oldCents: number;
  readonly newCents: number;
}

describe('the buttons of the demo shop', skipFor(skip), () => {
  let node: RunningNode;
  let app: { readonly url: string; stop(): Promise<void> };

  beforeAll(async () => {
    node = await startNode({ port: 0, password: PASSWORD, maxMemoryBytes: 16 * 1024 * 1024 });
    const { startApp } = await import(shopFile('app.mjs').href);
    const cacheUrls = [`redis://:${encodeURIComponent(PASSWORD)}@127.0.0.1:${node.port}`];
    app = await startApp({ cacheUrls, port: 0, load: 0 }, () => {});
  });
  afterAll(async () => {
    await app?.stop();
    await node?.stop();
  });

  const post = (name: string, type = 'application/json'): Promise<Response> =>
    fetch(`${app.url}/comparisons/${name}`, { method: 'POST', headers: { 'content-type': type } });

  async function press(name: string): Promise<{ plain: Counts; nuthatch: Counts }> {
    const response = await post(name);
    const text = await response.text();
    assert.equal(response.status, 200, text);
    return JSON.parse(text);
  }

  async function call(...words: string[]): Promise<unknown> {
    const connection = await RawConnection.open(node.port);
    await connection.call('AUTH', PASSWORD);
    return connection.call(...words).finally(() => connection.close());
  }

  it('run only for a POST that no other site can send', async () => {
    assert.equal((await fetch(`${app.url}/comparisons/price`)).status, 405);
    assert.equal((await post('price', 'text/plain')).status, 415);
    assert.equal((await post('constructor')).status, 405);
    assert.deepEqual(await call('KEYS', 'paint-shop-comparison:*'), []);
  });

  it('show both promises even if both are pressed twice at once, and leave the product as it was', async () => {
    const [stampede, price, ...again] = await Promise.all(
      ['stampede', 'price', 'stampede', 'price'].map(press),
    );
    assert.deepEqual(again, [stampede, price]);
    const keys = (await call('KEYS', 'paint-shop-comparison:*')) as string[];
    assert.equal(keys.length, 4, 'each comparison has run once, with one key for each side');
    for (const key of keys) assert.ok(Number(await call('PTTL', key)) > 0, key);

    assert.deepEqual([stampede.plain.requests, stampede.nuthatch.requests], [1000, 1000]);
    assert.equal(stampede.nuthatch.queries, 1);
    // A process that is scheduled late finds the value, but the first one misses with all of its requests.
    assert.ok(stampede.plain.queries >= 250, `${stampede.plain.queries}`);

    assert.deepEqual([price.plain.requests, price.plain.stale], [100, 100]);
    assert.deepEqual([price.nuthatch.requests, price.nuthatch.stale], [100, 0]);
    assert.equal(price.nuthatch.newCents, price.nuthatch.oldCents + 500);
    // The shop has not cached this product yet, so the price comes from the database.
    const product = (await (await fetch(`${app.url}/products/12`)).json()) as { priceCents: number };
    assert.equal(product.priceCents, price.plain.oldCents);
  });

  it('show their results on the home page, also in a narrow window', skipFor(missingBrowser), async (t) => {
    const browser = await launchBrowser();
    t.onTestFinished(() => browser.close());
    const page = await browser.newPage(looks.light);
    await page.goto(app.url);
    const expected = {
      stampede: /Plain GET and SET[\d,]{3,} database queries.*With Nuthatch1 database query /,
      price: /Plain GET and SET100 stale prices.*With Nuthatch0 stale prices/,
    };
    for (const [name, result] of Object.entries(expected)) {
      await page.locator(`#compare-${name} button`).click();
      const method = page.locator(`#compare-${name} .method`);
      await eventually(async () => (await method.count()) === 1, `the result of ${name}`, {
        intervalMs: 200,
      });
      assert.match(await page.locator(`#compare-${name} .sides`).textContent(), result);
    }
    for (const look of ['light', 'dark', 'narrow'] as const) {
      await setLook(page, look);
      assert.deepEqual(await violationsOf(page), [], look);
      assert.ok(await page.evaluate('document.documentElement.scrollWidth <= innerWidth'), look);
    }
  });

  it('say so if the cache server fails in the middle of a run', async (t) => {
    const { Comparisons } = await import(shopFile('comparisons.mjs').href);
    const { resultHtml } = await import(shopFile('comparison-cards.mjs').href);
    const failing = await startNode({ port: 0, maxMemoryBytes: 16 * 1024 * 1024 });
    const watcher = await RawConnection.open(failing.port);
    let stopped: Promise<void> | undefined;
    t.onTestFinished(() => stopped ?? failing.stop());
    // The node stops during the first query that Nuthatch runs. Only that side sends LEASE commands.
    const stopIfDue = async (): Promise<void> => {
      if (stopped !== undefined) return;
      if (!/cmdstat_lease\.get/.test(String(await watcher.call('INFO', 'commandstats')))) return;
      watcher.close();
      await (stopped = failing.stop());
    };
    // The watcher can wait for only one reply at a time.
    let turn = Promise.resolve();
    const database = {
      async query() {
        await (turn = turn.then(stopIfDue));
        return [{ id: 12, name: 'Red', priceCents: 100 }];
      },
    };
    const comparison = await new Comparisons([`redis://127.0.0.1:${failing.port}`], database).run('stampede');
    assert.deepEqual([comparison.plain.wasDisturbed, comparison.nuthatch.wasDisturbed], [false, true]);
    assert.equal(comparison.nuthatch.requests, 1000);
    assert.match(resultHtml('stampede', comparison), /A cache server failed/);
  });

  it('report that the cache is gone, instead of a result', async () => {
    await node.stop();
    const response = await post('stampede');
    assert.equal(response.status, 503);
    assert.match(await response.text(), /The comparison could not be completed\./);
  });

  it('connect ioredis to every kind of URL that the shop accepts', async () => {
    const { plainOptions } = await import(shopFile('plain-client.mjs').href);
    const nobody = { username: '', password: '' };
    const cases = {
      'valkey://[::1]': { ...nobody, host: '::1', port: 6379, db: 0 },
      'rediss://a:b%40@one:7000/2': {
        username: 'a',
        password: 'b@',
        tls: {},
        host: 'one',
        port: 7000,
        db: 2,
      },
      'redis+unix:///run/cache.sock?db=3': { ...nobody, path: '/run/cache.sock', db: 3 },
      'redis+sentinel://one,two:7000/main/1?sentinel_password=c': {
        ...nobody,
        sentinels: [
          { host: 'one', port: 26379 },
          { host: 'two', port: 7000 },
        ],
        sentinelUsername: '',
        sentinelPassword: 'c',
        name: 'main',
        db: 1,
      },
    };
    for (const [url, options] of Object.entries(cases)) assert.deepEqual(plainOptions(url), options);
  });
});

it(
  'on a terminal, npm start points to the buttons, and ends with a message after Ctrl-C',
  skipFor(skip || missing('script', 'bsdutils')),
  async (t) => {
    const options = `--shards 1 --replicas 0 --port ${await freeClusterPorts(1)} --no-dashboard --max-memory 16mb`;
    const command = `stty cols 80 rows 40; exec "$NODE" scripts/start.mjs ${options}`;
    const terminal = spawn('script', ['-qec', command, '/dev/null'], {
      cwd: fileURLToPath(checkout),
      env: { PATH: process.env['PATH'], NO_COLOR: '1', NODE: process.execPath, PORT: '0', LOAD: '0' },
    });
    const closed = once(terminal, 'close');
    t.onTestFinished(() => {
      terminal.kill('SIGTERM');
    });
    let screen = '';
    terminal.stdout.setEncoding('utf8').on('data', (text: string) => (screen += text));
    const block = /Paint shop {2}http:.*\r\n +Open the shop, and click its two buttons\./;
    await eventually(() => block.test(screen), 'the address of the shop', {
      intervalMs: 100,
      timeoutMs: 120_000,
    });
    terminal.stdin.write('\u0003');
    assert.deepEqual(await closed, [0, null]);
    assert.match(screen, /^Nuthatch is a cache for Node\.js /);
    assert.match(screen, /Nuthatch has stopped\.\r\n$/);
  },
);
