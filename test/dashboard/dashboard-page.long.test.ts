/** The dashboard's page in Chromium: against real nodes, and against a feed that plays an hour in a few seconds. */
import assert from 'node:assert/strict';
import { readdirSync, readFileSync } from 'node:fs';
import { setImmediate as tick } from 'node:timers/promises';
import { gzipSync } from 'node:zlib';
import pg from 'pg';
import { afterAll, beforeAll, describe, type TestContext, test } from 'vitest';
import { textSlot } from '#layers/base';
import { createCache } from '#layers/client';
import type { Layout, PageState, Sample } from '#layers/dashboard';
import { startTestCluster } from '#layers/testing';
import { startDashboard } from '#src/admin/dashboard/dashboard.js';
import { followPostgres } from '#src/postgres/index.js';
import {
  type Browser,
  drawn,
  launchBrowser,
  looks,
  memoryOf,
  missingBrowser,
  type Page,
  serveFeed,
  setLook,
  violationsOf,
} from '../browser/chromium.js';
import { eventually } from '../harness/eventually.js';
import { freePort } from '../harness/ports.js';
import { missingPostgres } from '../harness/postgres.js';
import { ProcessCluster } from '../harness/process-cluster.js';
import { nuthatch } from '../harness/run-nuthatch.js';
import { startNuthatch } from '../harness/servers.js';
import { skipFor } from '../harness/skip.js';
import { LONG_WRITE_LEASE_MS } from '../harness/write-lease.js';
import { Shop, startServer } from '../postgres/shop.js';

const access = () => ({ password: '' });
let browser: Browser;

/** The test fails if the page throws, violates its Content-Security-Policy, or requests anything from another site. */
async function open(t: TestContext, url: string): Promise<Page> {
  const page = await browser.newPage({ ...looks.light, reducedMotion: 'reduce' });
  const faults: string[] = [];
  page.on('pageerror', (error) => faults.push(String(error.stack)));
  page.on(
    'console',
    (message) => /Content.Security|Trusted/.test(message.text()) && faults.push(message.text()),
  );
  page.on(
    'request',
    (request) => new URL(request.url()).host === new URL(url).host || faults.push(request.url()),
  );
  t.onTestFinished(async () => {
    await page.close();
    assert.deepEqual(faults, []);
  });
  await page.goto(url);
  return page;
}

const shows = (page: Page, selector: string, hasText: string | RegExp) =>
  page.locator(selector, { hasText }).first().waitFor();

async function assertUsable(page: Page, names: readonly (keyof typeof looks)[]): Promise<void> {
  for (const name of names) {
    await setLook(page, name);
    assert.deepEqual(await violationsOf(page), [], name);
    assert.ok(
      await page.evaluate('document.documentElement.scrollWidth <= innerWidth'),
      `${name} scrolls sideways`,
    );
  }
}

test('the page is smaller than 150 KB when gzipped, and carries the licenses of its libraries', () => {
  const directory = new URL('../../dashboard-page/', import.meta.url);
  const read = (name: string) => readFileSync(new URL(name, directory));
  const bytes = readdirSync(directory).reduce((sum, name) => sum + gzipSync(read(name)).length, 0);
  console.log(`The page has ${bytes} bytes when gzipped.`);
  assert.ok(bytes < 150_000);
  assert.match(String(read('licenses.txt')), /^preact\n[\s\S]*MIT[\s\S]*^uplot\n[\s\S]*MIT/m);
});

