/** Tests which loader errors are shared with later callers. */
import assert from 'node:assert/strict';
import { test } from 'vitest';
import { ClientError } from '../../engines/errors/errors.js';
import { warningsOf } from '../../engines/errors/warnings.testkit.js';
import type { Cache } from '../cache.js';
import { CacheWorld, Database, read, settle } from '../cache-world.testkit.js';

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
  ];
  class ForbiddenError extends Error {}
  class PolicyError extends ForbiddenError {}
  for (const fields of [...statuses, ...ofNext, ...cancellations, ...refusals, undefined]) {
    const world = new CacheWorld();
    const cache = world.cache();
    for (const caller of [cache, cache, world.cache()]) {
      const own = fields === undefined ? new PolicyError() : errorWith(fields);
      assert.equal(await failWith(caller, own), own);
    }
  }
});

test('other errors are shared as LOAD_FAILED, with the original error as the cause in the process that threw it', async () => {
  const timeout = { name: 'AbortError', cause: new DOMException('It took too long.', 'TimeoutError') };
  for (const fields of [
    {},
    { status: 399 },
    { statusCode: 500 },
    { status: 408 },
    { status: 429 },
    { status: 503, message: 'The upstream was not found.' },
    { code: 'ENOTFOUND', message: 'getaddrinfo ENOTFOUND db' },
    timeout,
  ]) {
    const world = new CacheWorld();
    const [cache, other] = [world.cache(), world.cache()];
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
  const [cache, other] = [world.cache(), world.cache()];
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

test('if every loader is canceled, the callers retry only for waitTimeout', async () => {
  const world = new CacheWorld();
  const cache = world.cache({ waitTimeout: '120ms' });
  const database = new Database(world, 50);
  database.failure = AbortSignal.abort().reason;
  const calls = Array.from({ length: 20 }, () => cache.getOrLoad('k', database.load).catch((error) => error));
  assert.deepEqual(await read(world, Promise.all(calls), 200), Array(20).fill(database.failure));
  assert.equal(database.queries, 4);
});

test('an earlier local error is not used as the cause of an error from another process', async () => {
  const world = new CacheWorld();
  const [cache, other] = [world.cache(), world.cache()];
  await failWith(cache, new Error('first'));
  await world.pass(2_000);
  await failWith(other, new Error('second'));
  assert.equal(((await failWith(cache, 'not run')) as Error).cause, undefined);
});

test("there is a warning if LOAD_FAILED takes the place of an error of the application's own class", async () => {
  class OutOfStock extends Error {}
  const warningsAfter = (error: Error) =>
    warningsOf('SHARED_ERROR', async () => {
      const cache = new CacheWorld().cache();
      for (const thrown of [error, 'not run']) await failWith(cache, thrown);
    });
  for (const error of [new TypeError('failed'), Object.assign(new OutOfStock(), { code: '57P01' })])
    assert.deepEqual(await warningsAfter(error), []);
  assert.match(
    (await warningsAfter(new OutOfStock()))[0],
    /unsharedErrors: \(error\) => error instanceof OutOfStock/,
  );
});

test('unsharedErrors excludes further errors from sharing', async () => {
  const cache = new CacheWorld().cache({ unsharedErrors: (error) => Object(error).digest === 'NOT_FOUND' });
  for (const fields of [{ digest: 'NOT_FOUND' }, { status: 404 }, {}]) {
    const own = errorWith(fields);
    assert.equal(await failWith(cache, own), own);
  }
  assert.equal(((await failWith(cache, 'not run')) as ClientError).code, 'LOAD_FAILED');
  assert.throws(() => cache.part('p', { unsharedErrors: true as never }), /must be a function/);
});
