/** The pages of the demo shop in a browser, while prices change and while the shop or its cache is gone. */
import assert from 'node:assert/strict';
import { existsSync } from 'node:fs';
import { afterAll, beforeAll, describe, test } from 'vitest';
import { type RunningNode, startNode } from '#layers/server';
import { type Browser, launchBrowser, looks, missingBrowser, type Page } from '../browser/chromium.js';
import { skipFor } from '../harness/skip.js';

const shopFile = (name: string): URL => new URL(`../../../demo/shop/${name}`, import.meta.url);
const skip =
  missingBrowser ||
  (!existsSync(shopFile('node_modules/ioredis')) && 'demo/shop is not installed: npm run tool -- install');

describe('the demo shop in Chromium', skipFor(skip), () => {
  let node: RunningNode;
  let app: { readonly url: string; stop(): Promise<void> };
  let browser: Browser;
  let page: Page;

  beforeAll(async () => {
    node = await startNode({ port: 0, maxMemoryBytes: 16 * 1024 * 1024 });
    const { startApp } = await import(shopFile('app.mjs').href);
    app = await startApp({ cacheUrls: [`redis://127.0.0.1:${node.port}`], port: 0, load: 0 }, () => {});
    browser = await launchBrowser();
    page = await browser.newPage(looks.light);
  });
  afterAll(async () => {
    await browser?.close();
    await app?.stop();
    await node?.stop();
  });

  const shows = (selector: string, hasText: string | RegExp) =>
    page.locator(selector, { hasText }).first().waitFor();

  async function save(price: string): Promise<void> {
    await page.locator('#change input').click();
    await page.keyboard.press('Control+a');
    await page.keyboard.type(price);
    await page.keyboard.press('Enter');
  }

  test.for([
    ['/search?q=sun', '77.71'],
    ['/categories/blues', '77.72'],
  ])('Back to %s shows a price that has just been changed', async ([path, price]) => {
    await page.goto(app.url + path);
    await page.locator('.tile').first().click();
    await save(price);
    await shows('output', 'Changed.');
    await shows('#price', price);
    await page.evaluate('history.back()');
    await shows('.tile', price);
  });

  test('all paints of a category can be reached, and a blank search is no error', async () => {
    const { categories } = (await (await fetch(app.url)).json()) as { categories: Record<string, number>[] };
    const [{ slug, products }] = categories.sort((a, b) => b['products'] - a['products']);
    await page.goto(`${app.url}/categories/${slug}`);
    const pages = Math.ceil(products / 24);
    await page.locator('.pages a', { hasText: `${pages}` }).click();
    await shows('.pages b', `${pages}`);
    assert.equal(await page.locator('.tile').count(), products - 24 * (pages - 1));
    await page.goto(`${app.url}/search?q=%20`);
    await shows('main', 'Type the beginning of a name');
  });

  test('after the shop has stopped, a save fails and the home page says so', async () => {
    const product = page;
    await page.goto(`${app.url}/products/12`);
    await save('11');
    await shows('output', 'Changed.');
    page = await browser.newPage(looks.light);
    await page.goto(app.url);
    await shows('main', 'Simulated customers');
    await shows('#changed', '3');
    await app.stop();
    await shows('#stopped', 'The shop is not answering');
    page = product;
    await save('12');
    await shows('output', 'The price may not have been changed');
  });
});
