/** Tests the types that TypeScript infers for the methods of a cache. The test is that this file compiles. */
import assert from 'node:assert/strict';
import { type } from 'arktype';
import * as v from 'valibot';
import { test } from 'vitest';
import { z } from 'zod';
import { CacheWorld, read } from './cache-world.testkit.js';
import type { Cache, Explanation, Peeked, Restored, Ticket, ValueOrTicket } from './index.js';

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

test('getOrLoadMany of a part accepts any keys together with a type argument', async () => {
  const world = new CacheWorld();
  const part = world.cache().part('article:');
  const results = Promise.all([
    part.getOrLoadMany<Article>([1, 2], (ids) => {
      isType<Same<typeof ids, readonly number[]>>();
      return new Map(ids.map((id) => [id, article]));
    }),
    part.getOrLoadMany<Article>(['a'], (keys) => {
      isType<Same<typeof keys, readonly string[]>>();
      return {};
    }),
    part.getOrLoadMany<Article>([3, 'b'], (keys) => {
      isType<Same<typeof keys, readonly (string | number)[]>>();
      return {};
    }),
  ]);
  type Articles = (Article | undefined)[];
  isType<Same<typeof results, Promise<[Articles, Articles, Articles]>>>();
  await read(world, results);
  const double: Pick<Cache, 'getOrLoadMany'> = { getOrLoadMany: async (keys) => keys.map(() => undefined) };
  assert.deepEqual(await double.getOrLoadMany(['a'], () => ({})), [undefined]);
});

