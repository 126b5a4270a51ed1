/** Scene `redis-cluster`: the demo shop on a Redis Cluster, while a slot moves and a primary is killed. */

import { REDIS_DEFAULT_NODE_TIMEOUT_MS, RedisCluster } from '../../test/harness/redis-cluster.js';
import { missingRedis } from '../../test/harness/servers.js';
import { type Facts, pause, seconds } from './scene.js';
import { type ShopFigures, ShopProcess, type ShopWay, shopProblem } from './shop-process.js';
import type { Show } from './show.js';

const REQUESTS_PER_SECOND = 100;
/** Pause between the steps. */
const CALM_MS = 5_000;
/** After the failover. Without a delete, the shop keeps a price for 10 minutes. */
const AFTERWARDS_MS = 10_000;
const LOOK_MS = 1_000;
/** Products 1 to 30 get another price while the primary is dead. Product 1 is the one that is viewed most. */
const CHANGED = 30;

const summaries: Readonly<Record<ShopWay, string>> = {
  nuthatch: 'the unchanged shop, with the URLs of the cluster in CACHE_URL',
  'get-then-set':
    'the shop with ioredis: get, set after a miss, del after a change; Redis errors are ignored',
};
const ways = Object.keys(summaries) as ShopWay[];

export const redisCluster: Show = {
  title: 'A shop on a Redis Cluster',
  story: `The demo shop runs on a Redis Cluster of 3 primaries with one replica each, and receives
${REQUESTS_PER_SECOND} requests per second. The slot of its most popular product moves to another primary, which
is then killed (SIGKILL). With its default cluster-node-timeout of 15 s, Redis takes about 20 s
to replace it. Meanwhile, the prices of ${CHANGED} products change, and afterwards a customer looks at
them once per second. Other prices change all the time. A price is stale if the shop had
confirmed a newer one before the request started.`,
  reality: 'Servers, shops and faults are real. The database is PGlite.',
  ways,
  problem: () => missingRedis() || shopProblem(),
  here: () => ({ ways, missing: [] }),
  summaryOf: (way) => summaries[way as ShopWay],
  play: async (chosen, screen) => {
    try {
      return await Promise.all(
        chosen.map((way, column) => play(way as ShopWay, (text) => screen.note(column, text))),
      );
    } finally {
      screen.close();
    }
  },
};

async function play(way: ShopWay, note: (text: string) => void): Promise<Facts> {
  const cluster = await RedisCluster.start('redis-server', { nodeTimeoutMs: REDIS_DEFAULT_NODE_TIMEOUT_MS });
  const shop = new ShopProcess(way, cluster.urls, REQUESTS_PER_SECOND);
  try {
    await shop.warm();
    const before = shop.figures;
    note('the shop has warmed up');
    await pause(CALM_MS);
    const slot = await slotOfPopular(cluster);
    const from = (await cluster.ownerOf(slot)) as number;
    const to = (await cluster.primaries()).find((node) => node !== from) as number;
    await cluster.moveSlot(slot, to);
    note(`slot ${slot} has moved to another primary`);
    await pause(CALM_MS);
    const former = await pricesOf(before.shop);
    await cluster.kill(to);
    const killedMs = performance.now();
    note('this primary is killed');
    await raise(before.shop, former);
    note(`${CHANGED} prices have changed after ${seconds(performance.now() - killedMs)}`);
    await cluster.replaced(slot, to);
    note(`its replica has taken over after ${seconds(performance.now() - killedMs)}`);
    let old = 0;
    for (const endMs = performance.now() + AFTERWARDS_MS; performance.now() < endMs; await pause(LOOK_MS)) {
      const prices = await pricesOf(before.shop);
      old += prices.filter((price, index) => price === former[index]).length;
    }
    return factsOf(before, shop.figures, old);
  } finally {
    await shop.stop();
    await cluster.stop();
  }
}

/** Of the products that change, in cents. */
function pricesOf(shop: string): Promise<number[]> {
  return Promise.all(
    Array.from({ length: CHANGED }, async (_, index) => {
      const response = await answered(fetch(`${shop}/products/${index + 1}`));
      return ((await response.json()) as { priceCents: number }).priceCents;
    }),
  );
}

/** Adds a cent to each price. */
async function raise(shop: string, prices: readonly number[]): Promise<void> {
  const headers = { 'content-type': 'application/json' };
  await Promise.all(
    prices.map((cents, index) => {
      const body = JSON.stringify({ price: (cents + 1) / 100 });
      return answered(fetch(`${shop}/products/${index + 1}/price`, { method: 'POST', headers, body }));
    }),
  );
}

async function answered(request: Promise<Response>): Promise<Response> {
  const response = await request;
  if (!response.ok) throw new Error(`the shop has answered ${response.status}: ${await response.text()}`);
  return response;
}

function factsOf(before: ShopFigures, after: ShopFigures, old: number): Facts {
  return {
    requests: after.load.sent - before.load.sent,
    errors: after.load.failed - before.load.failed,
    'not sent, since 64 were waiting': after.load.skipped - before.load.skipped,
    'slowest page, ms': after.load.slowestMs.read,
    'slowest change of a price, ms': after.load.slowestMs.change,
    'prices changed': after.prices.changed - before.prices.changed,
    'old prices seen': after.prices.oldSeen - before.prices.oldSeen + old,
  };
}

async function slotOfPopular(cluster: RedisCluster): Promise<number> {
  for (;;) {
    for (const node of await cluster.primaries()) {
      const keys = await cluster.call(node, 'KEYS', '*product:1');
      if (Array.isArray(keys) && keys.length > 0)
        return Number(await cluster.call(node, 'CLUSTER', 'KEYSLOT', String(keys[0])));
    }
  }
}
