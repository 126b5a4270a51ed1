import assert from 'node:assert/strict';
import { text } from 'node:stream/consumers';
import { setImmediate as nextTurn, setTimeout as sleep } from 'node:timers/promises';
import { describe, type TestContext, test } from 'vitest';
import { CacheMemory, createCache } from '../../client/index.js';
import { createCacheHandler, type NextCacheHandler, openHandler } from './create-cache-handler.js';
import { cachedCall, entryOf, type Render, requestPage, revalidate } from './next-world.testkit.js';
import { timestamp } from './render-readings.js';

/** Two instances that share one cache, and the keys of that cache. */
function instances(t: TestContext) {
  const memory = new CacheMemory({ maxBytes: '16mb' });
  const [a, b] = [0, 1].map(() => openHandler({ memory, deadline: '10s' }));
  t.onTestFinished(async () => {
    await Promise.all([a.cache.close(), b.cache.close()]);
  });
  return { a, b, keys: a.cache.part('next1:') };
}

/** A render that has begun, and that returns `content` once `finish` is called. */
async function slow(start: (render: Render) => Promise<unknown>, content: string) {
  await nextTurn();
  let finish = (): void => {};
  let served: Promise<unknown> = Promise.resolve();
  await new Promise<void>((began) => {
    served = start(() => {
      began();
      return new Promise((resolve) => (finish = () => resolve(content)));
    });
  });
  return {
    finish() {
      finish();
      return served;
    },
  };
}

for (const [name, serve] of Object.entries({ "'use cache'": cachedCall, pages: requestPage })) {
  describe(name, () => {
    const source = async (handler: NextCacheHandler, key = 'k', tags = ['red']) => {
      // As in a server, each request begins in a new turn of the event loop.
      await nextTurn();
      return (await serve(handler, key, tags, () => 'new')).source;
    };

    test('shares an entry between instances, until one of its tags is invalidated', async (t) => {
      const { a, b } = instances(t);
      await serve(a, 'k', ['red'], () => 'old');
      await revalidate(a, 'blue');
      assert.deepEqual(await serve(b, 'k', ['red'], () => 'new'), { text: 'old', source: 'fresh' });
      await revalidate(a, 'red');
      assert.deepEqual([await source(b), await source(a)], ['rendered', 'fresh']);
    });

    test('serves a stale entry after invalidations with a duration, until that has passed', async (t) => {
      const { a, b } = instances(t);
      await source(a);
      await revalidate(a, 'red', 3_600);
      assert.equal(await source(b), 'stale');
      await revalidate(b, 'red', Number.POSITIVE_INFINITY);
      assert.equal(await source(a), 'stale');
      await revalidate(b, 'red', 0.01);
      await sleep(30);
      assert.equal(await source(a), 'rendered');
    });

    test('keeps a stale entry moving although its tag changes during every render', async (t) => {
      const { a, b } = instances(t);
      await serve(a, 'k', ['red'], () => 'first');
      await revalidate(b, 'red', 3_600);
      const render = async (): Promise<string> => revalidate(b, 'red', 3_600).then(() => 'second');
      await nextTurn();
      await serve(a, 'k', ['red'], render, { replacesStale: true });
      assert.deepEqual(await serve(b, 'k', ['red'], () => 'third'), { text: 'second', source: 'stale' });
    });

    test('never serves an expired entry as stale, in either order of the invalidations', async (t) => {
      const { a, b } = instances(t);
      for (const durations of [
        [undefined, 3_600],
        [3_600, 0],
      ]) {
        await source(a);
        for (const expire of durations) await revalidate(a, 'red', expire);
        assert.equal(await source(b), 'rendered');
      }
    });

    test('does not store a render that began before an invalidation', async (t) => {
      const { a, b, keys } = instances(t);
      const { finish } = await slow((render) => serve(a, 'k', ['never seen'], render), 'old');
      await revalidate(b, 'never seen');
      // The instance reads the advanced clock before the render ends.
      await source(a, 'other');
      await finish();
      assert.deepEqual([await keys.peek('use:k'), await keys.peek('page::k')], [undefined, undefined]);
    });

    test('does not store a render that may have joined a call from before an invalidation', async (t) => {
      const { a, b } = instances(t);
      const inner = await slow((render) => cachedCall(a, 'inner', [], render), 'old');
      await revalidate(b, '_N_T_/shop');
      const outer = await slow((render) => serve(a, 'k', ['_N_T_/shop'], render), 'contains old');
      await inner.finish();
      await outer.finish();
      assert.deepEqual([await source(a, 'k', ['_N_T_/shop']), await source(b)], ['rendered', 'fresh']);
    });

    for (const lost of ['tag:red', 'clock', 'tag:red and clock', 'stale:red']) {
      test(`keeps an invalidation after the eviction of ${lost}`, async (t) => {
        const { a, b, keys } = instances(t);
        await source(a);
        await revalidate(a, 'red', 3_600);
        assert.equal(await source(a), 'stale');
        if (lost !== 'stale:red') await revalidate(a, 'red');
        await source(a, 'other');
        await keys.deleteMany(lost.split(' and '));
        assert.deepEqual([await source(b), await source(a)], ['rendered', 'fresh']);
      });
    }

    test('supports 128 tags, and long tags and keys', async (t) => {
      const { a, b } = instances(t);
      const tags = Array.from({ length: 128 }, (_, i) => String(i).padStart(1_024, 'ä'));
      const key = `${'k'.repeat(100_000)}\ud800`;
      assert.deepEqual([await source(a, key, tags), await source(b, key, tags)], ['rendered', 'fresh']);
      await revalidate(a, tags[127]);
      assert.equal(await source(b, key, tags), 'rendered');
    });
  });
}

