/** The client of the Next.js benchmark. The handlers take turns in one process, so that noise affects them alike. */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { createRequire } from 'node:module';
import {
  type CacheHandlerOptions,
  type NextCacheHandler,
  openHandler,
} from '#src/adapters/next/create-cache-handler.js';
import { answerAsChild, sleep } from '../processes.js';

export interface Question {
  readonly port: number;
  /** The port of a Nuthatch node. */
  readonly nodePort: number;
  readonly rounds: number;
  /** The length of one turn. */
  readonly ms: number;
  /** The number of pages with the invalidated tag. */
  readonly entries: number;
}

/** All lists of contenders are in the order of `names`. Only the first two, with default options, invalidate a tag. */
export interface Answer {
  readonly names: readonly string[];
  /** The CPU time per hit in µs, for each contender and round. */
  readonly hits: readonly { readonly name: string; readonly turns: number[][] }[];
  readonly invalidations: readonly number[][];
}

interface Contender {
  /** Returns the `cacheHandler` for a new request. */
  pages(): InstanceType<NextCacheHandler>;
  readonly functions: Pick<NextCacheHandler, 'get' | 'set'>;
}

const PEER = '@trieb.work/nextjs-turbo-redis-cache';
/** The peer requires these keyspace notifications. */
const PEER_EVENTS = 'Exe';
const KEYS = 200;
const INVALIDATIONS = 3;
const WARM_UP_MS = 3_000;
const WRITERS = 8;
const cacheControl = { revalidate: 3_600, expire: 86_400 };
const text = (bytes: number): string => randomBytes(bytes / 2).toString('hex');
const softTagsOf = (i: number): string[] =>
  ['/layout', '/product/layout', '/product/[id]/page', `/product/${i}`].map((path) => `_N_T_${path}`);

async function storePage(
  { pages }: Contender,
  key: string,
  tags: string[],
  htmlBytes: number,
): Promise<void> {
  const rscData = Buffer.from(text(htmlBytes / 2));
  const page = {
    kind: 'APP_PAGE',
    html: text(htmlBytes),
    rscData,
    headers: { 'x-next-cache-tags': tags.join() },
  };
  const segments = { segmentData: new Map([['/_tree', rscData.subarray(0, 500)]]) };
  await pages().set(key, { ...page, ...segments }, { cacheControl });
}

/** How to store and read one entry of each kind. */
const kinds: Record<
  string,
  Record<'store' | 'read', (contender: Contender, i: number) => Promise<unknown>>
> = {
  'a page of 60 KB': {
    store: (contender, i) => storePage(contender, `/product/${i}`, [...softTagsOf(i), 'products'], 40_000),
    read: ({ pages }, i) => pages().get(`/product/${i}`, { kind: 'APP_PAGE' }),
  },
  'a fetch of 2 KB': {
    store({ pages }, i) {
      const value = {
        kind: 'FETCH',
        data: { headers: {}, body: text(2_000), status: 200, url: '' },
        revalidate: 3_600,
      };
      return pages().set(`fetch${i}`, value, { tags: ['products'] });
    },
    read: ({ pages }, i) =>
      pages().get(`fetch${i}`, { kind: 'FETCH', tags: ['products'], softTags: softTagsOf(i) }),
  },
  "'use cache', 2 KB": {
    store({ functions }, i) {
      const value = new Blob([text(2_000)]).stream() as ReadableStream<Uint8Array>;
      const entry = { value, tags: ['products'], timestamp: Date.now(), stale: 300, ...cacheControl };
      return functions.set(`call${i}`, Promise.resolve(entry));
    },
    read: async ({ functions }, i) =>
      (await functions.get(`call${i}`, softTagsOf(i)))?.value.getReader().read(),
  },
};

async function nuthatch(options: CacheHandlerOptions): Promise<Contender> {
  const handler = openHandler({ ...options, deadline: '10s' });
  // A handler stores nothing before its first read.
  await handler.get('first', []);
  return { pages: () => new handler(), functions: handler };
}

