// The scenarios for cache handlers of Next.js. They are a separate project, because they need older versions of node-redis.

import { setTimeout as sleep } from 'node:timers/promises';
import { withAdapter } from '@fortedigital/nextjs-cache-handler/cluster/adapter';
import createHandler from '@fortedigital/nextjs-cache-handler/redis-strings';
import { createClient, createCluster } from '@redis/client';
import { RedisStringsHandler } from '@trieb.work/nextjs-turbo-redis-cache';
import { clusterOptions, HOUR_MS, HOUR_S, host, isCluster, port, scenariosIn } from '../run-scenario.mjs';

const scenario = scenariosIn(import.meta.url);
const url = `redis://${host}:${port}`;
const socket = { connectTimeout: HOUR_MS };
const client = isCluster ? withAdapter(createCluster(clusterOptions)) : createClient({ url, socket });
await client.connect();

const tagsByKey = { ada: ['users'], bob: ['users'], tea: ['products'] };
const fetched = (body) => ({ kind: 'FETCH', data: { body }, revalidate: HOUR_S });
const readAll = (get) =>
  Promise.all(Object.keys(tagsByKey).map(async (key) => (await get(key))?.value.data.body ?? null));
/** The values before and after the tag `users` is revalidated. */
const expected = [
  ['ada', 'bob', 'tea'],
  [null, null, 'tea'],
];

await scenario('@fortedigital/nextjs-cache-handler', { expected }, async () => {
  // The handler deletes many keys with one command, so in any cluster they need the same hash tag.
  const handler = createHandler({ client, keyPrefix: '{next}:', timeoutMs: HOUR_MS });
  const get = (key) => handler.get(key, { implicitTags: [] });
  const lifespan = { expireAt: Math.floor(Date.now() / 1000) + HOUR_S };
  for (const [key, tags] of Object.entries(tagsByKey))
    await handler.set(key, { value: fetched(key), tags, lastModified: Date.now(), lifespan });
  const before = await readAll(get);
  await handler.revalidateTag('users');
  return [before, await readAll(get)];
});

async function useTurboHandlers() {
  const options = {
    redisUrl: url,
    socketOptions: socket,
    database: 0,
    keyPrefix: 'turbo:',
    getTimeoutMs: HOUR_MS,
  };
  const writer = new RedisStringsHandler(options);
  for (const [key, tags] of Object.entries(tagsByKey)) await writer.set(key, fetched(key), { tags });
  // A handler that starts later knows the tags only from the hash on the server.
  const reader = new RedisStringsHandler(options);
  const get = (key) => reader.get(key, { kind: 'FETCH', tags: tagsByKey[key], softTags: [] });
  const before = await readAll(get);
  await reader.revalidateTag('users');
  const after = await readAll(get);
  // When the last value expires, a keyspace notification makes the handlers empty that hash.
  await client.pExpire('turbo:tea', 1);
  while (await client.exists(['turbo:tea', 'turbo:__sharedTags__'])) await sleep(10);
  return [before, after];
}

await scenario('@trieb.work/nextjs-turbo-redis-cache', { expected, supportsCluster: false }, () =>
  // If the server lacks something, the handler fails with an unhandled rejection.
  Promise.race([useTurboHandlers(), new Promise((_, reject) => process.on('unhandledRejection', reject))]),
);

// The handlers cannot be closed.
process.stdout.write('', () => process.exit());