describe("'use cache'", () => {
  test('checks an entry against the path of each page that reads it', async (t) => {
    const { a, b } = instances(t);
    const source = async (path: string) =>
      (await cachedCall(b, 'menu', [], () => 'menu', { softTags: [path] })).source;
    await cachedCall(a, 'menu', [], () => 'menu', { softTags: ['/a'] });
    assert.deepEqual([await source('/b'), await source('/c')], ['fresh', 'fresh']);
    await revalidate(a, '/b');
    assert.deepEqual(
      [await source('/a'), await source('/c'), await source('/b')],
      ['fresh', 'fresh', 'rendered'],
    );
  });

  test('keeps a shared entry for a new path after other tags were invalidated, but not after a path', async (t) => {
    const { a, b, keys } = instances(t);
    const source = async (path: string) => {
      await nextTurn();
      return (await cachedCall(b, 'menu', [], () => 'menu', { softTags: [`_N_T_${path}`] })).source;
    };
    await source('/a');
    await nextTurn();
    await revalidate(a, 'unrelated');
    assert.equal(await source('/b'), 'fresh');
    await revalidate(a, '_N_T_/c');
    await keys.delete('tag:_any_path_');
    assert.deepEqual([await source('/b'), await source('/c')], ['fresh', 'rendered']);
  });

  test('does not store a call that may have reused an earlier result of its request', async (t) => {
    const { a, b } = instances(t);
    const request = { softTags: ['/page'] };
    await cachedCall(a, 'inner', ['red'], () => 'old', request);
    await revalidate(b, 'red');
    await cachedCall(a, 'outer', ['red'], () => 'contains old', request);
    assert.equal((await cachedCall(b, 'outer', ['red'], () => 'new')).text, 'new');
  });

  test('does not store a page that began just as a call from before an invalidation was ending', async (t) => {
    const { a, b } = instances(t);
    const inner = await slow((render) => cachedCall(a, 'inner', ['red'], render), 'old');
    await revalidate(b, 'red');
    await inner.finish();
    await requestPage(a, 'k', ['red'], () => 'contains old');
    assert.equal((await requestPage(b, 'k', ['red'], () => 'new')).text, 'new');
  });

  test('stores results again although calls keep overlapping after an invalidation', async (t) => {
    const { a, b } = instances(t);
    let previous = await slow((render) => cachedCall(a, '0', ['red'], render), 'old');
    await revalidate(b, 'red');
    for (let i = 1; i <= 5; i++) {
      const next = await slow((render) => cachedCall(a, String(i), ['red'], render), 'new');
      await previous.finish();
      previous = next;
    }
    await previous.finish();
    assert.notEqual(await b.get('4', []), undefined);
  });

  test('returns all fields and a new stream, and waits for a pending set', async (t) => {
    const { a } = instances(t);
    await a.get('k', []);
    const entry = entryOf('content', ['red']);
    const stored = a.set(
      'k',
      nextTurn().then(() => entry),
    );
    for (const found of await Promise.all([a.get('k', []), a.get('k', [])])) {
      assert.deepEqual(
        { ...found, value: await text(found?.value as never) },
        { ...entry, value: 'content' },
      );
    }
    await stored;
  });

  test('stores neither a dynamic entry nor a failed one', async (t) => {
    const { a, keys } = instances(t);
    await a.get('k', []);
    const value = new ReadableStream({ pull: (controller) => controller.error(new Error('broken')) });
    await a.set('k', Promise.resolve({ ...entryOf('', []), value }));
    await a.set('k', Promise.reject(new Error('failed')));
    await a.set('k', Promise.resolve({ ...entryOf('dynamic', []), expire: 0 }));
    assert.equal(await keys.peek('use:k'), undefined);
  });
});

