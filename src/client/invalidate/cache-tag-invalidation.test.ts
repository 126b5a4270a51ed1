/** Tests invalidation by tag. The tagged values are stored directly through the engine. */
import assert from 'node:assert/strict';
import { test } from 'vitest';
import type { EngineListener } from '../../engines/drivers/engine.js';
import { MemoryDriver } from '../../engines/drivers/memory/memory-driver.js';
import { ClientError, InvalidationPending } from '../../engines/errors/errors.js';
import { tagName } from '../../engines/keys/tag-names.pure.js';
import { jsonSerializer } from '../../engines/values/serializer.js';
import type { Cache } from '../cache.js';
import { CacheWorld, Database, read, settle, watch } from '../cache-world.testkit.js';

const PREFIX = 'p:';
const noAnswer = new ClientError('DEADLINE', 'no answer');

class TaggedWorld extends CacheWorld {
  readonly #engine = new MemoryDriver(
    this.memory,
    { serializer: jsonSerializer, leaseMs: 3_000 },
    new Proxy({}, { get: () => () => 0 }) as EngineListener,
  );

  async store(key: string, data: string, ...tags: string[]): Promise<void> {
    const payload = { data, ttlMs: 3_600_000, freshMs: 3_600_000, loadMs: 0, isAbsent: false };
    await this.#engine.put(PREFIX + key, { ...payload, tags: tags.map((tag) => tagName(PREFIX, tag)) });
  }
}

for (const kind of ['deleteByTag', 'expireByTag'] as const) {
  test(`${kind} invalidates exactly the values with that tag, including those in near caches`, async () => {
    const world = new TaggedWorld();
    const near = { maxBytes: '1mb', ttl: '1h' } as const;
    const [cache, other] = [world.cache({ prefix: PREFIX, near }), world.cache({ prefix: PREFIX, near })];
    await world.store('a', '1', 'team:1', 'admins');
    await world.store('b', '1', 'team:2');
    const values = (of: Cache) => read(world, Promise.all([of.get('a'), of.get('b')]), 1);
    for (const one of [cache, other]) assert.deepEqual(await values(one), [1, 1]);
    assert.equal(await read(world, cache.part('part:')[kind]('team:1'), 1), undefined);
    for (const one of [cache, other]) assert.deepEqual(await values(one), [undefined, 1]);
  });
}

test('a failed tag invalidation is retried, and values that may have the tag bypass the cache in the meantime', async () => {
  const world = new TaggedWorld();
  const database = new Database(world, 10);
  const cache = world.cache({ prefix: PREFIX });
  await world.store('a', '0', 'team:1');
  world.failure = noAnswer;
  const waiting = watch(cache.deleteByTag('team:1'));
  await world.pass(1_000);
  world.failure = undefined;
  assert.equal(await read(world, cache.getOrLoad('a', database.load), 11), 1, 'the stale value is bypassed');
  await world.pass(1_000);
  assert.deepEqual([waiting.done, waiting.error], [true, undefined]);
  assert.equal(await read(world, cache.get('a')), undefined);

  world.failure = noAnswer;
  const late = watch(cache.expireByTag('team:1'));
  await world.pass(5_001);
  assert.ok(late.error instanceof InvalidationPending && late.error.key === 'team:1');
  assert.equal(await read(world, cache.deleteByTag('team:1', { allowPending: true })), undefined);
  assert.equal(cache.stats().pendingInvalidations, 1);
  world.failure = undefined;
  await world.pass(2_000);
  assert.equal(cache.stats().pendingInvalidations, 0);
});

test('deleteByTag rejects immediately if the server does not support tags or the tag is not a string', async () => {
  const world = new TaggedWorld();
  const cache = world.cache({ prefix: PREFIX });
  world.failure = new ClientError('UNSUPPORTED_SERVER', 'redis 7.0 has no tags');
  const refused = watch(cache.deleteByTag('team:1'));
  await settle();
  assert.equal(refused.error, world.failure);
  assert.equal(cache.stats().pendingInvalidations, 0);
  await assert.rejects(cache.deleteByTag(5 as never), {
    code: 'ARGUMENT',
    message: /^The tag must be a string, but is the number/,
  });
});
