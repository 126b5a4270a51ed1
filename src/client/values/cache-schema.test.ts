/** Tests the `schema` option of a part, with the real Zod, Valibot and ArkType. */
import assert from 'node:assert/strict';
import { type } from 'arktype';
import * as v from 'valibot';
import { test } from 'vitest';
import { z } from 'zod';
import type { Cache } from '../cache.js';
import { CacheWorld, read, settle } from '../cache-world.testkit.js';
import { ClientError, jsonSerializer, KeysFailed, type Schema } from '../index.js';
import type { CacheBehavior } from '../options/cache-options.js';

const oldUser = { name: 'Ada Lovelace' };
const newUser = { first: 'Ada' };
const OldUser = z.object({ name: z.string() });
const NewUser = z.object({ first: z.string() });
const loadNew = () => newUser;
const allKeys = { maxBytes: '1mb' } as const;

/** Creates a cache, and collects the messages of its `cacheError` events. */
function cacheIn(world: CacheWorld, behavior: CacheBehavior = {}): { cache: Cache; errors: string[] } {
  const cache = world.cache({ jitter: 0, earlyRefresh: false, ...behavior });
  const errors: string[] = [];
  cache.on('cacheError', ({ error }) => errors.push(error.message));
  return { cache, errors };
}

const libraries: Record<string, Schema<{ first: string }>> = {
  Zod: NewUser,
  Valibot: v.object({ first: v.string() }),
  ArkType: type({ first: 'string' }),
};
for (const [library, schema] of Object.entries(libraries)) {
  test(`a value that a schema of ${library} rejects is a miss, and is replaced`, async () => {
    const { cache, errors } = cacheIn(new CacheWorld());
    const users = cache.part('user:', { schema });
    await cache.set('user:7', oldUser);
    assert.equal(await users.get(7), undefined);
    assert.match(
      errors[0],
      /^The stored value of 'user:7' is treated as missing, because the schema rejects it\. Its first issue concerns the property first, /,
    );
    assert.deepEqual(await users.getOrLoad(7, loadNew), newUser);
    assert.deepEqual(await users.get(7), newUser);
  });
}

test('no read returns an outdated value, whether it is fresh, stale or in the near cache', async () => {
  const reads: Record<string, (users: Cache<{ first: string }>) => Promise<unknown>> = {
    get: (users) => users.get(7),
    getMany: async (users) => (await users.getMany([7]))[0],
    has: async (users) => (await users.has(7)) || undefined,
    peek: (users) => users.peek(7),
    getOrLoad: (users) => users.getOrLoad(7, (ctx) => ctx.stale),
    getOrLoadMany: async (users) =>
      (await users.getOrLoadMany([7], (_, ctx) => ({ 7: ctx.for(7).stale })))[0],
    getOrTicket: (users) => users.getOrTicket(7).then(({ value, ticket }) => value ?? ticket?.stale),
  };
  for (const near of [false, allKeys, { ...allKeys, copy: true }, 'hot'] as const) {
    for (const isStale of [false, true]) {
      for (const [method, readUser] of Object.entries(reads)) {
        const world = new CacheWorld();
        const { cache } = cacheIn(world, { near, staleWhileRevalidate: '1h', staleIfError: '1h' });
        await cache.set('user:7', oldUser);
        if (isStale) await cache.expire('user:7');
        for (let i = 0; i < 100; i++) assert.deepEqual(await cache.get('user:7'), oldUser);
        assert.equal(cache.stats().nearHits > 0, near !== false && !isStale);
        const found = await read(world, readUser(cache.part('user:', { schema: NewUser })));
        assert.equal(found, undefined, JSON.stringify({ method, near, isStale }));
      }
    }
  }
});

test('the message of an error does not quote the rejected value, but its cause does', async () => {
  const users = cacheIn(new CacheWorld()).cache.part('user:', { schema: v.object({ age: v.number() }) });
  const error = await users.set(7, { age: 'secret' as never }).catch((error) => error);
  assert.doesNotMatch(error.message, /secret/);
  assert.match(error.cause.issues[0].message, /secret/);
});

