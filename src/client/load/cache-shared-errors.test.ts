/** Tests which callers receive the error of a loader, and what `errorTtl` changes about that. */
import assert from 'node:assert/strict';
import { test } from 'vitest';
import { eventually } from '#test/harness/eventually.js';
import { ClientError } from '../../engines/errors/errors.js';
import type { Cache } from '../cache.js';
import { CacheWorld, Database, read, settle, watch } from '../cache-world.testkit.js';
import { createCache } from '../create-cache.js';

const sharing = { errorTtl: '1s' } as const;

async function failWith(cache: Cache, error: unknown): Promise<unknown> {
  const thrown = await cache.getOrLoad('k', () => Promise.reject(error)).catch((caught) => caught);
  await settle();
  return thrown;
}

const errorWith = (fields: object): Error => Object.assign(new Error('it failed'), fields);

test('after an error that concerns one request, such as a 404 error, the next caller runs its own loader', async () => {
  const statuses = [{ status: 400 }, { status: 404 }, { statusCode: 499 }, { status: 303 }];
  const ofNext = [
    { digest: 'NEXT_REDIRECT;replace;/login;307;' },
    { digest: 'NEXT_HTTP_ERROR_FALLBACK;404' },
  ];
  const cancellations = [
    { name: 'AbortError' },
    { code: 'ERR_CANCELED' },
    { cause: AbortSignal.abort().reason },
  ];
  const refusals: object[] = [
    { constructor: class NoSuchArticle {} },
    { name: 'EntityNotFoundError' },
    { name: 'SequelizeEmptyResultError' },
    { code: 'P2025' },
    { code: 'NOT_FOUND' },
    { code: 'FORBIDDEN' },
    { message: 'User not found' },
    { name: 'NoResultError' },
    { name: 'ValidationError' },
    { code: 'BAD_REQUEST' },
    { response: { statusCode: 403 } },
    { output: { statusCode: 404 } },
    { cause: errorWith({ status: 404 }) },
  ];
  class ForbiddenError extends Error {}
  class PolicyError extends ForbiddenError {}
  for (const fields of [...statuses, ...ofNext, ...cancellations, ...refusals, undefined]) {
    const world = new CacheWorld();
    const cache = world.cache(sharing);
    for (const caller of [cache, cache, world.cache(sharing)]) {
      const own = fields === undefined ? new PolicyError() : errorWith(fields);
      assert.equal(await failWith(caller, own), own);
    }
  }
});

test('with errorTtl, other errors are shared as LOAD_FAILED, with the original error as the cause in the process that threw it', async () => {
  const timeout = { name: 'AbortError', cause: new DOMException('It took too long.', 'TimeoutError') };
  for (const fields of [
    {},
    { status: 399 },
    { statusCode: 500 },
    { status: 408 },
    { status: 429 },
    { status: 503, message: 'The upstream was not found.' },
    { code: 'ENOTFOUND', message: 'getaddrinfo ENOTFOUND db' },
    { status: 500, cause: errorWith({ status: 404 }) },
    timeout,
  ]) {
    const world = new CacheWorld();
    const [cache, other] = [world.cache(sharing), world.cache(sharing)];
    const first = errorWith(fields);
    await failWith(cache, first);
    const [here, there] = [await failWith(cache, 'not run'), await failWith(other, 'not run')];
    assert.ok(here instanceof ClientError && there instanceof ClientError);
    assert.deepEqual([here.code, there.code], ['LOAD_FAILED', 'LOAD_FAILED']);
    assert.ok(here.cause === first && there.cause === undefined);
  }
});

test('LOAD_FAILED and KEYS_FAILED have the status of the original error, in every process', async () => {
  const world = new CacheWorld();
  const [cache, other] = [world.cache(sharing), world.cache(sharing)];
  const statusOf = (error: unknown) => [(error as ClientError).status, (error as ClientError).statusCode];
  const batch = (keys: string[]) =>
    other.getOrLoadMany(keys, () => Promise.reject(new Error('another error'))).catch(statusOf);
  await failWith(cache, errorWith({ statusCode: 503 }));
  for (const caller of [cache, other])
    assert.deepEqual(statusOf(await failWith(caller, 'not run')), [503, 503]);
  assert.equal(((await failWith(other, 'not run')) as ClientError).expose, false);
  assert.deepEqual(await batch(['k']), [503, 503]);
  assert.deepEqual(await batch(['k', 'another key']), [undefined, undefined]);
  // NestJS sends the message of an error with a `statusCode` to its client.
  for (const [fields, statusCode] of [
    [{ status: 502 }, undefined],
    [{ status: 502, getStatus: () => 502 }, 502],
  ] as const) {
    await cache.delete('k');
    await failWith(cache, errorWith(fields));
    assert.deepEqual(statusOf(await failWith(other, 'not run')), [502, statusCode]);
    assert.deepEqual(await batch(['k']), [502, statusCode]);
  }
});

