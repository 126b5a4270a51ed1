/** Two instances of the library work as one, as they must in Next.js. Here, they are the ES modules and the CommonJS build. */
import assert from 'node:assert/strict';
import { createRequire } from 'node:module';
import { test } from 'vitest';
import * as first from '#layers/client';
import { createCacheManager } from '#src/adapters/nestjs/cache-manager.js';

const second: typeof first = createRequire(import.meta.url)('nuthatch');
const options = { memory: { maxBytes: '1mb' } } as const;

test('a value inherits the tags of one that its loader reads through another instance', async () => {
  assert.notEqual(first.createCache, second.createCache);
  await using outer = first.createCache(options);
  await using inner = second.createCache(options);
  await outer.getOrLoad('page', () => inner.getOrLoad('theme', () => 'red', { tags: ['settings'] }));
  assert.equal(await outer.get('page'), 'red');
  await outer.deleteByTag('settings');
  assert.equal(await outer.get('page'), undefined);
});

test('an adapter accepts a cache of another instance', async () => {
  await using cache = second.createCache(options);
  const manager = createCacheManager(cache);
  await manager.wrap('key', () => 'first');
  assert.equal(await manager.wrap('key', () => 'second'), 'first');
});

test('an adapter knows that a loader has not awaited a read through another instance', async () => {
  await using cache = second.createCache(options);
  const manager = createCacheManager(cache);
  let prefetch: Promise<unknown> | undefined;
  await manager.wrap('key', () => {
    prefetch = manager.wrap('key', () => assert.fail());
    return new Promise((resolve) => setImmediate(resolve, 'loaded'));
  });
  assert.equal(await prefetch, 'loaded');
});

test('caches of both instances share a CacheMemory, and one wakes the other after a load', async () => {
  const shared = { memory: new first.CacheMemory(options.memory) };
  await using loading = first.createCache(shared);
  await using waiting = second.createCache(shared);
  const loaded = loading.getOrLoad('key', () => new Promise((resolve) => setImmediate(resolve, 'loaded')));
  const waited = waiting.getOrLoad('key', () => 'loaded again');
  await loaded;
  const nextIteration = new Promise((resolve) => setImmediate(resolve, 'still waiting'));
  assert.equal(await Promise.race([waited, nextIteration]), 'loaded');
});

test('instanceof gives the same result for the errors of both instances', () => {
  const classesOf = (library: typeof first) =>
    Object.entries(library).filter(([, type]) => Object(type).prototype instanceof Error);
  assert.ok(classesOf(first).length > 1);
  for (const [name] of classesOf(first)) {
    const error = Object.create(Reflect.get(second, name).prototype);
    for (const [other] of classesOf(first)) {
      const expected = Object.prototype.isPrototypeOf.call(Reflect.get(second, other).prototype, error);
      assert.equal(error instanceof Reflect.get(first, other), expected, `${name} instanceof ${other}`);
    }
  }
});

test('instanceof still tells subclasses and other values apart', () => {
  class OwnError extends first.ClientError {}
  assert.ok(new OwnError('CLOSED', '') instanceof OwnError);
  assert.ok(!(new first.ClientError('CLOSED', '') instanceof OwnError));
  for (const value of [
    undefined,
    null,
    'text',
    new Error(),
    Object.create(null),
    first.ClientError.prototype,
  ])
    assert.ok(!(value instanceof first.ClientError));
});