test('a near-cache hit does not run the schema again', async () => {
  const { cache } = cacheIn(new CacheWorld(), { near: allKeys });
  let checks = 0;
  const schema = NewUser.refine(() => ++checks > 0);
  await cache.part('user:', { schema }).getOrLoad(7, loadNew);
  await settle();
  for (let i = 0; i < 3; i++) assert.deepEqual(await cache.part('user:', { schema }).get(7), newUser);
  assert.deepEqual([checks, cache.stats().nearHits], [1, 3]);
});

test("a caller that shares another part's read receives only a value that its own schema accepts", async () => {
  for (const situation of ['hit', 'load', 'late', 'outage']) {
    const world = new CacheWorld();
    const { cache } = cacheIn(world);
    if (situation === 'hit') await cache.set('user:7', oldUser);
    if (situation === 'outage') world.failure = new ClientError('NOT_CONNECTED', 'down');
    const loadOld = () => world.after(10, () => oldUser);
    const first = cache.part('user:', { schema: OldUser }).getOrLoad(7, loadOld);
    if (situation === 'late') await world.pass(5);
    const calls = [
      first,
      cache.part('user:', { schema: NewUser }).getOrLoad(7, loadNew),
      cache.getOrLoad('user:7', loadOld),
    ];
    const [old, renewed] = (await read(world, Promise.all(calls))) as unknown[];
    assert.deepEqual([old, renewed], [oldUser, newUser], situation);
  }
});

test('many processes replace an outdated value with one load', async () => {
  const world = new CacheWorld();
  world.answerMs = 1;
  await read(world, world.cache().set('user:7', oldUser));
  let loads = 0;
  const load = () => world.after(20, () => ({ first: `Ada ${++loads}` }));
  const processes = Array.from({ length: 10 }, () => cacheIn(world).cache.part('user:', { schema: NewUser }));
  await read(world, Promise.all(processes.map((users) => users.getOrLoad(7, load))));
  assert.equal(loads, 1);
});

test('the outdated keys of a batch are loaded together', async () => {
  const world = new CacheWorld();
  const { cache } = cacheIn(world);
  await cache.setMany({ 'user:1': oldUser, 'user:2': newUser, 'user:3': oldUser });
  world.answerMs = 1;
  const batches: number[][] = [];
  const found = cache.part('user:', { schema: NewUser }).getOrLoadMany([1, 2, 3, 4], (ids) => {
    batches.push(ids.toSorted());
    return new Map(ids.map((id) => [id, newUser]));
  });
  assert.deepEqual(await read(world, found), [newUser, newUser, newUser, newUser]);
  assert.deepEqual(batches, [[1, 3, 4]]);
});

test("two versions that reject each other's values load about ten times a second each", async () => {
  const world = new CacheWorld();
  world.answerMs = 0.25;
  let loads = 0;
  const calls: Promise<void>[] = [];
  const versions = [
    { users: cacheIn(world).cache.part<unknown>('user:', { schema: OldUser }), user: oldUser },
    { users: cacheIn(world).cache.part<unknown>('user:', { schema: NewUser }), user: newUser },
  ];
  for (let ms = 0; ms < 1_000; ms += 2) {
    for (const { users, user } of versions) {
      const load = () => world.after(1, () => ++loads && user);
      calls.push(users.getOrLoad(7, load).then((found) => assert.deepEqual(found, user)));
    }
    await world.pass(2);
  }
  await read(world, Promise.all(calls));
  assert.ok(loads <= 30, `1,000 reads caused ${loads} loads`);
});

test('a loader whose result fails the schema counts as failed, and runs once per errorTtl', async () => {
  const world = new CacheWorld();
  const { cache } = cacheIn(world, { staleIfError: '1h', errorTtl: '1s' });
  const users = cache.part('user:', { schema: NewUser });
  const loadOld = () => oldUser as never;
  const message =
    /The new value of 'user:7' is not stored, because the schema rejects it\. Its first issue concerns the property first, /;
  await assert.rejects(users.getOrLoad(7, loadOld), { code: 'VALUE', message });
  for (let i = 0; i < 5; i++)
    await assert.rejects(users.getOrLoad(7, loadOld), { code: 'LOAD_FAILED', message });
  assert.equal(cache.stats().loads, 1);
  await users.set(7, newUser);
  await users.expire(7);
  assert.deepEqual(await users.getOrLoad(7, loadOld), newUser, 'staleIfError applies');
  const batch = await users
    .getOrLoadMany([1, 2], () => ({ 1: newUser, 2: loadOld() }))
    .catch((error) => error);
  assert.ok(batch instanceof KeysFailed);
  assert.deepEqual([batch.values, [...batch.errors.keys()]], [[newUser, undefined], ['2']]);
});

