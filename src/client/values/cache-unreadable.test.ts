/**
 * Tests values that were stored with a different serializer, as can happen after a deployment. They count as missing,
 * and only one process loads them again.
 */

import assert from 'node:assert/strict';
import { test } from 'vitest';
import { Block } from '../../base/index.js';
import { type EngineListener, returnAnswer, silentListener } from '../../engines/drivers/engine.js';
import { keyBlock } from '../../engines/drivers/memory/cache-memory.js';
import { MemoryDriver } from '../../engines/drivers/memory/memory-driver.js';
import { ClientError } from '../../engines/errors/errors.js';
import { jsonSerializer, type Serializer } from '../../engines/values/serializer.js';
import type { Cache } from '../cache.js';
import { CacheWorld, Database, read, settle, watch } from '../cache-world.testkit.js';
import type { CacheBehavior } from '../options/cache-options.js';

/** Creates a serializer that prepends '#' to JSON, and refuses to decode anything without that mark. */
function marked(reads: Serializer['reads']): Serializer {
  return {
    name: 'marked',
    reads,
    encode: (value) =>
      reads === 'text' ? `#${JSON.stringify(value)}` : Buffer.from(`#${JSON.stringify(value)}`),
    decode: (data) => {
      const text = typeof data === 'string' ? data : Buffer.from(data).toString('utf8');
      if (!text.startsWith('#')) throw new SyntaxError('the mark is missing');
      return JSON.parse(text.slice(1));
    },
  };
}

const fixed = { ttl: '10s', jitter: 0, earlyRefresh: false, errorTtl: '1s' } as const;
const near = { maxBytes: '1mb', ttl: '1h' } as const;

/** One configuration for each code path that decodes values. */
const ways: Record<string, CacheBehavior> = {
  text: { serializer: marked('text') },
  bytes: { serializer: marked('bytes') },
  'text, near': { serializer: marked('text'), near },
  'text, near, copied': { serializer: marked('text'), near: { ...near, copy: true } },
  'bytes, near': { serializer: marked('bytes'), near },
};

/** A listener that ignores everything, for an engine that does not belong to a cache. */
const ignoringListener: EngineListener = {
  ...silentListener,
  stamp: () => 0,
};

function plainSet({ memory }: CacheWorld, key: string, text: string): void {
  const [name, value] = [keyBlock(key), new Block(Buffer.from(text))];
  memory.store.set(0, name, 0, name.bytes.length, value, 0, value.bytes.length, 0);
}

/** Collects the key and the code of each error that the cache emits. */
function errorsOf(cache: Cache): [string | undefined, string][] {
  const errors: [string | undefined, string][] = [];
  cache.on('cacheError', ({ operation, key, error }) => {
    assert.equal(operation, 'read');
    assert.match(
      error.message,
      /^The stored value of '.*' is treated as missing, because the marked serializer cannot decode it: the mark is missing\.$/,
    );
    errors.push([key, (error as ClientError).code]);
  });
  return errors;
}

for (const [way, behavior] of Object.entries(ways)) {
  test(`a value from a different serializer counts as missing: ${way}`, async () => {
    const world = new CacheWorld();
    const old = world.cache({ ...fixed, prefix: 'p:' });
    const cache = world.cache({ ...fixed, ...behavior, prefix: 'p:' });
    const errors = errorsOf(cache);
    const database = new Database(world, 50);
    await read(world, old.set('k', { old: true }));

    assert.equal(await read(world, cache.get('k'), 0), undefined);
    assert.deepEqual(await read(world, cache.getMany(['k', 'none']), 0), [undefined, undefined]);
    assert.equal(await read(world, cache.peek('k'), 0), undefined);
    assert.deepEqual(errors.splice(0), [
      ['k', 'VALUE'],
      ['k', 'VALUE'],
      ['k', 'VALUE'],
    ]);
    const { atNode } = (await read(world, cache.explain('k'), 0)) as { atNode: unknown };
    assert.ok(atNode instanceof ClientError && atNode.code === 'VALUE');
    assert.deepEqual(errors, [], 'explain returns the error instead of emitting it');

    assert.equal(await read(world, cache.getOrLoad('k', database.load), 60), 1);
    assert.deepEqual(errors, [['k', 'VALUE']], 'the error is emitted once per read');
    assert.equal(await read(world, cache.getOrLoad('k', database.load), 0), 1, 'it was stored');
    assert.equal(await read(world, cache.get('k'), 0), 1);
    assert.equal(database.queries, 1);
    assert.equal(errors.length, 1);
  });

  test(`a value that another program stored with SET is returned as a string: ${way}`, async () => {
    const world = new CacheWorld();
    const cache = world.cache({ ...fixed, ...behavior });
    const errors = errorsOf(cache);
    plainSet(world, 'k', 'a plain text');
    for (let times = 0; times < 3; times++) {
      assert.equal(await read(world, cache.get('k'), 0), 'a plain text');
      assert.equal(
        await read(
          world,
          cache.getOrLoad('k', () => 'no'),
          0,
        ),
        'a plain text',
      );
    }
    assert.equal(((await read(world, cache.peek('k'), 0)) as { value: unknown }).value, 'a plain text');
    assert.equal(await read(world, cache.expire('k'), 0), true);
    const stale = (await read(world, cache.peek('k'), 0)) as { state: string; value: unknown };
    assert.deepEqual([stale.state, stale.value], ['stale', 'a plain text']);
    assert.deepEqual(errors, []);
  });

  test(`a stale value that cannot be decoded is neither served nor passed to the loader: ${way}`, async () => {
    const world = new CacheWorld();
    const stale = { staleWhileRevalidate: '1h', staleIfError: '1h' } as const;
    const old = world.cache({ ...fixed, ...stale });
    const cache = world.cache({ ...fixed, ...stale, ...behavior });
    const errors = errorsOf(cache);
    await read(world, old.set('k', { old: true }));
    await world.pass(10_001);
    assert.equal(await read(world, cache.get('k'), 0), undefined);
    errors.length = 0;
    const seen: unknown[] = [];
    const failing = cache.getOrLoad('k', ({ stale: value }) => {
      seen.push(value);
      throw new Error('down');
    });
    await assert.rejects(read(world, failing, 0), /down/);
    assert.deepEqual([errors.length, seen], [1, [undefined]]);
    await assert.rejects(
      read(
        world,
        cache.getOrLoad('k', () => 2),
        0,
      ),
      { code: 'LOAD_FAILED' },
    );
    assert.equal(errors.length, 2);
    const served = (await read(world, old.get('k'), 0)) as object;
    assert.deepEqual(served, { old: true }, 'a cache that can decode the value still receives it');
    await world.pass(1_001);
    assert.equal(
      await read(
        world,
        cache.getOrLoad('k', () => 2),
        0,
      ),
      2,
    );
    assert.equal(await read(world, cache.get('k'), 0), 2);
  });
}

