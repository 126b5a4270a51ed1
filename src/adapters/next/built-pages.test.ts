import assert from 'node:assert/strict';
import { cpSync, mkdirSync, mkdtempSync, rmSync, utimesSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { describe, type TestContext, test, vi } from 'vitest';
import { CacheMemory } from '../../client/index.js';
import { labelBuild, readBuildInfo } from './build-info.js';
import { type NextCacheHandler, openHandler } from './create-cache-handler.js';
import { revalidate } from './next-world.testkit.js';
import type { CachedValue } from './page-types.js';
import { timestamp } from './render-readings.js';

const HOUR_MS = 3_600_000;
/** The default handler of Next.js, for a build in which each page has its path as a tag. */
const FILE_SYSTEM_CACHE = `exports.default = class {
  get = async (key) => ({
    lastModified: Date.now(),
    value: {
      kind: 'APP_PAGE',
      html: 'built',
      postponed: 'state',
      status: { '/draft': 404, '/moved': 307 }[key] ?? 200,
      headers: { 'x-next-cache-tags': key },
    },
  });
};`;

function temporaryDirectory(t: TestContext): string {
  const directory = mkdtempSync(join(tmpdir(), 'nuthatch-build-'));
  t.onTestFinished(() => rmSync(directory, { recursive: true }));
  return directory;
}

/** Creates the output of a build, and returns its `serverDistDir`. */
function build(t: TestContext, files: Readonly<Record<string, string>> = {}): string {
  const directory = temporaryDirectory(t);
  mkdirSync(join(directory, 'server/app'), { recursive: true });
  for (const [name, content] of Object.entries({ BUILD_ID: 'a1b2c3d', ...files })) {
    mkdirSync(dirname(join(directory, name)), { recursive: true });
    writeFileSync(join(directory, name), content);
  }
  return join(directory, 'server');
}

describe('the identity of a build', () => {
  test('differs between builds with the same ID, and is the same for a copy', (t) => {
    const [first, second, copy] = [build(t), build(t), temporaryDirectory(t)];
    for (const directory of [first, second]) labelBuild(directory);
    cpSync(dirname(first), copy, { recursive: true });
    utimesSync(join(copy, 'BUILD_ID'), 1, 1);
    assert.notEqual(readBuildInfo(first).id, readBuildInfo(second).id);
    assert.equal(readBuildInfo(first).id, readBuildInfo(join(copy, 'server')).id);
  });

  test('is a random ID itself if the build ran without the handler, and otherwise depends on its time', (t) => {
    const randomId = 'V1StGXR8_Z5jdHi6B-myT';
    assert.equal(readBuildInfo(build(t, { BUILD_ID: randomId })).id, randomId);
    const [first, second] = [build(t), build(t)];
    utimesSync(join(first, '../BUILD_ID'), 1, 1);
    assert.notEqual(readBuildInfo(first).id, readBuildInfo(second).id);
  });
});

describe('a page that the cache lacks', () => {
  /** Two instances, of which only `b` has `servePrerendered`. By default, the build began an hour ago. */
  function site(t: TestContext, builtMs = Date.now() - HOUR_MS) {
    const serverDistDir = build(t, {
      'node_modules/next/dist/server/lib/incremental-cache/file-system-cache.js': FILE_SYSTEM_CACHE,
      'server/app/nuthatch-build.txt': `${builtMs} random`,
      'prerender-manifest.json': JSON.stringify({
        routes: {
          '/about': {},
          '/brief': { initialExpireSeconds: 60 },
          '/shop/hats/1': { srcRoute: '/shop/[kind]/[id]' },
        },
        dynamicRoutes: {
          '/shop/[kind]/[id]': {},
          '/shop/hats/[id]': { fallbackSourceRoute: '/shop/[kind]/[id]' },
          '/user/[id]': {},
        },
        notFoundRoutes: ['/unpublished'],
      }),
    });
    const memory = new CacheMemory({ maxBytes: '16mb' });
    const [a, b] = [false, true].map((servePrerendered) =>
      openHandler({ memory, deadline: '10s', servePrerendered }),
    );
    t.onTestFinished(async () => {
      await Promise.all([a.cache.close(), b.cache.close()]);
    });
    const get = (Handler: NextCacheHandler, path: string, kind = 'APP_PAGE'): Promise<CachedValue | null> =>
      new Handler({ serverDistDir }).get(path, { kind });
    return { a, b, get, serverDistDir };
  }

  const isStale = ({ lastModified, cacheControl }: CachedValue): boolean =>
    lastModified + Number(cacheControl?.revalidate) * 1_000 < timestamp();

  test('is served from the build as stale, but only with servePrerendered', async (t) => {
    const { a, b, get } = site(t);
    assert.equal(await get(a, '/about'), null);
    assert.ok(isStale((await get(b, '/about')) ?? assert.fail('a miss')));
  });

  test('is not served from the build after an invalidation of any kind', async (t) => {
    const { a, b, get } = site(t);
    await Promise.all([revalidate(a, '/expired'), revalidate(a, '/stale', 3_600)]);
    assert.deepEqual([await get(b, '/expired'), await get(b, '/stale')], [null, null]);
    assert.notEqual(await get(b, '/about'), null);
  });

  test('is not served from the build after any invalidation if it is a shell with the data of other pages', async (t) => {
    const { a, b, get } = site(t);
    const areServed = (): Promise<boolean[]> =>
      Promise.all(
        ['/shop/[kind]/[id]', '/shop/hats/[id]', '/user/[id]'].map(
          async (path) => (await get(b, path)) !== null,
        ),
      );
    assert.deepEqual(await areServed(), [true, true, true]);
    await revalidate(a, 'price of hat 1');
    assert.deepEqual(await areServed(), [false, false, true]);
  });

  test('is served from a build that is newer than the invalidation', async (t) => {
    const { a, b, get } = site(t, Date.now() + HOUR_MS);
    await revalidate(a, '/about');
    assert.notEqual(await get(b, '/about'), null);
  });

  test('is not served from the build if it has expired or was not found', async (t) => {
    const { b, get } = site(t);
    assert.deepEqual([await get(b, '/brief'), await get(b, '/draft')], [null, null]);
  });

  test('does not get into the cache when Next.js stores it after a failed render', async (t) => {
    const { a, b, get, serverDistDir } = site(t);
    const handler = new b({ serverDistDir });
    const { value } = (await handler.get('/about', { kind: 'APP_PAGE' })) ?? assert.fail('a miss');
    await handler.set('/about', value, { cacheControl: { revalidate: 3 } });
    assert.equal(await get(a, '/about'), null);
  });

  test('pauses after a failed render, until too many other pages have failed', async (t) => {
    const { b, get, serverDistDir } = site(t);
    const { value } = (await get(b, '/about')) ?? assert.fail('a miss');
    const isPaused = async () => !isStale((await get(b, '/about')) ?? assert.fail('a miss'));
    // The failure lies in the future, so that the pause cannot end during the test.
    const laterMs = performance.now() + HOUR_MS;
    const clock = vi.spyOn(performance, 'now').mockImplementation(() => laterMs);
    await new b({ serverDistDir }).set('/about', value);
    clock.mockRestore();
    assert.equal(await isPaused(), true);
    for (let id = 0; id < 5_000; id++) await new b({ serverDistDir }).set(`/user/${id}`, value);
    assert.equal(await isPaused(), false);
  });

  for (const renderer of ['a', 'b'] as const) {
    const source = renderer === 'a' ? 'read a newer version from the cache' : 'rendered a newer version';
    test(`is rendered by an instance that has ${source}, until such a render fails`, async (t) => {
      const { get, serverDistDir, ...instances } = site(t);
      const { b } = instances;
      const handler = new instances[renderer]({ serverDistDir });
      await handler.get('/about', { kind: 'APP_PAGE' });
      await handler.set('/about', { kind: 'APP_PAGE' });
      if (renderer === 'a') await get(b, '/about');
      await b.cache.clear();
      assert.equal(await get(b, '/about'), null);
      assert.notEqual(await get(b, '/about'), null);
    });
  }

  test('is expired instead of missing if Next.js would answer a miss with 404', async (t) => {
    const { a, get } = site(t);
    assert.equal((await get(a, '/unpublished', 'PAGES'))?.lastModified, -1);
  });
});

describe('a redirect on Next.js 16.0', () => {
  const call = { kind: 'APP_PAGE' };
  const redirectTo = (location: string) => ({ ...call, status: 307, headers: { location } });

  /** An instance whose inner requests render a redirect to `/new`. */
  function site(t: TestContext, servePrerendered: boolean) {
    const serverDistDir = build(t, {
      'node_modules/next/package.json': '{ "version": "16.0.0" }',
      'node_modules/next/dist/server/lib/incremental-cache/file-system-cache.js': FILE_SYSTEM_CACHE,
      'prerender-manifest.json': JSON.stringify({
        routes: { '/moved': {}, '/about': {} },
        preview: { previewModeId: 'secret' },
      }),
    });
    const Handler = openHandler({ memory: { maxBytes: '1mb' }, deadline: '10s', servePrerendered });
    const renders: Promise<void>[] = [];
    const server = {
      nextConfig: { distDir: '.' },
      revalidate({ urlPath, headers }: { urlPath: string; headers: Record<string, unknown> }) {
        const inner = new Handler({ serverDistDir, _requestHeaders: headers });
        renders.push(inner.get(urlPath, call).then(() => inner.set(urlPath, redirectTo('/new'))));
        return renders.at(-1);
      },
    };
    const servers = Symbol.for('@next/router-server-methods');
    Reflect.set(globalThis, servers, { [dirname(serverDistDir)]: server });
    t.onTestFinished(async () => {
      await Handler.cache.close().then(() => Reflect.deleteProperty(globalThis, servers));
    });
    return { request: () => new Handler({ serverDistDir }), renders };
  }

  test('is rendered by an inner request after a miss, unlike other pages of the build', async (t) => {
    const { request } = site(t, false);
    assert.deepEqual((await request().get('/moved', call))?.value, redirectTo('/new'));
    assert.equal(await request().get('/about', call), null);
  });

  test('is not stored with the location of the stale page that the visitor has received', async (t) => {
    const { request, renders } = site(t, true);
    const visit = request();
    await visit.get('/moved', call);
    await visit.set('/moved', redirectTo('/old'));
    await Promise.all(renders);
    assert.deepEqual((await request().get('/moved', call))?.value, redirectTo('/new'));
  });
});

test('a miss is an expired page if Next.js would otherwise have to render an empty shell', async (t) => {
  const empty = { fallback: null, remainingPrerenderableParams: ['id'] };
  const manifest = {
    routes: { '/shop/1': { srcRoute: '/shop/[id]' }, '/shop/about': { srcRoute: '/shop/about' } },
    dynamicRoutes: {
      '/shop/new-[id]': { ...empty, routeRegex: '^/shop/new-', fallback: '/shop/new-[id]' },
      '/shop/[id]': { ...empty, routeRegex: '^/shop/' },
      '/lang/[id]': { ...empty, routeRegex: '^/lang/', fallbackRootParams: ['id'] },
      '/blocking/[id]': { ...empty, routeRegex: '^/blocking/', isExplicitlyBlocking: true },
      '/classic/[id]': { fallback: null, routeRegex: '^/classic/' },
    },
  };
  const paths = [
    '/shop/1',
    '/shop/2',
    '/shop/[id]',
    '/shop/about',
    '/shop/new-1',
    '/lang/1',
    '/blocking/1',
    '/classic/1',
  ];
  const Handler = openHandler({ memory: { maxBytes: '1mb' }, deadline: '10s' });
  t.onTestFinished(() => Handler.cache.close());
  for (const partialPrefetching of [true, false]) {
    const serverDistDir = build(t, {
      'node_modules/next/package.json': '{ "version": "16.5.3" }',
      'prerender-manifest.json': JSON.stringify(manifest),
      'required-server-files.json': JSON.stringify({ config: { partialPrefetching } }),
    });
    const get = (path: string) =>
      new Handler({ serverDistDir }).get(path, { kind: 'APP_PAGE', isFallback: path.includes('[') });
    const pages = await Promise.all(paths.map(get));
    const expired = paths.filter((_, i) => pages[i]?.lastModified === -1);
    assert.deepEqual(expired, partialPrefetching ? ['/shop/1', '/shop/2'] : []);
  }
});