test('no write stores a value that fails the schema', async () => {
  const { cache, errors } = cacheIn(new CacheWorld());
  const users = cache.part('user:', { schema: NewUser });
  await users.setMany({ 1: newUser, 2: newUser, 3: newUser });
  await assert.rejects(users.set(1, oldUser as never), { code: 'VALUE' });
  await assert.rejects(users.setMany({ 2: oldUser as never }), { code: 'KEYS_FAILED' });
  await users.writeThrough(3, () => oldUser as never);
  const { ticket } = await users.getOrTicket(4);
  await assert.rejects(async () => ticket?.set(oldUser as never), { code: 'VALUE' });
  assert.deepEqual(await cache.part('user:').getMany([1, 2, 3, 4]), new Array(4).fill(undefined));
  assert.equal(errors.length, 4);
});

test('an outdated value gives getOrTicket a ticket that replaces it', async () => {
  const world = new CacheWorld();
  const { cache } = cacheIn(world);
  const users = cache.part('user:', { schema: NewUser });
  await cache.set('user:7', oldUser);
  const { ticket } = await users.getOrTicket(7);
  await world.pass(10_000);
  assert.equal(await ticket?.set(newUser), true);
  assert.deepEqual(await users.getOrTicket(7), { value: newUser, ticket: undefined });
});

test('the schema sees a value as the serializer returns it', async () => {
  const schema = z.object({ at: z.date() });
  const event = { at: new Date(0) };
  const world = new CacheWorld();
  await assert.rejects(
    cacheIn(world, { serializer: jsonSerializer }).cache.part('event:', { schema }).set(1, event),
    {
      message: /The JSON serializer has changed the value\. Describe the changed value/i,
    },
  );
  const events = cacheIn(world).cache.part('event:', { schema });
  assert.deepEqual(await events.getOrLoad(1, () => event), event);
});

test('a schema never transforms a value, and "not found" satisfies it', async () => {
  const schema = z.object({
    cents: z.number().transform((cents) => cents / 100),
    unit: z.string().default('EUR'),
  });
  const prices = cacheIn(new CacheWorld()).cache.part('price:', { schema });
  const price = { cents: 250, note: 'unknown to the schema' };
  assert.deepEqual([await prices.getOrLoad(1, () => price), await prices.get(1)], [price, price]);
  await prices.getOrLoad(2, (ctx) => ctx.notFound());
  assert.equal(await prices.getOrLoad(2, () => price), undefined);
});

test('an asynchronous schema is refused when it is first used, and one that throws rejects the value', async () => {
  const { cache } = cacheIn(new CacheWorld());
  for (const schema of [
    z.number().refine(async () => true),
    v.pipeAsync(
      v.number(),
      v.checkAsync(async () => true),
    ),
  ]) {
    const message = /It returned a promise\. A schema must be synchronous/;
    await assert.rejects(cache.part('n:', { schema }).set(1, 1), { code: 'VALUE', message });
  }
  const isJson = (text: string): boolean => JSON.parse(text) !== undefined;
  for (const [id, schema] of [z.string().refine(isJson), v.pipe(v.string(), v.check(isJson))].entries()) {
    await cache.set(`text:${id}`, 'outdated');
    assert.equal(await cache.part('text:', { schema }).getOrLoad(id, () => '{}'), '{}');
  }
});

test('a part inherits the schema of its parent, and explain says why a value is rejected', async () => {
  const { cache } = cacheIn(new CacheWorld());
  await cache.set('user:eu:7', oldUser);
  const users = cache.part('user:', { schema: NewUser });
  assert.match(String((await users.part('eu:').explain(7)).atNode), /the schema rejects it/);
  assert.deepEqual(await users.part('eu:', { schema: OldUser }).get(7), oldUser);
  assert.throws(() => cache.part('user:', { schema: NewUser.shape as never }), {
    code: 'OPTIONS',
    message: /schema must be a Standard Schema, such as one from Zod, Valibot or ArkType/,
  });
});
