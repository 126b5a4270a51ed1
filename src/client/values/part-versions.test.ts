import assert from 'node:assert/strict';
import { deserialize, serialize } from 'node:v8';
import { test } from 'vitest';
import { jsonSerializer, type Serializer } from '../../engines/index.js';
import type { Cache } from '../cache.js';
import { CacheWorld, read } from '../cache-world.testkit.js';

const binary: Serializer = {
  name: 'v8',
  reads: 'bytes',
  encode: serialize,
  decode: (data) => deserialize(data as Uint8Array),
};
const setups = [
  {},
  { serializer: jsonSerializer },
  { serializer: binary },
  { near: { maxBytes: '1mb' } },
] as const;
const VERSIONS = [undefined, 1, 2, 'v1'];

const reads: Record<string, (part: Cache, value: string) => Promise<unknown>> = {
  getOrLoad: (part, value) => part.getOrLoad('1', () => ({ value })),
  getOrLoadMany: async (part, value) => (await part.getOrLoadMany(['1'], () => ({ 1: { value } })))[0],
  'get and set': async (part, value) =>
    (await part.get('1')) ?? part.set('1', { value }).then(() => ({ value })),
  writeThrough: (part, value) => part.writeThrough('1', () => ({ value })),
  getOrTicket: async (part, value) => {
    const found = await part.getOrTicket('1');
    await found.ticket?.set({ value });
    return found.value ?? { value };
  },
};

test('no version reads the value of another, in the same process or elsewhere', async () => {
  for (const setup of setups)
    for (const [name, readWith] of Object.entries(reads))
      for (const isOneProcess of [true, false]) {
        const world = new CacheWorld();
        const errors: unknown[] = [];
        const open = () => {
          const cache = world.cache(setup);
          cache.on('cacheError', ({ error }) => errors.push(error));
          return cache;
        };
        const shared = open();
        const parts = VERSIONS.map((version) => (isOneProcess ? shared : open()).part('user:', { version }));
        for (const at of [0, 1, 2, 3, 1, 0]) {
          const value = `of ${VERSIONS[at]}`;
          assert.deepEqual(await read(world, readWith(parts[at], value)), { value }, name);
          for (const _ of [1, 2]) assert.deepEqual(await read(world, parts[at].get('1')), { value }, name);
        }
        assert.deepEqual(errors, []);
      }
});

test('callers of different versions that miss a key together get their own values', async () => {
  const world = new CacheWorld();
  const cache = world.cache();
  const loads = VERSIONS.map((version) =>
    cache.part('user:', { version }).getOrLoad('1', () => world.after(10, () => `${version}`)),
  );
  assert.deepEqual(await read(world, Promise.all(loads), 5_000), VERSIONS.map(String));
});

test('a delete by any version removes the value of every other one', async () => {
  for (const stores of VERSIONS)
    for (const deletes of VERSIONS) {
      const world = new CacheWorld();
      const part = (version: string | number | undefined) => world.cache().part('user:', { version });
      await read(
        world,
        part(stores).getOrLoad('1', () => 'old'),
      );
      await read(world, part(deletes).delete('1'));
      assert.equal(
        await read(
          world,
          part(stores).getOrLoad('1', () => 'new'),
        ),
        'new',
      );
    }
});

test('versions that take turns load a key once each, until it is invalidated or the first value expires', async () => {
  for (const setup of setups)
    for (const change of ['delete', 'deleteByTag', 'expire', 'the ttl'] as const) {
      const world = new CacheWorld();
      const loads: unknown[] = [];
      const parts = [undefined, 1, 2].map((version) =>
        world.cache({ ...setup, jitter: 0, earlyRefresh: false }).part('user:', { version }),
      );
      const readAll = async (): Promise<void> => {
        for (const at of [0, 1, 2, 0, 2, 1]) {
          const load = () => ({ text: `größe ${loads.push(at) && at}` });
          const loaded = parts[at].getOrLoad('1', load, { tags: [`tag${at}`], ttl: at === 0 ? '1m' : '1h' });
          assert.deepEqual(await read(world, loaded), { text: `größe ${at}` });
        }
      };
      await readAll();
      assert.deepEqual(loads, [0, 1, 2]);
      if (change === 'the ttl') await world.pass(55_000);
      else await read(world, parts[2][change](change === 'deleteByTag' ? 'tag0' : '1'));
      await readAll();
      assert.deepEqual(loads, [0, 1, 2, 0, 1, 2], change);
    }
});

test('a version that adds its value brings back no other one that is deleted during its load', async () => {
  for (const change of ['delete', 'deleteByTag'] as const) {
    const world = new CacheWorld();
    const [before, after] = [1, 2].map((version) => world.cache().part('user:', { version }));
    await read(
      world,
      before.getOrLoad('1', () => 'old', { tags: ['1'] }),
    );
    await read(
      world,
      after.getOrLoad('1', () => before[change]('1').then(() => 'new')),
    );
    assert.equal(await read(world, before.get('1')), undefined, change);
  }
});

test('the processes of a new version share a slow load, while the previous version keeps its hits', async () => {
  const world = new CacheWorld();
  const before = world.cache().part('user:');
  await read(world, before.set('1', 'old'));
  let loads = 0;
  const load = () => world.after(4_000, () => ++loads);
  const loaded = Promise.all(
    [1, 2, 3].map(() => world.cache().part('user:', { version: 2 }).getOrLoad('1', load)),
  );
  await world.pass(2_000);
  assert.equal(await read(world, before.get('1'), 0), 'old');
  assert.deepEqual(await read(world, loaded, 3_000), [1, 1, 1]);
});

test('a stale value of another version is no fallback', async () => {
  const world = new CacheWorld();
  const cache = world.cache({ staleWhileRevalidate: '1h', staleIfError: '1h' });
  await read(
    world,
    cache.part('user:', { version: 1 }).getOrLoad('1', () => 'old', { ttl: '1s' }),
    2_000,
  );
  const failing = cache.part('user:', { version: 2 }).getOrLoad('1', () => Promise.reject(new Error('down')));
  await assert.rejects(read(world, failing), /down/);
});

test('a part inherits the version and the schema of its parent separately', async () => {
  const world = new CacheWorld();
  const schema = { '~standard': { validate: (value: unknown) => (value === 1 ? {} : { issues: [{}] }) } };
  const cache = world.cache();
  const parts = [
    cache.part('a:', { version: 2 }).part('b:', { schema }),
    cache.part('a:', { schema }).part('b:', { version: '2' }),
  ];
  await read(world, parts[0].set('k', 1));
  for (const part of parts) assert.equal(await read(world, part.get('k')), 1);
  assert.equal(await read(world, cache.get('a:b:k')), undefined);
  for (const part of parts) await assert.rejects(read(world, part.set('k', 2)), { code: 'VALUE' });
});

test('a part with a version that is created for each read still uses the near cache', async () => {
  const world = new CacheWorld();
  const cache = world.cache({ near: { maxBytes: '1mb' } });
  for (const _ of [1, 2, 3])
    await read(
      world,
      cache.part('user:', { version: 2 }).getOrLoad('1', () => 1),
    );
  assert.equal(cache.stats().nearHits, 2);
});

test('an invalid version, and a counter with a version, are refused', async () => {
  const cache = new CacheWorld().cache();
  for (const version of ['', 'a b', 'x'.repeat(65), Number.NaN, null, {}])
    assert.throws(
      () => cache.part('user:', { version: version as string }),
      /version must be a number, or a string of 1 to 64/,
    );
  await assert.rejects(cache.part('likes:', { version: 1 }).increment('1'), /Use a part without one/);
});