describe('cacheHandler', () => {
  const bytes = Buffer.from([0, 255, 10]);
  const values = {
    APP_PAGE: {
      html: 'é'.repeat(500),
      rscData: bytes,
      segmentData: new Map([['/_tree', bytes]]),
      status: 200,
    },
    APP_ROUTE: { body: bytes, status: 201, headers: { 'set-cookie': ['a', 'b'] } },
    PAGES: { html: '<p>', pageData: { props: { n: 1 } } },
    FETCH: { data: { body: 'AAE=', headers: {}, url: '' }, revalidate: 60 },
    IMAGE: { buffer: bytes, etag: 'e', extension: 'webp', revalidate: 60 },
  };
  for (const [kind, fields] of Object.entries({ ...values, 'a page that was not found': null })) {
    test(`returns ${kind} unchanged, with its lifetime`, async (t) => {
      const { a, b } = instances(t);
      const [handler, value, cacheControl] = [
        new a(),
        fields && { kind, ...fields },
        { revalidate: 5, expire: 60 },
      ];
      await handler.get('k', { kind });
      await handler.set('k', value, { cacheControl });
      const { lastModified, ...found } = (await new b().get('k', { kind })) ?? assert.fail('a miss');
      assert.deepEqual(found, { value, cacheControl });
      assert.ok(lastModified <= timestamp());
    });
  }

  test('checks a fetch against the tags of the page that reads it', async (t) => {
    const { a, b } = instances(t);
    const handler = new a();
    const read = (path: string) => new b().get('k', { kind: 'FETCH', softTags: [path] });
    await handler.get('k', { kind: 'FETCH', softTags: ['/a'] });
    await handler.set('k', { kind: 'FETCH' }, { tags: ['red'] });
    await revalidate(a, '/b');
    assert.deepEqual([(await read('/a'))?.value, await read('/b')], [{ kind: 'FETCH' }, null]);
    await revalidate(a, 'red', 60);
    assert.ok(((await read('/a'))?.lastModified as number) < 0, 'it is older than any revalidate time');
  });

  test('does not make a stale page fresh when Next.js stores it again after a failed render', async (t) => {
    const { a, b } = instances(t);
    await requestPage(a, 'k', ['red'], () => 'old');
    await revalidate(b, 'red', 3_600);
    const handler = new a();
    await handler.set('k', (await handler.get('k', { kind: 'APP_PAGE' }))?.value ?? assert.fail('a miss'));
    assert.equal((await requestPage(b, 'k', ['red'], () => 'new')).source, 'stale');
  });

  test('stores a page that has read a stale fetch only if that fetch was replaced', async (t) => {
    const { a, b } = instances(t);
    const [fetched, context] = [{ kind: 'FETCH' }, { kind: 'FETCH', tags: ['red'] }];
    const first = new a();
    await first.get('fetch', context);
    await first.set('fetch', fetched, context);
    await revalidate(b, 'red', 3_600);
    for (const isReplaced of [false, true]) {
      const handler = new a();
      await handler.get('fetch', context);
      if (isReplaced) await handler.set('fetch', fetched, context);
      await handler.set('k', { kind: 'APP_PAGE', headers: { 'x-next-cache-tags': 'red' } });
      assert.equal((await new b().get('k', { kind: 'APP_PAGE' })) !== null, isReplaced);
    }
  });

  test('does not store a cached function that has read a stale fetch, nor a page that contains it', async (t) => {
    const { a, b } = instances(t);
    const context = { kind: 'FETCH', tags: ['red'] };
    const first = new a();
    await first.get('fetch', context);
    await first.set('fetch', { kind: 'FETCH' }, context);
    await revalidate(b, 'red', 3_600);
    await nextTurn();
    const readFetch = (): Promise<string> => new a().get('fetch', context).then(() => 'old');
    await requestPage(a, 'k', ['red'], async () => (await cachedCall(a, 'k', ['red'], readFetch)).text);
    for (const serve of [cachedCall, requestPage])
      assert.equal((await serve(b, 'k', ['red'], () => 'new')).text, 'new');
  });

  test('does not share pages between deployments', async (t) => {
    const { a } = instances(t);
    t.onTestFinished(() => {
      delete process.env.NEXT_DEPLOYMENT_ID;
    });
    await requestPage(a, 'k', [], () => 'first');
    process.env.NEXT_DEPLOYMENT_ID = 'second';
    assert.equal((await requestPage(a, 'k', [], () => 'second')).text, 'second');
  });
});