test('processes that cannot decode a value share one load, and its error if it fails', async () => {
  const world = new CacheWorld();
  const old = world.cache(fixed);
  const caches = Array.from({ length: 8 }, () => world.cache({ ...fixed, serializer: marked('text') }));
  const database = new Database(world, 500);
  world.answerMs = 3;
  for (const failure of [undefined, new Error('down')]) {
    await read(world, old.set('k', 'old'));
    database.failure = failure;
    database.queries = 0;
    const readers = caches.map((cache) => watch(cache.getOrLoad('k', database.load)));
    await world.pass(700);
    assert.equal(database.queries, 1);
    assert.ok(readers.every(({ done }) => done));
    const answers = readers.map(({ value, error }) => value ?? (error as Error).message);
    if (failure === undefined) assert.deepEqual(new Set(answers), new Set([1]));
    else for (const answer of answers) assert.match(String(answer), /down|A recent load/);
  }
});

test('a load that replaces an unreadable value stores nothing if the key was deleted meanwhile', async () => {
  const world = new CacheWorld();
  const [old, peer] = [world.cache(fixed), world.cache(fixed)];
  const cache = world.cache({ ...fixed, serializer: marked('text') });
  const database = new Database(world, 500);
  await read(world, old.set('k', 'old'));
  const reader = watch(cache.getOrLoad('k', database.load));
  await world.pass(200);
  assert.equal(database.queries, 1);
  database.value = 2;
  await read(world, peer.delete('k'), 10);
  await world.pass(500);
  assert.equal(reader.value, 1, 'the reader arrived before the delete');
  assert.equal(cache.stats().refusedFills, 1);
  assert.equal(await read(world, cache.getOrLoad('k', database.load), 600), 2);
});

test('the wait for a process that refreshes an unreadable value is limited', async () => {
  const world = new CacheWorld();
  const old = world.cache({ ...fixed, hardTimeout: '1h' });
  const cache = world.cache({ ...fixed, serializer: marked('text') });
  await read(world, old.set('k', 'old'));
  // Another process holds the load lease for the fresh value, as it would during an early refresh that hangs.
  const other = new MemoryDriver(
    world.memory,
    { serializer: jsonSerializer, leaseMs: 30_000 },
    ignoringListener,
  );
  assert.equal((await other.read('k', 'early', 200, returnAnswer)).status, 'refresh');
  const reader = watch(cache.getOrLoad('k', () => 'new'));
  await settle();
  assert.equal(reader.done, false);
  await world.pass(775);
  assert.equal(reader.value, 'new');
  assert.equal(await read(world, cache.get('k'), 0), 'new', 'the new value is stored');
});

test('every read returns a value when two incompatible serializers take turns', async () => {
  const world = new CacheWorld();
  const [old, cache] = [world.cache(fixed), world.cache({ ...fixed, serializer: marked('text') })];
  const database = new Database(world, 5);
  for (let turn = 1; turn <= 3; turn++) {
    assert.equal(await read(world, old.getOrLoad('k', database.load), 120), 1);
    assert.equal(await read(world, cache.getOrLoad('k', database.load), 120), 1);
  }
  assert.equal(database.queries, 6, 'neither can use what the other has stored');
});

test('a write fails if the serializer cannot decode its own output, with or without `near.copy`', async () => {
  for (const copy of [false, true]) {
    const world = new CacheWorld();
    const encode = (value: unknown): string => `?${JSON.stringify(value)}`;
    const cache = world.cache({
      ...fixed,
      serializer: { ...marked('text'), encode },
      near: { ...near, copy },
    });
    await assert.rejects(
      read(
        world,
        cache.getOrLoad('k', () => 1),
        0,
      ),
      { code: 'VALUE' },
    );
    await assert.rejects(read(world, cache.set('k', 1), 0), { code: 'VALUE' });
    assert.equal(await read(world, cache.get('k'), 0), undefined);
  }
});
