/** The latency of requests when PostgreSQL and the cache are each 1 ms away. Proxies in this process delay all their traffic. */
import pg from 'pg';
import type { TcpProxy } from '#test/harness/tcp-proxy.js';
import { openPinger, startDelayingProxy } from '../load/delaying-proxy.js';
import { inTurns, medianOf, numberText, type Table } from '../postgres/rounds.js';
import { sleep } from '../processes.js';
import { median, sum } from '../statistics.js';
import type { Traffic, Turn } from './application-process.js';
import type { QueriesOptions } from './main.js';
import { type Side, type Variant, withSides } from './side.js';

/** The delay in each direction. The proxy and the loopback interface add the rest of the millisecond. */
export const DELAY_MS = 0.35;
const ROUNDS = 3;
const PINGS = 50;
const WARM_UP_SECONDS = 2;
const REQUESTS: Traffic = { call: 'request', shape: 'row', keys: 100, seconds: 2 };

export async function measureDistance(
  variants: readonly Variant[],
  { scale }: QueriesOptions,
): Promise<Table> {
  const proxies: TcpProxy[] = [];
  const distant = async (url: string): Promise<string> => {
    const proxy = await startDelayingProxy(Number(new URL(url).port), DELAY_MS);
    proxies.push(proxy);
    return Object.assign(new URL(url), { port: proxy.port }).href;
  };
  const start = async (side: Side) => {
    const { postgres, node } = side.deployment;
    const urls = {
      databaseUrl: await distant(postgres.url),
      cacheUrl: node && (await distant(`redis://127.0.0.1:${node.port}`)),
    };
    await side.fillRoles(urls);
    const application = await side.start(urls);
    await application('fill', REQUESTS);
    await application('run', {
      ...REQUESTS,
      call: 'request with a write',
      atOnce: 10,
      seconds: WARM_UP_SECONDS,
    });
    return { ...urls, application };
  };
  const measure = async (sides: Side[]): Promise<Table> => {
    const all = await Promise.all(sides.map(start));
    const rows: string[][] = [];
    for (const [title, call] of [
      ['8 reads', 'request'],
      ['8 reads and 1 write', 'request with a write'],
    ] as const) {
      const results = await inTurns(all, ROUNDS * scale, async ({ application }) => {
        await application('awaitHit', REQUESTS);
        return application('run', { ...REQUESTS, call, perSecond: 10 });
      });
      const row = (label: string, cell: (turns: Turn[]) => string) =>
        rows.push([label, ...results.map(cell)]);
      row(
        `**${title}**, median, ms`,
        medianOf((turn) => turn.medianMs, 2),
      );
      row(
        'p90, ms',
        medianOf((turn) => turn.p90Ms, 2),
      );
      row(
        'hits',
        (turns) => `${numberText((100 * sum(turns.map(({ shares }) => shares.hit))) / turns.length, 1)} %`,
      );
    }
    const toPostgres = await inTurns(all, 1, ({ databaseUrl }) => pingPostgres(databaseUrl));
    const toCache = await inTurns(all, 1, async ({ cacheUrl }) => (cacheUrl ? pingCache(cacheUrl) : ''));
    rows.push(
      ['Round trip to PostgreSQL, ms', ...toPostgres.flat()],
      ['Round trip to the cache, ms', ...toCache.flat()],
    );
    return { head: ['At 10 requests per second', ...variants.map(({ title }) => title)], rows };
  };
  return withSides(variants, measure).finally(() => Promise.all(proxies.map((proxy) => proxy.stop())));
}

async function pingPostgres(url: string): Promise<string> {
  const client = new pg.Client(url);
  await client.connect();
  return timePings(() => client.query(';')).finally(() => client.end());
}

function pingCache(url: string): Promise<string> {
  const { ping, close } = openPinger(Number(new URL(url).port));
  return timePings(ping).finally(close);
}

async function timePings(ping: () => Promise<unknown>): Promise<string> {
  const durationsMs: number[] = [];
  while (durationsMs.length < PINGS) {
    await sleep(2);
    const startMs = performance.now();
    await ping();
    durationsMs.push(performance.now() - startMs);
  }
  return numberText(median(durationsMs), 2);
}
