import assert from 'node:assert/strict';
import fc from 'fast-check';
import { expectTypeOf, type TestContext, test } from 'vitest';
import { z } from 'zod';
import { type CacheOptions, createCache, KeysFailed, type LoadContext, LoadShed } from '../index.js';
import { keyOfId } from './ids.js';

interface User {
  id: bigint;
  team: number;
  name: string;
}

function setUp(t: TestContext, options: CacheOptions = {}) {
  const cache = createCache({ memory: { maxBytes: '4mb' }, ...options });
  t.onTestFinished(() => cache.close());
  const rows = new Map([7n, 8n, 9n].map((id) => [id, { id, team: Number(id % 2n), name: `user ${id}` }]));
  const queries: unknown[] = [];
  const load = async (id: bigint): Promise<User | undefined> => {
    queries.push(id);
    return rows.get(id);
  };
  const loadMany = async (ids: readonly bigint[]): Promise<Map<bigint, User>> => {
    queries.push(ids);
    return new Map([...rows].filter(([id]) => ids.includes(id)));
  };
  return { cache, rows, queries, load, loadMany };
}

const tags = (user: User) => [`team:${user.team}`];

for (const kind of ['load', 'loadMany'] as const) {
  const define = ({ cache, load, loadMany }: ReturnType<typeof setUp>) =>
    kind === 'load' ? cache.define('user:', { load, tags }) : cache.define('user:', { loadMany, tags });

  test(`with ${kind}, all methods agree on the keys and the tags`, async (t) => {
    const setup = setUp(t);
    const { cache, rows, queries } = setup;
    const users = define(setup);
    assert.deepEqual(await users.get(7n), rows.get(7n));
    assert.deepEqual(await users.getMany([8n, 7n, 1n]), [rows.get(8n), rows.get(7n), undefined]);
    assert.deepEqual(queries, kind === 'load' ? [7n, 8n, 1n] : [[7n], [8n, 1n]]);
    await users.writeThrough(9n, () => rows.get(9n));
    const stored = async () => {
      await cache.settled();
      return (await cache.getMany<User>([7n, 8n, 9n].map((id) => users.keyOf(id)))).map((user) => user?.id);
    };
    assert.deepEqual(await stored(), [7n, 8n, 9n]);
    await cache.deleteByTag('team:1');
    assert.deepEqual(await stored(), [undefined, 8n, undefined]);
    await cache.deleteByTag('team:0');
    for (const remove of [
      () => users.delete(8n),
      () => users.deleteMany([8n, 9n]),
      () => users.expire(8n),
      () => users.clear(),
      () => cache.transaction(() => users.delete(8n)),
    ]) {
      await users.get(8n);
      assert.deepEqual(await stored(), [undefined, 8n, undefined]);
      await remove();
      assert.deepEqual(await stored(), [undefined, undefined, undefined]);
    }
  });

  test(`with ${kind}, an invalid ID rejects, and fails no other ID`, async (t) => {
    const users = define(setUp(t));
    await assert.rejects(users.get(undefined as never), { code: 'ARGUMENT', message: /is undefined/ });
    await assert.rejects(users.delete([1, Number.NaN] as never), { code: 'ARGUMENT', message: /is NaN/ });
    await assert.rejects(users.getMany(7n as never), { code: 'ARGUMENT', message: /must be an array/ });
    const error = await users.getMany([7n, null as never]).catch((error) => error);
    assert.ok(error instanceof KeysFailed);
    assert.deepEqual([error.errors.size, (error.values[0] as User).id], [1, 7n]);
  });
}

