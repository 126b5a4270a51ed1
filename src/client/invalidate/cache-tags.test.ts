/** Tests how values get their tags, either from an option or from their loader. */
import assert from 'node:assert/strict';
import { test } from 'vitest';
import { Block } from '../../base/index.js';
import { CacheWorld, read } from '../cache-world.testkit.js';

/** Returns the tags of a stored value, under the names that the server uses. */
function tagsOf({ memory: { store } }: CacheWorld, key: string): string[] {
  const tags: string[] = [];
  const ref = store.find(0, Block.of(key), 0, key.length);
  assert.notEqual(ref, 0, `${key} is stored`);
  store.visitTags(ref, ({ bytes }, at, length) =>
    tags.push(Buffer.from(bytes.buffer, at, length).toString()),
  );
  return tags;
}

test('a value gets the tags from its options and the tags that its loader sets', async () => {
  const world = new CacheWorld();
  const cache = world.cache({ prefix: 'p:' });
  await read(
    world,
    cache.getOrLoad('a', () => 1, { tags: ['red'] }),
    0,
  );
  await read(
    world,
    cache.getOrLoad(
      'b',
      (ctx) => {
        ctx.tags = [...ctx.tags, 'blue'];
        return 2;
      },
      { tags: ['red'] },
    ),
    0,
  );
  await read(world, cache.set('c', 3, { tags: ['größe'] }), 0);
  await read(
    world,
    cache.writeThrough('d', () => 4, { tags: ['red'] }),
    0,
  );
  assert.deepEqual(
    ['a', 'b', 'c', 'd'].map((key) => tagsOf(world, `p:${key}`)),
    [['p:\0tag:red'], ['p:\0tag:red', 'p:\0tag:blue'], ['p:\0tag:größe'], ['p:\0tag:red']],
  );
});

test('invalid tags cause an error that names the value and the limits', async () => {
  const world = new CacheWorld();
  const cache = world.cache();
  const wrong: unknown[] = [
    'red',
    [''],
    [1],
    ['x'.repeat(257)],
    ['\ud800'],
    Array.from({ length: 501 }, (_, i) => `t${i}`),
  ];
  for (const tags of wrong) {
    const options = { tags: tags as string[] };
    await assert.rejects(
      cache.getOrLoad('k', () => 1, options),
      /tags must be an array of at most 500 strings, each 1 to 256 bytes long, but is/,
    );
  }
  const errors: string[] = [];
  cache.on('cacheError', ({ error }) => errors.push(error.message));
  const load = cache.getOrLoad('k', (ctx) => {
    ctx.tags = 'red' as never;
    return 1;
  });
  assert.equal(await read(world, load, 0), 1);
  assert.match(errors[0] ?? '', /ctx\.tags must be .* is "red"/);
  assert.equal(await read(world, cache.get('k'), 0), undefined, 'it was not stored');
});

test('the tags of the cache, the part, the call and the loader are combined', async () => {
  for (const tag of ['cache', 'part', 'call', 'batch', 'key']) {
    const cache = new CacheWorld().cache({ tags: ['cache'] });
    const part = cache.part('p:', { tags: ['part', 'cache'] });
    await part.getOrLoadMany(
      ['k'],
      (_keys, context) => {
        context.for('k').tags = ['key'];
        context.tags = ['batch'];
        assert.deepEqual(context.tags, ['cache', 'part', 'call', 'key', 'batch']);
        return { k: 1 };
      },
      { tags: ['call'] },
    );
    assert.equal(await part.get('k'), 1);
    await cache.deleteByTag(tag);
    assert.equal(await part.get('k'), undefined, tag);
  }
});

test('a value with more than 500 tags in total is returned but not cached, and cacheError is emitted', async () => {
  const some = (name: string): string[] => Array.from({ length: 251 }, (_, i) => name + i);
  const cache = new CacheWorld().cache({ tags: some('a') });
  const errors: string[] = [];
  cache.on('cacheError', ({ error }) => errors.push(error.message));
  assert.equal(await cache.getOrLoad('loaded', () => 1, { tags: some('b') }), 1);
  await cache.set('set', 'old', { tags: some('a') });
  assert.equal(await cache.get('set'), 'old', 'duplicates count once');
  await cache.set('set', 'new', { tags: some('b') });
  assert.deepEqual(await cache.getMany(['loaded', 'set']), [undefined, undefined]);
  assert.deepEqual(
    errors.map((message) => /add up to 502, but a value can have at most 500/.test(message)),
    [true, true],
  );
});

test('each of many tags deletes its value, as long as their names fit', async () => {
  const cache = new CacheWorld().cache({ prefix: 'shop:' });
  const errors: string[] = [];
  cache.on('cacheError', ({ error }) => errors.push(error.message));
  const tagsOf = (count: number, length: number) =>
    Array.from({ length: count }, (_, i) => `${i}`.padStart(length));
  // Each of these takes 64 bytes, so 263 of them fill the room exactly.
  for (const tags of [tagsOf(500, 3), tagsOf(263, 40)])
    for (const tag of [tags[0], tags[tags.length - 1]]) {
      await cache.set('list', 1, { tags });
      assert.equal(await cache.get('list'), 1);
      await cache.deleteByTag(tag);
      assert.equal(await cache.get('list'), undefined);
    }
  assert.equal(await cache.getOrLoad('list', () => 2, { tags: tagsOf(264, 40) }), 2);
  assert.equal(await cache.get('list'), undefined);
  assert.match(String(errors), /^[^,]+,.* add up to 264, but they take 16896 bytes .* room for 16832\./);
});