test('callers that join a load get its error without another query if nothing has changed', async () => {
  for (const [fields, tags] of [
    [{}, []],
    [{}, ['t']],
    [{ status: 404 }, []],
  ] as const) {
    const world = new CacheWorld();
    const cache = world.cache({ tags });
    const database = new Database(world);
    database.failure = errorWith(fields);
    const first = cache.getOrLoad('k', database.load).catch((error) => error);
    await world.pass(10);
    const later = cache.getOrLoad('k', database.load).catch((error) => error);
    assert.deepEqual(await read(world, Promise.all([first, later])), [database.failure, database.failure]);
    assert.equal(database.queries, 1);
  }
});

test('only its own caller receives the error of a canceled loader, also while the cache is down', async () => {
  for (const failure of [undefined, new ClientError('NOT_CONNECTED', 'The server is down.')]) {
    const world = new CacheWorld();
    const [cache, other] = [world.cache(), world.cache()];
    world.failure = failure;
    const [canceled, database] = [new Database(world), new Database(world)];
    canceled.failure = AbortSignal.abort().reason;
    const calls = [canceled, database].map(({ load }) => cache.getOrLoad('k', load).catch((error) => error));
    await world.pass(10);
    calls.push(cache.getOrLoad('k', database.load), other.getOrLoad('k', database.load));
    assert.deepEqual(await read(world, Promise.all(calls)), [canceled.failure, 1, 1, 1]);
    assert.equal(canceled.queries, 1);
    if (failure === undefined) assert.equal(database.queries, 1);
  }
});

test('if every loader is canceled, the callers take turns only for waitTimeout', async () => {
  const world = new CacheWorld();
  const cache = world.cache({ waitTimeout: '120ms' });
  const database = new Database(world, 50);
  database.failure = AbortSignal.abort().reason;
  const calls = Array.from({ length: 20 }, () => cache.getOrLoad('k', database.load).catch((error) => error));
  assert.deepEqual(await read(world, Promise.all(calls), 250), Array(20).fill(database.failure));
  assert.equal(database.queries, 20);
});

test('an earlier local error is not used as the cause of an error from another process', async () => {
  const world = new CacheWorld();
  const [cache, other] = [world.cache(sharing), world.cache(sharing)];
  await failWith(cache, new Error('first'));
  await world.pass(2_000);
  await failWith(other, new Error('second'));
  assert.equal(((await failWith(cache, 'not run')) as Error).cause, undefined);
});

test('unsharedErrors excludes further errors from sharing', async () => {
  const cache = new CacheWorld().cache({
    ...sharing,
    unsharedErrors: (error) => Object(error).digest === 'NOT_FOUND',
  });
  for (const fields of [{ digest: 'NOT_FOUND' }, { status: 404 }, {}]) {
    const own = errorWith(fields);
    assert.equal(await failWith(cache, own), own);
  }
  assert.equal(((await failWith(cache, 'not run')) as ClientError).code, 'LOAD_FAILED');
  assert.throws(() => cache.part('p:', { unsharedErrors: true as never }), /must be a function/);
});

test('a call without errorTtl runs its own loader after any failure of another call', async () => {
  for (const ofFailing of [{}, sharing]) {
    const world = new CacheWorld();
    const cache = world.cache();
    for (const [key, healthy] of Object.entries({ same: cache, other: world.cache() })) {
      await assert.rejects(cache.getOrLoad(key, () => Promise.reject(new Error('down')), ofFailing));
      await settle();
      const concurrent = healthy.getOrLoad(key, () => 'not run', ofFailing).catch(() => {});
      assert.equal(
        await healthy.getOrLoad(key, () => 'own'),
        ofFailing === sharing ? 'own' : await concurrent,
      );
    }
  }
});