describe('createCacheHandler', () => {
  test('returns the same handler after a hot reload, and another one for another prefix', async () => {
    const create = (prefix: string) => createCacheHandler({ memory: { maxBytes: '1mb' }, prefix });
    const [first, again, other] = [create('a:'), create('a:'), create('b:')];
    assert.ok(first === again && first !== other);
    await Promise.all([first.cache.close(), other.cache.close()]);
    assert.notEqual(create('a:'), first);
    await create('a:').cache.close();
  });

  test('uses memory during a build, without looking at the options', async (t) => {
    process.env.NEXT_PHASE = 'phase-production-build';
    t.onTestFinished(() => {
      delete process.env.NEXT_PHASE;
    });
    const { cache } = createCacheHandler(() => assert.fail('the options were evaluated'));
    assert.match((await cache.explain('k')).engine, /memory in this process/);
    await cache.close();
  });

  test('names the mistake in its options', async (t) => {
    const cache = createCache({ memory: { maxBytes: '1mb' } });
    t.onTestFinished(() => cache.close());
    assert.throws(() => createCacheHandler(undefined as never), /check that the variable is set/);
    assert.throws(() => createCacheHandler(cache as never), /received a cache/);
    assert.throws(() => createCacheHandler((async () => 'url') as never), /received a promise/);
    assert.throws(() => createCacheHandler({ prefx: '' } as never), /Did you mean prefix\?/);
    assert.throws(
      () => createCacheHandler({ ttl: '1m' } as never),
      /ttl is not an option of createCacheHandler/,
    );
    assert.throws(() => createCacheHandler({ url: 'redis://127.0.0.1:1', deadline: -1 }), /deadline must be/);
  });
});
