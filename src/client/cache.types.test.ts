/** Tests the types that TypeScript infers for the methods of a cache. The test is that this file compiles. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { CacheWorld, read } from './cache-world.testkit.js';
import type { Explanation, Peeked } from './index.js';

interface Article {
  readonly title: string;
}

type Same<A, B> = (<T>() => T extends A ? 1 : 2) extends <T>() => T extends B ? 1 : 2 ? true : false;

function isType<Check extends true>(check?: Check): void {
  assert.equal(check, undefined);
}

const article: Article = { title: 'Nuthatches' };
const find = async (title: string): Promise<Article | undefined> => ({ title });

test('the value type is inferred from the loader, even if the loader uses its context', async () => {
  const world = new CacheWorld();
  const cache = world.cache();
  const plain = cache.getOrLoad('k', () => find('k'));
  const known = cache.getOrLoad('k', async (ctx) => (await find(ctx.key)) ?? ctx.notFound());
  const given = cache.getOrLoad<Article>('k', (ctx) => ctx.stale ?? find(ctx.key));
  isType<Same<typeof plain, Promise<Article | undefined>>>();
  isType<Same<typeof known, Promise<Article | undefined>>>();
  isType<Same<typeof given, Promise<Article | undefined>>>();
  // @ts-expect-error: the stale value has no known type unless a type argument is passed
  const unknown = cache.getOrLoad('k', (ctx) => ctx.stale?.title);
  await read(world, Promise.all([plain, known, given, unknown]));
});

test('the result type excludes undefined if the loader never returns it', async () => {
  const world = new CacheWorld();
  const cache = world.cache();
  const plain = cache.getOrLoad('plain', () => article);
  const later = cache.getOrLoad('later', async (ctx) => ({ title: ctx.key }), { ttl: '1m' });
  const given = cache.getOrLoad<Article>('given', async () => article);
  const number = cache.wrap((n: number) => n * n, { key: (n) => `square:${n}` })(7);
  const maybe = cache.wrap(find, { key: (title) => title })('k');
  isType<Same<typeof plain, Promise<Article>>>();
  isType<Same<typeof later, Promise<{ title: string }>>>();
  isType<Same<typeof given, Promise<Article>>>();
  isType<Same<typeof number, Promise<number>>>();
  isType<Same<typeof maybe, Promise<Article | undefined>>>();
  await read(world, Promise.all([plain, later, given, number, maybe]));
});

test('the value type of getOrLoadMany is inferred from its loader', async () => {
  const world = new CacheWorld();
  const cache = world.cache();
  const byMap = cache.getOrLoadMany(['a'], async (keys) => new Map(keys.map((key) => [key, article])));
  const byObject = cache.getOrLoadMany(['b'], () => ({ b: article }));
  const failing = cache.getOrLoadMany(['c'], (): Record<string, Article | Error> => ({ c: article }));
  const known = cache.getOrLoadMany(['d'], (keys, ctx) =>
    keys.length > 1 ? new Map([['d', article]]) : ctx.notFound(),
  );
  isType<Same<typeof byMap, Promise<(Article | undefined)[]>>>();
  isType<Same<typeof byObject, Promise<(Article | undefined)[]>>>();
  isType<Same<typeof failing, Promise<(Article | undefined)[]>>>();
  isType<Same<typeof known, Promise<(Article | undefined)[]>>>();
  // @ts-expect-error: an array does not say which key each row belongs to
  const list = cache.getOrLoadMany<Article>(['e'], () => [article]).catch(() => {});
  await read(world, Promise.all([byMap, byObject, failing, known, list]));
});

test('the result types of `peek` and `explain` are exported', async () => {
  const cache = new CacheWorld().cache();
  const [peeked, explanation] = [cache.peek<Article>('k'), cache.explain('k')];
  isType<Same<typeof peeked, Promise<Peeked<Article> | undefined>>>();
  isType<Same<typeof explanation, Promise<Explanation>>>();
  await Promise.all([peeked, explanation]);
});

test('delete and expire can be passed to Array.prototype.map', async () => {
  const world = new CacheWorld();
  const cache = world.cache();
  await read(world, Promise.all(['a', 'b'].map(cache.delete, cache)));
  await read(world, Promise.all(['a', 'b'].map(cache.expire, cache)));
});
