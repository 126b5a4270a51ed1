// @runs alone
/** The whole demo has over a dozen processes and a browser, and stops a comparison that takes longer than a minute. */
import assert from 'node:assert/strict';
import { existsSync } from 'node:fs';
import { test } from 'vitest';
import { launchBrowser, looks, missingBrowser } from '../browser/chromium.js';
import { eventually } from '../harness/eventually.js';
import { NpmStart } from '../harness/npm-start.js';
import { freeClusterPorts } from '../harness/ports.js';
import { skipFor } from '../harness/skip.js';

const missingShop =
  !existsSync(new URL('../../../demo/shop/node_modules', import.meta.url)) &&
  'demo/shop is not installed: npm run tool -- install';

interface Stats {
  readonly cacheUrls: readonly string[];
  readonly cache: { readonly cluster?: { readonly shards: number } };
  readonly prices: { readonly oldSeen: number };
}

async function stats(shop: string): Promise<Stats> {
  return (await (await fetch(`${shop}/stats`)).json()) as Stats;
}

/** Runs in the dashboard, and collects every finding that it shows from now on, however briefly. */
const RECORD_ADVICE = `window.advice = new Set();
new MutationObserver(() => advice.add(document.querySelector('.findings').textContent))
  .observe(document.body, { subtree: true, childList: true, characterData: true })`;

test(
  'npm start runs a cluster, its dashboard and the shop, reports a failover in all three, and stops with npm',
  skipFor(missingShop || missingBrowser),
  async (t) => {
    const browser = await launchBrowser();
    t.onTestFinished(() => browser.close());
    const [dashboard, shop] = [await browser.newPage(looks.light), await browser.newPage(looks.light)];
    const args = [
      '--shards',
      '2',
      '--port',
      String(await freeClusterPorts(8)),
      '--dashboard-port',
      '0',
      '--max-memory',
      '16mb',
    ];
    const npm = new NpmStart(args, { LOAD: '20', PORT: '0', CACHE_URL: '', DATABASE_URL: '' });
    /** Clicks again if the cluster declines, which it does while a node is slow to answer. */
    const press = async (label: string, accepted: string): Promise<void> => {
      while (!npm.output.includes(accepted)) {
        const { length } = npm.output;
        await dashboard.locator('button', { hasText: label }).click();
        const answer = new RegExp(`${accepted}|Could not add|There is no primary`);
        await eventually(() => answer.test(npm.output.slice(length)), `${answer}`, {
          intervalMs: 20,
        });
      }
    };
    let url = '';
    try {
      await npm.printed('ok: 2 shards');
      const [dashboardUrl = ''] = /\w+:\/\/\S+/.exec(npm.output) ?? [];
      await dashboard.goto(dashboardUrl);
      await press('Add a shard', 'Adding a shard');
      await npm.printed('The cluster now has 3 shards.');
      await dashboard.locator('.notice', { hasText: 'Added shard 3' }).waitFor();

      await npm.printed('The demo shop is running at ');
      url = /The demo shop is running at (\S+)/.exec(npm.output)?.[1] ?? '';
      await dashboard.locator(`a[href="${url}"]`).waitFor();
      await shop.goto(url);
      await shop.locator(`a[href="${dashboardUrl}"]`, { hasText: 'Nuthatch' }).waitFor();

      await dashboard.evaluate(RECORD_ADVICE);
      await press('Kill a primary', 'Killed ');
      // Both buttons are pressed while the shard has no primary.
      for (const name of ['stampede', 'price']) await shop.locator(`#compare-${name} button`).click();
      await npm.printed("'s failover, ");
      const [report] =
        /During shard \d's failover, \d+ of [1-9]\S* requests? failed, and 0 stale prices were seen/.exec(
          npm.output,
        ) ?? assert.fail(npm.output);
      await dashboard.locator('.notice', { hasText: report }).waitFor();
      await shop.locator('#failover', { hasText: report }).waitFor();
      const finished = shop.locator('.promises button[aria-disabled=false]');
      await eventually(async () => (await finished.count()) === 2, 'both results', {
        intervalMs: 200,
        timeoutMs: 130_000,
      });
      assert.equal(await shop.locator('.method').count(), 2, await shop.locator('.promises').textContent());
      assert.match(
        await shop.locator('#compare-price .side:last-child').textContent(),
        /Nuthatch0 stale prices/,
      );
      const advice = await dashboard.evaluate<string>('[...advice].join()');
      assert.match(advice, /will be restarted automatically/);
      assert.doesNotMatch(advice, /(re)?start (the|a new|another) (missing )?node/i);
      const { cacheUrls, cache, prices } = await stats(url);
      assert.deepEqual([cacheUrls.length, cache.cluster?.shards, prices.oldSeen], [4, 3, 0]);
      await npm.end();
    } finally {
      npm.kill();
    }
    assert.match(
      npm.output,
      /start\.mjs.*\n\nNuthatch is a cache for Node\.js [^.]*\.\nTo see both, open the demo shop/,
    );
    assert.match(npm.output, /stopping the nodes.*\nNuthatch has stopped\.\n$/);
    // Its parent gone, the shop ends by itself a moment later.
    for (let isThere = true; isThere; )
      isThere = await fetch(url).then(
        () => true,
        () => false,
      );
  },
);