test('getOrTicket has a value if it has no ticket', async () => {
  const cache = new CacheWorld().cache();
  const load = async (): Promise<Article> => {
    const { value, ticket } = await cache.getOrTicket<Article>('k');
    if (!ticket) return value;
    isType<Same<typeof ticket, Ticket<Article>>>();
    await ticket.set(article);
    return article;
  };
  assert.deepEqual([await load(), await load()], [article, article]);
  interface Timed extends ValueOrTicket<Article> {
    readonly ms: number;
  }
  const timed: Timed = { ...(await cache.getOrTicket<Article>('k')), ms: 1 };
  assert.deepEqual(timed.value, article);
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

test('a typed part types its values, its loaders and their stale values', async () => {
  const world = new CacheWorld();
  const articles = world.cache().part<Article>('article:');
  const detailed = { title: 'Nuthatches', views: 7 };
  const results = [
    articles.get(1),
    articles.getMany([1, 'two']),
    articles.getOrLoad(2, (ctx) => {
      isType<Same<typeof ctx.stale, Article | undefined>>();
      return detailed;
    }),
    articles.getOrLoad(3, async (ctx) => (await find(ctx.key)) ?? ctx.notFound()),
    articles.getOrLoadMany([4, 5], (ids, ctx) => {
      isType<Same<typeof ids, readonly number[]>>();
      return new Map(ids.map((id) => [id, ctx.for(id).stale ?? article]));
    }),
    articles.getOrTicket(6).then(({ value }) => value),
    articles.peek(7),
    articles.wrap((_: number) => detailed, { key: (id) => id })(8),
    articles.wrap(find, { key: (title) => title })('k'),
    articles.part('draft:', { ttl: '10 minutes' }).get(9),
  ] as const;
  type Maybe = Article | undefined;
  type Expected = [
    Maybe,
    Maybe[],
    Article,
    Maybe,
    Maybe[],
    Maybe,
    Peeked<Article> | undefined,
    Article,
    Maybe,
    Maybe,
  ];
  const all = Promise.all(results);
  isType<Same<typeof all, Promise<Expected>>>();
  await read(world, all);
  await articles.writeThrough(1, async () => {});
  // @ts-expect-error: the value is not an article
  await articles.set(1, { name: 'Ada' });
  // @ts-expect-error: the value is not an article
  await articles.setMany(new Map([[1, 'Ada']]));
  // @ts-expect-error: the loader does not return an article
  await articles.getOrLoad(1, () => 'Ada');
  // @ts-expect-error: the loader does not return articles
  await articles.getOrLoadMany([1], () => ({ 1: 'Ada' }));
  // @ts-expect-error: the function does not return an article
  await articles.writeThrough(1, () => 'Ada');
});

test('a typed part is a Cache, and can be used in generic code', async () => {
  const cache = new CacheWorld().cache();
  const untyped: Cache = cache.part<Article>('article:');
  const named = untyped.part('draft:').get<Article>('k');
  isType<Same<typeof named, Promise<Article | undefined>>>();
  const load = <T>(part: Cache<T>, value: T): Promise<T> => part.getOrLoad('1', () => value);
  assert.deepEqual(await load(cache.part<Article>('article:'), article), article);
  await cache.getOrLoadMany(['a', 'b'], (keys) => {
    isType<Same<typeof keys, readonly string[]>>();
    return {};
  });
  await Promise.all(['a', 'b'].map(cache.get, cache));
});

test('the type of a part is what its schema accepts, before any transformation', () => {
  const cache = new CacheWorld().cache();
  const zod = cache.part('a:', { schema: z.object({ title: z.string().transform(Number) }) });
  const valibot = cache.part('a:', { schema: v.object({ title: v.string() }) });
  const arkType = cache.part('a:', { schema: type({ title: 'string' }) });
  type Expected = Cache<{ title: string }>;
  isType<Same<typeof zod, Expected>>();
  isType<Same<typeof valibot, Expected>>();
  isType<Same<typeof arkType, Expected>>();
  // @ts-expect-error: the schema does not describe an article
  cache.part<Article>('a:', { schema: z.number() });
});

test('a test double of a cache receives its keys as strings, and a part can stand in for a cache', async () => {
  const double: Pick<Cache, 'delete'> = { delete: async (key) => key.startsWith('a') };
  assert.equal(await double.delete('a'), true);
  const cache = new CacheWorld().cache();
  const part: Cache = cache.part('user:');
  assert.equal(await part.delete('7'), false);
});

class Decimal {
  toJSON(): string {
    return '1.50';
  }
}

class Author {
  private readonly hash = '';
  readonly posts: { author: Author; tags: Set<string> }[] = [];
  readonly born = new Date();
  readonly photo = Buffer.from(this.hash);
}

type Json = string | number | null | Json[] | { [name: string]: Json };

test('the type of a read shows what toJSON has converted, and nothing else changes', async () => {
  const cache = new CacheWorld().cache();
  const sale = () => ({ at: new Date(), prices: [new Decimal()], byId: new Map([[1n, new Decimal()]]) });
  type Sale = { at: Date; prices: string[]; byId: Map<bigint, string> };
  const sales = cache.part<ReturnType<typeof sale>>('sale:');
  const reads = [
    await cache.getOrLoad('a', sale),
    await cache.wrap(sale, { key: () => 'a' })(),
    ...(await cache.getOrLoadMany(['a'], () => ({ a: sale() }))),
    await sales.getOrLoad(1, (ctx) => {
      isType<Same<typeof ctx.stale, Sale | undefined>>();
      return sale();
    }),
    await sales.get(1),
    ...(await sales.getMany([1])),
    (await sales.peek(1))?.value,
    (await sales.getOrTicket(1)).value,
  ];
  isType<Same<(typeof reads)[number], Sale | undefined>>();
  for (const value of reads) assert.deepEqual(value?.prices, ['1.50']);

  isType<Same<Restored<Author | null>, Author | null>>();
  isType<Same<Restored<Json>, Json>>();
  isType<Same<Restored<unknown>, unknown>>();
  isType<Same<Restored<ReturnType<typeof JSON.parse>>, ReturnType<typeof JSON.parse>>>();
  isType<Same<Restored<[Decimal | null, Author, Json]>, [string | null, Author, Json]>>();
  isType<Same<Restored<{ a?: Decimal; b: unknown }>, { a?: string; b: unknown }>>();
});

test('a generic function can return a read as its own type parameter, and a variable can give a read its type', async () => {
  const cache = new CacheWorld().cache();
  const cached = <T>(key: string, load: () => Promise<T>): Promise<T> => cache.getOrLoad(key, load);
  const titlesOf = async <T extends Article>(): Promise<string[]> =>
    (await cache.get<T[]>('k'))?.map(({ title }) => title) ?? [];
  const reader: { get<T>(key: string): Promise<T | undefined> } = cache;
  await cached('k', async () => [article]);
  const inferred: Article[] | undefined = await cache.get('k');
  assert.deepEqual(await reader.get('k'), inferred);
  assert.deepEqual(await titlesOf(), [article.title]);
});
