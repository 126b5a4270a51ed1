// The scenarios for packages from npm. The arguments and the output are described in table.ts.

import { once } from 'node:events';
import { promisify } from 'node:util';
import { createRedisCache } from '@envelop/response-cache-redis';
import fastifyRateLimit from '@fastify/rate-limit';
import { ThrottlerStorageRedisService } from '@nest-lab/throttler-storage-redis';
import { createCache } from 'async-cache-dedupe';
import express from 'express';
import { rateLimit } from 'express-rate-limit';
import fastify from 'fastify';
import { Cluster, Redis } from 'ioredis';
import { RedisStore } from 'rate-limit-redis';
import { RateLimiterRedis, RateLimiterRes } from 'rate-limiter-flexible';
import Limiter from 'ratelimiter';
import { createCluster } from 'redis';
import { createClient as createOldClient } from 'redis-3';
import redisLru from 'redis-lru';
import { Mutex, Semaphore } from 'redis-semaphore';
import Redlock from 'redlock';
import { IORedisRateLimiter } from 'rolling-rate-limiter';
import { clusterOptions, HOUR_MS, HOUR_S, host, isCluster, port, scenariosIn } from './run-scenario.mjs';

const scenario = scenariosIn(import.meta.url);
const redis = isCluster
  ? new Cluster([{ host, port }], { slotsRefreshTimeout: HOUR_MS })
  : new Redis(port, host);
await once(redis, 'ready');

const threeTimes = async (call) => [await call(), await call(), await call()];

/** Returns the status of an HTTP response, and throws if the server reports an error. */
function statusOf(status, body) {
  if (status >= 500) throw new Error(body);
  return status;
}

await scenario('redlock', { expected: ['refused', 'acquired'] }, async () => {
  const redlock = new Redlock([redis], { retryCount: 0 });
  redlock.on('clientError', () => {});
  const attempt = () =>
    redlock.lock('redlock', HOUR_MS).then(
      () => 'acquired',
      () => 'refused',
    );
  const lock = await redlock.lock('redlock', HOUR_MS);
  await lock.extend(HOUR_MS);
  const whileHeld = await attempt();
  await lock.unlock();
  return [whileHeld, await attempt()];
});

await scenario('rate-limiter-flexible', { part: '`RateLimiterRedis`', expected: [true, true, false] }, () => {
  const limiter = new RateLimiterRedis({ storeClient: redis, points: 2, duration: HOUR_S });
  return threeTimes(() =>
    limiter.consume('user').then(
      () => true,
      (reason) => (reason instanceof RateLimiterRes ? false : Promise.reject(reason)),
    ),
  );
});

await scenario('rate-limit-redis', { expected: [200, 200, 429] }, async () => {
  // The package documents its support for clusters with node-redis.
  const cluster = isCluster && (await createCluster(clusterOptions).connect());
  const store = new RedisStore(
    cluster
      ? {
          sendCommandCluster: ({ key, isReadOnly, command }) => cluster.sendCommand(key, isReadOnly, command),
        }
      : { sendCommand: (...command) => redis.call(...command) },
  );
  const server = express()
    .use(rateLimit({ store, limit: 2, windowMs: HOUR_MS }))
    .get('/', (request, response) => response.send('ok'))
    .use((error, request, response, next) => response.status(500).send(error.message))
    .listen(0, host);
  await once(server, 'listening');
  return threeTimes(async () => {
    const response = await fetch(`http://${host}:${server.address().port}/`);
    return statusOf(response.status, await response.text());
  });
});

await scenario('@fastify/rate-limit', { expected: [200, 200, 429] }, async () => {
  const app = fastify();
  await app.register(fastifyRateLimit, { redis, max: 2, timeWindow: HOUR_MS });
  app.get('/', () => 'ok');
  return threeTimes(async () => {
    const response = await app.inject('/');
    return statusOf(response.statusCode, response.body);
  });
});

await scenario('@nest-lab/throttler-storage-redis', { expected: [false, false, true] }, () => {
  const storage = new ThrottlerStorageRedisService(redis);
  return threeTimes(async () => (await storage.increment('user', HOUR_MS, 2, HOUR_MS, 'default')).isBlocked);
});

const lockOptions = { lockTimeout: HOUR_MS, acquireTimeout: HOUR_MS, acquireAttemptsLimit: 1 };

await scenario('redis-semaphore', { part: '`Mutex`', expected: [true, false, true] }, async () => {
  const [first, second] = [1, 2].map(() => new Mutex(redis, 'report', lockOptions));
  const whileHeld = [await first.tryAcquire(), await second.tryAcquire()];
  await first.release();
  return [...whileHeld, await second.tryAcquire()];
});

await scenario('redis-semaphore', { part: '`Semaphore`', expected: [true, true, false] }, () =>
  threeTimes(() => new Semaphore(redis, 'reports', 2, lockOptions).tryAcquire()),
);

await scenario(
  'async-cache-dedupe',
  { expected: ['old', 'old', 'new'], supportsCluster: false },
  async () => {
    let stored = 'old';
    const storage = { type: 'redis', options: { client: redis, invalidation: { referencesTTL: HOUR_S } } };
    const cache = createCache({ ttl: HOUR_S, storage });
    cache.define('user', { references: (id) => [`user:${id}`] }, async () => stored);
    const loaded = await cache.user(1);
    stored = 'new';
    const cached = await cache.user(1);
    await cache.invalidateAll(['user:1']);
    return [loaded, cached, await cache.user(1)];
  },
);

await scenario(
  '@envelop/response-cache-redis',
  { expected: ['Ada', null], supportsCluster: false },
  async () => {
    const cache = createRedisCache({ redis });
    const entities = [{ typename: 'User', id: 1 }];
    await cache.set('response', { data: 'Ada' }, entities, HOUR_MS);
    const cached = await cache.get('response');
    await cache.invalidate(entities);
    return [cached?.data, (await cache.get('response')) ?? null];
  },
);

await scenario('ratelimiter', { expected: [2, 1, 0] }, () => {
  const limiter = new Limiter({ db: redis, id: 'user', max: 2, duration: HOUR_MS });
  return threeTimes(async () => (await promisify(limiter.get).call(limiter)).remaining);
});

await scenario('rolling-rate-limiter', { expected: [false, false, true] }, () => {
  const limiter = new IORedisRateLimiter({
    client: redis,
    namespace: 'rolling:',
    interval: HOUR_MS,
    maxInInterval: 2,
  });
  return threeTimes(() => limiter.limit('user'));
});

await scenario('redis-lru', { expected: ['a', null, 'c'], supportsCluster: false }, async () => {
  // The package expects the callbacks of node-redis 3. Its default score is the time, which two calls may share.
  let uses = 0;
  const cache = redisLru(createOldClient(port, host), { max: 2, score: () => ++uses });
  for (const key of ['a', 'b']) await cache.set(key, key);
  await cache.get('a');
  await cache.set('c', 'c');
  return Promise.all(['a', 'b', 'c'].map((key) => cache.get(key)));
});

// Connections, HTTP servers and the timers of held locks are still open.
process.stdout.write('', () => process.exit());
