import assert from 'node:assert/strict';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, type TestContext, test, vi } from 'vitest';
import { REVALIDATE_HEADER } from './built-pages.js';
import { openHandler } from './create-cache-handler.js';
import { revalidate } from './next-world.testkit.js';
import { timestamp } from './render-readings.js';

const CALL = { kind: 'PAGES' };
const FOREVER = { cacheControl: { revalidate: false } } as const;

function site(t: TestContext) {
  const directory = mkdtempSync(join(tmpdir(), 'nuthatch-build-'));
  writeFileSync(join(directory, 'prerender-manifest.json'), '{ "preview": { "previewModeId": "secret" } }');
  const Handler = openHandler({ memory: { maxBytes: '1mb' }, deadline: '10s' });
  t.onTestFinished(() => Handler.cache.close().then(() => rmSync(directory, { recursive: true })));
  const request = (headers = {}) =>
    new Handler({ serverDistDir: join(directory, 'server'), _requestHeaders: headers });
  const revalidation = () => request({ [REVALIDATE_HEADER]: 'secret' });

  /** Renders `/page`, and runs `meanwhile` before it stores the result. */
  async function render(handler = request(), meanwhile = (): unknown => undefined): Promise<void> {
    await handler.get('/page', CALL);
    await meanwhile();
    await handler.set('/page', { ...CALL, headers: { 'x-next-cache-tags': 'tag' } }, FOREVER);
  }

  async function state(): Promise<'missing' | 'fresh' | 'stale'> {
    const page = await request().get('/page', CALL);
    if (page === null) return 'missing';
    const seconds = page.cacheControl?.revalidate || Number.POSITIVE_INFINITY;
    return page.lastModified + seconds * 1_000 < timestamp() ? 'stale' : 'fresh';
  }
  return { Handler, request, revalidation, render, state };
}

describe('a page that is being rendered for res.revalidate()', () => {
  test('is stale if Next.js has joined a second call to that render, until it is rendered again', async (t) => {
    const { revalidation, render, state } = site(t);
    await render(revalidation(), revalidation);
    assert.equal(await state(), 'stale');
    await render();
    assert.equal(await state(), 'fresh');
  });

  test('is stale if the second call arrives while the page is being stored', async (t) => {
    const { revalidation, render, state } = site(t);
    await render();
    const first = revalidation();
    await first.get('/page', CALL);
    const stored = first.set('/page', CALL, FOREVER);
    revalidation();
    await stored;
    assert.equal(await state(), 'stale');
  });

  test('is fresh despite visitors, and calls for other pages with several handlers each', async (t) => {
    const { request, revalidation, render, state } = site(t);
    await render();
    await render(revalidation(), async () => {
      request({ [REVALIDATE_HEADER]: 'a guess' });
      revalidation().resetRequestCache();
      await revalidation().get('/other', CALL);
    });
    assert.equal(await state(), 'fresh');
  });
});

describe('an invalidated page whose render has failed', () => {
  async function failedSite(t: TestContext) {
    const world = site(t);
    await world.render();
    await revalidate(world.Handler, 'tag', 3_600);
    const visit = world.request();
    const { value } = (await visit.get('/page', CALL)) ?? assert.fail('a miss');
    const clock = { nowMs: performance.now() };
    vi.spyOn(performance, 'now').mockImplementation(() => clock.nowMs);
    await visit.set('/page', value, { cacheControl: { revalidate: 3 } });
    return { ...world, clock };
  }

  test('is rendered again only after a pause', async (t) => {
    const { state, clock } = await failedSite(t);
    assert.equal(await state(), 'fresh');
    clock.nowMs += 3_001;
    assert.equal(await state(), 'stale');
  });

  test('is not served during the pause once it has expired', async (t) => {
    const { Handler, state } = await failedSite(t);
    await revalidate(Handler, 'tag');
    assert.equal(await state(), 'missing');
  });

  test('has no pause after a render has succeeded', async (t) => {
    const { Handler, render, state } = await failedSite(t);
    await render();
    await revalidate(Handler, 'tag', 3_600);
    assert.equal(await state(), 'stale');
  });
});