describe('in Chromium', skipFor(missingBrowser), () => {
  beforeAll(async () => {
    browser = await launchBrowser();
  });
  afterAll(() => browser.close());

  test('a key is found and a primary is killed by keyboard, and the failover is shown', async (t) => {
    const cluster = new ProcessCluster();
    t.onTestFinished(() => cluster.stop());
    await cluster.create(2);
    const { shards } = JSON.parse((await cluster.nodes[0].command('status', '--json')).stdout);
    const slot = textSlot('product:7');
    const { id, primary, replicas } = shards.find((shard: { slots: { first: number; last: number }[] }) =>
      shard.slots.some(({ first, last }) => first <= slot && slot <= last),
    );
    const [victim, heir] = [primary, replicas[0]].map(
      ({ address }) => cluster.nodes.find(({ port }) => address.endsWith(`:${port}`)) ?? assert.fail(),
    );
    let killedMs = 0;
    const killPrimary = async (): Promise<string> => {
      killedMs = Date.now();
      await victim.stop('SIGKILL');
      return 'Killed it.';
    };
    const nodes = [{ host: '127.0.0.1', port: victim.port }];
    const dashboard = await startDashboard({ nodes, access, port: 0, actions: { killPrimary } });
    t.onTestFinished(() => dashboard.close());
    const page = await open(t, dashboard.url);
    await shows(page, 'h2', 'Healthy');
    await page.evaluate(`window.seenMs = {};
      new MutationObserver(() => {
        for (const text of ['stopped answering', 'failed over to'])
          if (document.body.textContent.includes(text)) seenMs[text] ??= Date.now();
      }).observe(document.body, { subtree: true, childList: true, characterData: true })`);

    for (const key of ['Tab', 'Tab']) await page.keyboard.press(key);
    await page.keyboard.type('product:7');
    await shows(page, 'output', `belongs to shard ${id}, on ${primary.address}.`);
    for (const key of ['Shift+Tab', 'Enter']) await page.keyboard.press(key);
    await shows(page, '.notice', 'Killed it.');
    await shows(page, '.timeline li', `Shard ${id} failed over to ${replicas[0].address} in `);
    await shows(page, 'output', `on ${replicas[0].address}.`);

    const seenMs = await page.evaluate<Record<string, number>>('seenMs');
    const { history } = JSON.parse((await heir.command('ring', '--json')).stdout);
    const { atMs } = history.find(({ text }: { text: string }) => /^shard \d+: primary/.test(text));
    console.log(
      `The page showed the kill after ${seenMs['stopped answering'] - killedMs} ms, and the new primary ${Math.round(seenMs['failed over to'] - atMs)} ms after it was chosen.`,
    );
    await assertUsable(page, ['light', 'dark', 'narrow']);
  });

  test('behind a login, key names are text, values stay hidden, a lost connection recovers, and a new password is asked for', async (t) => {
    const node = await startNuthatch(['--max-memory', '16mb']);
    t.onTestFinished(() => node.stop());
    const nodes = [{ host: '127.0.0.1', port: node.port }];
    let password = 'secret';
    const options = { nodes, access, port: await freePort(), password: () => password };
    let dashboard = await startDashboard(options);
    t.onTestFinished(() => dashboard.close());
    const page = await open(t, dashboard.url.replace('//', '//me:secret@'));
    await shows(page, '.ring', 'no keys are cached yet');

    const cache = createCache({ url: `redis://127.0.0.1:${node.port}`, near: false, deadline: '10s' });
    t.onTestFinished(() => cache.close());
    const markup = '<img src=x onerror="document.title=1">';
    const keys = [markup, 'k'.repeat(900)];
    await eventually(async () => {
      for (let i = 0; i < 20; i++) await Promise.all(keys.map((key) => cache.set(key, 'a private value')));
      return (await page.locator('.key-line').count()) >= keys.length;
    }, 'the keys are listed');
    await page.locator('.key-line button', { hasText: '<img src=x onerror=' }).click();
    await shows(page, 'output', `it lives on 127.0.0.1:${node.port}`);
    await cache.set('größe', 'a private value');
    await page.locator('#key').click();
    await page.keyboard.press('Control+A');
    await page.keyboard.type('größe');
    await page.keyboard.press('Enter');
    await shows(page, 'output', 'The key holds a string.');
    assert.equal(await page.locator('main img').count(), 0);
    assert.doesNotMatch(await page.locator('body').textContent(), /private/);

    await shows(page, '.memory', 'Too little data');
    assert.match(await page.locator('main > :last-child').textContent(), /Too little data/);
    assert.equal(await page.locator('[aria-label^="Memory"][aria-label$="up to 16.0 MB"]').count(), 1);
    for (let i = 0; i < 2000; i++) await cache.getOrLoad(`product:${i}`, () => 'a product');
    await shows(page, '.memory', 'With twice the memory you would have about as many misses.');

    await dashboard.close();
    await shows(page, 'h2', 'Connection lost');
    await assertUsable(page, ['narrow']);
    dashboard = await startDashboard(options);
    await shows(page, 'h2', 'Healthy');

    password = 'another secret';
    await dashboard.close();
    dashboard = await startDashboard(options);
    await shows(page, 'h2', 'Login required');
  });

  test(
    'while most statements pass, the page leads with the share served, and statements are text',
    skipFor(missingPostgres),
    async (t) => {
      const layout = { shards: 2, replicas: 0, writeLeaseMs: LONG_WRITE_LEASE_MS };
      const [postgres, cluster] = await Promise.all([startServer(), startTestCluster(layout)]);
      t.onTestFinished(async () => void (await Promise.all([postgres.stop(), cluster.stop()])));
      const schema = 'CREATE TABLE users (id int PRIMARY KEY); CREATE PUBLICATION nuthatch FOR TABLE users';
      const shop = await Shop.create(t, postgres, schema);
      const [url] = cluster.urls;
      const cache = createCache({ url, prefix: 'shop:', deadline: '10s' });
      const pool = new pg.Pool({ connectionString: shop.url('shop'), max: 1 });
      t.onTestFinished(async () => void (await Promise.all([pool.end(), cache.close()])));
      followPostgres(cache, { url: shop.url(), maxLag: '1m' }).track(pool, { cache: true });
      const nodes = [{ host: '127.0.0.1', port: Number(new URL(url).port) }];
      const dashboard = await startDashboard({ nodes, access, port: 0 });
      t.onTestFinished(() => dashboard.close());
      const page = await open(t, dashboard.url);

      const passing = `SELECT now() AS "<img src=x onerror=alert(1)>" FROM users AS ${'u'.repeat(60)} WHERE id = $1`;
      const leads = /^Do cached queries pay\?.*Served from the cache(?!0\.0)(\d\.\d|10\.0)% of .*Net saving/;
      await eventually(
        async () => {
          await pool.query('SELECT id FROM users WHERE id = $1', [1]);
          for (let i = 0; i < 9; i++) await pool.query(passing, [1]);
          return (await page.locator('main > :nth-child(2)', { hasText: leads }).count()) > 0;
        },
        'the share is shown',
        { intervalMs: 50 },
      );
      assert.match(
        await page.locator('.statements tbody tr').first().textContent(),
        /"<img src=x onerror=alert\(1\)>".*reads the clock/,
      );
      assert.equal(await page.locator('main img').count(), 0);
      await shows(page, '.processes', new RegExp(`pid ${process.pid} on .*reader`));
      await shows(page, '.chart', 'Hit ratio of keys');
      await assertUsable(page, ['light', 'dark', 'narrow']);
      const { stdout } = await nuthatch(['cluster', 'doctor', '--url', url]);
      assert.match(stdout, /^Follower +shop:nuthatch$.*^Net saving.*reads the clock/ms);
    },
  );

  test('an empty list of hot keys says so if near caches serve the reads', async (t) => {
    const { url, feed, close } = await serveFeed();
    t.onTestFinished(close);
    const page = await open(t, url);
    feed.publish({ ...stateAt(0, 3), hot: { keys: [], gap: '' } }, [sampleAt(0)]);
    await shows(page, 'section', 'When there is traffic');
    feed.publish({}, [{ ...sampleAt(1), nearRatio: 0.9 }]);
    await shows(page, 'section', 'Near caches are serving reads');
  });

  test('the hit ratio covers the same minute as the table of prefixes, which hides none of its rows', async (t) => {
    const { url, feed, close } = await serveFeed();
    t.onTestFinished(close);
    const page = await open(t, url);
    const { prefixes } = stateAt(0, 3) as PageState;
    const rows = Array.from({ length: 21 }, (_, i) => ({ ...prefixes.rows[0], name: `app${i}:` }));
    const lastMinute = { hitRatio: 0.375, nearRatio: 0.2 };
    feed.publish({ prefixes: { ...prefixes, rows }, lastMinute }, [{ ...sampleAt(0), hitRatio: 1 }]);
    await shows(page, '.chart', /Hit ratio, last minute37\.5% \(20% near caches\)/);
    await shows(page, '.prefixes', 'Near caches served 20% of all reads.');
    const scroller = "document.querySelector('.prefixes .scroller')";
    assert.ok(await page.evaluate(`${scroller}.scrollHeight <= ${scroller}.clientHeight + 1`));
  });

  test('at the width of a phone, the table of prefixes shows numbers beside a long name', async (t) => {
    const { url, feed, close } = await serveFeed();
    t.onTestFinished(close);
    const page = await open(t, url);
    const { prefixes } = stateAt(0, 3) as PageState;
    const name = 'paint-shop-4f2a9c:recommendations-by-customer:';
    feed.publish({ prefixes: { ...prefixes, rows: [{ ...prefixes.rows[0], name }] } }, [sampleAt(0)]);
    await shows(page, '.prefixes', name);
    await setLook(page, 'narrow');
    const visible = `[...document.querySelectorAll('.prefixes td.number')].map((cell) => cell.getBoundingClientRect())
      .filter(({ width, right }) => width > 0 && right <= innerWidth).length`;
    assert.equal(await page.evaluate(visible), 2);
  });

  test('a double click runs an action once', async (t) => {
    let kills = 0;
    const killPrimary = async () => `Killed ${++kills}.`;
    const nodes = [{ host: '127.0.0.1', port: 1 }];
    const dashboard = await startDashboard({ nodes, access, port: 0, actions: { killPrimary } });
    t.onTestFinished(() => dashboard.close());
    const page = await open(t, dashboard.url);
    await shows(page, 'button', 'Kill a primary');
    // The timers of the page stand still, and the second click comes after the first one has been answered.
    await page.evaluate('window.setTimeout = () => 0');
    const click = "document.querySelector('button.killPrimary').click()";
    await page.evaluate(click);
    await shows(page, '.notice', 'Killed 1.');
    await page.evaluate(click);
    assert.equal(await page.locator('button.killPrimary[aria-disabled=true]').count(), 1);
    assert.equal(kills, 1);
  });

  test('the memory of the page does not grow in an hour, and 100 shards are usable', async (t) => {
    const { url, feed, close } = await serveFeed();
    t.onTestFinished(close);
    const page = await open(t, url);
    await shows(page, 'h2', 'Connecting');
    let second = 0;
    /** Each message carries the samples of 10 s. The page catches up once in every 5 minutes. */
    const play = async (minutes: number) => {
      for (const end = second + 60 * minutes; second < end; await tick()) {
        feed.publish(
          stateAt(second + 10, 3),
          Array.from({ length: 10 }, () => sampleAt(second++)),
        );
        if (second % 300 === 0) await shows(page, '.verdict p', `${second}`);
      }
      await drawn(page);
      return memoryOf(page);
    };
    // The charts are full after 15 minutes.
    const [early, late] = [await play(20), await play(60)];
    console.log(`An hour changed ${JSON.stringify(early)} to ${JSON.stringify(late)}.`);
    // The samples of that hour alone would take several times as much.
    assert.ok(late.dataBytes < early.dataBytes + 50_000);
    assert.ok(late.elements <= early.elements && late.listeners <= early.listeners);

    feed.publish(stateAt(0, 100));
    await shows(page, '.ring', 'Shard 100');
    assert.match(
      await page.locator('.shards tbody tr').first().textContent(),
      /100Failing overReplica missing/,
    );
    await assertUsable(page, ['dark']);
  });
});

