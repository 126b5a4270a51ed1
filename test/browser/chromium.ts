/**
 * Starts Chromium through Playwright. The packages of test/browser/playwright are installed only for the long tests, so the
 * build cannot see their types, and this file declares the little that is used.
 */
import { execFileSync } from 'node:child_process';
import { existsSync, readFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { Feed } from '#src/admin/dashboard/feed.js';
import { Visitors } from '#src/admin/dashboard/visitors.js';
import { serve } from '#src/admin/dashboard/web-server.js';
import { missing } from '../harness/servers.js';

const packages = new URL('../../../test/browser/playwright/', import.meta.url);
const requirePackage = createRequire(packages);

export const missingBrowser =
  missing('chromium') ||
  (!existsSync(new URL('node_modules/playwright-core', packages)) &&
    'Playwright is missing: npm run tool -- install');

export const looks = {
  light: { colorScheme: 'light', viewport: { width: 1280, height: 900 } },
  dark: { colorScheme: 'dark', viewport: { width: 1280, height: 900 } },
  narrow: { colorScheme: 'light', viewport: { width: 375, height: 800 } },
} as const;

export interface Browser {
  newPage(options: object): Promise<Page>;
  close(): Promise<void>;
}

export interface Page {
  readonly keyboard: { press(key: string): Promise<void>; type(text: string): Promise<void> };
  goto(url: string): Promise<unknown>;
  locator(selector: string, options?: { hasText: string | RegExp }): Locator;
  /** The expression is a string, because the tests are compiled without the types of the DOM. */
  evaluate<T>(expression: string): Promise<T>;
  emulateMedia(options: object): Promise<void>;
  setViewportSize(size: object): Promise<void>;
  screenshot(options: object): Promise<unknown>;
  on(event: 'request', listener: (request: { url(): string }) => void): void;
  on(event: 'console', listener: (message: { text(): string }) => void): void;
  on(event: 'pageerror', listener: (error: Error) => void): void;
  context(): { newCDPSession(page: Page): Promise<DevTools> };
  close(): Promise<void>;
}

interface DevTools {
  send<T>(method: string): Promise<T>;
  on(event: string, listener: (message: { chunk: string }) => void): void;
}

interface Locator {
  first(): Locator;
  waitFor(): Promise<void>;
  click(): Promise<void>;
  fill(text: string): Promise<void>;
  count(): Promise<number>;
  textContent(): Promise<string>;
}

export function launchBrowser(): Promise<Browser> {
  const executablePath = execFileSync('which', ['chromium'], { encoding: 'utf8' }).trim();
  return requirePackage('playwright-core').chromium.launch({ executablePath });
}

/** Switches an open page to another color scheme and width, and waits until it has been drawn again. */
export async function setLook(page: Page, name: keyof typeof looks): Promise<void> {
  await page.emulateMedia({ colorScheme: looks[name].colorScheme });
  await page.setViewportSize(looks[name].viewport);
  await drawn(page);
}

export async function drawn(page: Page): Promise<void> {
  await page.evaluate(
    'new Promise((done) => requestAnimationFrame(() => requestAnimationFrame(() => setTimeout(done))))',
  );
}

/** Returns the rules of axe-core that the page violates, whatever their impact, each with an element that does. */
export async function violationsOf(page: Page): Promise<string[]> {
  if (await page.evaluate('window.axe === undefined'))
    await page.evaluate(readFileSync(requirePackage.resolve('axe-core/axe.min.js'), 'utf8'));
  return page.evaluate(
    "axe.run({ preload: false, resultTypes: ['violations'] }).then(({ violations }) => violations.map(({ id, nodes }) => `${id}: ${nodes[0].html} ${nodes[0].failureSummary}`))",
  );
}

/** Measures what a page keeps. Compiled code is left out, because it grows as V8 optimizes more functions. */
export async function memoryOf(
  page: Page,
): Promise<{ dataBytes: number; elements: number; listeners: number }> {
  const tools = await page.context().newCDPSession(page);
  let json = '';
  tools.on('HeapProfiler.addHeapSnapshotChunk', ({ chunk }) => (json += chunk));
  await tools.send('HeapProfiler.takeHeapSnapshot');
  const { snapshot, nodes } = JSON.parse(json);
  const { node_fields: fields, node_types: types } = snapshot.meta;
  let dataBytes = 0;
  for (let at = 0; at < nodes.length; at += fields.length)
    if (/object$|array|string|number|closure/.test(types[0][nodes[at]]))
      dataBytes += nodes[at + fields.indexOf('self_size')];
  const counts = await tools.send<{ nodes: number; jsEventListeners: number }>('Memory.getDOMCounters');
  return { dataBytes, elements: counts.nodes, listeners: counts.jsEventListeners };
}

/** Serves the real page with a feed that the caller fills, so that a state can be held still or time sped up. */
export async function serveFeed(): Promise<{ url: string; feed: Feed; close(): Promise<void> }> {
  const [host, feed] = ['127.0.0.1', new Feed()];
  const visitors = new Visitors({ host, names: [], password: undefined });
  const server = await serve({
    host,
    port: 0,
    visitors,
    feed,
    actions: {},
    describeKey: async () => '',
    notify: () => {},
  });
  return { url: `http://${host}:${server.port}/`, feed, close: server.close };
}
