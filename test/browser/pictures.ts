/**
 * Takes the pictures of `npm run tool -- pictures`. Each state is captured from the dashboard's feed and then held still,
 * because a failover is over before three screenshots can be taken.
 */
import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Viewed } from '#src/admin/dashboard/viewer.testkit.js';
import { type Browser, launchBrowser, looks, type Page, serveFeed, setLook } from './chromium.js';
import { clusterScenes, largeScenes, missCurveScenes, type Scenes, standaloneScenes } from './scenes.js';

const README_VIEWPORT = { width: 1280, height: 842 };

export async function takeAllPictures(directory: string): Promise<void> {
  const scenes = new Map([
    ...(await clusterScenes()),
    ...(await standaloneScenes()),
    ...(await missCurveScenes()),
    ...(await largeScenes()),
  ]);
  await takePictures(scenes, directory);
}

export async function takePictures(scenes: Scenes, directory: string): Promise<void> {
  await withBrowser(directory, async (browser) => {
    const shoot = async (page: Page, name: string): Promise<void> => {
      for (const look of Object.keys(looks) as (keyof typeof looks)[]) {
        await setLook(page, look);
        await save(page, join(directory, `${name}-${look}.png`), true);
      }
    };
    for (const [name, state] of scenes)
      await showing(browser, state, 1, async (page, disconnect) => {
        await shoot(page, name);
        if (name !== 'healthy') return;
        await page.locator('#key').fill('product:7');
        await shoot(page, 'key-lookup');
        await page.locator('#key').fill('');
        await disconnect();
        await page.locator('h2', { hasText: 'Connection lost' }).waitFor();
        await shoot(page, 'lost-connection');
      });
  });
}

export async function takeReadmePictures(directory: string): Promise<void> {
  const state = (await clusterScenes()).get('hot-key') as Viewed;
  await withBrowser(directory, (browser) =>
    showing(browser, state, 1.5, async (page) => {
      for (const look of ['light', 'dark'] as const) {
        await page.setViewportSize(README_VIEWPORT);
        await page.emulateMedia({ colorScheme: look });
        await sleep(500);
        await save(page, join(directory, `dashboard-${look}.png`), false);
      }
    }),
  );
}

async function withBrowser(directory: string, work: (browser: Browser) => Promise<void>): Promise<void> {
  mkdirSync(directory, { recursive: true });
  const browser = await launchBrowser();
  await work(browser).finally(() => browser.close());
}

/** Shows a state with the buttons and the link that `npm start` adds. */
async function showing(
  browser: Browser,
  { samples, ...state }: Viewed,
  deviceScaleFactor: number,
  work: (page: Page, disconnect: () => Promise<void>) => Promise<void>,
): Promise<void> {
  const { url, feed, close } = await serveFeed();
  const isDemo = state.layout?.isStandalone === false && state.layout.shards.length < 10;
  feed.publish({ ...state, ...(isDemo && { actions: ['killPrimary', 'addShard'], shopUrl: url }) }, samples);
  const heartbeat = setInterval(() => feed.publish({}), 1000);
  const page = await browser.newPage({ ...looks.light, deviceScaleFactor, reducedMotion: 'reduce' });
  try {
    await page.goto(url);
    await page.locator('h2', { hasText: state.health.title }).waitFor();
    await work(page, close);
  } finally {
    clearInterval(heartbeat);
    await page.close();
    await close();
  }
}

async function save(page: Page, path: string, fullPage: boolean): Promise<void> {
  await page.screenshot({ path, fullPage });
  process.stdout.write(`${path}\n`);
}