/** Loads its own copy of the peer, whose handler for `'use cache'` is a singleton. */
function peer(options: object): Contender {
  const require = createRequire(new URL('../../../test/nextjs/apps/package.json', import.meta.url));
  delete require.cache[require.resolve(PEER)];
  const { RedisStringsHandler, getRedisCacheComponentsHandler } = require(PEER);
  const handler = new RedisStringsHandler(options);
  return { pages: () => handler, functions: getRedisCacheComponentsHandler(options) };
}

async function cpuPerHit(read: (i: number) => Promise<unknown>, atOnce: number, ms: number): Promise<number> {
  const [endMs, before] = [performance.now() + ms, process.cpuUsage()];
  let hits = 0;
  const work = async (): Promise<void> => {
    while (performance.now() < endMs) {
      assert.ok(await read(hits++ % KEYS), 'an entry is missing');
      // Each request of a server begins in a new turn of the event loop.
      await new Promise(setImmediate);
    }
  };
  await Promise.all(Array.from({ length: atOnce }, work));
  const { user, system } = process.cpuUsage(before);
  return (user + system) / hits;
}

async function timeInvalidation(contender: Contender, entries: number): Promise<number> {
  let next = 0;
  const write = async (): Promise<void> => {
    while (next < entries) await storePage(contender, `/many/${next++}`, ['many'], 100);
  };
  await Promise.all(Array.from({ length: WRITERS }, write));
  const read = () => contender.pages().get('/many/0', { kind: 'APP_PAGE' });
  assert.ok(await read(), 'the page was not stored');
  const startMs = performance.now();
  await contender.pages().revalidateTag('many');
  const ms = performance.now() - startMs;
  assert.equal(await read(), null, 'the page was not invalidated');
  // The peer continues to work in the background.
  await sleep(3_000);
  return ms;
}

answerAsChild<Question, Answer>(import.meta.url, async ({ port, nodePort, rounds, ms, entries }) => {
  // The peer has no way to close its connections.
  process.once('disconnect', () => process.exit());
  const redisUrl = `redis://127.0.0.1:${port}`;
  execFileSync('redis-cli', ['-u', redisUrl, 'CONFIG', 'SET', 'notify-keyspace-events', PEER_EVENTS]);
  const contenders: Record<string, Contender> = {
    Nuthatch: await nuthatch({ url: redisUrl }),
    peer: peer({ redisUrl, database: 1, keyPrefix: 'default:' }),
    'Nuthatch on its own server': await nuthatch({ url: `redis://127.0.0.1:${nodePort}` }),
    'Nuthatch with near': await nuthatch({ url: `${redisUrl}/2`, near: { maxBytes: '64mb', ttl: '10s' } }),
    'peer without memory': peer({ redisUrl, database: 3, keyPrefix: 'off:', inMemoryCachingTime: 0 }),
  };
  const all = Object.values(contenders);
  await sleep(1_000);

  const hits = [];
  for (const [kind, { store, read }] of Object.entries(kinds)) {
    for (const contender of all) for (let i = 0; i < KEYS; i++) await store(contender, i);
    // The default near cache adapts to the traffic after about two seconds.
    for (const contender of all) await cpuPerHit((i) => read(contender, i), 16, WARM_UP_MS);
    for (const atOnce of [1, 16]) {
      const turns: number[][] = all.map(() => []);
      // The first rounds warm up the code.
      for (let round = -3; round < rounds; round++) {
        for (const [index, contender] of all.entries()) {
          const us = await cpuPerHit((i) => read(contender, i), atOnce, ms);
          if (round >= 0) turns[index].push(us);
        }
      }
      hits.push({ name: `${kind}, ${atOnce} at a time`, turns });
    }
  }

  const invalidations: number[][] = [[], []];
  for (let round = 0; round < INVALIDATIONS; round++)
    for (const [index, times] of invalidations.entries())
      times.push(await timeInvalidation(all[index], entries));
  return { names: Object.keys(contenders), hits, invalidations };
});