test('processes take turns at a failing database, and each receives its own error', async () => {
  const world = new CacheWorld();
  world.answerMs = 1;
  const caches = Array.from({ length: 12 }, () => world.cache());
  const database = new Database(world);
  database.failure = new Error('down');
  for (const round of [1, 2]) {
    const calls = caches.map((cache, at) =>
      cache.getOrLoad('k', () => database.load().catch(() => Promise.reject(at))).catch((error) => error),
    );
    assert.deepEqual(await read(world, Promise.all(calls)), [...caches.keys()]);
    assert.deepEqual([database.queries, database.mostRunning], [12 * round, 1]);
  }
});

test('no process waits for its turn for longer than waitTimeout', async () => {
  const world = new CacheWorld();
  const database = new Database(world);
  database.failure = new Error('down');
  const calls = Array.from({ length: 20 }, () =>
    watch(world.cache({ waitTimeout: '200ms' }).getOrLoad('k', database.load)),
  );
  await world.pass(260);
  assert.ok(calls.every(({ error }) => error === database.failure));
});

test('a remembered failure chooses the stale value for a second, unless errorTtl is 0 or the key is invalidated', async () => {
  const world = new CacheWorld();
  const caches = [1, 2, 3].map(() => world.cache({ staleIfError: '1h' }));
  const [cache] = caches;
  const database = new Database(world);
  database.failure = new Error('down');
  await cache.set('k', 'old');
  await cache.expire('k');
  const all = Promise.all(caches.map((one) => one.getOrLoad('k', database.load)));
  assert.deepEqual([await read(world, all, 110), database.queries], [['old', 'old', 'old'], 2]);
  const queriesOf = async (options = {}): Promise<number> => {
    database.queries = 0;
    assert.equal(await read(world, cache.getOrLoad('k', database.load, options), 60), 'old');
    return database.queries;
  };
  assert.equal(await queriesOf(), 0);
  await world.pass(1_000);
  assert.deepEqual([await queriesOf(), await queriesOf()], [1, 0]);
  await cache.expire('k');
  assert.deepEqual([await queriesOf(), await queriesOf({ errorTtl: 0 })], [1, 1]);
});

test("callers that have joined somebody else's batch run their own loaders if it fails", async () => {
  const failures: Record<string, (world: CacheWorld) => Promise<Map<string, unknown>>> = {
    'a rejection': (world) => world.after(50, () => assert.fail('invalid ID')),
    'an answer': (world) => world.after(50, () => Promise.reject(errorWith({ status: 400 }))).then(),
    'a timeout': () => new Promise(() => {}),
  };
  for (const [name, fail] of Object.entries(failures))
    for (const isDown of [false, true])
      for (const delayMs of [undefined, 10]) {
        const world = new CacheWorld();
        const cache = world.cache({ hardTimeout: '100ms' });
        if (isDown) world.failure = new ClientError('NOT_CONNECTED', 'The server is down.');
        const bad = watch(cache.getOrLoadMany(['1', '2', '3', 'typo'], () => fail(world)));
        if (delayMs !== undefined) await world.pass(delayMs);
        const asked: (readonly string[])[] = [];
        const batch = cache.getOrLoadMany(['1', '2'], (keys) => {
          asked.push(keys);
          return new Map(keys.map((key) => [key, key]));
        });
        const results = await read(world, Promise.all([batch, cache.getOrLoad('3', () => 'own')]));
        assert.deepEqual(results, [['1', '2'], 'own'], name);
        // Each key has its own timer, so the keys of a batch that times out may be reloaded separately.
        assert.deepEqual(name === 'a timeout' ? [asked.flat()] : asked, [['1', '2']], name);
        assert.equal((bad.error as ClientError).code, 'KEYS_FAILED');
      }
});

test('the mark of a failure is no change of a key', async () => {
  await using cache = createCache({ memory: { maxBytes: '1mb' } });
  const keys: unknown[] = [];
  cache.on('invalidate', ({ key }) => keys.push(key));
  await failWith(cache, new Error('down'));
  await cache.set('other', 1);
  await eventually(() => keys.includes('other'));
  assert.deepEqual(keys, ['other']);
});

test('clear does not count a key whose load has failed', async () => {
  await using cache = createCache({ memory: { maxBytes: '1mb' } });
  await failWith(cache, new Error('it failed'));
  assert.equal(await cache.clear(), 0);
});