function sampleAt(second: number): Sample {
  const value = 100 + (second % 97) / 7;
  const rest = { operations: value, medianUs: value, p99Us: 2 * value, usedBytes: value, maxBytes: 1000 };
  return { atMs: 1.8e12 + 1000 * second, hitRatio: value / 200, nearRatio: null, evictions: value, ...rest };
}

/** Every second has other hot keys and other events. The last shard is failing over. */
function stateAt(second: number, shardCount: number): Partial<PageState> {
  const ids = Array.from({ length: shardCount }, (_, i) => i + 1);
  const notes = [
    { tone: 'bad', text: 'Failing over' },
    { tone: 'warning', text: 'Replica missing' },
  ] as const;
  const layout: Layout = {
    isStandalone: false,
    shards: ids.map((id) => ({
      id,
      share: 1 / shardCount,
      ...(id === shardCount ? { tone: 'bad', notes } : { tone: 'good', notes: [] }),
      hasFailedOver: false,
      keys: second,
      operations: second,
      fullness: 0.5,
    })),
    nodes: ids.flatMap((shard) =>
      (['primary', 'replica'] as const).map((part, i) => {
        const [host, port] = [`10.0.0.${(shard + i) % 10}`, 7000 + 2 * shard + i];
        return { address: `${host}:${port}`, host, port, zone: '', part, shard, state: 'up', notes: [] };
      }),
    ),
    move: null,
    facts: [],
  };
  const slotOf = (id: number) => Math.floor((16_384 * id) / shardCount);
  const recent = Array.from({ length: 5 }, (_, i) => second - i);
  const rates = {
    db: 0,
    reads: 900,
    writes: 1,
    isHot: true,
    tone: 'good',
    relief: 'It is relieved.',
  } as const;
  return {
    health: { tone: 'bad', title: 'Failing over', sentence: `${second}`, findings: [], isCutOff: false },
    layout,
    ring: ids.map((id) => [slotOf(id - 1), slotOf(id) - 1, id]),
    prefixes: {
      rows: ['app:', 'app:batch:', 'app:shop:'].map((name, i) => ({
        name,
        depth: Math.min(i, 1),
        isFlooding: i === 1,
        bytes: 900 / (i + 1),
        hits: 9,
        misses: 1,
        evictions: 5,
        evictedBytes: 50,
        addedBytes: 50,
      })),
      totalBytes: 1000,
      gaps: [],
    },
    hot: { keys: recent.map((n) => ({ ...rates, name: `key:${n}`, slot: Math.abs(n) })), gap: '' },
    events: recent.map((n) => ({ id: `${n}`, atMs: sampleAt(n).atMs, tone: 'bad', text: `Event ${n}.` })),
  };
}
