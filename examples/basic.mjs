// Shows the two things that Nuthatch does for you. Run it with: npm run example
import { setTimeout as sleep } from 'node:timers/promises';
import { createCache } from 'nuthatch';
import { startNode } from 'nuthatch/server';

// The example starts its own server. In an application, pass the URL of your Nuthatch, Redis or Valkey server.
const server = await startNode({ port: 0, maxMemoryBytes: 16 * 2 ** 20 });
// Four caches with their own connections stand in for four processes.
const caches = [1, 2, 3, 4].map(() =>
  createCache({ url: `redis://127.0.0.1:${server.port}`, deadline: '5s' }),
);
const [reader, writer] = caches;

const database = { price: 10, queries: 0 };
async function queryPrice() {
  database.queries++;
  const { price } = database;
  await sleep(100); // The result takes a while to arrive.
  return price;
}

// 1. Many callers miss the same key at once, but only one of them queries the database.
const calls = caches.flatMap((cache) =>
  Array.from({ length: 250 }, () => cache.getOrLoad('price:1', queryPrice)),
);
console.log(`Callers: ${(await Promise.all(calls)).length}. Database queries: ${database.queries}.`);

// 2. The price changes while a slow query is in flight. Its stale result is not stored.
const slowResult = await reader.getOrLoad('price:2', async () => {
  const price = await queryPrice();
  database.price = 12; // Before this loader returns, another process changes the price and deletes the key.
  await writer.delete('price:2');
  return price;
});
console.log(`The slow query read the price ${slowResult}, and then the price changed to ${database.price}.`);
console.log(`The next read returns ${await reader.getOrLoad('price:2', queryPrice)}.`);

await Promise.all(caches.map((cache) => cache.close()));
await server.drain();
