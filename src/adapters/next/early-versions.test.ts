/** The workarounds for Next.js 16.0 to 16.3, against a stand-in for the parts of Next.js that they use. */
import assert from 'node:assert/strict';
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { type TestContext, test } from 'vitest';
import { openHandler } from './create-cache-handler.js';
import { revalidate } from './next-world.testkit.js';
import type { CacheControl } from './page-types.js';

const ROUTER_SERVERS = Symbol.for('@next/router-server-methods');
const MODULES = 'node_modules/next/dist/server/lib/incremental-cache';
const LIFETIMES = `${MODULES}/shared-cache-controls.external.js`;
const PAGE = { kind: 'APP_PAGE' };
const rendered = { ...PAGE, html: 'rendered', headers: { 'x-next-cache-tags': 'news' } };

/** One instance of a site whose route `/fixed/[slug]` has `dynamicParams = false`. */
function site(t: TestContext, version: string) {
  const directory = mkdtempSync(join(tmpdir(), 'nuthatch-build-'));
  const files = {
    'node_modules/next/package.json': JSON.stringify({ version }),
    [LIFETIMES]: 'exports.SharedCacheControls = { cacheControls: new Map() };',
    [`${MODULES}/file-system-cache.js`]: 'exports.default = class { get = async () => null; };',
    'prerender-manifest.json': JSON.stringify({
      routes: { '/fixed/news': { srcRoute: '/fixed/[slug]' } },
      dynamicRoutes: { '/fixed/[slug]': { fallback: false } },
      preview: { previewModeId: 'secret' },
    }),
  };
  for (const [name, content] of Object.entries(files)) {
    mkdirSync(dirname(join(directory, name)), { recursive: true });
    writeFileSync(join(directory, name), content);
  }
  const Handler = openHandler({ memory: { maxBytes: '1mb' }, deadline: '10s' });
  const request = (headers: Record<string, unknown> = {}) =>
    new Handler({ serverDistDir: join(directory, 'server'), _requestHeaders: headers });
  const server = {
    nextConfig: { distDir: '.' },
    async revalidate({ urlPath, headers }: { urlPath: string; headers: Record<string, unknown> }) {
      const inner = request(headers);
      // Next.js answers a miss of such a page with 404 instead of rendering it.
      if ((await inner.get(urlPath, PAGE)) !== null) await inner.set(urlPath, rendered);
    },
  };
  Reflect.set(globalThis, ROUTER_SERVERS, { [directory]: server });
  t.onTestFinished(async () => {
    await Handler.cache.close();
    Reflect.deleteProperty(globalThis, ROUTER_SERVERS);
    rmSync(directory, { recursive: true });
  });
  const { SharedCacheControls } = createRequire(import.meta.url)(join(directory, LIFETIMES));
  return { Handler, request, lifetimes: SharedCacheControls.cacheControls as Map<string, CacheControl> };
}

for (const [version, isEarly] of [
  ['16.0.0', true],
  ['16.3.8', true],
  ['16.4.0', false],
] as const) {
  const only = `only before Next.js 16.4 (${version})`;

  test(`the short lifetime of a stale page is put into the table of Next.js, ${only}`, async (t) => {
    const { Handler, request, lifetimes } = site(t, version);
    const first = request();
    await first.get('/news', PAGE);
    await first.set('/news', rendered, { cacheControl: { revalidate: false } });
    await revalidate(Handler, 'news', 3_600);
    assert.deepEqual((await request().get('/news', PAGE))?.value, rendered);
    assert.deepEqual(lifetimes.get('/news'), isEarly ? { revalidate: 1 } : undefined);
  });

  test(`the render of a page gets a miss instead of a stale fetch, ${only}`, async (t) => {
    const { Handler, request } = site(t, version);
    const call = { kind: 'FETCH', tags: ['news'] };
    const first = request();
    await first.get('query', call);
    await first.set('query', { kind: 'FETCH' }, call);
    await revalidate(Handler, 'news', 3_600);
    // These versions render the page through another instance of the handler, with the same headers.
    const headers = {};
    await request(headers).get('/news', PAGE);
    assert.equal((await request(headers).get('query', call)) === null, isEarly);
    assert.notEqual(await request().get('query', call), null);
  });

  test(`a missing page with dynamicParams = false is rendered by an inner request, ${only}`, async (t) => {
    const { request } = site(t, version);
    assert.deepEqual((await request().get('/fixed/news', PAGE))?.value, isEarly ? rendered : undefined);
    assert.equal(await request().get('/fixed/other', PAGE), null);
  });
}