test('different IDs never share a key', () => {
  const text = fc.string({ unit: fc.constantFrom('a', '1', '"', '[', ']', ',', '\\', ':'), maxLength: 7 });
  const id = fc.oneof(text, fc.array(text, { maxLength: 2 }));
  const idOf = (key: string): unknown => (/^["[]/.test(key) ? JSON.parse(key) : key);
  fc.assert(fc.property(id, (one) => assert.deepEqual(idOf(keyOfId(one, ':')), one)));
  assert.deepEqual(
    [7, 7n, '7', [7, 7n, '7']].map((one) => keyOfId(one, ':')),
    ['7', '7', '7', '["7","7","7"]'],
  );
});

test('no ID leads to the key of a definition with a longer prefix', async (t) => {
  const { cache } = setUp(t);
  for (const separator of [':', '/', '-']) {
    const users = cache.define(`user${separator}`, { load: (_id: string) => 'a user' });
    const tokens = cache.define(`user${separator}token${separator}`, { load: (_id: number) => 'a secret' });
    assert.deepEqual([await tokens.get(7), await users.get(`token${separator}7`)], ['a secret', 'a user']);
    assert.equal(users.keyOf('-7'), users.keyOf(-7 as never));
  }
});

test('a missing row gets the tags of its ID, and is not stored if they are unknown', async (t) => {
  const { cache } = setUp(t);
  let row: { team: number } | undefined;
  const load = (_id: number, context: LoadContext) => row ?? context.notFound({ ttl: '1m' });
  const definitions = [
    cache.define('a:', { load, tags: (_row, id) => [`tenant:${id}`] }),
    cache.define('b:', { load, tags: ({ team }, id) => [`tenant:${id}`, `team:${team}`] }),
    cache.define('c:', { load, tags: ({ team }) => [`team:${team}`] }),
  ];
  const readAll = () => Promise.all(definitions.map((definition) => definition.get(1)));
  await readAll();
  row = { team: 2 };
  assert.deepEqual(await readAll(), [undefined, row, undefined]);
  await cache.deleteByTag('tenant:1');
  assert.deepEqual(await readAll(), [row, row, undefined]);
});

test('if the function tags throws, only that value is not stored, and no call fails', async (t) => {
  const { cache, rows, loadMany } = setUp(t);
  const errors: string[] = [];
  cache.on('cacheError', ({ error }) => errors.push(error.message));
  const users = cache.define('user:', {
    loadMany,
    tags: ({ id }) => (id === 7n ? assert.fail('no team') : []),
  });
  assert.deepEqual(await users.getMany([7n, 8n]), [rows.get(7n), rows.get(8n)]);
  assert.equal(await users.writeThrough(7n, () => rows.get(7n)), rows.get(7n));
  assert.deepEqual(await cache.getMany(['user:7', 'user:8']), [undefined, rows.get(8n)]);
  assert.match(errors.join(), /tags has thrown .*no team/);
});

test('a loader receives a tuple as it was when the read began, and a batch can name it', async (t) => {
  const { cache } = setUp(t);
  const pairs = cache.define('pair:', {
    loadMany(ids: [number, string][], context) {
      context.for(ids[0]).tags = ['first'];
      return new Map(ids.map((id) => [id, id.join()]));
    },
  });
  const id: [number, string] = [1, 'a'];
  const reads = [pairs.getMany([id, [2, 'b']]), pairs.get(id)];
  id[0] = 5;
  assert.deepEqual(await Promise.all(reads), [['1,a', '2,b'], '1,a']);
  await cache.deleteByTag('first');
  assert.deepEqual(await cache.getMany(['pair:["1","a"]', 'pair:["2","b"]']), [undefined, '2,b']);
});

test('a definition has the options of a part, and names the mistakes in its own', async (t) => {
  const { cache } = setUp(t);
  const load = (id: number) => id;
  const wrong = (options: unknown, message: RegExp) =>
    assert.throws(() => cache.define('n:', options as never), { code: 'OPTIONS', message });
  wrong(undefined, /needs the option load or loadMany/);
  wrong({ load: 5 }, /load must be a function, but is 5/);
  wrong({ load, tll: '1m' }, /Did you mean ttl\?/);
  const rows = cache.define('n:', { loadMany: () => [1] as never });
  await assert.rejects(rows.get(1), /loadMany returned an array\. Return a Map/);
  await assert.rejects(cache.define('n:', { load, schema: z.string() }).get(1), { code: 'VALUE' });
  await cache.define('n:', { load, version: 1, name: 'numbers' }).get(1);
  assert.equal(await cache.define('n:', { load: (id: number) => -id, version: 2 }).get(1), -1);
  assert.equal(cache.stats().parts['numbers'].load, 1);
});

test('the types of a definition are inferred from its loader', (t) => {
  const { cache, load, loadMany } = setUp(t);
  const one = cache.define('a:', {
    load: (id: string, context) => ({ id, key: context.key }),
    tags: (value, id) => [value.key, id],
    ttl: process.env['NO_SUCH_VARIABLE'] ?? '5m',
  });
  expectTypeOf(one.get).parameter(0).toEqualTypeOf<string>();
  expectTypeOf(one.get).returns.resolves.toEqualTypeOf<{ id: string; key: string }>();
  for (const users of [
    cache.define('b:', { load, tags: (user) => [user.name] }),
    cache.define('c:', { loadMany, tags: (user) => [user.name] }),
  ]) {
    expectTypeOf(users.get).parameter(0).toEqualTypeOf<bigint>();
    expectTypeOf(users.get).returns.resolves.toEqualTypeOf<User | undefined>();
  }
  // A single read may share the result of a batch, which may leave it out.
  const both = cache.define('d:', { load: (id: bigint) => ({ id, team: 1, name: '' }), loadMany });
  expectTypeOf(both.get).returns.resolves.toEqualTypeOf<User | undefined>();
  assert.equal(one.keyOf('x'), 'a:x');
});

test('without loadMany, each ID counts against the limit, and a batch that is shed says so', async (t) => {
  const { cache, load, loadMany } = setUp(t, { groups: { default: { cap: 1, maxQueued: 0 } } });
  const isShed = (values: unknown[]) => (error: unknown) => {
    assert.ok(error instanceof KeysFailed);
    assert.deepEqual([error.code, error.values], ['LOAD_SHED', values]);
    assert.equal(error instanceof LoadShed && Object(error).group, 'default');
    return true;
  };
  let finish = (): void => {};
  const slow = cache.define('slow:', {
    load: (id: number) => new Promise((done) => (finish = () => done(id))),
  });
  const both = slow.getMany([1, 2]);
  while (cache.stats().loads === 0) await new Promise(setImmediate);
  await assert.rejects(cache.define('a:', { loadMany }).getMany([7n, 8n]), isShed([undefined, undefined]));
  await assert.rejects(cache.define('b:', { load }).get(7n), LoadShed);
  finish();
  await assert.rejects(both, isShed([1, undefined]));
});

test('a wrapped function deletes its result by the same arguments', async (t) => {
  const { cache, load, queries } = setUp(t);
  const find = cache.part('user:').wrap(load, { key: (id) => id });
  for (const id of [7n, 8n, 7n]) await find(id);
  assert.equal(await find.delete(7n), true);
  for (const id of [7n, 8n]) await find(id);
  assert.deepEqual(queries, [7n, 8n, 7n]);
});

test('a wrapped function stores no result for arguments that have changed before it ran', async (t) => {
  const { cache } = setUp(t);
  const find = cache.wrap((query: { page: number }) => query.page, { key: ({ page }) => `page:${page}` });
  const query = { page: 1 };
  const first = find(query);
  query.page = 2;
  await first;
  assert.equal(await find({ page: 1 }), 1);
});

test('a bigint is the same key as its digits, and reaches a batch loader as a bigint', async (t) => {
  const { cache, loadMany, queries } = setUp(t);
  const users = cache.part<User>('user:');
  await users.getOrLoadMany([7n], loadMany);
  assert.deepEqual([queries, (await users.get('7'))?.id, await users.delete(7)], [[[7n]], 7n, true]);
});
